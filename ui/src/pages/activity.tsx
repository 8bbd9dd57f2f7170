// The latest allocation and deployment changes across all jobs.
import type { AllocListStub, Deployment } from '../data/types';
import { href, namespace, param, setParams } from '../location';
import { short, time } from '../logic/format';
import { allOf, searchFilter } from '../logic/order';
import { allocStatus, changedAt, type Status } from '../logic/status';
import { Page, Problem } from '../parts/page';
import { Action, Empty, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { to } from '../router';
import { deploymentStatus } from './job/deployments';
import { Filter, filterRows, TruncationNote, usePartialList } from './shared/filter';
import { NodeLink } from './shared/node_link';

const CHANGES_MAX = 1000;
const DEPLOYMENTS_MAX = 200;

interface Change {
  key: string;
  at: number;
  job: string;
  namespace: string;
  version: number;
  status: Status;
  /** The allocation, or the deployment's page. */
  what: string;
  target: string;
  node: { id: string; name: string } | undefined;
}

const ofAllocation = (one: AllocListStub): Change => ({
  key: one.ID,
  at: changedAt(one),
  job: one.JobID,
  namespace: one.Namespace,
  version: one.JobVersion,
  status: allocStatus(one),
  what: short(one.ID),
  target: to.allocation(one.ID),
  node: { id: one.NodeID, name: one.NodeName },
});

const ofDeployment = (one: Deployment): Change => ({
  key: one.ID,
  at: time(one.ModifyTime),
  job: one.JobID,
  namespace: one.Namespace,
  version: one.JobVersion,
  status: deploymentStatus(one),
  what: 'deployment',
  target: to.job(one.JobID, one.Namespace, 'deployments'),
  node: undefined,
});

const COLUMNS: Column<Change>[] = [
  {
    id: 'job',
    title: 'Job',
    width: '24%',
    sort: (one) => one.job,
    cell: (one) => <a href={href(to.job(one.job, one.namespace))}>{one.job}</a>,
  },
  { id: 'status', title: 'Status', width: '34%', cell: (one) => <StatusText status={one.status} /> },
  {
    id: 'what',
    title: 'Object',
    width: '100px',
    cell: (one) => (
      <a class={one.node ? 'mono' : ''} href={href(one.target)}>
        {one.what}
      </a>
    ),
  },
  { id: 'version', title: 'Version', width: '74px', cell: (one) => one.version, wideOnly: true },
  {
    id: 'node',
    title: 'Node',
    sort: (one) => one.node?.name ?? '',
    cell: (one) => one.node && <NodeLink id={one.node.id} name={one.node.name} />,
  },
  { id: 'namespace', title: 'Namespace', cell: (one) => one.namespace, extra: true },
  {
    id: 'when',
    title: 'Changed',
    width: '104px',
    align: 'right',
    sort: (one) => one.at,
    descending: true,
    cell: (one) => <Time at={one.at} />,
  },
];

export default function ActivityPage() {
  const problems = param('only') === 'problems';
  const words = param('search');
  const allocations = usePartialList<AllocListStub>(
    '/v1/allocations',
    { namespace: namespace.value, sort: 'modified', per_page: CHANGES_MAX },
    { topics: ['Allocation'] },
    () => ({
      filter: allOf(
        searchFilter(words, ['JobID', 'NodeName', 'ClientStatus', 'DesiredStatus', 'ID']),
        problems ? 'ClientStatus != "running" and ClientStatus != "complete"' : '',
      ),
    }),
  );
  const deployments = usePartialList<Deployment>(
    '/v1/deployments',
    { namespace: namespace.value, reverse: true, per_page: DEPLOYMENTS_MAX },
    { topics: ['Deployment'] },
    () => ({
      filter: allOf(
        searchFilter(words, ['JobID', 'Status', 'StatusDescription', 'ID']),
        problems ? 'Status == "failed"' : '',
      ),
    }),
  );
  const all = [...(allocations.data ?? []).map(ofAllocation), ...(deployments.data ?? []).map(ofDeployment)].sort(
    (a, b) => b.at - a.at,
  );
  const shown = filterRows(all, (one) => [
    one.job,
    one.status.word,
    one.status.reason,
    one.node?.name,
    one.what,
  ]).filter((one) => !problems || one.status.tone === 'bad');
  return (
    <Page title="Activity">
      {!allocations.data ? (
        <Problem error={allocations.error} what="allocations" />
      ) : all.length === 0 && !words && !problems ? (
        <Empty title="Nothing has run yet">
          <p>Allocations appear here as they start, stop, fail or are replaced.</p>
        </Empty>
      ) : (
        <>
          <Table
            name="activity"
            label="Changes"
            columns={COLUMNS}
            rows={shown}
            keyOf={(one) => one.key}
            linkOf={(one) => one.target}
            tools={
              <>
                <Filter
                  noun="change"
                  placeholder="Job, node, status"
                  shown={shown.length}
                  all={allocations.long ? shown.length : all.length}
                  more={!!(allocations.response?.next || deployments.response?.next)}
                />
                <Action kind="quiet" pressed={problems} onClick={() => setParams({ only: problems ? '' : 'problems' })}>
                  Only failures
                </Action>
              </>
            }
          />
          <TruncationNote list={allocations} noun="allocation" />
          <TruncationNote list={deployments} noun="deployment" />
        </>
      )}
    </Page>
  );
}
