// Steps of a run from left to right, with what each comes after. Arrow keys follow the lines.
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { go, href } from '../../../location';
import { copies, drawing, type Step, stepStatus } from '../../../logic/runs/steps';
import { Sign } from '../../../parts/small';
import './run_graph.css';

const WIDTH = 168;
const HEIGHT = 46;
const BETWEEN = 52;
const BELOW = 14;
const EDGE = 4;

interface RunGraphProps {
  steps: Step[];
  chosen: string;
  /** Address of the page with this step chosen. */
  linkOf: (step: string) => string;
}

export function RunGraph({ steps, chosen, linkOf }: RunGraphProps) {
  const box = useRef<HTMLDivElement>(null);
  const shape = steps.map((one) => [one.Name, one.After]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: states change often, the drawing does not
  const { columns, edges } = useMemo(() => drawing(steps), [JSON.stringify(shape)]);
  const highest = Math.max(1, ...columns.map((one) => one.length));
  const height = highest * (HEIGHT + BELOW) - BELOW + 2 * EDGE;
  const width = columns.length * (WIDTH + BETWEEN) - BETWEEN + 2 * EDGE;
  const places = new Map(
    columns.flatMap((names, column) => {
      const top = (height - names.length * (HEIGHT + BELOW) + BELOW) / 2;
      return names.map((name, row) => [
        name,
        { x: EDGE + column * (WIDTH + BETWEEN), y: top + row * (HEIGHT + BELOW), column, row },
      ]);
    }),
  );
  useEffect(() => {
    const place = places.get(chosen);
    const node = box.current;
    if (place && node && (place.x < node.scrollLeft || place.x + WIDTH > node.scrollLeft + node.clientWidth)) {
      node.scrollLeft = place.x - (node.clientWidth - WIDTH) / 2;
    }
    // biome-ignore lint/correctness/useExhaustiveDependencies: only another choice moves the drawing
  }, [chosen]);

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
    // biome-ignore lint/a11y/noStaticElementInteractions: the links inside take the keys
    <div class="run-graph" ref={box} onKeyDown={onKeyDown}>
      <div style={{ width: `${width}px`, height: `${height}px` }}>
        <svg width={width} height={height} aria-hidden="true">
          {edges.map(({ from, to, until }) => {
            const [a, b] = [places.get(from), places.get(to)];
            if (!a || !b) return null;
            const [x, y, right, end] = [a.x + WIDTH, a.y + HEIGHT / 2, b.x, b.y + HEIGHT / 2];
            const bend = BETWEEN / 2;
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
              style={{ left: `${place?.x}px`, top: `${place?.y}px`, width: `${WIDTH}px`, height: `${HEIGHT}px` }}
            >
              {!planned && <Sign tone={status.tone} />}
              <span>
                <b>{one.Name}</b>
                {!planned && <small>{[status.word, copies(one)].filter(Boolean).join(' ')}</small>}
              </span>
            </a>
          );
        })}
      </div>
    </div>
  );
}
