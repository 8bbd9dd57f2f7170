// Whose output a reader of a job's log wants to see first, and in which order.
import type { AllocListStub } from '../../data/types';
import { time } from '../format';
import { isLive } from '../rollout';

type AllocLike = Pick<AllocListStub, 'ID' | 'Name' | 'ClientStatus' | 'DesiredStatus' | 'CreateIndex' | 'TaskStates'>;

/** Of those that have begun: all that run, or the latest attempt of each where none does. */
export function currentInstances(allocations: AllocLike[]): AllocLike[] {
  const begun = allocations.filter((one) => Object.values(one.TaskStates ?? {}).some((task) => time(task.StartedAt)));
  const live = begun.filter(isLive);
  if (live.length > 0) return live;
  const latest = new Map<string, AllocLike>();
  for (const one of begun) {
    if (one.CreateIndex > (latest.get(one.Name)?.CreateIndex ?? -1)) latest.set(one.Name, one);
  }
  return [...latest.values()];
}

/** After every end. */
const RUNS = 1e15;

/** Lines have no times. What ended first stands first, and what runs after all that has ended, by its start. */
export function outputOrder(alloc: AllocLike | undefined, task: string): number {
  const state = alloc?.TaskStates?.[task];
  return state?.State === 'dead' ? time(state.FinishedAt) : state ? RUNS + time(state.StartedAt) : 0;
}

/** When its last task ended; 0 while one runs, or where nobody knows. */
export function endOf(alloc: AllocLike | undefined): number {
  const tasks = Object.values(alloc?.TaskStates ?? {});
  return tasks.every((one) => one.State === 'dead') ? Math.max(0, ...tasks.map((one) => time(one.FinishedAt))) : 0;
}
