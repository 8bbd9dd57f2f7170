// A status has a label, a tone that selects its icon and color, and a reason. Jobs, runs, nodes and services use the
// servers' verdicts. Only allocation and task statuses are computed here.
import type { AllocListStub, Evaluation, JobRun, JobStatusesJob, TaskState, Verdict } from '../data/types';
import { plural, time } from './format';

export type Tone = 'good' | 'busy' | 'wait' | 'bad' | 'off';

export interface Status {
  word: string;
  tone: Tone;
  reason: string;
  /** A time that is shown as a countdown after the reason. */
  at?: number;
}

const status = (word: string, tone: Tone, reason = ''): Status => ({ word, tone, reason });

/** Converts a verdict to a status. Older servers report only the plain `Status`. */
export const statusOf = ({
  Verdict,
  Status = '',
}: {
  Verdict?: Verdict | null | undefined;
  Status?: string;
}): Status => (Verdict?.Word ? status(Verdict.Word, Verdict.Tone as Tone, Verdict.Reason) : status(Status, 'off'));

/** In a list of runs, a finished run is a success and a running one is still undecided. */
const RUN_TONES: Record<string, Tone> = { finished: 'good', running: 'busy' };
export const runTone = (word: string, tone: string): Tone => RUN_TONES[word] ?? (tone as Tone);

export function runStatus(run: JobRun): Status {
  const result = statusOf(run);
  return { ...result, tone: runTone(result.word, result.tone) };
}

/** Returns a job's status. If there is no other reason to show, it includes the next launch time. */
export function jobStatus(job: JobStatusesJob): Status {
  const result = statusOf(job);
  const at = time(job.Counts?.NextLaunch);
  return at && !result.reason && result.tone === 'good' ? { ...result, reason: 'next launch', at } : result;
}

/** A job's allocation counts. `wanted` is 0 if it depends on the number of nodes. */
export interface Tally {
  wanted: number;
  running: number;
  starting: number;
  queued: number;
  complete: number;
  /** Failed or lost attempts of the newest version that nothing has replaced. */
  failed: number;
}

export function tally(job: JobStatusesJob): Tally {
  const out: Tally = {
    wanted: 0,
    running: 0,
    starting: 0,
    queued: job.Counts?.Queued ?? 0,
    complete: 0,
    failed: 0,
  };
  if (job.Type === 'service' || job.Type === 'batch') {
    out.wanted = job.GroupCountSum;
  }
  for (const one of job.Counts?.Allocs ?? []) {
    const newest = one.JobVersion === job.Version;
    if (one.ClientStatus === 'running') {
      out.running += one.DesiredStatus === 'run' ? one.Count : 0;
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

/** Returns true if the deployment of the latest version failed. */
export const updateFailed = ({ LatestDeployment, Version }: JobStatusesJob): boolean =>
  LatestDeployment?.Status === 'failed' && LatestDeployment.JobVersion === Version;

/** Describes why allocations could not be placed. Returns "" if the evaluation has no placement failures. */
export function placementFailure(evaluation: Pick<Evaluation, 'FailedTGAllocs'>): string {
  const groups = Object.entries(evaluation.FailedTGAllocs ?? {});
  const reasons = groups.map(([, metric]) => {
    const result: string[] = [];
    for (const [what, count] of Object.entries(metric.DimensionExhausted ?? {})) {
      result.push(`${plural(count, 'node')} without enough ${what}`);
    }
    for (const [what, count] of Object.entries(metric.ConstraintFiltered ?? {})) {
      // The keys are either job constraints, which refer to a node attribute, or the scheduler's own reasons.
      const verb = what.includes('${') ? `${count === 1 ? 'does' : 'do'} not meet` : 'excluded:';
      result.push(`${plural(count, 'node')} ${verb} ${what}`);
    }
    for (const what of metric.QuotaExhausted ?? []) {
      result.push(`quota exhausted: ${what}`);
    }
    return (
      result.join(', ') ||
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

/** Removes the redundant exit code prefix from a message. */
export const plainReason = (text: string): string => text.replace(/Exit Code: \d+, Exit Message: "(.*)"/, '$1');

/** Describes the task's most recent failure. */
export function taskProblem(task: TaskState): string {
  const events = task.Events ?? [];
  // The signal that follows a timeout is not its cause. Such a task is not restarted.
  if (events.some((one) => /^max_run_duration of .+ exceeded$/.test(one.DisplayMessage ?? ''))) return 'timed out';
  for (let at = events.length - 1; at >= 0; --at) {
    const event = events[at];
    if (!event) continue;
    if (event.Type === 'Terminated') {
      if (event.Details?.oom_killed === 'true') return 'out of memory';
      const signal = Number(event.Details?.signal ?? 0);
      const code = event.ExitCode || Number(event.Details?.exit_code ?? 0);
      if (signal > 0) return `killed by signal ${signal}`;
      if (code !== 0) return event.Details?.exit_message || `exit code ${code}`;
    }
    if (/Failure|Failed|Error/.test(event.Type) && event.DisplayMessage) return event.DisplayMessage;
  }
  return '';
}

type AllocLike = Pick<AllocListStub, 'ClientStatus' | 'DesiredStatus' | 'ClientDescription' | 'TaskStates'>;

/** A task is considered stable after running this long since its last restart. */
const STEADY_MS = 60_000;

/** Returns true if a task is restarting or restarted recently. A crashing task appears to run between failures. */
export function isRestarting(alloc: AllocLike, now: number): boolean {
  if (alloc.DesiredStatus !== 'run' || !['running', 'pending'].includes(alloc.ClientStatus)) return false;
  return Object.values(alloc.TaskStates ?? {}).some((task) => {
    const last = (task.Events ?? []).findLast((one) => one.Type === 'Restarting');
    // A manual restart has no restart policy reason.
    const byPolicy = !!(last?.RestartReason || last?.Details?.restart_reason);
    return byPolicy && !isPaused(task) && (task.State !== 'running' || now - time(task.StartedAt) < STEADY_MS);
  });
}

/** Returns true if a user or the task's schedule paused it. */
export const isPaused = (task: Pick<TaskState, 'Paused'>): boolean => !!task.Paused?.endsWith('_pause');

/** Describes the latest task failure, or returns "". It names the task if there are several. */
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
    // The description of these two is the last one that the node sent.
    case 'lost':
      return status('lost', ALLOC_TONES.lost ?? 'wait', 'its node went down');
    case 'unknown':
      return status('unknown', ALLOC_TONES.unknown ?? 'wait', 'its node is disconnected');
    default:
      return status(alloc.ClientStatus, ALLOC_TONES[alloc.ClientStatus] ?? 'wait', alloc.ClientDescription);
  }
}

/** Returns when the status last changed. `ModifyTime` can be later, for example after a replacement. */
export function changedAt(alloc: Pick<AllocListStub, 'ClientStatus' | 'TaskStates' | 'ModifyTime'>): number {
  const ended = ['failed', 'complete'].includes(alloc.ClientStatus) ? Object.values(alloc.TaskStates ?? {}) : [];
  return Math.max(0, ...ended.map((task) => time(task.FinishedAt))) || time(alloc.ModifyTime);
}

/** Returns true if the task is waiting for its restart delay. */
export const waitsForStart = (task: TaskState): boolean => task.State === 'pending' && task.Restarts > 0;

export function taskStatus(task: TaskState): Status {
  const why = taskProblem(task);
  if (isPaused(task)) {
    return status('paused', 'wait', task.Paused === 'force_pause' ? 'by a user' : 'by its schedule');
  }
  if (task.State === 'running') {
    return status('running', 'good', task.Restarts > 0 ? plural(task.Restarts, 'restart') : '');
  }
  if (task.State === 'dead') {
    return task.Failed ? status('failed', 'bad', why) : status('complete', 'off');
  }
  return waitsForStart(task) ? status('restarting', 'bad', why) : status('starting', 'busy');
}
