// A job's deployments, with their progress and results.
import { useRead } from '../../data/read';
import type { Deployment } from '../../data/types';
import { param } from '../../location';
import { duration, time } from '../../logic/format';
import type { Status, Tone } from '../../logic/status';
import { CountBar } from '../../parts/bar';
import { Problem, Section } from '../../parts/page';
import { Empty, Id, StatusText, Time } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import type { JobTabProps } from './tab';
import { Updating } from './updating';

const TONES: Record<string, Tone> = {
  running: 'busy',
  paused: 'wait',
  pending: 'wait',
  blocked: 'wait',
  unblocking: 'busy',
  successful: 'good',
  failed: 'bad',
  cancelled: 'off',
};

export const deploymentStatus = (one: Deployment): Status => ({
  word: one.Status === 'running' ? 'in progress' : one.Status,
  tone: TONES[one.Status] ?? 'off',
  // Omit a description that only repeats the status.
  reason: /^Deployment (is running|completed successfully)$/.test(one.StatusDescription)
    ? ''
    : one.StatusDescription.replace('Deployment is running but requires manual promotion', 'waiting for promotion'),
});

const sum = (one: Deployment, what: 'HealthyAllocs' | 'UnhealthyAllocs' | 'DesiredTotal'): number =>
  Object.values(one.TaskGroups ?? {}).reduce((all, group) => all + group[what], 0);

const COLUMNS: Column<Deployment>[] = [
  { id: 'version', title: 'Version', width: '80px', cell: (one) => <b>{one.JobVersion}</b> },
  { id: 'status', title: 'Status', width: '38%', cell: (one) => <StatusText status={deploymentStatus(one)} /> },
  {
    id: 'health',
    title: 'Allocations',
    cell: (one) => (
      <CountBar
        wanted={sum(one, 'DesiredTotal')}
        shares={[
          { name: 'healthy', count: sum(one, 'HealthyAllocs'), tone: 'good' },
          { name: 'unhealthy', count: sum(one, 'UnhealthyAllocs'), tone: 'bad' },
        ]}
      />
    ),
  },
  {
    id: 'took',
    title: 'Duration',
    width: '90px',
    cell: (one) => (one.Status === 'running' ? '' : duration(time(one.ModifyTime) - time(one.CreateTime))),
  },
  { id: 'begun', title: 'Started', width: '110px', cell: (one) => <Time at={time(one.CreateTime)} /> },
  { id: 'id', title: 'Deployment', width: '100px', align: 'right', cell: (one) => <Id id={one.ID} /> },
];

export default function JobDeployments(props: JobTabProps) {
  const { job } = props;
  const { data, error } = useRead<Deployment[]>(
    `/v1/job/${encodeURIComponent(job.ID)}/deployments`,
    { namespace: job.Namespace },
    { topics: ['Deployment'], owner: job.ID },
  );
  if (!data) {
    return <Problem error={error} what="the job's deployments" />;
  }
  if (data.length === 0) {
    return (
      <Empty title="This job has no deployments">
        <p>
          With an <code>update</code> block, the job's allocations are replaced gradually, and the update stops if the
          new ones are unhealthy.
        </p>
      </Empty>
    );
  }
  return (
    <>
      <Updating {...props} />
      <Section title="Deployments">
        <Table
          name="deployments"
          label="Deployments"
          plain
          columns={COLUMNS}
          rows={[...data].sort((a, b) => b.CreateIndex - a.CreateIndex)}
          keyOf={(one) => one.ID}
          current={param('deployment')}
        />
      </Section>
    </>
  );
}
