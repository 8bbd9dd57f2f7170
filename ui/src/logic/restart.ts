// Computes the time of the next retry.
import type { AllocListStub, Evaluation, TaskState } from '../data/types';
import { time } from './format';
import { isLive } from './rollout';
import { waitsForStart } from './status';

/** Returns when the node will restart the task, or 0 if no restart is pending. */
function nextStart(task: TaskState): number {
  const last = waitsForStart(task) && task.Events?.findLast((one) => one.Type === 'Restarting');
  return last ? time(last.Time) + Number(last.StartDelay || last.Details?.start_delay || 0) / 1e6 : 0;
}

type Attempt = Pick<
  AllocListStub,
  'ClientStatus' | 'DesiredStatus' | 'TaskStates' | 'DeploymentStatus' | 'FollowupEvalID'
>;

/**
 * Returns the time of the next restart or reschedule, or 0. `evaluations` are the pending ones. `gaveUp` means that the
 * last deployment failed, so its allocations are not rescheduled despite a pending evaluation.
 */
export function nextAttempt(
  allocations: Attempt[],
  evaluations: Pick<Evaluation, 'ID' | 'TriggeredBy' | 'WaitUntil'>[],
  gaveUp = false,
): number {
  const over = new Set(
    gaveUp ? allocations.filter((one) => one.DeploymentStatus?.Healthy === false).map((one) => one.FollowupEvalID) : [],
  );
  const times = [
    ...allocations.filter(isLive).flatMap((one) => Object.values(one.TaskStates ?? {}).map(nextStart)),
    ...evaluations
      .filter((one) => one.TriggeredBy === 'alloc-reschedule' && !over.has(one.ID))
      .map((one) => time(one.WaitUntil)),
  ].filter(Boolean);
  return times.length ? Math.min(...times) : 0;
}
