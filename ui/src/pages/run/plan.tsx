// Shows a job plan: allocation changes, placement failures and the diff.
import type { JobPlanResponse } from '../../data/types';
import { diffLines } from '../../logic/editing/diff';
import { effectOf } from '../../logic/editing/effect';
import { warningsOf } from '../../logic/editing/findings';
import { plural } from '../../logic/format';
import { placementFailure } from '../../logic/status';
import { Diff } from '../../parts/diff';
import { StatusIcon } from '../../parts/icon';
import './plan.css';

/** Shows a plan. `shownWarnings` lists warnings that the page already displays. */
export function Plan({ response, shownWarnings = [] }: { response: JobPlanResponse; shownWarnings?: string[] }) {
  const groups = Object.entries(response.Annotations?.DesiredTGUpdates ?? {});
  const preempted = response.Annotations?.PreemptedAllocs ?? [];
  const missing = placementFailure(response);
  const warnings = warningsOf(response.Warnings ?? '').filter(
    (one) => !shownWarnings.some((other) => other.includes(one)),
  );
  return (
    <div class="plan">
      <ul aria-label="Effect">
        {groups.map(([name, one]) => (
          <li key={name}>
            <b>{name}</b> {effectOf(one)}
          </li>
        ))}
        {groups.length === 0 && <li>No allocations will start now.</li>}
        {response.NextPeriodicLaunch && !response.NextPeriodicLaunch.startsWith('0001') && (
          <li>Next launch: {new Date(response.NextPeriodicLaunch).toLocaleString()}</li>
        )}
      </ul>
      {missing && (
        <p class="note">
          <StatusIcon tone="wait" /> Some allocations cannot be placed: {missing}
        </p>
      )}
      {preempted.length > 0 && (
        <p class="note">
          <StatusIcon tone="wait" /> {plural(preempted.length, 'allocation')} of other jobs would be preempted:{' '}
          {[...new Set(preempted.map((one) => one.JobID))].join(', ')}
        </p>
      )}
      {warnings.map((one) => (
        <p key={one} class="note">
          <StatusIcon tone="wait" /> {one}
        </p>
      ))}
      {response.Diff?.Type === 'Added' && <p class="dim">This is a new job.</p>}
      {response.Diff && response.Diff.Type !== 'Added' && <Diff lines={diffLines(response.Diff)} />}
    </div>
  );
}
