// What the servers would do: how many allocations start, stop or change, what finds no room, and the differences.
import type { JobPlanResponse } from '../../data/types';
import { diffLines } from '../../logic/editing/diff';
import { effectOf } from '../../logic/editing/effect';
import { warningsOf } from '../../logic/editing/findings';
import { plural } from '../../logic/format';
import { noRoom } from '../../logic/status';
import { Diff } from '../../parts/diff';
import { Sign } from '../../parts/small';
import './plan.css';

/** `said`: what stands beside the plan already. */
export function Plan({ answer, said = [] }: { answer: JobPlanResponse; said?: string[] }) {
  const groups = Object.entries(answer.Annotations?.DesiredTGUpdates ?? {});
  const preempted = answer.Annotations?.PreemptedAllocs ?? [];
  const missing = noRoom(answer);
  const warnings = warningsOf(answer.Warnings ?? '').filter((one) => !said.some((other) => other.includes(one)));
  return (
    <div class="plan">
      <ul aria-label="Effect">
        {groups.map(([name, one]) => (
          <li key={name}>
            <b>{name}</b> {effectOf(one)}
          </li>
        ))}
        {groups.length === 0 && <li>Nothing starts now.</li>}
        {answer.NextPeriodicLaunch && !answer.NextPeriodicLaunch.startsWith('0001') && (
          <li>Next launch: {new Date(answer.NextPeriodicLaunch).toLocaleString()}</li>
        )}
      </ul>
      {missing && (
        <p class="note">
          <Sign tone="wait" /> Not everything finds room: {missing}
        </p>
      )}
      {preempted.length > 0 && (
        <p class="note">
          <Sign tone="wait" /> {plural(preempted.length, 'allocation')} of other jobs would have to go:{' '}
          {[...new Set(preempted.map((one) => one.JobID))].join(', ')}
        </p>
      )}
      {warnings.map((one) => (
        <p key={one} class="note">
          <Sign tone="wait" /> {one}
        </p>
      ))}
      {answer.Diff?.Type === 'Added' && <p class="dim">The job is new: nothing of this name runs yet.</p>}
      {answer.Diff && answer.Diff.Type !== 'Added' && <Diff lines={diffLines(answer.Diff)} />}
    </div>
  );
}
