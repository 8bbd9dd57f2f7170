// The run times and peak memory of an array's items, against their limits.
import type { TaskGroup } from '../../data/types';
import { bytes, duration } from '../../logic/format';
import { hasFailed, type Item, nameOf, plot, tookMs } from '../../logic/job_items';
import { Section } from '../../parts/page';

const MIB = 1024 * 1024;
// The plot's area within its view box.
const [LEFT, RIGHT, TOP, BOTTOM] = [80, 600, 20, 220];

export function ItemsPlot({ group, items }: { group: TaskGroup; items: Item[] }) {
  const tasks = group.Tasks ?? [];
  // An item's peak is that of its largest task.
  const request = Math.max(0, ...tasks.map((task) => task.Resources?.MemoryMB ?? 0)) * MIB;
  const limit = (group.MaxRunDuration ?? Math.max(0, ...tasks.map((task) => task.MaxRunDuration ?? 0))) / 1e6;
  const { points, topMs, topBytes } = plot(items, limit, request);
  const x = (part: number) => LEFT + part * (RIGHT - LEFT);
  const y = (part: number) => BOTTOM - part * (BOTTOM - TOP);
  return points.length === 0 ? (
    <p class="dim">No item of {group.Name} has finished yet.</p>
  ) : (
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
            <title>{`${nameOf(one.item)}: ${one.item.Outcome}, ${duration(tookMs(one.item) ?? 0)}, ${bytes(one.item.PeakMemoryBytes)}`}</title>
          </circle>
        ))}
      </svg>
    </Section>
  );
}
