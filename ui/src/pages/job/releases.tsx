// Promotion and rollback dialogs, which show the diff.
import { confirmRepeat, type Named, promote, revertJob } from '../../data/actions';
import { api } from '../../data/client';
import { planJob } from '../../data/job_text';
import { useRead } from '../../data/read';
import type { Deployment, Job, JobDiff } from '../../data/types';
import { needsPromotion, versionBefore } from '../../logic/deployment';
import { diffLines } from '../../logic/editing/diff';
import { time } from '../../logic/format';
import { isArray } from '../../logic/job_items';
import { ask } from '../../parts/dialog';
import { Diff } from '../../parts/diff';
import { notify } from '../../parts/notice';
import { Time } from '../../parts/small';
import { Plan } from '../run/plan';

export interface VersionsResponse {
  Versions: Job[];
  /** Each version's diff against its predecessor, or against the selected version. */
  Diffs: JobDiff[] | null;
  /** The servers' choice for a rollback, if it was requested and there is one. */
  Rollback?: { Version: number; UndoesRollback: boolean } | null;
}

const urlOf = (job: Named, below: string): string => `/v1/job/${encodeURIComponent(job.ID)}/${below}`;
const read = async <T,>(job: Named, below: string, query = {}): Promise<T> =>
  (await api<T>(urlOf(job, below), { query: { ...query, namespace: job.Namespace } })).body;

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

/** Shows the plan, and reverts if the user confirms and the job still has the version `from`. */
export async function askToRevert(
  version: Job,
  from: number,
  title: string,
  action: string,
  warning = '',
): Promise<void> {
  const plan = await planJob(version).catch(() => undefined);
  const effect = (
    <>
      <p>
        Creates a new version that is identical to the one submitted <Time at={time(version.SubmitTime)} />. {warning}
      </p>
      {plan && <Plan response={plan} />}
    </>
  );
  if (!(await ask({ title, effect, action }))) return;
  if (await confirmRepeat(version, isArray(version) ? (plan?.Resume?.SucceededItems ?? 0) : 0)) {
    await revertJob(version, version.Version, from);
  }
}

/** Reverts to the version that `job rollback` would choose. The new version cancels a running deployment. */
export async function rollBack(job: Named): Promise<void> {
  const { Versions, Rollback } = await read<VersionsResponse>(job, 'versions', { rollback: true });
  const target = Versions.find((one) => one.Version === Rollback?.Version);
  if (!target) {
    notify({ tone: 'off', text: `${job.ID} has no earlier healthy version to roll back to` });
    return;
  }
  const warning = Rollback?.UndoesRollback ? 'This is the release that an earlier rollback left.' : '';
  const title = `Roll ${job.ID} back to version ${target.Version}?`;
  await askToRevert(target, Versions[0]?.Version ?? 0, title, 'Roll back', warning);
}
