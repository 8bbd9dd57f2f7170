// A node's status, allocations, resources and drivers.
import { useEffect, useRef } from 'preact/hooks';
import { drainNodes, setEligible, stopDrain } from '../data/node_actions';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type {
  Allocation,
  AllocListStub,
  DriverInfo,
  HostStats,
  Node,
  NodeListStub,
  NodeUsage,
  UsageHistory,
} from '../data/types';
import { href, param, setParams } from '../location';
import { megabytes, megahertz, plural, short, time } from '../logic/format';
import { allocStatus, statusOf } from '../logic/status';
import { UsageBar } from '../parts/bar';
import { StatusIcon } from '../parts/icon';
import { Page, Problem, Section } from '../parts/page';
import { Pairs } from '../parts/pairs';
import { Action, Empty, Id, jobName, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { type Place, to } from '../router';
import './allocation.css';
import { NodeHistory } from './node/history';
import Gpus from './shared/gpus';
import { DrainProgress, isSystem } from './shared/leaving';
import { Monitor } from './shared/monitor';
import { NodeMeta } from './shared/node_meta';
import { PrivateNetwork } from './shared/private_network';
import { usedColumns } from './shared/usage';
import { Advice } from './shared/verdict';

const ENDED_MAX = 20;

const COLUMNS: Column<Allocation | AllocListStub>[] = [
  {
    id: 'job',
    title: 'Job',
    sort: (one) => one.JobID,
    cell: (one) => <a href={href(to.job(one.JobID, one.Namespace))}>{jobName(one.JobID)}</a>,
  },
  {
    id: 'status',
    title: 'Status',
    sort: (one) => one.ClientStatus,
    cell: (one) => <StatusText status={allocStatus(one)} />,
  },
  {
    id: 'alloc',
    title: 'Allocation',
    width: '90px',
    wideOnly: true,
    cell: (one) => (
      <a class="mono" href={href(to.allocation(one.ID))}>
        {short(one.ID)}
      </a>
    ),
  },
  {
    id: 'created',
    title: 'Created',
    width: '110px',
    align: 'right',
    wideOnly: true,
    sort: (one) => one.CreateTime,
    descending: true,
    cell: (one) => <Time at={time(one.CreateTime)} />,
  },
];

const USAGE_MS = 5000;
const MIB = 1024 * 1024;

function liveColumns(stats: UsageHistory | undefined): Column<Allocation | AllocListStub>[] {
  const uses = new Map(
    stats?.Allocs?.map(({ AllocID, Reserved, CPUMhz, MemoryBytes }) => [
      AllocID,
      { Reserved, Used: { CPU: CPUMhz?.at(-1) ?? 0, MemoryMB: (MemoryBytes?.at(-1) ?? 0) / MIB } },
    ]),
  );
  const used = usedColumns<Allocation | AllocListStub>((one) => uses.get(one.ID), { wideOnly: false });
  return [...COLUMNS.slice(0, 2), ...used, ...COLUMNS.slice(2)];
}

export default function NodePage({ place }: { place: Place }) {
  const { id } = place;
  const { missingCapability } = usePermissions();
  const { data: node, error } = useRead<Node>(`/v1/node/${id}`, {}, { topics: ['Node'], owner: id });
  const { data: allocations = [] } = useRead<Allocation[]>(
    `/v1/node/${id}/allocations`,
    {},
    { topics: ['Allocation'] },
  );
  const listed = useRead<NodeListStub[]>(
    '/v1/nodes',
    { usage: true, prefix: id },
    { topics: ['Node', 'Allocation'] },
  ).data?.find((one) => one.ID === id);
  const measures = node?.Status === 'ready' && place.tab !== 'monitor';
  const stats = useRead<UsageHistory>(measures ? `/v1/node/${id}/stats` : '', {}, { every: USAGE_MS }).data;
  // The palette command `drain node-7` opens its confirmation on this page.
  const asked = useRef(false);
  useEffect(() => {
    if (node && param('drain') === 'ask' && !asked.current) {
      asked.current = true;
      setParams({ drain: '' });
      void drainNodes([node]);
    }
  }, [node]);
  if (!node) {
    return (
      <Page title={`Node ${short(id)}`}>
        {error?.status === 404 ? (
          <Empty title={`There is no node ${id}`}>
            <a href={href('/ui/clients')}>Nodes</a>
          </Empty>
        ) : (
          <Problem error={error} what="this node" />
        )}
      </Page>
    );
  }
  if (place.tab === 'monitor') {
    return (
      <Page title={`Log of ${node.Name}`} below={<a href={href(to.node(id))}>{node.Name}</a>}>
        <Monitor of="node_id" id={id} />
      </Page>
    );
  }
  const denied = missingCapability('node:write');
  const drains = node.DrainStrategy !== null;
  const live = allocations.filter((one) => ['running', 'pending'].includes(one.ClientStatus));
  const leaving = live.filter((one) => !(node.DrainStrategy?.IgnoreSystemJobs && isSystem(one)));
  const ended = allocations.filter((one) => !live.includes(one)).sort((a, b) => b.ModifyTime - a.ModifyTime);
  const drivers = Object.entries(node.Drivers ?? {}).sort(
    ([a, x], [b, y]) => Number(y.Healthy) - Number(x.Healthy) || a.localeCompare(b),
  );
  const deadline = time(node.DrainStrategy?.ForceDeadline);
  return (
    <Page
      title={node.Name}
      below={
        <>
          {listed && <StatusText status={statusOf(listed)} />}
          <span>{node.HTTPAddr}</span>
          <span>
            pool <a href={href(to.pool(node.NodePool))}>{node.NodePool}</a>
          </span>
          <span>datacenter {node.Datacenter}</span>
          {node.NodeClass && <span>class {node.NodeClass}</span>}
          <span>{node.Attributes?.['nomad_lite.version'] ?? node.Attributes?.['nomad.version']}</span>
          <Id id={node.ID} />
        </>
      }
      actions={
        <>
          <Action icon="logs" shortcut="l" denied={missingCapability('agent:read')} href={href(to.node(id, 'monitor'))}>
            Agent log
          </Action>
          {drains ? (
            <Action denied={denied} onClick={() => stopDrain(node)}>
              Stop the drain
            </Action>
          ) : (
            <>
              {node.SchedulingEligibility === 'eligible' ? (
                <Action denied={denied} onClick={() => setEligible([node], false)}>
                  Make ineligible
                </Action>
              ) : (
                <Action kind="main" denied={denied} onClick={() => setEligible([node], true)}>
                  Make eligible
                </Action>
              )}
              <Action denied={denied} onClick={() => drainNodes([node])}>
                Drain
              </Action>
            </>
          )}
        </>
      }
    >
      {!drains && <Advice verdict={listed?.Verdict} />}
      {drains && (
        <p>
          {plural(leaving.length, 'allocation')} left to migrate{deadline ? ', deadline ' : '.'}
          {deadline ? <Time at={deadline} /> : null}
        </p>
      )}
      <NodeCapacity id={id} reachable={node.Status === 'ready'} usage={listed?.Usage} />
      {(drains || (node.LastDrain && node.SchedulingEligibility !== 'eligible')) && (
        <DrainProgress node={node} allocations={allocations} />
      )}
      <Gpus node={id} />
      <NodeHistory node={node} />
      <Section title="Allocations" aside={plural(live.length, 'running allocation')}>
        {live.length > 0 ? (
          <Table
            name="node-live"
            label="Running allocations"
            plain
            columns={liveColumns(stats)}
            rows={live}
            keyOf={(one) => one.ID}
            linkOf={(one) => to.allocation(one.ID)}
            sort="job"
          />
        ) : (
          <p class="dim">No allocations are running on this node.</p>
        )}
        {ended.length > 0 && (
          <details>
            <summary class="dim">{plural(ended.length, 'terminated allocation')}</summary>
            <Table
              name="node-ended"
              label="Terminated allocations"
              plain
              columns={COLUMNS}
              rows={ended.slice(0, ENDED_MAX)}
              keyOf={(one) => one.ID}
              linkOf={(one) => to.allocation(one.ID)}
            />
          </details>
        )}
      </Section>
      <PrivateNetwork node={id} />
      <Section title="Drivers">
        <Drivers drivers={drivers} />
      </Section>
      <Section title="Latest events">
        <ol class="events">
          {[...(node.Events ?? [])].reverse().map((one) => (
            <li key={`${one.CreateIndex}${one.Message}`}>
              <span class="dim">
                <Time at={time(one.Timestamp)} />
              </span>
              <span>{one.Subsystem}</span>
              <span>{one.Message}</span>
            </li>
          ))}
        </ol>
      </Section>
      <NodeMeta node={node} />
      <details>
        <summary class="dim">{plural(Object.keys(node.Attributes ?? {}).length, 'attribute')} for constraints</summary>
        <Pairs values={node.Attributes ?? {}} />
      </details>
    </Page>
  );
}

/** Shows the node's reserved, used and total resources. */
function NodeCapacity({
  id,
  reachable,
  usage,
}: {
  id: string;
  reachable: boolean;
  usage: NodeUsage | null | undefined;
}) {
  const { data: host } = useRead<HostStats>(reachable ? '/v1/client/stats' : '', { node_id: id }, { every: USAGE_MS });
  if (!usage) {
    return null;
  }
  const { Total: total, Reserved: reserved } = usage;
  const memory = host?.Memory ? host.Memory.Used / MIB : undefined;
  const disk = host?.AllocDirStats ? host.AllocDirStats.Used / MIB : undefined;
  const bars = [
    { name: 'CPU', total: total.CPU, reserved: reserved.CPU, used: host?.CPUTicksConsumed, format: megahertz },
    { name: 'Memory', total: total.MemoryMB, reserved: reserved.MemoryMB, used: memory, format: megabytes },
    { name: 'Disk', total: total.DiskMB, reserved: reserved.DiskMB, used: disk, format: megabytes },
  ];
  return (
    <Section title="Capacity" aside="reserved for allocations">
      <dl class="room">
        {bars.map((one) => (
          <div key={one.name}>
            <dt>
              {one.name}
              {one.used !== undefined && <span class="dim">, {one.format(one.used)} used now</span>}
              {one.name === 'Disk' && host?.AllocDirStats && (
                <span class="dim"> ({Math.round(host.AllocDirStats.UsedPercent)}% full)</span>
              )}
            </dt>
            <dd>
              <UsageBar name={one.name} total={one.total} reserved={one.reserved} format={one.format} />
            </dd>
          </div>
        ))}
      </dl>
    </Section>
  );
}

/** Lists healthy drivers on one line, and collapses the unavailable ones. */
function Drivers({ drivers }: { drivers: [string, DriverInfo][] }) {
  const ready = drivers.filter(([, one]) => one.Healthy);
  const broken = drivers.filter(([, one]) => one.Detected && !one.Healthy);
  const missing = drivers.filter(([, one]) => !one.Detected && !one.Healthy);
  const reasons = (some: [string, DriverInfo][]) => (
    <ul class="checks">
      {some.map(([name, one]) => (
        <li key={name}>
          <StatusIcon tone={one.Detected ? 'bad' : 'off'} />
          <b>{name}</b>
          <span class={one.Detected ? '' : 'dim'}>{one.HealthDescription || 'not detected'}</span>
        </li>
      ))}
    </ul>
  );
  return (
    <>
      <p class="facts">
        {ready.map(([name]) => (
          <span key={name}>
            <StatusIcon tone="good" /> <b>{name}</b>
          </span>
        ))}
        {ready.length === 0 && 'No driver is healthy, so this node cannot run tasks.'}
      </p>
      {broken.length > 0 && reasons(broken)}
      {missing.length > 0 && (
        <details>
          <summary class="dim">{plural(missing.length, 'driver')} unavailable</summary>
          {reasons(missing)}
        </details>
      )}
    </>
  );
}
