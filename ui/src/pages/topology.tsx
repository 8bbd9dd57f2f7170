// Shows each node as a tile filled by its reserved resources, and can highlight one job.
import { useMemo } from 'preact/hooks';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type { AllocListStub, JobStatusesJob, NodeListStub, ResourceTotals } from '../data/types';
import { go, href, namespace, param, setParams } from '../location';
import { launchOf, megabytes, megahertz, plural } from '../logic/format';
import { reservedCpu } from '../logic/reserved';
import { statusOf } from '../logic/status';
import { Menu } from '../parts/menu';
import { Page, Problem, Section } from '../parts/page';
import { Action, Empty } from '../parts/small';
import { Table } from '../parts/table';
import { type Block, type Tile, type TileSize, Tiles } from '../parts/tiles';
import { to } from '../router';
import { NODE_COLUMNS } from './nodes';
import './topology.css';

const NODES_MAX = 10_000;
/** Up to this many nodes, tiles show names and allocations. */
const LARGE_MAX = 80;
const MIDDLE_MAX = 600;
/** With more nodes, the table starts collapsed. */
const TABLE_MAX = 20;
const ALLOCATIONS_MAX = 5000;
const JOBS_MAX = 2000;

const GROUPS: Record<string, { text: string; of: (node: NodeListStub) => string }> = {
  pool: { text: 'Pool', of: (node) => node.NodePool },
  datacenter: { text: 'Datacenter', of: (node) => node.Datacenter },
  class: { text: 'Class', of: (node) => node.NodeClass || 'no class' },
};
type Measure = 'MemoryMB' | 'CPU' | 'DiskMB';
const MEASURES: Record<string, { text: string; what: Measure; format: (value: number) => string }> = {
  memory: { text: 'Memory', what: 'MemoryMB', format: megabytes },
  cpu: { text: 'CPU', what: 'CPU', format: megahertz },
  disk: { text: 'Disk', what: 'DiskMB', format: megabytes },
};

function reservedBy(alloc: AllocListStub, what: Measure): number {
  const tasks = Object.values(alloc.AllocatedResources?.Tasks ?? {});
  switch (what) {
    case 'MemoryMB':
      return tasks.reduce((sum, one) => sum + (one.Memory?.MemoryMB ?? 0), 0);
    case 'CPU':
      return tasks.reduce((sum, one) => sum + reservedCpu(one), 0);
    case 'DiskMB':
      return alloc.AllocatedResources?.Shared?.DiskMB ?? 0;
  }
}

export default function TopologyPage() {
  const by = GROUPS[param('by')] ?? (GROUPS.pool as (typeof GROUPS)[string]);
  const measure = MEASURES[param('measure')] ?? (MEASURES.memory as (typeof MEASURES)[string]);
  const job = param('job');
  const { data, error } = useRead<NodeListStub[]>(
    '/v1/nodes',
    { usage: true, per_page: NODES_MAX },
    { topics: ['Node', 'Allocation'] },
  );
  const count = data?.length ?? 0;
  const chosen = param('size') as TileSize;
  const size: TileSize = chosen || (count <= LARGE_MAX ? 'large' : count <= MIDDLE_MAX ? 'middle' : 'small');
  const seesJobs = usePermissions().canRead('read-job');
  const jobs = useRead<JobStatusesJob[]>(
    seesJobs ? '/v1/jobs/statuses' : '',
    { namespace: namespace.value, counts: true, sort: 'name', per_page: JOBS_MAX },
    { topics: ['Job'] },
  );
  const live = 'ClientStatus == "running" or ClientStatus == "pending"';
  const { data: allocations = [], response } = useRead<AllocListStub[]>(
    seesJobs && count > 0 && (size === 'large' || job) ? '/v1/allocations' : '',
    {
      namespace: namespace.value,
      resources: true,
      task_states: false,
      filter: job ? `JobID == ${JSON.stringify(job)} and (${live})` : live,
      per_page: ALLOCATIONS_MAX,
      sort: 'modified',
    },
    { topics: ['Allocation'] },
  );
  const total = response?.total ?? 0;
  const groups = useMemo(() => {
    const onNode = new Map<string, AllocListStub[]>();
    for (const one of allocations) {
      const there = onNode.get(one.NodeID);
      if (there) there.push(one);
      else onNode.set(one.NodeID, [one]);
    }
    const found = new Map<string, Tile[]>();
    for (const node of [...(data ?? [])].sort((a, b) => a.Name.localeCompare(b.Name, undefined, { numeric: true }))) {
      const name = by.of(node);
      const tiles = found.get(name) ?? [];
      found.set(name, tiles);
      tiles.push(tileOf(node, onNode.get(node.ID) ?? [], measure, job));
    }
    return [...found].sort(([a], [b]) => a.localeCompare(b));
  }, [data, allocations, by, measure, job]);
  const choice = (name: string, title: string, options: [string, string][], now: string) => (
    <Menu
      text={`${title}: ${now}`}
      label={title}
      kind="quiet"
      items={options.map(([value, text]) => ({
        text,
        checked: text === now,
        onClick: () => setParams({ [name]: value }),
      }))}
    />
  );
  return (
    <Page title="Topology" below={data && count > 0 && <span>{plural(count, 'node')}</span>}>
      {!data ? (
        <Problem error={error} what="nodes" />
      ) : count === 0 ? (
        <Empty title="No node has joined yet">
          <p>An agent with `client.enabled = true` runs the allocations of jobs.</p>
        </Empty>
      ) : (
        <>
          <div class="row topology-tools">
            {choice(
              'by',
              'Grouped by',
              Object.entries(GROUPS).map(([value, one]) => [value, one.text]),
              by.text,
            )}
            {choice(
              'measure',
              'Reserved resource',
              Object.entries(MEASURES).map(([value, one]) => [value, one.text]),
              measure.text,
            )}
            {choice(
              'size',
              'Size',
              [
                ['small', 'small'],
                ['middle', 'middle'],
                ['large', 'large'],
              ],
              size,
            )}
            <label class="row">
              <span class="dim">Highlight a job</span>
              <input
                class="input"
                list="topology-jobs"
                placeholder="Job name"
                value={job}
                onChange={(event) => setParams({ job: event.currentTarget.value.trim() })}
              />
            </label>
            <datalist id="topology-jobs">
              {jobs.data?.map((one) => (
                <option key={`${one.Namespace}/${one.ID}`} value={one.ID} />
              ))}
            </datalist>
            {job && (
              <>
                <p>
                  <a href={href(to.job(job, allocations[0]?.Namespace ?? 'default'))}>{job}</a>:{' '}
                  {plural(Math.max(total, allocations.length), 'allocation')}
                  {total > allocations.length
                    ? `; the ${allocations.length} most recently changed are highlighted`
                    : ''}{' '}
                  on {plural(new Set(allocations.map((one) => one.NodeID)).size, 'node')}
                </p>
                <Action kind="quiet" icon="close" label="All jobs" onClick={() => setParams({ job: '' })} />
              </>
            )}
          </div>
          {groups.map(([name, tiles]) => (
            <Section key={name} title={name} aside={plural(tiles.length, 'node')}>
              <Tiles
                tiles={tiles}
                size={size}
                onClick={(tile, block) => go(block ? to.allocation(block.id) : to.node(tile.id))}
              />
            </Section>
          ))}
          <details open={count <= TABLE_MAX}>
            <summary class="dim">Show as a table</summary>
            <Table
              name="topology"
              label="Nodes"
              plain
              columns={NODE_COLUMNS.filter((one) => !one.extra)}
              rows={data}
              keyOf={(one) => one.ID}
              linkOf={(one) => to.node(one.ID)}
              sort="name"
            />
          </details>
        </>
      )}
    </Page>
  );
}

function tileOf(
  node: NodeListStub,
  allocations: AllocListStub[],
  measure: { text: string; what: Measure; format: (value: number) => string },
  job: string,
): Tile {
  const status = statusOf(node);
  const of = (sums: ResourceTotals | undefined): number => sums?.[measure.what] ?? 0;
  const total = of(node.Usage?.Total);
  const reserved = of(node.Usage?.Reserved);
  const blocks = allocations.map((one): Block => {
    const value = reservedBy(one, measure.what);
    return {
      id: one.ID,
      name: launchOf(one.JobID)?.parent ?? one.JobID,
      text: `${one.Name}\n${measure.format(value)} ${measure.text}`,
      share: total > 0 ? value / total : 0,
      marked: !!job,
    };
  });
  const ofJobs = new Map<string, number>();
  for (const { name, share } of blocks) ofJobs.set(name, (ofJobs.get(name) ?? 0) + share * total);
  const largest = [...ofJobs].sort(([, a], [, b]) => b - a);
  const state = status.word === 'ready' ? '' : `\n${status.word}`;
  const facts = `${measure.format(reserved)} of ${measure.format(total)} ${measure.text}, ${plural(node.Usage?.Allocs ?? 0, 'allocation')}`;
  return {
    id: node.ID,
    name: node.Name,
    tone: status.tone,
    text: `${node.Name}${state}\n${facts}`,
    share: total > 0 ? reserved / total : 0,
    blocks: blocks.sort((a, b) => b.share - a.share),
    aside: `${measure.format(reserved)} of ${measure.format(total)}`,
    below: largest.map(([name, value]) => `${name} ${measure.format(value)}`).join(' · '),
    faint: !!job && allocations.length === 0,
  };
}
