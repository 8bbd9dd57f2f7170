// The cluster overview: problems, recent runs and resource usage.
import { useChanges } from '../data/jobs';
import { usePermissions } from '../data/permissions';
import { blindSince, useRead } from '../data/read';
import type { AllocListStub, NodeUsageGroup, NodeUsageSums, OperatorHealthReply } from '../data/types';
import { useOverview } from '../data/verdicts';
import { href, namespace } from '../location';
import { launchOf, plural, short } from '../logic/format';
import { allocStatus, changedAt, type Status, type Tone } from '../logic/status';
import { StatusIcon } from '../parts/icon';
import { lazyPart } from '../parts/lazy';
import { AccessDenied, Page, Problem, Section } from '../parts/page';
import { Empty, jobName, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { to } from '../router';
import { LastRuns } from './overview/last_runs';
import { lostLeader, ProblemList } from './overview/problems';
import { ResourceUsage } from './overview/resource_usage';
import { FirstJob } from './shared/first_job';
import { NodeLink } from './shared/node_link';
import { usageColumns } from './shared/usage';
import './overview.css';

const CHANGES_SHOWN = 10;

const Waiting = lazyPart<object>(() => import('./queue').then((queue) => ({ default: queue.Waiting })));
const Gpus = lazyPart(() => import('./shared/gpus'));

const sum = (counts: Record<string, number> | null): number =>
  Object.values(counts ?? {}).reduce((all, one) => all + one, 0);

export default function Overview() {
  const { missingCapability, canRead } = usePermissions();
  if (missingCapability('read-job')) {
    return <AccessDenied title="Overview" capability="read-job" what="jobs" />;
  }
  return canRead('read-job') ? <Cluster /> : null;
}

function Cluster() {
  const chosen = namespace.value;
  const { canRead } = usePermissions();
  const { data, error } = useOverview(chosen);
  const health = useRead<OperatorHealthReply>(
    canRead('operator:read') ? '/v1/operator/autopilot/health' : '',
    {},
    { every: 15_000 },
  );
  const usage = useRead<NodeUsageSums>(
    canRead('node:read') ? '/v1/nodes/usage' : '',
    { by: 'pool' },
    { topics: ['Node', 'Allocation'] },
  );
  const changes = useChanges(chosen);
  if (!data) {
    return (
      <Page title="Overview">
        <Problem error={error} what="jobs" />
      </Page>
    );
  }
  const listed = data.Problems ?? [];
  const unlisted =
    blindSince.value && !listed.some((one) => one.Kind === 'cluster') ? [lostLeader(blindSince.value)] : [];
  const problems = [...unlisted, ...listed];
  const count = unlisted.length + data.ProblemsTotal;
  const [jobs, nodes, ready] = [sum(data.Jobs), sum(data.Nodes), data.Nodes?.ready ?? 0];
  const spare = blindSince.value ? 0 : health.data?.FailureTolerance;
  return (
    <Page
      title="Overview"
      heading={
        <span class="verdict">
          <StatusIcon tone={(problems[0]?.Verdict.Tone as Tone | undefined) ?? 'good'} />
          {count ? plural(count, 'problem needs', 'problems need') : 'Nothing needs'} attention
          {chosen !== '*' && ` in ${chosen}`}
        </span>
      }
      below={
        <>
          <a href={href('/ui/jobs')}>{plural(jobs, 'job')}</a>
          {usage.data && (
            <>
              <a href={href('/ui/activity')}>{plural(usage.data.All.Usage.Allocs, 'allocation')} running</a>
              <a href={href('/ui/clients')}>
                {ready < nodes && `${ready} of `}
                {plural(nodes, 'node')} ready
              </a>
            </>
          )}
          {health.data && (
            <a href={href('/ui/servers')}>
              {plural(health.data.Servers?.length ?? 0, 'server')}
              {spare ? `, failure tolerance ${spare}` : ''}
            </a>
          )}
        </>
      }
    >
      {count > 0 && <ProblemList problems={problems} count={count} />}
      {jobs === 0 && (
        <Empty title="No jobs yet">
          <FirstJob>
            A job specifies what to run, how many instances, and with which resources. Start from a template or your own
            job file.
          </FirstJob>
        </Empty>
      )}
      <Waiting />
      <LastRuns strips={data.Runs ?? []} />
      <ResourceUsage namespace={chosen} />
      <Gpus />
      {usage.data && usage.data.All.Nodes > 0 && (
        <Section title="Cluster capacity" aside="reserved for allocations">
          <Table
            name="pools"
            label="Usage by pool"
            plain
            columns={POOL_COLUMNS}
            rows={usage.data.Groups ?? []}
            keyOf={(one) => one.Name}
          />
        </Section>
      )}
      {changes.data && changes.data.length > 0 && (
        <Section title="Latest changes">
          <Table
            name="changes"
            label="Latest changes"
            plain
            columns={CHANGE_COLUMNS}
            rows={groupChanges(changes.data)}
            keyOf={({ newest }) => newest.ID}
            linkOf={({ newest }) => to.allocation(newest.ID)}
          />
        </Section>
      )}
    </Page>
  );
}

const POOL_COLUMNS: Column<NodeUsageGroup>[] = [
  { id: 'pool', title: 'Pool', cell: (one) => <a href={href(to.pool(one.Name))}>{one.Name}</a> },
  {
    id: 'nodes',
    title: 'Nodes ready',
    width: '110px',
    cell: (one) => (one.Ready === one.Nodes ? one.Nodes : `${one.Ready} of ${one.Nodes}`),
  },
  { id: 'allocs', title: 'Allocations', width: '110px', cell: (one) => one.Usage.Allocs },
  ...usageColumns<NodeUsageGroup>((one) => one.Usage),
];

interface ChangeGroup {
  newest: AllocListStub;
  status: Status;
  /** The job's ID, or its parent's ID for a child job. */
  job: string;
  count: number;
  /** The IDs of the job or its child jobs. */
  jobs: Set<string>;
}

/** Groups a job's identical changes into one row, so that a crash loop does not hide other jobs. */
function groupChanges(allocations: AllocListStub[]): ChangeGroup[] {
  const found = new Map<string, ChangeGroup>();
  for (const newest of [...allocations].sort((a, b) => changedAt(b) - changedAt(a))) {
    const status = allocStatus(newest);
    // Group child jobs under their parent.
    const job = launchOf(newest.JobID)?.parent ?? newest.JobID;
    const key = [newest.Namespace, job, status.word, status.reason].join('\n');
    const before = found.get(key);
    if (before) {
      ++before.count;
      before.jobs.add(newest.JobID);
    } else {
      found.set(key, { newest, status, job, count: 1, jobs: new Set([newest.JobID]) });
    }
  }
  return [...found.values()].slice(0, CHANGES_SHOWN);
}

const CHANGE_COLUMNS: Column<ChangeGroup>[] = [
  {
    id: 'job',
    title: 'Job',
    width: '24%',
    cell: ({ newest, job, jobs }) => {
      const id = jobs.size > 1 ? job : newest.JobID;
      return <a href={href(to.job(id, newest.Namespace))}>{jobName(id)}</a>;
    },
  },
  {
    id: 'status',
    title: 'Status',
    width: '32%',
    cell: ({ status, count, jobs }) => (
      <>
        <StatusText status={status} />
        {count > 1 && (
          <span class="dim alike">{jobs.size > 1 ? plural(jobs.size, 'run') : plural(count, 'allocation')}</span>
        )}
      </>
    ),
  },
  {
    id: 'alloc',
    title: 'Allocation',
    wideOnly: true,
    cell: ({ newest }) => (
      <a class="mono" href={href(to.allocation(newest.ID))}>
        {short(newest.ID)}
      </a>
    ),
  },
  {
    id: 'node',
    title: 'Node',
    wideOnly: true,
    cell: ({ newest }) => <NodeLink id={newest.NodeID} name={newest.NodeName} />,
  },
  {
    id: 'when',
    title: 'Changed',
    width: '110px',
    align: 'right',
    cell: ({ newest }) => <Time at={changedAt(newest)} />,
  },
];
