// Shows a verdict's last error, hint and link.
import { usePermissions } from '../../data/permissions';
import type { Subject, Verdict } from '../../data/types';
import { hintFor } from '../../logic/members';
import { to } from '../../router';
import './verdict.css';

/** The pages of subjects that have none of their own. The list of nodes shows the private network's links. */
const OVERVIEWS: Record<string, string> = {
  server: '/ui/servers',
  cluster: '/ui/servers',
  certificate: '/ui/servers',
  backup: '/ui/storage',
  link: '/ui/clients',
  operation: '/ui/storage',
  volume: '/ui/storage',
};

export const targetOf = ({ Kind, ID, Namespace }: Subject): string =>
  Kind === 'node' || Kind === 'machine' ? to.node(ID.replace(/\/.*/, '')) : (OVERVIEWS[Kind] ?? to.job(ID, Namespace));

/** The link for a verdict's `Action`. */
export function stepOf(
  job: { ID: string; Namespace: string },
  verdict: Verdict,
): [text: string, target: string] | undefined {
  const { Action, AllocID, Task, RunID } = verdict;
  const tab = (name = '') => to.job(job.ID, job.Namespace, name);
  const steps: Record<string, [string, string]> = {
    logs: ['View output', Task ? to.logs(AllocID, Task) : to.job(RunID || job.ID, job.Namespace, 'logs')],
    promote: ['Promote', tab()],
    versions: ['Versions', tab('versions')],
    explain: ['View details', to.job(RunID || job.ID, job.Namespace)],
    variables: ['Variables', tab('variables')],
    alloc: ['View allocation', to.allocation(AllocID)],
  };
  return steps[Action];
}

export const LastError = ({ verdict }: { verdict: Verdict }) =>
  verdict.LastError ? <code class="last-error">{verdict.LastError}</code> : null;

/** Shows a hint. Commands in quotes or at its end can be selected with one click. */
export function Help({ verdict }: { verdict: Verdict }) {
  const hint = hintFor(verdict.Help, usePermissions().permissions?.OwnNamespace ?? '');
  return (
    <span class="help">
      {hint.split(/["`](nomad-lite [^"`]+)["`]|(?<=: )(nomad-lite .+)$/).map((part, at) =>
        // biome-ignore lint/suspicious/noArrayIndexKey: parts of a sentence never move
        part && at % 3 ? <code key={at}>{part}</code> : part,
      )}
    </span>
  );
}

/** Shows a problem's details below the page heading. */
export const Advice = ({ verdict }: { verdict: Verdict | null | undefined }) =>
  verdict?.Problem ? (
    <div class={`reasons ${verdict.Tone}`}>
      <LastError verdict={verdict} />
      <Help verdict={verdict} />
    </div>
  ) : null;
