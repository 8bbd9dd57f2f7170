// One status for a job, an allocation, a node: a word, a tone that picks its sign and colour, and the reason.
import type { AllocListStub, Evaluation, JobStatusesJob, NodeListStub, TaskState } from '../data/types';
import { plural, time } from './format';

export type Tone = 'good' | 'busy' | 'wait' | 'bad' | 'off';

export interface Status {
  word: string;
  tone: Tone;
  reason: string;
  /** Said after the reason as it comes nearer. */
  at?: number;
}

const status = (word: string, tone: Tone, reason = ''): Status => ({ word, tone, reason });

/** How many allocations a job has of each kind; `wanted` is 0 where it depends on the nodes. */
export interface Tally {
  wanted: number;
  running: number;
  starting: number;
  queued: number;
  complete: number;
  /** Failed or lost attempts of the newest version that nothing has replaced. */
  failed: number;
  healthy: number;
}

export function tally(job: JobStatusesJob): Tally {
  const out: Tally = {
    wanted: 0,
    running: 0,
    starting: 0,
    queued: job.Counts?.Queued ?? 0,
    complete: 0,
    failed: 0,
    healthy: 0,
  };
  if (job.Type === 'service' || job.Type === 'batch') {
    out.wanted = job.GroupCountSum;
  }
  for (const one of job.Counts?.Allocs ?? []) {
    const newest = one.JobVersion === job.Version;
    if (one.ClientStatus === 'running') {
      out.running += one.DesiredStatus === 'run' ? one.Count : 0;
      out.healthy += one.Healthy && newest ? one.Count : 0;
    } else if (one.ClientStatus === 'pending') out.starting += one.Count;
    else if (newest && one.ClientStatus === 'complete') out.complete += one.Count;
    else if (newest && !one.Replaced) out.failed += one.Count;
  }
  return out;
}

/** Launches of a periodic or parameterized job. */
export interface Children {
  pending: number;
  running: number;
  dead: number;
}

export function children(job: JobStatusesJob): Children {
  const { Pending = 0, Running = 0, Dead = 0 } = job.Counts?.Children ?? {};
  return { pending: Pending, running: Running, dead: Dead };
}

/** How the canaries of an update fare that are not promoted yet. `failed` stays while another one is tried in the place of one that failed. */
function canaries(job: JobStatusesJob): { count: number; healthy: boolean; failed: boolean } {
  const all = (job.Counts?.Allocs ?? []).filter(
    (one) => one.Canary && one.JobVersion === job.LatestDeployment?.JobVersion,
  );
  const wanted = all.filter((one) => one.DesiredStatus === 'run');
  return {
    count: wanted.reduce((sum, one) => sum + one.Count, 0),
    healthy: wanted.length > 0 && wanted.every((one) => one.Healthy && one.ClientStatus === 'running'),
    failed: all.some((one) => one.ClientStatus === 'failed'),
  };
}

/** The servers have given up the update to its newest version. */
export const updateFailed = ({ LatestDeployment, Version }: JobStatusesJob): boolean =>
  LatestDeployment?.Status === 'failed' && LatestDeployment.JobVersion === Version;

/** After an update that failed: the version that still runs in place of the newest one. */
export function versionLeft(job: JobStatusesJob): number | undefined {
  if (job.Stop || !updateFailed(job)) return undefined;
  const old = (job.Counts?.Allocs ?? []).filter(
    (one) => one.JobVersion < job.Version && one.ClientStatus === 'running' && one.DesiredStatus === 'run',
  );
  return old.length ? Math.max(...old.map((one) => one.JobVersion)) : undefined;
}

/**
 * `blocked`: why its allocations find no room, if they don't. `restarting`: how many of them end again and again on their nodes, which no
 * count of allocations tells; `canary`: why one failed. The first that holds is said.
 */
export function jobStatus(job: JobStatusesJob, now: number, blocked = '', restarting = 0, canary = ''): Status {
  const t = tally(job);
  const deployment = job.LatestDeployment;
  if (job.Stop) {
    return status('stopped', 'off', t.running > 0 ? `${t.running} still ending` : '');
  }
  if (job.Counts?.Periodic) {
    const next = time(job.Counts?.NextLaunch);
    return { ...status('scheduled', 'good', next > now ? 'next launch' : ''), at: next };
  }
  if (job.Counts?.Parameterized) {
    return status('ready', 'good', 'waits for dispatch');
  }
  const waits = blocked || (t.queued > 0 ? `no room for ${plural(t.queued, 'allocation')}` : '');
  if (deployment?.RequiresPromotion && !waits) {
    const trial = canaries(job);
    if (restarting > 0 || (trial.failed && !trial.healthy)) {
      const failed = `${trial.count > 1 ? 'a' : 'the'} canary failed`;
      return status('failing', 'bad', canary ? `${failed}: ${canary}` : failed);
    }
    if (!trial.healthy) return status('updating', 'busy', 'its canaries are being checked');
    if (!deployment.AllAutoPromote) return status('needs promotion', 'wait', 'its canaries are healthy');
  }
  if (job.GroupCountSum === 0) {
    return status('stopped', 'off', 'its count is 0');
  }
  const ends = job.Type === 'batch' || job.Type === 'sysbatch';
  const fails = t.failed > 0 && t.running + t.complete < (t.wanted || t.failed + t.running);
  if (restarting > 0 && !fails && !waits) {
    return status(
      'failing',
      'bad',
      `${restarting} of ${t.wanted || restarting} ${restarting === 1 ? 'restarts' : 'restart'} again and again`,
    );
  }
  if (deployment?.IsActive && !waits && !fails) {
    // The first version replaces nothing.
    return status(job.Version === 0 ? 'starting' : 'updating', 'busy', `${t.healthy} of ${job.GroupCountSum} healthy`);
  }
  if (waits) {
    // As many as are wanted run, of an older version, until the new one has its places.
    const update = job.Version > 0 && t.wanted > 0 && t.running >= t.wanted;
    return status('waiting', 'wait', update ? `version ${job.Version}: ${waits}` : waits);
  }
  if (ends && job.Status === 'dead') {
    return fails ? status('failed', 'bad', `${plural(t.failed, 'allocation')} failed`) : status('complete', 'off');
  }
  if (fails) {
    return status(
      'failing',
      'bad',
      t.wanted ? `${t.running} of ${t.wanted} run` : `${plural(t.failed, 'allocation')} failed`,
    );
  }
  const left = versionLeft(job);
  if (left !== undefined) {
    return status('outdated', 'wait', `the update to version ${job.Version} failed, version ${left} runs`);
  }
  if (t.running > 0) {
    return status('running', 'good', t.wanted > t.running + t.complete ? `${t.running} of ${t.wanted} run` : '');
  }
  return job.Status === 'dead'
    ? status('complete', 'off')
    : status('waiting', 'wait', t.starting > 0 ? 'starting' : 'for its evaluation');
}
/** Why a job's allocations find no room, in words, shortest first; "" if the evaluation does not say. */
export function noRoom(evaluation: Pick<Evaluation, 'FailedTGAllocs'>): string {
  const groups = Object.entries(evaluation.FailedTGAllocs ?? {});
  const reasons = groups.map(([, metric]) => {
    const said: string[] = [];
    for (const [what, count] of Object.entries(metric.DimensionExhausted ?? {})) {
      said.push(`${plural(count, 'node')} without enough ${what}`);
    }
    for (const [what, count] of Object.entries(metric.ConstraintFiltered ?? {})) {
      // Beside the job's constraints, which name a value of the node, stand the scheduler's own reasons.
      const verb = what.includes('${') ? `${count === 1 ? 'does' : 'do'} not meet` : 'left out:';
      said.push(`${plural(count, 'node')} ${verb} ${what}`);
    }
    for (const what of metric.QuotaExhausted ?? []) {
      said.push(`quota used up: ${what}`);
    }
    return (
      said.join(', ') ||
      (metric.NodesEvaluated ? 'no node fits' : `no node is ready in pool ${metric.NodePool || 'default'}`)
    );
  });
  return [...new Set(reasons)].join('; ');
}

const ALLOC_TONES: Record<string, Tone> = {
  running: 'good',
  pending: 'busy',
  complete: 'off',
  failed: 'bad',
  lost: 'bad',
  unknown: 'wait',
};

/** The servers' words for an end, without what only repeats it. */
export const plainReason = (text: string): string => text.replace(/Exit Code: \d+, Exit Message: "(.*)"/, '$1');

/** The last event of a task that says why it is not well. */
export function taskProblem(task: TaskState): string {
  const events = task.Events ?? [];
  for (let at = events.length - 1; at >= 0; --at) {
    const event = events[at];
    if (!event) continue;
    if (event.Type === 'Terminated') {
      if (event.Details?.oom_killed === 'true') return 'out of memory';
      const signal = Number(event.Details?.signal ?? 0);
      const code = event.ExitCode || Number(event.Details?.exit_code ?? 0);
      if (signal > 0) return `ended by signal ${signal}`;
      if (code !== 0) return event.Details?.exit_message || `exit code ${code}`;
    }
    if (/Failure|Failed|Error/.test(event.Type) && event.DisplayMessage) return event.DisplayMessage;
  }
  return '';
}

type AllocLike = Pick<AllocListStub, 'ClientStatus' | 'DesiredStatus' | 'ClientDescription' | 'TaskStates'>;

/** A task that has run so long since its last restart is well again. */
const STEADY_MS = 60_000;

/** Whether a task ended by itself and is started again, or was so a moment ago: between two failures it seems to run. */
export function isRestarting(alloc: AllocLike, now: number): boolean {
  if (alloc.DesiredStatus !== 'run' || !['running', 'pending'].includes(alloc.ClientStatus)) return false;
  return Object.values(alloc.TaskStates ?? {}).some((task) => {
    const last = (task.Events ?? []).findLast((one) => one.Type === 'Restarting');
    // A restart that a person asked for has no reason in the policy.
    const byPolicy = !!(last?.RestartReason || last?.Details?.restart_reason);
    return byPolicy && !isPaused(task) && (task.State !== 'running' || now - time(task.StartedAt) < STEADY_MS);
  });
}

/** It was stopped in its place, by a person or its schedule, and its allocation waits. */
export const isPaused = (task: Pick<TaskState, 'Paused'>): boolean => !!task.Paused?.endsWith('_pause');

/** What went wrong with its task last, "" if nothing did; with the task's name where there are several. */
export function allocProblem(alloc: Pick<AllocListStub, 'TaskStates'>): string {
  const tasks = Object.entries(alloc.TaskStates ?? {});
  const bad = tasks.find(([, task]) => task.Failed) ?? tasks.find(([, task]) => task.Restarts > 0);
  const why = bad ? taskProblem(bad[1]) : '';
  return why && tasks.length > 1 ? `${bad?.[0]}: ${why}` : why;
}

export function allocStatus(alloc: AllocLike): Status {
  const restarts = Object.values(alloc.TaskStates ?? {}).reduce((sum, task) => sum + task.Restarts, 0);
  const named = allocProblem(alloc);
  switch (alloc.ClientStatus) {
    case 'running':
      if (alloc.DesiredStatus !== 'run') return status('stopping', 'busy');
      return status('running', 'good', restarts > 0 ? plural(restarts, 'restart') : '');
    case 'pending':
      if (Object.values(alloc.TaskStates ?? {}).some(isPaused)) return status('paused', 'wait');
      return restarts > 0 ? status('restarting', 'bad', named) : status('starting', 'busy', alloc.ClientDescription);
    case 'failed':
      return status('failed', 'bad', named || alloc.ClientDescription);
    case 'complete':
      return status(alloc.DesiredStatus === 'run' ? 'complete' : 'stopped', 'off');
    default:
      return status(alloc.ClientStatus, ALLOC_TONES[alloc.ClientStatus] ?? 'wait', alloc.ClientDescription);
  }
}

/** Since when its status holds. The servers change one that has ended again later, as when they replace it. */
export function changedAt(alloc: Pick<AllocListStub, 'ClientStatus' | 'TaskStates' | 'ModifyTime'>): number {
  const ended = ['failed', 'complete'].includes(alloc.ClientStatus) ? Object.values(alloc.TaskStates ?? {}) : [];
  return Math.max(0, ...ended.map((task) => time(task.FinishedAt))) || time(alloc.ModifyTime);
}

/** It has ended, and is started again after a delay. */
export const waitsForStart = (task: TaskState): boolean => task.State === 'pending' && task.Restarts > 0;

export function taskStatus(task: TaskState): Status {
  const why = taskProblem(task);
  if (isPaused(task)) {
    return status('paused', 'wait', task.Paused === 'force_pause' ? 'somebody asked for it' : 'by its schedule');
  }
  if (task.State === 'running') {
    return status('running', 'good', task.Restarts > 0 ? plural(task.Restarts, 'restart') : '');
  }
  if (task.State === 'dead') {
    return task.Failed ? status('failed', 'bad', why) : status('complete', 'off');
  }
  return waitsForStart(task) ? status('restarting', 'bad', why) : status('starting', 'busy');
}

type NodeLike = Pick<NodeListStub, 'Status' | 'Drain' | 'SchedulingEligibility' | 'StatusDescription'>;

export function nodeStatus(node: NodeLike): Status {
  if (node.Status === 'down') return status('down', 'bad', node.StatusDescription);
  if (node.Status === 'disconnected') return status('disconnected', 'bad', node.StatusDescription);
  if (node.Drain) return status('draining', 'busy', 'its allocations are moving away');
  if (node.Status !== 'ready') return status('starting', 'busy', node.StatusDescription);
  if (node.SchedulingEligibility !== 'eligible') return status('not eligible', 'wait', 'gets no further allocations');
  return status('ready', 'good');
}
