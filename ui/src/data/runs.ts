// Runs of workflows, and what people want of them.
import type { Run, Step } from '../logic/runs/steps';
import { ask } from '../parts/dialog';
import { notify } from '../parts/notice';
import { attempt } from './actions';
import { api } from './client';
import { useRead } from './read';
import type { Job } from './types';

const path = (job: Pick<Job, 'ID'>): string => `/v1/job/${encodeURIComponent(job.ID)}/run`;

/** The newest run of a workflow, or that of a version; before the first, the steps to come. `job` undefined reads nothing. */
export const useRun = (job: Pick<Job, 'ID' | 'Namespace'> | undefined, version = '') =>
  useRead<Run>(
    job ? path(job) : '',
    { namespace: job?.Namespace ?? '', version },
    { topics: ['Run', 'Allocation', 'Job'], owner: job?.ID ?? '', anew: true },
  );

type Named = Pick<Job, 'ID' | 'Namespace'>;

const change = (job: Named, what: string, body: object = {}) =>
  api<{ Steps: string[] | null; Kept: string[] | null }>(`${path(job)}/${what}`, {
    method: 'PUT',
    query: { namespace: job.Namespace },
    body,
  });

/** Asks first, with the steps that would run and those whose results stay. Without a step: all that failed. */
export async function runAgain(job: Named, step?: Step | 'all', only = false): Promise<void> {
  const wish = step === 'all' ? { All: true } : step ? { Steps: [step.Name], Only: only } : {};
  try {
    const { body } = await change(job, 'again', { ...wish, DryRun: true });
    const kept = body.Kept?.length ? ` The results of ${body.Kept.join(', ')} are kept.` : '';
    const reply = await ask({
      title: !step ? 'Run again what failed?' : `Run ${step === 'all' ? 'everything' : step.Name} again?`,
      effect: `Runs ${(body.Steps ?? []).join(', ')}.${kept}`,
      action: 'Run again',
    });
    if (reply) {
      await attempt(`Running ${job.ID} again`, `${job.ID} runs again`, () => change(job, 'again', wish));
    }
  } catch (error) {
    notify({ tone: 'bad', text: (error as Error).message });
  }
}

export async function cancelRun(job: Named, run: Run): Promise<void> {
  const running = (run.Steps ?? []).filter((one) => one.Running > 0).map((one) => one.Name);
  const reply = await ask({
    title: `Cancel the run of ${job.ID}?`,
    effect: `No further step begins${running.length ? `, and ${running.join(', ')} ends` : ''}. Steps that clean up still run; cancel again to end those, too.`,
    action: 'Cancel the run',
    danger: true,
  });
  if (reply) {
    await attempt(`Cancelling the run of ${job.ID}`, `The run of ${job.ID} is cancelled`, () => change(job, 'cancel'));
  }
}

export const pauseRun = (job: Named, run: Run): Promise<boolean> =>
  attempt(
    run.Paused ? 'Continuing' : 'Pausing',
    run.Paused ? 'Further steps begin again' : 'No further step begins until you continue the run',
    () => change(job, 'pause', { End: run.Paused }),
  );
