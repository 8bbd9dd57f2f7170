// The inputs, duration and output of a finished run.
import type { AllocListStub, Job } from '../../data/types';
import { duration, plural, time } from '../../logic/format';
import { fromBase64 } from '../../logic/logs/log_lines';
import { Section } from '../../parts/page';
import { Pairs } from '../../parts/pairs';
import { LastLines } from '../shared/last_lines';

const LINES = 12;
const PAYLOAD_SHOWN = 2000;

/** The values and the payload that this run was launched with. */
export function RunInputs({ job }: { job: Job }) {
  const values = Object.entries(job.Meta ?? {});
  const sent = `${job.Payload ?? ''}`;
  const payload = payloadText(sent) ?? `${plural(fromBase64(sent).length, 'byte')} of binary data`;
  if (!job.Dispatched || (values.length === 0 && !payload)) {
    return null;
  }
  return (
    <Section title="Values">
      {values.length > 0 && <Pairs values={Object.fromEntries(values)} />}
      {payload && (
        <pre class="source" tabIndex={0}>
          {payload.slice(0, PAYLOAD_SHOWN)}
          {payload.length > PAYLOAD_SHOWN && ' …'}
        </pre>
      )}
    </Section>
  );
}

/** Decodes a payload, or returns undefined if it is binary. */
export function payloadText(payload: string): string | undefined {
  try {
    return new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(fromBase64(payload));
  } catch {
    return undefined;
  }
}

/** Shows a finished run's output. `ended` is newest first. */
export function Outcome({ ended }: { ended: AllocListStub[] }) {
  const [newest] = ended;
  const tasks = Object.entries(newest?.TaskStates ?? {});
  const [name, state] = tasks.find(([, one]) => one.Failed) ?? tasks.at(-1) ?? [];
  if (!newest || !name || !state) {
    return null;
  }
  const took = time(state.FinishedAt) - time(state.StartedAt);
  const phrases = [
    ended.length > 1 ? `latest of ${plural(ended.length, 'allocation')}` : '',
    tasks.length > 1 ? `task ${name}` : '',
    state.StartedAt && took >= 0 ? `took ${duration(took)}` : '',
  ];
  return (
    <Section title="Output" aside={phrases.filter(Boolean).join(', ')}>
      <LastLines
        key={newest.ID}
        namespace={newest.Namespace}
        alloc={newest.ID}
        task={name}
        count={LINES}
        isHealthy={!state.Failed}
      />
    </Section>
  );
}
