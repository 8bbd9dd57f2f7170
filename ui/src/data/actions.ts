// Changes of jobs and allocations. Each follows what it has set off to its end and says the result.

import { href } from '../location';
import { isFollowed, needsPromotion } from '../logic/deployment';
import { plural } from '../logic/format';
import { isLive } from '../logic/rollout';
import { noRoom, waitsForStart } from '../logic/status';
import { ask } from '../parts/dialog';
import { type Notice, notify } from '../parts/notice';
import { to } from '../router';
import { type ApiError, api, type Options } from './client';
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
/** Blocking reads of an evaluation or deployment before the notice stops waiting for it. */
const FOLLOW_MAX = 40;

export interface Named {
  ID: string;
  Namespace: string;
}

/** What a notice tells of. */
const about = (job: Named): Pick<Notice, 'about'> => ({ about: `job ${job.ID}@${job.Namespace}` });

/** Where the job shows how far it is. */
const linkTo = (job: Named): Pick<Notice, 'link'> => ({
  link: { text: 'Open', href: href(to.job(job.ID, job.Namespace)) },
});

/** As long as `holds` is true of an object, in whatever way that ends: it may also be gone. */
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
    // It may have ended before anybody listened.
    void check();
    return onChange((changes) => {
      if (changes === 'everything' || changes.some((one) => one.topic === topic && one.key === id)) void check();
    });
  },
});

/** Runs `change` and says what became of it. Returns whether it worked. */
export async function attempt(
  doing: string,
  done: string,
  change: () => Promise<unknown>,
  job?: Named,
): Promise<boolean> {
  const say = notify({ tone: 'busy', text: doing, ...(job && about(job)) });
  try {
    await change();
    say({ tone: 'good', text: done, ...(job && linkTo(job)) });
    return true;
  } catch (error) {
    say({ tone: 'bad', text: (error as Error).message });
    return false;
  }
}

async function blocking<T>(url: string, query: Options['query'], until: (value: T) => boolean): Promise<T | undefined> {
  let index = 0;
  for (let turn = 0; turn < FOLLOW_MAX; ++turn) {
    const answer = await api<T>(url, { query: { ...query, index, wait: EVAL_WAIT } });
    if (until(answer.body)) {
      return answer.body;
    }
    index = answer.index;
  }
  return undefined;
}

/** Waits until everything of a job has ended that was told to: its tasks may take their time. */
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

/** Waits for an evaluation and the deployment it began, or for `over`; `done` is what to say if all went well. */
export async function followEvaluation(
  job: Named,
  id: string,
  doing: string,
  done: string,
  over?: () => Promise<unknown>,
): Promise<void> {
  if (!id) {
    notify({ tone: 'good', text: done, ...about(job) });
    return;
  }
  const say = notify({ tone: 'busy', text: doing, ...about(job) });
  try {
    const evaluation = await blocking<Evaluation>(`/v1/evaluation/${id}`, {}, (one) => one.Status !== 'pending');
    const reason = evaluation ? noRoom(evaluation) : '';
    if (evaluation?.Status === 'failed' || reason) {
      say({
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
      await over?.();
      say({ tone: 'good', text: done });
      return;
    }
    say({ tone: 'good', text: `${doing}: waiting until its allocations are healthy`, ...linkTo(job) });
    const ended = await blocking<Deployment>(url, {}, (one) => one.Status !== 'running' || needsPromotion(one));
    if (ended && needsPromotion(ended)) {
      say({
        tone: 'wait',
        text: `${job.ID} needs promotion: its canaries are healthy`,
        ...linkTo(job),
        ...whileTrue('Deployment', ended.ID, needsPromotion),
      });
    } else if (ended?.Status === 'successful') {
      say({ tone: 'good', text: `${job.ID}: all allocations are healthy` });
    } else if (ended?.Status === 'failed') {
      say({ tone: 'bad', text: `${job.ID}: ${ended.StatusDescription}`, ...linkTo(job) });
    }
  } catch (error) {
    say({ tone: 'bad', text: (error as Error).message });
  }
}

/** Sends a change whose answer names an evaluation. */
async function changeJob(
  job: Named,
  below: string,
  options: Options,
  doing: string,
  done: string,
  over?: () => Promise<unknown>,
): Promise<boolean> {
  try {
    const { body } = await api<{ EvalID: string }>(path(job.ID) + below, {
      method: 'PUT',
      query: { namespace: job.Namespace },
      ...options,
    });
    void followEvaluation(job, body.EvalID, doing, done, over);
    return true;
  } catch (error) {
    const { message } = error as Error;
    notify({
      ...(message.includes('due to active deployment')
        ? { tone: 'wait', text: `${job.ID} is being updated: its count can change when that has ended` }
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
      ? `Stops ${plural(running, 'allocation')} and forgets the job with all its versions.`
      : `Stops ${plural(running, 'allocation')}. It can be started again, unchanged.`,
    action: purge ? 'Purge' : 'Stop',
    danger: true,
    ...(purge ? { typed: job.ID } : { options: [{ name: 'now', text: 'At once, without the shutdown delay' }] }),
  });
  return (
    !!reply &&
    changeJob(
      job,
      '',
      { method: 'DELETE', query: { namespace: job.Namespace, purge, no_shutdown_delay: reply.now } },
      `Stopping ${job.ID}`,
      `${job.ID} is ${purge ? 'purged' : 'stopped'}`,
      () => ended(job),
    )
  );
}

/** Registers a stopped job again: its source, variables and flags as they were. */
export async function startJob(job: Job): Promise<void> {
  const query = { namespace: job.Namespace };
  const submission = await api<JobSubmission>(`${path(job.ID)}/submission`, {
    query: { ...query, version: job.Version },
  })
    .then((answer) => answer.body)
    // Jobs that were sent as JSON without a source have none.
    .catch(() => undefined);
  try {
    const { body } = await api<JobRegisterResponse>('/v1/jobs', {
      method: 'PUT',
      query,
      body: { Job: { ...job, Stop: false }, ...(submission ? { Submission: submission } : {}) },
    });
    void followEvaluation(job, body.EvalID, `Starting ${job.ID}`, `${job.ID} is started`);
  } catch (error) {
    notify({ tone: 'bad', text: (error as Error).message });
  }
}

export async function restartJob(job: Named, running: number): Promise<void> {
  const reply = await ask({
    title: `Restart ${job.ID}?`,
    effect: `Replaces ${plural(running, 'allocation')}, one after another: the next one goes when the one before it is healthy again.`,
    action: 'Restart',
  });
  if (!reply) {
    return;
  }
  const say = notify({ tone: 'busy', text: `Restarting ${job.ID}`, ...about(job) });
  try {
    const { body } = await api<JobRestart>(`${path(job.ID)}/restart`, {
      method: 'PUT',
      query: { namespace: job.Namespace },
      body: {},
    });
    // The job's page shows how far it is.
    say({ tone: 'good', text: `${job.ID}: its allocations are replaced one after another`, ...linkTo(job) });
    const ended = await blocking<Evaluation>(`/v1/evaluation/${body.EvalID}`, {}, (one) => one.Status !== 'pending');
    if (ended?.Status === 'complete') {
      say({ tone: 'good', text: `${job.ID} is restarted: all its allocations were replaced` });
    }
  } catch (error) {
    say({ tone: 'bad', text: (error as Error).message });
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

/** Without waiting for their delays: tasks start that wait for their next start, and failed allocations are placed again. */
export async function tryAgain(job: Named): Promise<boolean> {
  const query = { namespace: job.Namespace };
  const { body } = await api<AllocListStub[]>(`${path(job.ID)}/allocations`, { query }).catch(() => ({ body: [] }));
  const waiting = body.filter((one) => isLive(one) && Object.values(one.TaskStates ?? {}).some(waitsForStart));
  if (waiting.length > 0) {
    return attempt(
      `Trying ${job.ID} again`,
      `${job.ID}: what waited for its next start starts`,
      () =>
        Promise.all(waiting.map((one) => api(`/v1/client/allocation/${one.ID}/restart`, { method: 'PUT', body: {} }))),
      job,
    );
  }
  return changeJob(
    job,
    '/evaluate',
    { body: { JobID: job.ID, EvalOptions: { ForceReschedule: true } } },
    `Trying ${job.ID} again`,
    `${job.ID} is tried again`,
  );
}

export const launchNow = (job: Named): Promise<boolean> =>
  changeJob(job, '/periodic/force', {}, `Launching ${job.ID}`, `${job.ID} is launched`);

export const revertJob = (job: Named, version: number): Promise<boolean> =>
  changeJob(
    job,
    '/revert',
    { body: { JobID: job.ID, JobVersion: version } },
    `Reverting ${job.ID} to version ${version}`,
    `${job.ID} is like version ${version}`,
  );

export const promote = (deployment: Deployment): Promise<boolean> =>
  attempt(
    'Promoting',
    `${deployment.JobID}: the new version replaces the old one`,
    () =>
      api(`/v1/deployment/promote/${deployment.ID}`, {
        method: 'PUT',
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
    effect: task
      ? 'Stops the task and starts it again in its place.'
      : 'Stops its running tasks and starts them again in their place.',
    action: 'Restart',
  });
  if (reply) {
    await attempt(`Restarting ${what}`, `${what} is restarted`, () =>
      api(`/v1/client/allocation/${alloc.ID}/restart`, { method: 'PUT', body: task ? { TaskName: task } : {} }),
    );
  }
}

export async function stopAlloc(alloc: Alloc): Promise<void> {
  const reply = await ask({
    title: `Stop ${alloc.Name}?`,
    effect: 'Stops this allocation. The job gets another one in its place.',
    action: 'Stop',
    danger: true,
    options: [{ name: 'now', text: 'At once, without the shutdown delay' }],
  });
  if (reply) {
    const url = `/v1/allocation/${alloc.ID}`;
    await attempt(`Stopping ${alloc.Name}`, `${alloc.Name} is stopped`, async () => {
      await api(`${url}/stop`, { method: 'PUT', query: { no_shutdown_delay: reply.now } });
      await blocking<AllocListStub>(url, {}, (one) => !['running', 'pending'].includes(one.ClientStatus));
    });
  }
}

export const signalAlloc = (alloc: Alloc, signal: string, task = ''): Promise<boolean> =>
  attempt(`Sending ${signal}`, `${signal} is sent to ${task || alloc.Name}`, () =>
    api(`/v1/client/allocation/${alloc.ID}/signal`, { method: 'PUT', body: { Signal: signal, Task: task } }),
  );

/** Takes to the cluster's store what could not be taken when the step ended; nothing runs again. */
export const keepOutputs = (alloc: Alloc): Promise<boolean> =>
  attempt(`Keeping the files of ${alloc.Name}`, `The files of ${alloc.Name} are kept`, () =>
    api(`/v1/client/allocation/${alloc.ID}/keep`, { method: 'PUT' }),
  );
