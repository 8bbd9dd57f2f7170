// Actions on jobs and allocations. Each monitors its operation and reports the result.

import { href } from '../location';
import { isFollowed, needsPromotion } from '../logic/deployment';
import { plural } from '../logic/format';
import { isArray } from '../logic/job_items';
import { isLive } from '../logic/rollout';
import { placementFailure, waitsForStart } from '../logic/status';
import { ask } from '../parts/dialog';
import { type Notice, notify } from '../parts/notice';
import { to } from '../router';
import { type ApiError, api, isMember, type Options, type WriteOptions, write } from './client';
import { type JobPlan, planJob } from './job_text';
import { onChange } from './live';
import type {
  AllocListStub,
  Deployment,
  Evaluation,
  Job,
  JobRegisterResponse,
  JobRestart,
  JobSubmission,
} from './types';

const path = (id: string): string => `/v1/job/${encodeURIComponent(id)}`;
const EVAL_WAIT = '20s';
/** The maximum number of blocking queries for one evaluation or deployment. */
const FOLLOW_MAX = 40;

export interface Named {
  ID: string;
  Namespace: string;
}

/** Returns the subject of a job's notices. */
const about = (job: Named): Pick<Notice, 'about'> => ({ about: `job ${job.ID}@${job.Namespace}` });

/** Returns a notice's link to the job's page. */
const linkTo = (job: Named): Pick<Notice, 'link'> => ({
  link: { text: 'Open', href: href(to.job(job.ID, job.Namespace)) },
});

/** Keeps a notice open until `holds` is false for the object, or the object is deleted. */
const whileTrue = <T>(
  topic: 'Evaluation' | 'Deployment',
  id: string,
  holds: (value: T) => boolean,
): Required<Pick<Notice, 'until'>> => ({
  until(over) {
    const check = () =>
      api<T>(`/v1/${topic.toLowerCase()}/${id}`).then(
        ({ body }) => {
          if (!holds(body)) over();
        },
        (error: ApiError) => {
          if (error.status === 404) over();
        },
      );
    // The condition may have changed before the subscription started.
    void check();
    return onChange((changes) => {
      if (changes === 'everything' || changes.some((one) => one.topic === topic && one.key === id)) void check();
    });
  },
});

/** Runs `change` and shows its result, which `done` may describe. Returns true on success. */
export async function attempt<T>(
  doing: string,
  done: string | ((result: T) => string),
  change: () => Promise<T>,
  job?: Named,
): Promise<boolean> {
  const updateNotice = notify({ tone: 'busy', text: doing, ...(job && about(job)) });
  try {
    const result = await change();
    updateNotice({ tone: 'good', text: typeof done === 'string' ? done : done(result), ...(job && linkTo(job)) });
    return true;
  } catch (error) {
    updateNotice({ tone: 'bad', text: (error as Error).message });
    return false;
  }
}

async function blocking<T>(url: string, query: Options['query'], until: (value: T) => boolean): Promise<T | undefined> {
  let index = 0;
  for (let turn = 0; turn < FOLLOW_MAX; ++turn) {
    const response = await api<T>(url, { query: { ...query, index, wait: EVAL_WAIT } });
    if (until(response.body)) {
      return response.body;
    }
    index = response.index;
  }
  return undefined;
}

/** Waits until all of the job's stopping allocations have terminated. */
const ended = (job: Named): Promise<unknown> =>
  blocking<AllocListStub[]>(
    `${path(job.ID)}/allocations`,
    {
      namespace: job.Namespace,
      filter: 'DesiredStatus == "stop" and (ClientStatus == "running" or ClientStatus == "pending")',
      task_states: false,
      per_page: 1,
    },
    (left) => left.length === 0,
  );

/** Waits for an evaluation and its deployment, or for `over`. `done` is the success message. */
export async function followEvaluation(
  job: Named,
  id: string,
  doing: string,
  done: string,
  over?: (evaluation: string) => Promise<unknown>,
): Promise<void> {
  if (!id) {
    notify({ tone: 'good', text: done, ...about(job) });
    return;
  }
  const updateNotice = notify({ tone: 'busy', text: doing, ...about(job) });
  try {
    const evaluation = await blocking<Evaluation>(`/v1/evaluation/${id}`, {}, (one) => one.Status !== 'pending');
    const reason = evaluation ? placementFailure(evaluation) : '';
    if (evaluation?.Status === 'failed' || reason) {
      updateNotice({
        tone: reason ? 'wait' : 'bad',
        text: `${job.ID}: ${reason || evaluation?.StatusDescription}`,
        ...linkTo(job),
        ...(evaluation?.BlockedEval
          ? whileTrue<Evaluation>('Evaluation', evaluation.BlockedEval, (one) => one.Status === 'blocked')
          : {}),
      });
      return;
    }
    const url = evaluation?.DeploymentID ? `/v1/deployment/${evaluation.DeploymentID}` : '';
    if (!evaluation || !url || !isFollowed((await api<Deployment>(url)).body, evaluation)) {
      await over?.(id);
      updateNotice({ tone: 'good', text: done });
      return;
    }
    updateNotice({ tone: 'good', text: `${doing}: waiting until its allocations are healthy`, ...linkTo(job) });
    const ended = await blocking<Deployment>(url, {}, (one) => one.Status !== 'running' || needsPromotion(one));
    if (ended && needsPromotion(ended)) {
      updateNotice({
        tone: 'wait',
        text: `${job.ID} needs promotion: its canaries are healthy`,
        ...linkTo(job),
        ...whileTrue('Deployment', ended.ID, needsPromotion),
      });
    } else if (ended?.Status === 'successful') {
      updateNotice({ tone: 'good', text: `${job.ID}: all allocations are healthy` });
    } else if (ended?.Status === 'failed') {
      updateNotice({ tone: 'bad', text: `${job.ID}: ${ended.StatusDescription}`, ...linkTo(job) });
    }
  } catch (error) {
    updateNotice({ tone: 'bad', text: (error as Error).message });
  }
}

/** Sends a job request and monitors the evaluation that it returns. */
async function changeJob(
  job: Named,
  below: string,
  options: WriteOptions,
  doing: string,
  done: string,
  over?: (evaluation: string) => Promise<unknown>,
): Promise<boolean> {
  try {
    const { body } = await write<{ EvalID: string }>(path(job.ID) + below, {
      query: { namespace: job.Namespace },
      ...options,
    });
    void followEvaluation(job, body.EvalID, doing, done, over);
    return true;
  } catch (error) {
    const { message } = error as Error;
    notify({
      ...(message.includes('due to active deployment')
        ? { tone: 'wait', text: `${job.ID} cannot be scaled until its deployment has finished` }
        : { tone: 'bad', text: `${job.ID}: ${message}` }),
      ...about(job),
    });
    return false;
  }
}

export async function stopJob(job: Named, running: number, purge = false): Promise<boolean> {
  const reply = await ask({
    title: `${purge ? 'Purge' : 'Stop'} ${job.ID}?`,
    effect: purge
      ? `Stops ${plural(running, 'allocation')} and deletes the job and all its versions.`
      : `Stops ${plural(running, 'allocation')}. ${isMember.value ? 'To run it again, you need the command line' : 'You can start the job again later'}.`,
    action: purge ? 'Purge' : 'Stop',
    danger: true,
    ...(purge ? { typed: job.ID } : { options: [{ name: 'now', text: 'Skip the shutdown delay' }] }),
  });
  return (
    !!reply &&
    changeJob(
      job,
      '',
      { method: 'DELETE', query: { namespace: job.Namespace, purge, no_shutdown_delay: reply.now } },
      `Stopping ${job.ID}`,
      `${job.ID} was ${purge ? 'purged' : 'stopped'}`,
      () => ended(job),
    )
  );
}

/** Asks before a change runs items again that have succeeded. */
export const confirmRepeat = async (job: Named, items: number): Promise<boolean> =>
  items <= 0 ||
  !!(await ask({
    title: `Run ${plural(items, 'succeeded item')} of ${job.ID} again?`,
    effect: 'They have already succeeded, and may overwrite their results.',
    action: 'Run them again',
    danger: true,
  }));

/**
 * Registers a job unless it has changed since the plan. With `resume`, the steps and items that the plan names keep their
 * results. Returns false if the user declines.
 */
export async function registerPlanned(
  job: Job,
  plan: JobPlan,
  resume: boolean,
  done: string,
  Submission?: Partial<JobSubmission>,
): Promise<boolean> {
  const named = { ID: job.ID, Namespace: job.Namespace || 'default' };
  const { SucceededItems = 0, KeptItems = 0 } = (isArray(job) && plan.Resume) || {};
  if (!(await confirmRepeat(named, SucceededItems - (resume ? KeptItems : 0)))) return false;
  const { body } = await write<JobRegisterResponse>('/v1/jobs', {
    query: { namespace: named.Namespace },
    body: { Job: job, Resume: resume, EnforceIndex: true, JobModifyIndex: plan.JobModifyIndex, Submission },
  });
  void followEvaluation(named, body.EvalID, `Starting ${job.ID}`, `${job.ID} ${done}`);
  return true;
}

/** Registers a changed copy of a job that the page shows. A batch job continues where it was, unless it had finished. */
export async function continueJob(job: Job, done: string, submission?: JobSubmission): Promise<boolean> {
  const plan = await planJob(job);
  if (plan.JobModifyIndex !== job.JobModifyIndex)
    throw new Error(`${job.ID} has just been changed; check it and try again`);
  const isUnfinished = !!plan.Resume && plan.Resume.SucceededItems < plan.Resume.Items;
  return registerPlanned(job, plan, isUnfinished, done, submission);
}

/** Registers a stopped job again with its original source, variables and flags. */
export async function startJob(job: Job): Promise<boolean> {
  const query = { namespace: job.Namespace, version: job.Version };
  // A job that was submitted as JSON may have no source.
  const source = await api<JobSubmission>(`${path(job.ID)}/submission`, { query }).catch(() => undefined);
  return continueJob({ ...job, Stop: false }, 'was started', source?.body);
}

export async function restartJob(job: Named, running: number): Promise<void> {
  const reply = await ask({
    title: `Restart ${job.ID}?`,
    effect: `Replaces ${plural(running, 'allocation')} one at a time, and waits for each replacement to become healthy.`,
    action: 'Restart',
  });
  if (!reply) {
    return;
  }
  const updateNotice = notify({ tone: 'busy', text: `Restarting ${job.ID}`, ...about(job) });
  try {
    const { body } = await write<JobRestart>(`${path(job.ID)}/restart`, {
      query: { namespace: job.Namespace },
      body: {},
    });
    // The job's page shows the progress.
    updateNotice({ tone: 'good', text: `${job.ID}: replacing allocations one at a time`, ...linkTo(job) });
    const ended = await blocking<Evaluation>(`/v1/evaluation/${body.EvalID}`, {}, (one) => one.Status !== 'pending');
    if (ended?.Status === 'complete') {
      updateNotice({ tone: 'good', text: `${job.ID} was restarted: all its allocations were replaced` });
    }
  } catch (error) {
    updateNotice({ tone: 'bad', text: (error as Error).message });
  }
}

export const scaleGroup = (job: Named, group: string, count: number): Promise<boolean> =>
  changeJob(
    job,
    '/scale',
    { body: { Count: count, Target: { Group: group }, Message: 'web interface' } },
    `Scaling ${group} to ${count}`,
    `${group} has ${plural(count, 'allocation')}`,
  );

/** Restarts waiting tasks and reschedules failed allocations, skipping their delays. */
export async function tryAgain(job: Named): Promise<boolean> {
  const query = { namespace: job.Namespace };
  const { body } = await api<AllocListStub[]>(`${path(job.ID)}/allocations`, { query }).catch(() => ({ body: [] }));
  const waiting = body.filter((one) => isLive(one) && Object.values(one.TaskStates ?? {}).some(waitsForStart));
  if (waiting.length > 0) {
    return attempt(
      `Retrying ${job.ID}`,
      `${job.ID}: starting the tasks that were waiting to restart`,
      () => Promise.all(waiting.map((one) => write(`/v1/client/allocation/${one.ID}/restart`, { body: {} }))),
      job,
    );
  }
  return changeJob(
    job,
    '/evaluate',
    { body: { JobID: job.ID, EvalOptions: { ForceReschedule: true } } },
    `Retrying ${job.ID}`,
    `${job.ID} was retried`,
    async (evaluation) => {
      const placed = await api<AllocListStub[] | null>(`/v1/evaluation/${evaluation}/allocations`, { query });
      if (!placed.body?.length) throw new Error(`${job.ID} has no failed allocation that can be retried`);
    },
  );
}

export const launchNow = (job: Named): Promise<boolean> =>
  changeJob(job, '/periodic/force', {}, `Launching ${job.ID}`, `${job.ID} was launched`);

export const revertJob = (job: Named, version: number, from: number): Promise<boolean> =>
  changeJob(
    job,
    '/revert',
    { body: { JobID: job.ID, JobVersion: version, EnforcePriorVersion: from } },
    `Reverting ${job.ID} to version ${version}`,
    `${job.ID} was reverted to version ${version}`,
  );

export const promote = (deployment: Deployment): Promise<boolean> =>
  attempt(
    'Promoting',
    `${deployment.JobID}: the new version is replacing the old one`,
    () =>
      write(`/v1/deployment/promote/${deployment.ID}`, {
        body: { DeploymentID: deployment.ID, All: true },
      }),
    { ID: deployment.JobID, Namespace: deployment.Namespace },
  );

interface Alloc {
  ID: string;
  Name: string;
}

export async function restartAlloc(alloc: Alloc, task = ''): Promise<void> {
  const what = task || alloc.Name;
  const reply = await ask({
    title: `Restart ${what}?`,
    effect: task ? 'Restarts the task in place.' : "Restarts the allocation's running tasks in place.",
    action: 'Restart',
  });
  if (reply) {
    await attempt(`Restarting ${what}`, `${what} was restarted`, () =>
      write(`/v1/client/allocation/${alloc.ID}/restart`, { body: task ? { TaskName: task } : {} }),
    );
  }
}

export async function stopAlloc(alloc: Alloc): Promise<void> {
  const reply = await ask({
    title: `Stop ${alloc.Name}?`,
    effect: 'Stops this allocation. The scheduler will replace it.',
    action: 'Stop',
    danger: true,
    options: [{ name: 'now', text: 'Skip the shutdown delay' }],
  });
  if (reply) {
    const url = `/v1/allocation/${alloc.ID}`;
    await attempt(`Stopping ${alloc.Name}`, `${alloc.Name} was stopped`, async () => {
      await write(`${url}/stop`, { query: { no_shutdown_delay: reply.now } });
      await blocking<AllocListStub>(url, {}, (one) => !['running', 'pending'].includes(one.ClientStatus));
    });
  }
}

export const signalAlloc = (alloc: Alloc, signal: string, task = ''): Promise<boolean> =>
  attempt(`Sending ${signal}`, `${signal} was sent to ${task || alloc.Name}`, () =>
    write(`/v1/client/allocation/${alloc.ID}/signal`, { body: { Signal: signal, Task: task } }),
  );

/** Retries uploading a step's output files to the cluster's store, without rerunning the step. */
export const storeOutputs = (alloc: Alloc): Promise<boolean> =>
  attempt(`Storing the output files of ${alloc.Name}`, `The output files of ${alloc.Name} were stored`, () =>
    write(`/v1/client/allocation/${alloc.ID}/keep`),
  );
