// Shows a deployment's progress, with buttons to promote or roll back.
import { promote } from '../../data/actions';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { Deployment } from '../../data/types';
import { href } from '../../location';
import { progress } from '../../logic/deployment';
import { short, time } from '../../logic/format';
import { CountBar } from '../../parts/bar';
import { Section } from '../../parts/page';
import { Action, Time } from '../../parts/small';
import { to } from '../../router';
import { Changes, rollBack, type VersionsResponse } from './releases';
import type { JobTabProps } from './tab';

/** Shows the active deployment, or a failed one that was not reverted. */
export function Updating({ job, row, allocations, allocationsTotal, allocationsKnown }: JobTabProps) {
  const { missingCapability } = usePermissions();
  const { data } = useRead<Deployment[]>(
    job.Type === 'service' ? `/v1/job/${encodeURIComponent(job.ID)}/deployments` : '',
    { namespace: job.Namespace },
    { topics: ['Deployment'], owner: job.ID },
  );
  const deployment = data?.find((one) => one.Status === 'running' || one.Status === 'paused');
  const submit = missingCapability('submit-job', job.Namespace);
  const failed = data?.find((one) => one.ID === row?.job.LatestDeployment?.ID && one.Status === 'failed');
  const isLeftFailed = failed?.JobVersion === job.Version || row?.status.word === 'outdated';
  const versions = useRead<VersionsResponse>(
    deployment || isLeftFailed ? `/v1/job/${encodeURIComponent(job.ID)}/versions` : '',
    { namespace: job.Namespace, rollback: true },
    { topics: ['Job'], owner: job.ID },
  );
  const back = versions.data?.Rollback && (
    <Action kind="danger" denied={submit} onClick={() => rollBack(job)}>
      Roll back
    </Action>
  );
  if (!deployment) {
    return failed && isLeftFailed ? (
      <Section title={`The update to version ${failed.JobVersion} failed`} tools={back}>
        <p>
          {failed.StatusDescription} (
          <a href={href(to.deployment(failed.ID, job.ID, job.Namespace))}>view deployment</a>
          ).
        </p>
      </Section>
    ) : null;
  }
  const all = allocationsKnown && allocationsTotal <= allocations.length;
  const groups = progress(deployment, all ? allocations : undefined);
  const waits = groups.some((one) => one.canaries);
  // The servers reject a promotion until all canaries are healthy.
  const ready = groups.every((one) => !one.canaries || one.healthy >= one.wanted);
  const isFailing = waits && row?.status.word === 'failing';
  return (
    <Section
      title={
        isFailing
          ? 'The new version is failing'
          : waits
            ? `The new version ${ready ? 'needs promotion' : 'is being checked'}`
            : 'Update'
      }
      aside={waits ? `version ${deployment.JobVersion}, alongside the old one` : `to version ${deployment.JobVersion}`}
      tools={
        <>
          {waits && ready && (
            <Action kind="main" denied={submit} onClick={() => promote(deployment)}>
              Promote
            </Action>
          )}
          {back}
        </>
      }
    >
      <ul class="updates">
        {groups.map((one) => {
          const deadline = time(deployment.TaskGroups?.[one.name]?.RequireProgressBy);
          return (
            <li key={one.name}>
              <span>{one.name}</span>
              <CountBar
                wanted={one.wanted}
                shares={[
                  { name: 'healthy', count: one.healthy, tone: 'good' },
                  { name: 'unhealthy', count: one.unhealthy, tone: 'bad' },
                  { name: 'being checked', count: one.checked, tone: 'busy' },
                ]}
              />
              <span class="dim">
                {one.wanted} desired{deadline && !waits ? ', progress deadline ' : ''}
                {deadline && !waits ? <Time at={deadline} /> : null}
                {one.canaries?.map((id) => (
                  <span key={id}>
                    , see{' '}
                    <a class="mono" href={href(to.allocation(id))}>
                      {short(id)}
                    </a>
                  </span>
                ))}
              </span>
            </li>
          );
        })}
      </ul>
      {waits && <Changes job={job} />}
    </Section>
  );
}
