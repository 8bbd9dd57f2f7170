// What a verdict says beyond its word and reason: the task's last error, what would help, and where to go next.
import type { Subject, Verdict } from '../../data/types';
import { to } from '../../router';
import './verdict.css';

export const targetOf = ({ Kind, ID, Namespace }: Subject): string =>
  Kind === 'node' ? to.node(ID) : Kind === 'server' ? '/ui/servers' : to.job(ID, Namespace);

/** The link for a verdict's `Action`. */
export function stepOf(
  job: { ID: string; Namespace: string },
  verdict: Verdict,
): [text: string, target: string] | undefined {
  const { Action, AllocID, Task, RunID } = verdict;
  const tab = (name = '') => to.job(job.ID, job.Namespace, name);
  const steps: Record<string, [string, string]> = {
    logs: ['Its last output', Task ? to.logs(AllocID, Task) : to.job(RunID || job.ID, job.Namespace, 'logs')],
    promote: ['Promote', tab()],
    versions: ['Versions', tab('versions')],
    explain: ['All reasons', to.job(RunID || job.ID, job.Namespace)],
    variables: ['Variables', tab('variables')],
    alloc: ['Its allocation', to.allocation(AllocID)],
  };
  return steps[Action];
}

export const LastError = ({ verdict }: { verdict: Verdict }) =>
  verdict.LastError ? <code class="last-error">{verdict.LastError}</code> : null;

/** Commands in it stand in quotes or at its end. A click selects one. */
export const Help = ({ verdict }: { verdict: Verdict }) => (
  <span class="help">
    {verdict.Help.split(/"(nomad-lite [^"]+)"|(?<=: )(nomad-lite .+)$/).map((part, at) =>
      // biome-ignore lint/suspicious/noArrayIndexKey: parts of a sentence never move
      part && at % 3 ? <code key={at}>{part}</code> : part,
    )}
  </span>
);

/** On the page of what needs attention, below the heading that has the word and the reason. */
export const Advice = ({ verdict }: { verdict: Verdict | null | undefined }) =>
  verdict?.Problem ? (
    <div class={`reasons ${verdict.Tone}`}>
      <LastError verdict={verdict} />
      <Help verdict={verdict} />
    </div>
  ) : null;
