// Sparklines and time series charts.
import { useState } from 'preact/hooks';
import './spark.css';

interface SparkProps {
  values: number[];
  /** The top of the scale, unless a value exceeds it. */
  max: number;
  title: string;
}

const W = 60;
const H = 18;

function path(values: number[], top: number, width: number, height: number): string {
  const step = width / Math.max(1, values.length - 1);
  return values
    .map((one, at) => `${at === 0 ? 'M' : 'L'}${(at * step).toFixed(1)} ${(height - (height * one) / top).toFixed(1)}`)
    .join('');
}

export function Spark({ values, max, title }: SparkProps) {
  const top = Math.max(max, ...values, 1);
  if (values.length < 2) {
    return <span class="spark-room" />;
  }
  return (
    <svg class="spark" width={W} height={H} viewBox={`0 -1 ${W} ${H + 2}`} role="img" aria-label={title}>
      <title>{title}</title>
      <path d={`${path(values, top, W, H)}L${W} ${H}L0 ${H}Z`} class="area" />
      <path d={path(values, top, W, H)} />
    </svg>
  );
}

interface ChartProps {
  name: string;
  values: number[];
  /** Milliseconds, one for each value. */
  times: number[];
  /** The reservation, which is drawn as a line, or 0 for none. */
  limit: number;
  format: (value: number) => string;
  /** Labels the range of values and of times. */
  axes?: boolean;
}

const CHART_W = 600;
const CHART_H = 90;

/** A chart that shows the latest value, or the one selected with the pointer or arrow keys. */
export function Chart({ name, values, times, limit, format, axes }: ChartProps) {
  const [chosen, setChosen] = useState<number | undefined>();
  const most = Math.max(limit, ...values, 1);
  const top = most * 1.08;
  const at = chosen === undefined ? values.length - 1 : Math.min(chosen, values.length - 1);
  const value = values[at];
  const step = CHART_W / Math.max(1, values.length - 1);
  const moment = times[at] ? new Date(times[at]).toLocaleTimeString() : '';
  return (
    <figure class={axes ? 'chart with-axes' : 'chart'}>
      <figcaption>
        <b>{name}</b>{' '}
        <span class="number">
          {value === undefined ? '' : format(value)}
          {limit > 0 && <span class="dim"> of {format(limit)} reserved</span>}
        </span>
        {chosen !== undefined && <span class="dim chart-time">{moment}</span>}
      </figcaption>
      {axes && (
        <div class="dim chart-values">
          <span>{format(most)}</span>
          <span>{format(0)}</span>
        </div>
      )}
      <svg
        viewBox={`0 0 ${CHART_W} ${CHART_H}`}
        preserveAspectRatio="none"
        role="img"
        tabIndex={0}
        aria-label={`${name}: ${value === undefined ? 'no value' : format(value)} ${moment}`}
        onPointerMove={(event) => {
          const box = event.currentTarget.getBoundingClientRect();
          setChosen(Math.round(((event.clientX - box.left) / box.width) * (values.length - 1)));
        }}
        onPointerLeave={() => setChosen(undefined)}
        onBlur={() => setChosen(undefined)}
        onKeyDown={(event) => {
          const by = { ArrowLeft: -1, ArrowRight: 1 }[event.key];
          if (by) setChosen(Math.max(0, Math.min(values.length - 1, at + by)));
        }}
      >
        {limit > 0 && <path class="limit" d={`M0 ${CHART_H - (CHART_H * limit) / top}H${CHART_W}`} />}
        {values.length === 1 && <path d={`M0 ${CHART_H - (CHART_H * (values[0] ?? 0)) / top}H${CHART_W}`} />}
        {values.length > 1 && (
          <>
            <path class="area" d={`${path(values, top, CHART_W, CHART_H)}L${CHART_W} ${CHART_H}L0 ${CHART_H}Z`} />
            <path d={path(values, top, CHART_W, CHART_H)} />
          </>
        )}
        {chosen !== undefined && <path class="moment" d={`M${at * step} 0V${CHART_H}`} />}
      </svg>
      {axes && (
        <div class="dim chart-times">
          <span>{new Date(times[0] ?? 0).toLocaleTimeString()}</span>
          <span>now</span>
        </div>
      )}
    </figure>
  );
}
