// The waiting jobs in order, the jobs that hold the capacity, and each namespace's waiting and running work over time.
import { isMember } from '../data/client';
import { useRead } from '../data/read';
import { href, namespace } from '../location';
import { megabytes, megahertz, time } from '../logic/format';
import { chartTimes, type QueuedJob, type RunningJob, requestText, series, type Tenant } from '../logic/queue';
import { Page, Problem, Section } from '../parts/page';
import { Empty, Time } from '../parts/small';
import { Chart } from '../parts/spark';
import { type Column, Table } from '../parts/table';
import { to } from '../router';
import Gpus from './shared/gpus';
import { JobLink } from './shared/job_link';

const READ_MS = 3000;
const JOBS_MAX = 100;
const FIRST_JOBS = 5;

const count = (value: number): string => value.toLocaleString('en');
// A member cannot open the jobs of others.
const linkOf = (one: QueuedJob | RunningJob): string => (isMember.value ? '' : to.job(one.JobID, one.Namespace));
const keyOf = (one: QueuedJob | RunningJob): string => `${one.JobID}@${one.Namespace}`;
const percent = (part: number): string => `${Math.round(100 * part)}%`;
const resources = (one: RunningJob): string => `${megahertz(one.CPU)}, ${megabytes(one.MemoryMB)}`;

function waitsFor(one: QueuedJob): string {
  if (one.Standing === 'unfit') return `${one.WaitsFor} (cannot fit)`;
  if (one.HeldBy) return `capacity reserved for ${one.HeldBy}`;
  return one.Reserved ? `${one.WaitsFor} (reserved)` : one.WaitsFor;
}

const SHARED_COLUMNS: Column<QueuedJob | RunningJob>[] = [
  { id: 'job', title: 'Job', cell: (one) => <JobLink id={one.JobID} namespace={one.Namespace} /> },
  { id: 'namespace', title: 'Namespace', width: '100px', cell: (one) => one.Namespace },
  { id: 'user', title: 'User', width: '90px', cell: (one) => one.SubmitterName },
];

const WAITING_COLUMNS: Column<QueuedJob>[] = [
  ...SHARED_COLUMNS,
  { id: 'position', title: 'Position', width: '80px', sort: (one) => one.Position, cell: (one) => count(one.Position) },
  { id: 'waits', title: 'Waiting for', cell: (one) => <span title={waitsFor(one)}>{waitsFor(one)}</span> },
  { id: 'request', title: 'Request', width: '250px', cell: (one) => `${count(one.Allocations)} × ${requestText(one)}` },
  {
    id: 'start',
    title: 'Expected start',
    width: '120px',
    cell: (one) => one.ExpectedStart > 0 && <Time at={time(one.ExpectedStart)} />,
  },
  { id: 'priority', title: 'Priority', width: '70px', cell: (one) => one.Priority, wideOnly: true },
  {
    id: 'submitted',
    title: 'Submitted',
    width: '100px',
    cell: (one) => <Time at={time(one.SubmitTime)} />,
    wideOnly: true,
  },
];

const RUNNING_COLUMNS: Column<RunningJob>[] = [
  ...SHARED_COLUMNS,
  { id: 'allocations', title: 'Allocations', width: '100px', cell: (one) => count(one.Allocations) },
  { id: 'holds', title: 'Holds', width: '170px', cell: resources },
  { id: 'started', title: 'Started', width: '100px', cell: (one) => <Time at={time(one.StartTime)} /> },
];

/** The first waiting jobs, for the overview. */
export function Waiting() {
  const { data, response } = useRead<QueuedJob[]>(
    '/v1/queue/jobs',
    { namespace: namespace.value, per_page: FIRST_JOBS },
    { every: READ_MS },
  );
  return data?.length ? (
    <Section
      title="Queue"
      aside={`${count(response?.total ?? data.length)} waiting`}
      tools={<a href={href('/ui/queue')}>Whole queue</a>}
    >
      <Table
        plain
        name="waiting"
        label="Waiting jobs"
        columns={WAITING_COLUMNS}
        rows={data}
        keyOf={keyOf}
        linkOf={linkOf}
      />
    </Section>
  ) : null;
}

export default function QueuePage() {
  const query = { namespace: namespace.value };
  const jobs = useRead<QueuedJob[]>('/v1/queue/jobs', { ...query, per_page: JOBS_MAX }, { every: READ_MS });
  const tenants = useRead<Tenant[]>('/v1/queue/tenants', query, { every: READ_MS });
  const running = useRead<RunningJob[]>(
    '/v1/queue/running',
    { ...query, per_page: JOBS_MAX, services: true },
    { every: READ_MS },
  );
  const runningTotal = running.response?.total ?? 0;
  // Positions are counted separately in each of these.
  const scopes = [...new Set(jobs.data?.map((one) => one.CountedAmong))].sort();
  const times = chartTimes(tenants.data ?? [], Date.now());
  const total = jobs.response?.total ?? 0;
  return (
    <Page title="Queue" below="Jobs start by priority, then by their namespace's share of the cluster, then by age">
      {tenants.data?.map((one) => (
        <Section
          key={one.Namespace}
          title={`Namespace ${one.Namespace}: ${percent(one.Share)} of the cluster now, ${percent(one.RecentShare)} recently`}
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
                axes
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
        <>
          {total > JOBS_MAX && <p class="dim">{`These are the first ${JOBS_MAX} of ${count(total)} waiting jobs.`}</p>}
          {scopes.map((scope) => (
            <Section key={scope} title={`Waiting among ${scope}`}>
              <Table
                plain
                name="queue"
                label={`Waiting among ${scope}`}
                columns={WAITING_COLUMNS}
                rows={jobs.data?.filter((one) => one.CountedAmong === scope) ?? []}
                keyOf={keyOf}
                linkOf={linkOf}
                sort="position"
              />
            </Section>
          ))}
        </>
      )}
      <Gpus />
      {running.data && running.data.length > 0 && (
        <Section
          title={
            runningTotal > JOBS_MAX ? `The oldest ${JOBS_MAX} of ${count(runningTotal)} running jobs` : 'Running jobs'
          }
        >
          <Table
            plain
            name="running"
            label="Running jobs"
            columns={RUNNING_COLUMNS}
            rows={running.data}
            keyOf={keyOf}
            linkOf={linkOf}
          />
        </Section>
      )}
    </Page>
  );
}
