// Promotion and rollback dialogs, which show the diff.
import { type Named, promote, revertJob } from '../../data/actions';
import { api } from '../../data/client';
import { planJob } from '../../data/job_text';
import { useRead } from '../../data/read';
import type { Deployment, Job, JobDiff } from '../../data/types';
import { needsPromotion, rollbackTarget, versionBefore } from '../../logic/deployment';
import { diffLines } from '../../logic/editing/diff';
import { time } from '../../logic/format';
import { ask } from '../../parts/dialog';
import { Diff } from '../../parts/diff';
import { notify } from '../../parts/notice';
import { Time } from '../../parts/small';
import { Plan } from '../run/plan';

export interface VersionsResponse {
  Versions: Job[];
  /** Each version's diff against its predecessor, or against the selected version. */
  Diffs: JobDiff[] | null;
}

const urlOf = (job: Named, below: string): string => `/v1/job/${encodeURIComponent(job.ID)}/${below}`;
const read = async <T,>(job: Named, below: string): Promise<T> =>
  (await api<T>(urlOf(job, below), { query: { namespace: job.Namespace } })).body;

/** Shows the diff between the latest version and the last stable one. */
export function Changes({ job }: { job: Job }) {
  const follow = { topics: ['Job'], owner: job.ID };
  const all = useRead<VersionsResponse>(urlOf(job, 'versions'), { namespace: job.Namespace }, follow).data;
  const before = versionBefore(all?.Versions ?? [])?.Version;
  const diff = useRead<VersionsResponse>(
    before === undefined ? '' : urlOf(job, 'versions'),
    { namespace: job.Namespace, diffs: true, diff_version: before },
    { ...follow, reset: true },
  ).data?.Diffs?.[0];
  return diff ? (
    <div class="changes">
      <p class="dim">Changed since version {before}:</p>
      <Diff lines={diffLines(diff)} />
    </div>
  ) : null;
}

export async function askToPromote(job: Job): Promise<void> {
  const deployment = await read<Deployment | null>(job, 'deployment');
  if (!deployment || !needsPromotion(deployment)) {
    notify({ tone: 'off', text: `${job.ID} has no healthy canaries to promote` });
    return;
  }
  const title = `Promote version ${deployment.JobVersion} of ${job.ID}?`;
  if (await ask({ title, effect: <Changes job={job} />, action: 'Promote' })) await promote(deployment);
}

/** Shows the diff and returns true if the user confirms the revert. */
export async function askToRevert(version: Job, title: string, action: string): Promise<boolean> {
  const plan = await planJob(version).catch(() => undefined);
  const effect = (
    <>
      <p>
        Creates a new version that is identical to the one submitted <Time at={time(version.SubmitTime)} />.
      </p>
      {plan && <Plan response={plan} />}
    </>
  );
  return !!(await ask({ title, effect, action }));
}

/** Fails the active deployment, if any, and reverts like `job rollback`. */
export async function rollBack(job: Named): Promise<void> {
  const before = rollbackTarget((await read<VersionsResponse>(job, 'versions')).Versions);
  if (!before) {
    notify({ tone: 'off', text: `${job.ID} has no earlier healthy version to roll back to` });
    return;
  }
  if (!(await askToRevert(before, `Roll ${job.ID} back to version ${before.Version}?`, 'Roll back'))) return;
  const deployment = await read<Deployment | null>(job, 'deployment');
  if (deployment && ['running', 'paused'].includes(deployment.Status)) {
    const { body } = await api<{ RevertedJobVersion: number | null }>(`/v1/deployment/fail/${deployment.ID}`, {
      method: 'PUT',
      body: {},
    });
    // With auto_revert, the servers have already reverted the job.
    if (typeof body.RevertedJobVersion === 'number') {
      notify({ tone: 'good', text: `Rolling ${job.ID} back to version ${body.RevertedJobVersion}` });
      return;
    }
  }
  await revertJob(job, before.Version);
}
