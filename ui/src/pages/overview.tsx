// Is everything well? Problems first, worst on top, each with its reason and its next step.
import type { ComponentChildren } from 'preact';
import { useChanges, useFailedRuns, useFailures, useJobs, useSuspects } from '../data/jobs';
import { leaderless, useRead } from '../data/read';
import { useRights } from '../data/rights';
import type { AllocListStub, NodeListStub, NodeUsageGroup, NodeUsageSums, OperatorHealthReply } from '../data/types';
import { Age } from '../frame';
import { href, namespace } from '../location';
import { plural, short, time } from '../logic/format';
import { allocProblem, allocStatus, changedAt, nodeStatus, type Status } from '../logic/status';
import { Page, Problem, Refused, Section } from '../parts/page';
import { Action, Empty, Sign, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { to } from '../router';
import { NodeLink } from './shared/node_link';
import { runStatus } from './shared/runs/run_status';
import { usageColumns } from './shared/usage';
import './overview.css';

interface Trouble {
  key: string;
  name: string;
  target: string;
  status: Status;
  reason: string;
  /** When it happened, of what is over. */
  at?: number;
  /** The next step. */
  step?: { text: string; target: string };
}

/** Lower is worse. */
const WORST_FIRST = [
  'failing',
  'failed',
  'lost',
  'down',
  'disconnected',
  'waiting',
  'needs promotion',
  'outdated',
  'draining',
  'not eligible',
];
const TROUBLES_MAX = 30;
const CHANGES_SHOWN = 10;

export default function Overview() {
  const { may, reads } = useRights();
  if (may('read-job')) {
    return <Refused title="Overview" capability="read-job" what="jobs" />;
  }
  return reads('read-job') ? <Cluster /> : null;
}

function Cluster() {
  const chosen = namespace.value;
  const { may, reads } = useRights();
  const jobs = useJobs(chosen);
  const suspects = useSuspects(chosen, !jobs.rows || jobs.rows.length >= jobs.total);
  const failure = useFailures(chosen);
  const seesNodes = reads('node:read');
  const nodes = useRead<NodeListStub[]>(seesNodes ? '/v1/nodes' : '', {}, { topics: ['Node'] });
  const health = useRead<OperatorHealthReply>(
    reads('operator:read') ? '/v1/operator/autopilot/health' : '',
    {},
    { every: 15_000 },
  );
  const usage = useRead<NodeUsageSums>(
    seesNodes ? '/v1/nodes/usage' : '',
    { by: 'pool' },
    { topics: ['Node', 'Allocation'] },
  );
  const changes = useChanges(chosen);
  const failedRuns = useFailedRuns(chosen);

  const troubles: Trouble[] = [];
  const known = new Set(jobs.rows?.map(({ job }) => `${job.Namespace}/${job.ID}`));
  const others = suspects.filter(({ job }) => !known.has(`${job.Namespace}/${job.ID}`));
  for (const { job, status } of [...(jobs.rows ?? []), ...others]) {
    if (!['failing', 'failed', 'waiting', 'needs promotion', 'outdated'].includes(status.word)) {
      continue;
    }
    const target = to.job(job.ID, job.Namespace);
    const failed = status.tone === 'bad' ? failure(job) : undefined;
    const task = Object.entries(failed?.TaskStates ?? {}).find(([, one]) => one.Failed || one.Restarts > 0)?.[0];
    const why = failed ? allocProblem(failed) || allocStatus(failed).reason : '';
    const step =
      failed && task
        ? { text: 'Its last output', target: to.logs(failed.ID, task, 'stderr') }
        : status.word === 'needs promotion'
          ? { text: 'Promote', target }
          : { text: 'What would help', target };
    const reason = status.reason.includes(why) ? status.reason : [status.reason, why].filter(Boolean).join(': ');
    troubles.push({ key: `${job.Namespace}/${job.ID}`, name: job.Name, target, status, reason, step });
  }
  for (const run of failedRuns) {
    const status = runStatus(run);
    troubles.push({
      key: `${run.Namespace}/${run.ID}`,
      name: run.ParentID,
      target: to.job(run.ID, run.Namespace),
      status,
      reason: status.reason,
      at: time(run.EndTime || run.SubmitTime),
      ...(run.AllocID ? { step: { text: 'Its last output', target: to.job(run.ID, run.Namespace, 'logs') } } : {}),
    });
  }
  for (const node of nodes.data ?? []) {
    const status = nodeStatus(node);
    if (status.tone !== 'good') {
      troubles.push({ key: node.ID, name: node.Name, target: to.node(node.ID), status, reason: status.reason });
    }
  }
  for (const server of health.data?.Servers ?? []) {
    if (!server.Healthy) {
      const status: Status = { word: 'down', tone: 'bad', reason: 'the server does not answer' };
      troubles.push({
        key: server.ID,
        name: server.Name,
        target: to.server(server.Name),
        status,
        reason: status.reason,
      });
    }
  }
  const rank = (one: Trouble) => (WORST_FIRST.indexOf(one.status.word) + 99) % 99;
  troubles.sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
  if (leaderless.value) {
    const status: Status = {
      word: 'lost its leader',
      tone: 'bad',
      reason: 'nothing can be changed, and nothing is placed',
    };
    const at = leaderless.value;
    troubles.unshift({ key: 'leader', name: 'The cluster', target: '/ui/servers', status, reason: status.reason, at });
  }

  if (!jobs.rows) {
    return (
      <Page title="Overview">
        <Problem error={jobs.error} what="jobs" />
      </Page>
    );
  }
  const ready = (nodes.data ?? []).filter((one) => nodeStatus(one).word === 'ready').length;
  const facts: ComponentChildren[] = [
    <a key="jobs" href={href('/ui/jobs')}>
      {plural(jobs.total, 'job')}
    </a>,
  ];
  if (nodes.data && usage.data) {
    facts.push(
      <a key="allocs" href={href('/ui/activity')}>
        {plural(usage.data.All.Usage.Allocs, 'allocation')} running
      </a>,
    );
    facts.push(
      <a key="nodes" href={href('/ui/clients')}>
        {ready === nodes.data.length
          ? `${plural(ready, 'node')} ready`
          : `${ready} of ${plural(nodes.data.length, 'node')} ready`}
      </a>,
    );
  }
  if (health.data) {
    const { Servers, FailureTolerance } = health.data;
    facts.push(
      <a key="servers" href={href('/ui/servers')}>
        {plural(Servers?.length ?? 0, 'server')}
        {FailureTolerance > 0 && !leaderless.value ? `, ${FailureTolerance} may fail` : ''}
      </a>,
    );
  }

  return (
    <Page
      title="Overview"
      heading={
        <span class="verdict">
          <Sign tone={troubles.length ? (troubles[0]?.status.tone ?? 'bad') : 'good'} />
          {troubles.length
            ? `${plural(troubles.length, 'thing')} ${troubles.length === 1 ? 'needs' : 'need'} attention`
            : 'Nothing needs attention'}
        </span>
      }
      below={facts}
    >
      <Age at={jobs.at} error={jobs.error} />
      {troubles.length > 0 && (
        <ul class="troubles" aria-label="What needs attention">
          {troubles.slice(0, TROUBLES_MAX).map((one) => (
            <li key={one.key}>
              <span class="trouble-name">
                <Sign tone={one.status.tone} />
                <a href={href(one.target)}>{one.name}</a>
              </span>
              <span class="trouble-reason">
                <span class={`${one.status.tone}-word`}>{one.status.word}</span>
                {one.at && (
                  <span class="dim">
                    {' '}
                    <Time at={one.at} />
                    {one.reason && ':'}
                  </span>
                )}
                {one.reason && <span class="dim"> {one.reason}</span>}
              </span>
              {one.step && (
                <a class="trouble-step" href={href(one.step.target)}>
                  {one.step.text}
                </a>
              )}
            </li>
          ))}
          {troubles.length > TROUBLES_MAX && (
            <li>
              <a href={href('/ui/jobs?sort=status')}>{troubles.length - TROUBLES_MAX} more</a>
            </li>
          )}
        </ul>
      )}
      {jobs.rows.length === 0 && (
        <Empty title="No jobs yet">
          <p>
            A job says what to run, how many of it, and with which resources. Start from a template, or with a file of
            your own.
          </p>
          <Action kind="main" icon="plus" href={href('/ui/jobs/run')} refused={may('submit-job')}>
            Run a job
          </Action>
        </Empty>
      )}
      {usage.data && usage.data.All.Nodes > 0 && (
        <Section title="Use of the cluster" aside="reserved for allocations">
          <Table
            name="pools"
            label="Use by pool"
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
            rows={alike(changes.data)}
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
    cell: (one) => (one.Ready === one.Nodes ? one.Nodes : `${one.Ready} of ${one.Nodes}`),
  },
  { id: 'allocs', title: 'Allocations', cell: (one) => one.Usage.Allocs },
  ...usageColumns<NodeUsageGroup>((one) => one.Usage),
];

interface Alike {
  newest: AllocListStub;
  status: Status;
  /** Without the part that tells launches of it apart. */
  job: string;
  count: number;
  /** Of the job, or its launches. */
  jobs: Set<string>;
}

/** One line for all that happened alike to a job, so that one that crashes again and again hides no other. */
function alike(allocations: AllocListStub[]): Alike[] {
  const found = new Map<string, Alike>();
  for (const newest of [...allocations].sort((a, b) => changedAt(b) - changedAt(a))) {
    const status = allocStatus(newest);
    // Launches of the same job are alike, too.
    const job = newest.JobID.replace(/\/(periodic|dispatch)-[^/]*$/, '');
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

const CHANGE_COLUMNS: Column<Alike>[] = [
  {
    id: 'job',
    title: 'Job',
    width: '24%',
    cell: ({ newest, job, jobs }) => {
      const id = jobs.size > 1 ? job : newest.JobID;
      return <a href={href(to.job(id, newest.Namespace))}>{id}</a>;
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
