// Reads and controls workflow runs.

import { opensOnItems } from '../logic/job_items';
import type { Run, Step } from '../logic/runs/steps';
import { ask } from '../parts/dialog';
import { notify } from '../parts/notice';
import { attempt } from './actions';
import { api } from './client';
import { useRead } from './read';
import type { Job } from './types';

const path = (job: Pick<Job, 'ID'>): string => `/v1/job/${encodeURIComponent(job.ID)}/run`;

/**
 * Reads the latest run or a version's run, or the planned steps before the first run. An undefined `job` disables the
 * request.
 */
export const useRun = (job: Pick<Job, 'ID' | 'Namespace'> | undefined, version = '') =>
  useRead<Run>(
    job ? path(job) : '',
    { namespace: job?.Namespace ?? '', version },
    { topics: ['Run', 'Allocation', 'Job'], owner: job?.ID ?? '', reset: true },
  );

/** Returns true for a step that a rerun of the failed steps starts again. */
export const isBroken = (step: Step): boolean => ['failed', 'unreached', 'stopped'].includes(step.State);

type Named = Pick<Job, 'ID' | 'Namespace'>;

const change = (job: Named, what: string, body: object = {}) =>
  api<{ Steps: string[] | null; Kept: string[] | null }>(`${path(job)}/${what}`, {
    method: 'PUT',
    query: { namespace: job.Namespace },
    body,
  });

/** Reruns from a step, or all failed steps by default. The confirmation lists the affected steps. */
export async function runAgain(job: Job, step?: Step | 'all', only = false): Promise<void> {
  const unsuccessful = { KeepSucceeded: opensOnItems(job) };
  const request = step === 'all' ? { All: true } : step ? { Steps: [step.Name], Only: only } : unsuccessful;
  try {
    const { body } = await change(job, 'again', { ...request, DryRun: true });
    const kept = body.Kept?.length ? ` The results of ${body.Kept.join(', ')} are kept.` : '';
    const items = `Runs ${step === 'all' ? 'every item' : 'the items that have not succeeded'} again.`;
    const reply = await ask({
      title: !step
        ? `Rerun the failed ${opensOnItems(job) ? 'items' : 'steps'}?`
        : `Run ${step === 'all' ? 'everything' : step.Name} again?`,
      effect: opensOnItems(job) && typeof step !== 'object' ? items : `Runs ${(body.Steps ?? []).join(', ')}.${kept}`,
      action: 'Run again',
    });
    if (reply) {
      await attempt(`Running ${job.ID} again`, `${job.ID} is running again`, () => change(job, 'again', request));
    }
  } catch (error) {
    notify({ tone: 'bad', text: (error as Error).message });
  }
}

export async function cancelRun(job: Named, run: Run): Promise<void> {
  const running = (run.Steps ?? []).filter((one) => one.Running > 0).map((one) => one.Name);
  const reply = await ask({
    title: `Cancel the run of ${job.ID}?`,
    effect: `No more steps will start${running.length ? `, and ${running.join(', ')} will be stopped` : ''}. Cleanup steps still run; cancel again to stop them too.`,
    action: 'Cancel the run',
    danger: true,
  });
  if (reply) {
    await attempt(`Cancelling the run of ${job.ID}`, `The run of ${job.ID} was cancelled`, () => change(job, 'cancel'));
  }
}

export const pauseRun = (job: Named, run: Run): Promise<boolean> =>
  attempt(
    run.Paused ? 'Continuing' : 'Pausing',
    run.Paused ? 'The run was resumed' : 'No more steps will start until you continue the run',
    () => change(job, 'pause', { End: run.Paused }),
  );
