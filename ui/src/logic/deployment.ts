// Interprets the status and progress of deployments.
import type { AllocListStub, Deployment, Evaluation } from '../data/types';

/**
 * Returns true if the evaluation's deployment reflects the outcome of its action. It does not if it finished earlier,
 * or if it was cancelled, for example by a stop.
 */
export function isFollowed(
  deployment: Pick<Deployment, 'Status' | 'ModifyIndex'>,
  evaluation: Pick<Evaluation, 'CreateIndex'>,
): boolean {
  const { Status, ModifyIndex } = deployment;
  return Status === 'running' || (Status !== 'cancelled' && ModifyIndex > evaluation.CreateIndex);
}

/** Returns true if the canaries are healthy and await manual promotion. */
export function needsPromotion({ Status, TaskGroups }: Pick<Deployment, 'Status' | 'TaskGroups'>): boolean {
  const trials = Object.values(TaskGroups ?? {}).filter((one) => one.DesiredCanaries > 0 && !one.Promoted);
  return (
    Status === 'running' &&
    trials.some((one) => !one.AutoPromote) &&
    trials.every((one) => one.HealthyAllocs >= one.DesiredCanaries)
  );
}

export interface GroupProgress {
  name: string;
  wanted: number;
  healthy: number;
  unhealthy: number;
  /** The number of allocations whose health is not known yet. */
  checked: number;
  /** The IDs of unpromoted canaries, if the group has any. */
  canaries?: string[];
}

type AllocLike = Pick<
  AllocListStub,
  'ID' | 'TaskGroup' | 'JobVersion' | 'ClientStatus' | 'DesiredStatus' | 'DeploymentStatus'
>;

/**
 * Returns each group's progress. The deployment's counters include terminated allocations, so they are used only
 * without `allocations`. A failed allocation counts until it is replaced.
 */
export function progress(
  { TaskGroups, JobVersion }: Pick<Deployment, 'TaskGroups' | 'JobVersion'>,
  allocations?: AllocLike[],
): GroupProgress[] {
  const wanted = allocations?.filter(
    (one) =>
      one.DesiredStatus === 'run' && !['complete', 'lost'].includes(one.ClientStatus) && one.JobVersion === JobVersion,
  );
  return Object.entries(TaskGroups ?? {}).map(([name, state]) => {
    const own = wanted?.filter((one) => one.TaskGroup === name);
    const health = own?.map((one) => (one.ClientStatus === 'failed' ? false : one.DeploymentStatus?.Healthy));
    const healthy = health?.filter((one) => one === true).length ?? state.HealthyAllocs;
    const unhealthy = health?.filter((one) => one === false).length ?? state.UnhealthyAllocs;
    const trial = state.DesiredCanaries > 0 && !state.Promoted;
    return {
      name,
      wanted: trial ? state.DesiredCanaries : state.DesiredTotal,
      healthy,
      unhealthy,
      checked: Math.max(0, (own?.length ?? state.PlacedAllocs) - healthy - unhealthy),
      ...(trial ? { canaries: own?.map((one) => one.ID) ?? state.PlacedCanaries ?? [] } : {}),
    };
  });
}

/**
 * Returns the version to compare with: the latest earlier stable version, or else the previous one. `versions` is newest first.
 */
export function versionBefore<T extends { Stable: boolean; Stop: boolean }>(versions: T[]): T | undefined {
  const earlier = versions.slice(1).filter((one) => !one.Stop);
  return earlier.find((one) => one.Stable) ?? earlier[0];
}
