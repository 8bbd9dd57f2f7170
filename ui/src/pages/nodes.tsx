import { useState } from 'preact/hooks';
import { drainNodes, setEligible } from '../data/node_actions';
import { usePermissions } from '../data/permissions';
import type { NodeListStub } from '../data/types';
import { href, param } from '../location';
import { type ServerColumns, searchFilter, serverOrder } from '../logic/order';
import { statusOf } from '../logic/status';
import { Page, Problem } from '../parts/page';
import { Action, Empty, StatusText } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { to } from '../router';
import { Filter, filterRows, TruncationNote, usePartialList } from './shared/filter';
import { PrivateNetwork } from './shared/private_network';
import { usageColumns } from './shared/usage';

const NODES_MAX = 2000;

export const NODE_COLUMNS: Column<NodeListStub>[] = [
  {
    id: 'name',
    title: 'Name',
    width: '16%',
    sort: (one) => one.Name,
    cell: (one) => <a href={href(to.node(one.ID))}>{one.Name}</a>,
  },
  {
    id: 'status',
    title: 'Status',
    width: '12%',
    sort: (one) => one.Verdict?.Rank ?? 0,
    cell: (one) => <StatusText status={statusOf(one)} reason={false} />,
  },
  {
    id: 'allocs',
    title: 'Allocations',
    width: '104px',
    sort: (one) => one.Usage?.Allocs ?? 0,
    descending: true,
    cell: (one) => one.Usage?.Allocs ?? '',
  },
  ...usageColumns<NodeListStub>((one) => one.Usage),
  {
    id: 'pool',
    title: 'Pool',
    width: '90px',
    sort: (one) => one.NodePool,
    cell: (one) => one.NodePool,
    wideOnly: true,
  },
  {
    id: 'datacenter',
    title: 'Datacenter',
    width: '106px',
    sort: (one) => one.Datacenter,
    cell: (one) => one.Datacenter,
    wideOnly: true,
  },
  { id: 'class', title: 'Class', sort: (one) => one.NodeClass, cell: (one) => one.NodeClass, extra: true },
  { id: 'address', title: 'Address', sort: (one) => one.Address, cell: (one) => one.Address, extra: true },
  { id: 'version', title: 'Version', sort: (one) => one.Version, cell: (one) => one.Version, extra: true },
];

const SERVER_COLUMNS: ServerColumns = {
  name: ['name', false],
  status: ['verdict', false],
  allocs: ['allocs', true],
  cpu: ['cpu', true],
  memory: ['memory', true],
  disk: ['disk', true],
  pool: ['pool', false],
  datacenter: ['datacenter', false],
  class: ['class', false],
};

export default function NodesPage() {
  const { missingCapability } = usePermissions();
  const list = usePartialList<NodeListStub>(
    '/v1/nodes',
    { usage: true, per_page: NODES_MAX },
    { topics: ['Node', 'Allocation'] },
    () => ({
      filter: searchFilter(param('search'), [
        'Name',
        'ID',
        'Status',
        'Verdict.Word',
        'NodePool',
        'NodeClass',
        'Datacenter',
      ]),
      ...serverOrder(param('sort') || 'name', SERVER_COLUMNS),
    }),
  );
  const { data, error, response, long } = list;
  const total = Math.max(response?.total ?? 0, data?.length ?? 0);
  const [selected, setSelected] = useState<Set<string>>(new Set());
  const shown = filterRows(data ?? [], (one) => [
    one.Name,
    one.ID,
    one.Address,
    one.NodePool,
    one.NodeClass,
    one.Datacenter,
    one.Version,
    statusOf(one).word,
  ]);
  const chosen = shown.filter((one) => selected.has(one.ID));
  const denied = missingCapability('node:write');
  return (
    <Page
      title="Nodes"
      actions={
        (data?.length ?? 0) > 1 && (
          <Action href={href('/ui/rebalancing')} denied={missingCapability('operator:read')}>
            Rebalance
          </Action>
        )
      }
    >
      {!data ? (
        <Problem error={error} what="nodes" />
      ) : data.length === 0 && !param('search') ? (
        <Empty title="No node has joined yet">
          <p>An agent with `client.enabled = true` runs the allocations of jobs.</p>
        </Empty>
      ) : (
        <>
          <Table
            name="nodes"
            label="Nodes"
            columns={NODE_COLUMNS}
            rows={shown}
            keyOf={(one) => one.ID}
            nameOf={(one) => one.Name}
            linkOf={(one) => to.node(one.ID)}
            sort="name"
            selected={selected}
            onSelect={setSelected}
            total={total}
            {...(long ? { onSort: () => undefined } : {})}
            tools={
              chosen.length > 0 ? (
                <>
                  <b>{chosen.length} selected</b>
                  <Action denied={denied} onClick={() => drainNodes(chosen)}>
                    Drain
                  </Action>
                  <Action denied={denied} onClick={() => setEligible(chosen, true)}>
                    Make eligible
                  </Action>
                  <Action denied={denied} onClick={() => setEligible(chosen, false)}>
                    Make ineligible
                  </Action>
                </>
              ) : (
                <Filter noun="node" placeholder="Name, status, pool, class" shown={shown.length} all={total} />
              )
            }
          />
          <TruncationNote list={list} noun="node" which="first" />
          <PrivateNetwork />
        </>
      )}
    </Page>
  );
}
