// The items of an array's latest run: their run times and peak memory against the request, and a list.
import { useRead } from '../../data/read';
import type { TaskGroup } from '../../data/types';
import { bytes, duration } from '../../logic/format';
import { hasFailed, type Item, type Items, nameOf, plot, tookMs } from '../../logic/job_items';
import { Problem, Section } from '../../parts/page';
import { type Column, Table } from '../../parts/table';
import type { JobTabProps } from './tab';
import './items.css';

const READ_MS = 5000;
const MIB = 1024 * 1024;
// The plot's area within its view box.
const [LEFT, RIGHT, TOP, BOTTOM] = [80, 600, 20, 220];

const took = (item: Item): string => {
  const ms = tookMs(item);
  return ms === undefined ? '' : duration(ms);
};
const peak = (item: Item): string => (item.PeakMemoryBytes > 0 ? bytes(item.PeakMemoryBytes) : '');

const COLUMNS: Column<Item>[] = [
  { id: 'item', title: 'Item', cell: nameOf },
  {
    id: 'outcome',
    title: 'Outcome',
    width: '180px',
    sort: (one) => `${hasFailed(one) ? 0 : 1} ${one.Outcome}`,
    cell: (one) => (one.Reused ? 'succeeded earlier' : one.Outcome),
  },
  { id: 'code', title: 'Exit code', width: '90px', cell: (one) => one.ExitCode ?? '' },
  { id: 'took', title: 'Run time', width: '110px', descending: true, sort: (one) => tookMs(one) ?? 0, cell: took },
  {
    id: 'peak',
    title: 'Peak memory',
    width: '130px',
    descending: true,
    sort: (one) => one.PeakMemoryBytes,
    cell: peak,
  },
];

function Plot({ group, items }: { group: TaskGroup; items: Item[] }) {
  const tasks = group.Tasks ?? [];
  // An item's peak is that of its largest task.
  const request = Math.max(0, ...tasks.map((task) => task.Resources?.MemoryMB ?? 0)) * MIB;
  const limit = (group.MaxRunDuration ?? Math.max(0, ...tasks.map((task) => task.MaxRunDuration ?? 0))) / 1e6;
  const { points, topMs, topBytes } = plot(items, limit, request);
  const x = (part: number) => LEFT + part * (RIGHT - LEFT);
  const y = (part: number) => BOTTOM - part * (BOTTOM - TOP);
  return points.length === 0 ? null : (
    <Section title={`Run time and peak memory of ${group.Name}`}>
      <svg
        class="items-plot"
        viewBox="0 0 640 260"
        role="img"
        aria-label={`Finished items by run time, up to ${duration(topMs)}, and peak memory, up to ${bytes(topBytes)}`}
      >
        <path d={`M${LEFT} ${TOP}V${BOTTOM}H${RIGHT}`} />
        {[0, 0.5, 1].map((part) => (
          <g key={part}>
            <text x={LEFT - 6} y={y(part) + 4} text-anchor="end">
              {bytes(Math.round(part * topBytes))}
            </text>
            <text x={x(part)} y={BOTTOM + 16} text-anchor="middle">
              {duration(part * topMs)}
            </text>
          </g>
        ))}
        <text x={x(0.5)} y={BOTTOM + 34} text-anchor="middle">
          Run time
        </text>
        <text transform={`translate(12 ${y(0.5)}) rotate(-90)`} text-anchor="middle">
          Peak memory
        </text>
        <path class="limit" d={`M${LEFT} ${y(request / topBytes)}H${RIGHT}`} />
        <text x={LEFT + 6} y={y(request / topBytes) - 5}>
          requested memory
        </text>
        {limit > 0 && (
          <>
            <path class="limit" d={`M${x(limit / topMs)} ${TOP}V${BOTTOM}`} />
            <text x={x(limit / topMs)} y={TOP - 6} text-anchor="end">
              time limit
            </text>
          </>
        )}
        {points.map((one) => (
          <circle key={one.item.Index} class={hasFailed(one.item) ? 'failure' : ''} cx={x(one.x)} cy={y(one.y)} r={3.5}>
            <title>{`${nameOf(one.item)}: ${one.item.Outcome}, ${took(one.item)} ${peak(one.item)}`}</title>
          </circle>
        ))}
      </svg>
    </Section>
  );
}

export default function JobItems({ job }: JobTabProps) {
  const path = `/v1/job/${encodeURIComponent(job.ID)}/items`;
  const { data, error } = useRead<Items>(path, { namespace: job.Namespace }, { every: READ_MS });
  if (!data) {
    return <Problem error={error} what="the items" />;
  }
  const counts = `${data.Succeeded} succeeded, ${data.Failed} failed, ${data.Running} running, ${data.Waiting} waiting`;
  return (
    <>
      {(job.TaskGroups ?? [])
        .filter((group) => group.Count > 1 || !!group.Each)
        .map((group) => (
          <Plot key={group.Name} group={group} items={data.Items.filter((one) => one.Group === group.Name)} />
        ))}
      <Section title={`${data.Total} items: ${counts}`}>
        <Table
          name="items"
          label="Items"
          columns={COLUMNS}
          rows={data.Items}
          keyOf={(one) => `${one.Group}[${one.Index}]`}
          sort="outcome"
        />
      </Section>
    </>
  );
}
