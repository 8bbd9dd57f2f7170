// A run's dependency graph, from left to right. The arrow keys follow the edges.
import { useEffect, useMemo } from 'preact/hooks';
import { go, href } from '../../../location';
import { layoutGraph, type Step, stepProgress, stepStatus } from '../../../logic/runs/steps';
import { StatusIcon } from '../../../parts/icon';
import { useWidth } from '../../../parts/table';
import './run_graph.css';

const HEIGHT = 46;
const BELOW = 14;
const EDGE = 4;
/** The gap between columns grows with the available width. */
const BETWEEN_MIN = 26;
const BETWEEN_MAX = 52;
/** The width of a step's border, icon and padding. */
const AROUND = 45;
/** Smaller text is illegible, so the graph scrolls instead. */
const SCALE_MIN = 0.62;

const ruler = document.createElement('canvas').getContext('2d');

/** Returns the width needed for a step's name and its longest status. */
function widthOf({ Name, Count }: Step): number {
  const measured = (font: string, text: string) => {
    if (ruler) ruler.font = `${font} ${getComputedStyle(document.body).fontFamily}`;
    return ruler?.measureText(text).width ?? 0;
  };
  const below = Count > 1 ? `succeeded ${Count} of ${Count}` : 'succeeded';
  return AROUND + Math.ceil(Math.max(measured('600 14px', Name), measured('12px', below)));
}

interface RunGraphProps {
  steps: Step[];
  chosen: string;
  /** Returns the URL that selects a step. */
  linkOf: (step: string) => string;
}

export function RunGraph({ steps, chosen, linkOf }: RunGraphProps) {
  const [box, room] = useWidth();
  const shape = steps.map((one) => [one.Name, one.After, one.Count]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: the layout does not depend on step states
  const { columns, edges, widths } = useMemo(() => {
    const drawn = layoutGraph(steps);
    const own = new Map(steps.map((one) => [one.Name, widthOf(one)]));
    return { ...drawn, widths: drawn.columns.map((names) => Math.max(...names.map((name) => own.get(name) ?? 0))) };
  }, [JSON.stringify(shape)]);
  const highest = Math.max(1, ...columns.map((one) => one.length));
  const height = highest * (HEIGHT + BELOW) - BELOW + 2 * EDGE;
  const filled = widths.reduce((sum, one) => sum + one, 2 * EDGE);
  const gaps = Math.max(1, columns.length - 1);
  const between = Math.max(BETWEEN_MIN, Math.min(BETWEEN_MAX, Math.floor((room - filled) / gaps)));
  const width = filled + gaps * between;
  const scale = Math.max(SCALE_MIN, Math.min(1, (room - 1) / width));
  let left = EDGE;
  const places = new Map(
    columns.flatMap((names, column) => {
      const top = (height - names.length * (HEIGHT + BELOW) + BELOW) / 2;
      const [x, wide = 0] = [left, widths[column]];
      left += wide + between;
      return names.map((name, row) => [name, { x, y: top + row * (HEIGHT + BELOW), wide, column, row }]);
    }),
  );
  useEffect(() => {
    const place = places.get(chosen);
    const node = box.current;
    if (!place || !node) return;
    const [x, wide] = [place.x * scale, place.wide * scale];
    if (x < node.scrollLeft || x + wide > node.scrollLeft + node.clientWidth) {
      node.scrollLeft = x - (node.clientWidth - wide) / 2;
    }
    // biome-ignore lint/correctness/useExhaustiveDependencies: scroll only when the selection or size changes
  }, [chosen, scale]);

  const onKeyDown = (event: KeyboardEvent) => {
    const here = (event.target as HTMLElement).dataset.step ?? '';
    const place = places.get(here);
    const next =
      event.key === 'ArrowRight'
        ? edges.find((one) => one.from === here)?.to
        : event.key === 'ArrowLeft'
          ? edges.find((one) => one.to === here)?.from
          : event.key === 'ArrowDown' || event.key === 'ArrowUp'
            ? columns[place?.column ?? 0]?.[(place?.row ?? 0) + (event.key === 'ArrowDown' ? 1 : -1)]
            : undefined;
    if (next !== undefined) {
      event.preventDefault();
      go(linkOf(next), 'replace');
      box.current?.querySelector<HTMLElement>(`[data-step=${JSON.stringify(next)}]`)?.focus();
    }
  };

  const planned = steps.every((one) => one.State === 'waiting');
  const state = new Map(steps.map((one) => [one.Name, one.State]));
  return (
    // biome-ignore lint/a11y/noStaticElementInteractions: the links inside receive the key events
    <div class="run-graph" ref={box} onKeyDown={onKeyDown}>
      <div style={{ width: `${width}px`, height: `${height}px`, zoom: String(scale) }}>
        <svg width={width} height={height} aria-hidden="true">
          {edges.map(({ from, to, until }) => {
            const [a, b] = [places.get(from), places.get(to)];
            if (!a || !b) return null;
            const [x, y, right, end] = [a.x + a.wide, a.y + HEIGHT / 2, b.x, b.y + HEIGHT / 2];
            const bend = between / 2;
            const taken = !['waiting', 'skipped', 'unreached'].includes(state.get(to) ?? '');
            return (
              <path
                key={`${from}\n${to}`}
                class={`${until ? 'condition' : ''} ${taken ? 'taken' : ''}`}
                d={`M${x} ${y} C${x + bend} ${y} ${right - bend} ${end} ${right} ${end}`}
              />
            );
          })}
        </svg>
        {steps.map((one) => {
          const place = places.get(one.Name);
          const status = stepStatus(one);
          return (
            <a
              key={one.Name}
              class={`step ${status.tone} ${one.State}`}
              href={href(linkOf(one.Name))}
              data-step={one.Name}
              aria-current={one.Name === chosen ? 'true' : undefined}
              title={[one.Name, status.word, status.reason].filter(Boolean).join(': ')}
              style={{ left: `${place?.x}px`, top: `${place?.y}px`, width: `${place?.wide}px`, height: `${HEIGHT}px` }}
            >
              {!planned && <StatusIcon tone={status.tone} />}
              <span>
                <b>{one.Name}</b>
                {!planned && <small>{stepProgress(one)}</small>}
              </span>
            </a>
          );
        })}
      </div>
    </div>
  );
}
