// The waiting jobs in order, and each namespace's waiting and running work over time.
import { useRead } from '../data/read';
import { Age } from '../frame';
import { href, namespace } from '../location';
import { time } from '../logic/format';
import { chartTimes, type QueuedJob, series, type Tenant } from '../logic/queue';
import { Page, Problem, Section } from '../parts/page';
import { Empty, Time } from '../parts/small';
import { Chart } from '../parts/spark';
import { type Column, Table } from '../parts/table';
import { to } from '../router';

const READ_MS = 3000;
const JOBS_MAX = 100;

const count = (value: number): string => value.toLocaleString('en');
const linkOf = (one: QueuedJob): string => to.job(one.JobID, one.Namespace);

const COLUMNS: Column<QueuedJob>[] = [
  { id: 'job', title: 'Job', width: '32%', cell: (one) => <a href={href(linkOf(one))}>{one.JobID}</a> },
  { id: 'position', title: 'Position', width: '90px', sort: (one) => one.Position, cell: (one) => count(one.Position) },
  {
    id: 'waits',
    title: 'Waiting for',
    cell: (one) => (
      <>
        {one.WaitsFor}
        {one.Reserved && <span class="dim"> (capacity is reserved)</span>}
      </>
    ),
  },
  { id: 'namespace', title: 'Namespace', width: '120px', cell: (one) => one.Namespace },
  { id: 'pool', title: 'Pool', width: '100px', cell: (one) => one.NodePool, extra: true },
  { id: 'priority', title: 'Priority', width: '80px', cell: (one) => one.Priority, wideOnly: true },
  { id: 'allocations', title: 'Allocations', width: '100px', cell: (one) => count(one.Allocations), wideOnly: true },
  {
    id: 'submitted',
    title: 'Submitted',
    width: '110px',
    align: 'right',
    cell: (one) => <Time at={time(one.SubmitTime)} />,
  },
];

export default function QueuePage() {
  const query = { namespace: namespace.value };
  const jobs = useRead<QueuedJob[]>('/v1/queue/jobs', { ...query, per_page: JOBS_MAX }, { every: READ_MS });
  const tenants = useRead<Tenant[]>('/v1/queue/tenants', query, { every: READ_MS });
  const times = chartTimes(tenants.data ?? [], Date.now());
  const total = jobs.response?.total ?? 0;
  return (
    <Page title="Queue" below="Jobs start by priority, then by their namespace's share of the cluster, then by age">
      <Age at={jobs.at} error={jobs.error} />
      {tenants.data?.map((one) => (
        <Section
          key={one.Namespace}
          title={`Namespace ${one.Namespace}: ${Math.round(100 * one.Share)}% of the cluster`}
        >
          <div class="charts">
            {(['Waiting', 'Running'] as const).map((field) => (
              <Chart
                key={field}
                name={`${field} allocations`}
                values={series(one, field, times)}
                times={times}
                limit={0}
                format={count}
              />
            ))}
          </div>
        </Section>
      ))}
      {!jobs.data ? (
        <Problem error={jobs.error} what="the queue" />
      ) : jobs.data.length === 0 ? (
        <Empty title="No jobs are waiting">
          <p>Jobs are listed here while they wait for capacity, a quota or their parent's limit.</p>
        </Empty>
      ) : (
        <Section title={total > JOBS_MAX ? `The first ${JOBS_MAX} of ${count(total)} waiting jobs` : 'Waiting jobs'}>
          <Table
            name="queue"
            label="Waiting jobs"
            columns={COLUMNS}
            rows={jobs.data}
            keyOf={(one) => `${one.JobID}@${one.Namespace}`}
            linkOf={linkOf}
            sort="position"
          />
        </Section>
      )}
    </Page>
  );
}
