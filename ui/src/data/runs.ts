// Reads and controls workflow runs.

import { plural } from '../logic/format';
import { opensOnItems } from '../logic/job_items';
import type { Run, Step } from '../logic/runs/steps';
import { ask } from '../parts/dialog';
import { attempt } from './actions';
import { write } from './client';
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
  write<Rerun>(`${path(job)}/${what}`, { query: { namespace: job.Namespace }, body });

/** The response of `run/again`. Only a dry run counts the succeeded items that run again. */
interface Rerun {
  Steps: string[] | null;
  Kept: string[] | null;
  RepeatedItems: number;
}

/** Reruns from a step, or all failed steps by default. The confirmation shows the servers' plan. */
export async function runAgain(job: Job, run: Run, step?: Step | 'all', only = false): Promise<void> {
  const chosen = step === 'all' ? { All: true } : step && { Steps: [step.Name], Only: only };
  const request = { ...chosen, KeepSucceeded: step !== 'all' };
  const { Steps, Kept, RepeatedItems } = (await change(job, 'again', { ...request, DryRun: true })).body;
  const hasItems = opensOnItems(job);
  const effects = [
    hasItems ? !RepeatedItems && 'Runs the items that have not succeeded again.' : `Runs ${Steps?.join(', ')}.`,
    Kept?.length && `The results of ${Kept.join(', ')} are kept.`,
    RepeatedItems && `Runs ${plural(RepeatedItems, 'succeeded item')} again.`,
    run.Paused && 'This also ends the pause.',
  ];
  const reply = await ask({
    title: step
      ? `Run ${step === 'all' ? 'everything' : step.Name} again?`
      : `Rerun the failed ${hasItems ? 'items' : 'steps'}?`,
    effect: effects.filter(Boolean).join(' '),
    action: 'Run again',
    danger: RepeatedItems > 0,
  });
  if (!reply) return;
  await attempt(`Running ${job.ID} again`, `${job.ID} is running again`, async () => {
    await change(job, 'again', request);
    // The servers ignore the end of a pause until the run is in progress again.
    if (run.Paused) await change(job, 'pause', { End: true });
  });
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
