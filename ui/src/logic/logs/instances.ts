// Selects and orders the instances in a job's log.
import type { AllocListStub } from '../../data/types';
import { time } from '../format';
import { isLive } from '../rollout';

type AllocLike = Pick<
  AllocListStub,
  'ID' | 'Name' | 'ClientStatus' | 'DesiredStatus' | 'CreateIndex' | 'JobVersion' | 'TaskStates'
>;

/**
 * Returns the running instances, and the latest attempts of the newest version that have failed, such as a canary. If none
 * is running, it returns the latest started attempt of each.
 */
export function currentInstances(allocations: AllocLike[]): AllocLike[] {
  const begun = allocations.filter((one) => Object.values(one.TaskStates ?? {}).some((task) => time(task.StartedAt)));
  const live = begun.filter(isLive);
  const latest = new Map<string, AllocLike>();
  for (const one of begun) {
    if (one.CreateIndex > (latest.get(one.Name)?.CreateIndex ?? -1)) latest.set(one.Name, one);
  }
  const newest = begun.reduce((most, one) => Math.max(most, one.JobVersion), 0);
  const isCrashed = (one: AllocLike) => one.ClientStatus === 'failed' && one.JobVersion === newest;
  return [...live, ...[...latest.values()].filter((one) => live.length === 0 || isCrashed(one))];
}

/** An offset larger than any finish time. */
const RUNS = 1e15;

/** Returns a sort key: terminated tasks by finish time, followed by running tasks by start time. */
export function outputOrder(alloc: AllocLike | undefined, task: string): number {
  const state = alloc?.TaskStates?.[task];
  return state?.State === 'dead' ? time(state.FinishedAt) : state ? RUNS + time(state.StartedAt) : 0;
}

/** Returns when the last task finished, or 0 if one is running or the time is unknown. */
export function endOf(alloc: AllocLike | undefined): number {
  const tasks = Object.values(alloc?.TaskStates ?? {});
  return tasks.every((one) => one.State === 'dead') ? Math.max(0, ...tasks.map((one) => time(one.FinishedAt))) : 0;
}
