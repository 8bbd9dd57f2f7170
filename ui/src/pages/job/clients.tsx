// The status of a system job on each node.
import { useRead } from '../../data/read';
import type { AllocListStub, NodeListStub } from '../../data/types';
import { href } from '../../location';
import { short } from '../../logic/format';
import { allocStatus, type Status, statusOf } from '../../logic/status';
import { Problem } from '../../parts/page';
import { Empty, StatusText } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import { to } from '../../router';
import { Filter, filterRows, TruncationNote } from '../shared/filter';
import { NodeLink } from '../shared/node_link';
import type { JobTabProps } from './tab';

interface Row {
  node: NodeListStub;
  alloc: AllocListStub | undefined;
  status: Status;
}

const NODES_MAX = 2000;
const WORST_FIRST: Record<string, number> = { bad: 0, wait: 1, busy: 2, off: 3, good: 4 };

const COLUMNS: Column<Row>[] = [
  {
    id: 'node',
    title: 'Node',
    width: '24%',
    sort: (one) => one.node.Name,
    cell: (one) => <NodeLink id={one.node.ID} name={one.node.Name} />,
  },
  {
    id: 'status',
    title: 'Job status',
    width: '40%',
    sort: (one) => WORST_FIRST[one.status.tone] ?? 9,
    cell: (one) => <StatusText status={one.status} />,
  },
  {
    id: 'alloc',
    title: 'Allocation',
    cell: (one) =>
      one.alloc && (
        <a class="mono" href={href(to.allocation(one.alloc.ID))}>
          {short(one.alloc.ID)}
        </a>
      ),
  },
  { id: 'class', title: 'Class', cell: (one) => one.node.NodeClass },
];

/** Infers from the node's list entry why the job is not placed there. */
function absent(node: NodeListStub, datacenters: string[]): Status {
  const its = statusOf(node);
  const fits = datacenters.some((one) => new RegExp(`^${one.replaceAll('*', '.*')}$`).test(node.Datacenter));
  const reason =
    its.word !== 'ready' ? `the node is ${its.word}` : fits ? 'the job does not fit' : `datacenter ${node.Datacenter}`;
  return { word: 'not placed', tone: 'off', reason };
}

export default function JobClients({ job, allocations }: JobTabProps) {
  const list = useRead<NodeListStub[]>('/v1/nodes', { usage: true, per_page: NODES_MAX }, { topics: ['Node'] });
  const { data, error } = list;
  if (!data) {
    return <Problem error={error} what="nodes" />;
  }
  const newest = new Map<string, AllocListStub>();
  for (const one of [...allocations].sort((a, b) => a.CreateIndex - b.CreateIndex)) {
    newest.set(one.NodeID, one);
  }
  const rows = data
    .filter((node) => job.NodePool === 'all' || node.NodePool === job.NodePool || newest.has(node.ID))
    .map((node): Row => {
      const alloc = newest.get(node.ID);
      return { node, alloc, status: alloc ? allocStatus(alloc) : absent(node, job.Datacenters ?? ['*']) };
    });
  if (rows.length === 0) {
    return <Empty title={`Pool ${job.NodePool} has no nodes`} />;
  }
  const shown = filterRows(rows, (one) => [one.node.Name, one.node.NodeClass, one.status.word]);
  return (
    <>
      <Table
        name="job-clients"
        label="Nodes"
        columns={COLUMNS}
        rows={shown}
        keyOf={(one) => one.node.ID}
        linkOf={(one) => (one.alloc ? to.allocation(one.alloc.ID) : to.node(one.node.ID))}
        sort="status"
        tools={<Filter noun="node" placeholder="Name, status, class" shown={shown.length} all={rows.length} />}
      />
      <TruncationNote list={list} noun="node" which="first" only />
    </>
  );
}
