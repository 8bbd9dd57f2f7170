// What deployments tell of the action that one follows.
import type { AllocListStub, Deployment, Evaluation } from '../data/types';

/**
 * Whether the deployment that an evaluation names tells how its action ends. It is the last one of the job: one that ended earlier is of
 * another action, and a cancelled one was ended by this or a later one, as a stop.
 */
export function isFollowed(
  deployment: Pick<Deployment, 'Status' | 'ModifyIndex'>,
  evaluation: Pick<Evaluation, 'CreateIndex'>,
): boolean {
  const { Status, ModifyIndex } = deployment;
  return Status === 'running' || (Status !== 'cancelled' && ModifyIndex > evaluation.CreateIndex);
}

/** Its canaries are healthy, and it goes on when somebody promotes them. */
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
  /** Neither of both yet. */
  checked: number;
  /** Set while the group has canaries that are not promoted: their ids. */
  canaries?: string[];
}

type AllocLike = Pick<
  AllocListStub,
  'ID' | 'TaskGroup' | 'JobVersion' | 'ClientStatus' | 'DesiredStatus' | 'DeploymentStatus'
>;

/**
 * How far each group is. The deployment itself counts allocations, too, that have ended since, as by a drain: its numbers are taken only
 * where `allocations` of the job are not known. One that failed counts until another one takes its place.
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

/** Where a roll back leads: the newest earlier version that was stable, else the one before. `versions`: the newest first. */
export function versionBefore<T extends { Stable: boolean; Stop: boolean }>(versions: T[]): T | undefined {
  const earlier = versions.slice(1).filter((one) => !one.Stop);
  return earlier.find((one) => one.Stable) ?? earlier[0];
}
