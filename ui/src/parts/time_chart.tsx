// A chart of stacked areas and lines over time, with a legend that also gives its values. Load it with `lazyPart`.
import { useEffect, useRef, useState } from 'preact/hooks';
import './valid_language';
import uPlot from 'uplot';
import 'uplot/dist/uPlot.min.css';
import { dayAndTime, exact } from '../logic/format';
import { edgeTimes, edgeValues, type Plot, paintOrder, peakOf, stepsOf } from '../logic/plot';
import { FORMATS } from '../logic/usage';
import { theme, times } from '../settings';
import './time_chart.css';

const HEIGHT = 190;
const DAY_MS = 86_400_000;
const DASHES = { area: [], line: [], dashed: [6, 4], dotted: [2, 3] };
/** The top of the scale if all values are lower. */
const LEAST_TOP = { cores: 0.1, megabytes: 16, percent: 100 };
const POWERS_OF_TWO = Array.from({ length: 26 }, (_, at) => 2 ** at);

type Zone = 'local' | 'utc';
type Colors = (variable: string) => string;

function drawMarks(chart: uPlot, plot: Plot, color: Colors): void {
  const { ctx, bbox } = chart;
  const size = 5 * uPlot.pxRatio;
  ctx.save();
  ctx.lineWidth = uPlot.pxRatio;
  ctx.setLineDash([]);
  for (const mark of plot.marks) {
    const x = chart.valToPos(mark.at, 'x', true);
    if (x < bbox.left || x > bbox.left + bbox.width) continue;
    ctx.strokeStyle = color(`--${mark.tone}`);
    ctx.fillStyle = ctx.strokeStyle;
    ctx.beginPath();
    ctx.moveTo(x, bbox.top);
    ctx.lineTo(x, bbox.top + bbox.height);
    ctx.stroke();
    // The two kinds also differ in shape.
    ctx.beginPath();
    if (mark.tone === 'bad') {
      ctx.moveTo(x - size, bbox.top - size);
      ctx.lineTo(x + size, bbox.top - size);
      ctx.lineTo(x, bbox.top + size);
    } else {
      ctx.arc(x, bbox.top, size * 0.7, 0, 2 * Math.PI);
    }
    ctx.fill();
  }
  ctx.restore();
}

function createChart(box: HTMLElement, plot: Plot, zone: Zone, onStep: (step: number | undefined) => void): uPlot {
  const style = getComputedStyle(box);
  const color: Colors = (variable) => style.getPropertyValue(variable).trim();
  const painted = paintOrder(plot.series);
  const isLong = stepsOf(plot) * plot.step > 2 * DAY_MS;
  // "22 Dec" or "02:30".
  const tick = (at: number) =>
    isLong ? dayAndTime(at, zone).replace(/^\w+ |,.*/g, '') : exact(at, zone).slice(11, 16);
  const axis: uPlot.Axis = {
    stroke: color('--dim'),
    font: `11px ${style.fontFamily}`,
    grid: { stroke: color('--line'), width: 1 },
    ticks: { show: false },
  };
  const options: uPlot.Options = {
    width: box.clientWidth,
    height: HEIGHT,
    ms: 1,
    ...(zone === 'utc' ? { tzDate: (at: number) => uPlot.tzDate(new Date(at), 'Etc/UTC') } : {}),
    padding: [10, 16, 0, 0],
    legend: { show: false },
    cursor: { y: false, points: { show: false }, drag: { x: false, y: false } },
    scales: { y: { range: (_chart, _least, most) => [0, Math.max((most ?? 0) * 1.05, LEAST_TOP[plot.unit])] } },
    axes: [
      { ...axis, size: 26, space: 64, values: (_chart, splits) => splits.map(tick) },
      {
        ...axis,
        size: 72,
        ...(plot.unit === 'megabytes' ? { incrs: POWERS_OF_TWO } : {}),
        values: (_chart, splits) => splits.map((one) => FORMATS[plot.unit](one)),
      },
    ],
    series: [
      {},
      ...painted.map(
        (one): uPlot.Series => ({
          stroke: color(one.color),
          points: { show: false },
          ...(one.style === 'area' ? { fill: color(one.color), width: 0 } : { width: 1.5, dash: DASHES[one.style] }),
        }),
      ),
    ],
    hooks: {
      draw: [(chart) => drawMarks(chart, plot, color)],
      // Each step has two points.
      setCursor: [({ cursor }) => onStep(typeof cursor.idx === 'number' ? Math.floor(cursor.idx / 2) : undefined)],
    },
  };
  return new uPlot(options, [edgeTimes(plot), ...painted.map((one) => edgeValues(one.values))], box);
}

/** `plot` must keep its identity until its data changes, because each new one is drawn from scratch. */
export default function TimeChart({ plot }: { plot: Plot }) {
  const box = useRef<HTMLDivElement>(null);
  const [step, setStep] = useState<number | undefined>(undefined);
  const zone = times.value === 'utc' ? 'utc' : 'local';
  const chosenTheme = theme.value;
  // biome-ignore lint/correctness/useExhaustiveDependencies: a canvas must be painted again in another theme's colors
  useEffect(() => {
    const element = box.current;
    if (!element) return;
    let chart = createChart(element, plot, zone, setStep);
    const repaint = () => {
      chart.destroy();
      chart = createChart(element, plot, zone, setStep);
    };
    const scheme = matchMedia('(prefers-color-scheme: dark)');
    scheme.addEventListener('change', repaint);
    const sizes = new ResizeObserver(() => {
      if (element.clientWidth !== chart.width) chart.setSize({ width: element.clientWidth, height: HEIGHT });
    });
    sizes.observe(element);
    return () => {
      scheme.removeEventListener('change', repaint);
      sizes.disconnect();
      chart.destroy();
    };
  }, [plot, zone, chosenTheme]);
  return (
    <figure class="time-chart" aria-label={`${plot.title} chart`}>
      <figcaption>
        <b>{plot.title}</b>
        <span class="dim">{step === undefined ? plot.summary : dayAndTime(plot.start + step * plot.step, zone)}</span>
      </figcaption>
      <div class="time-chart-canvas" ref={box} style={{ height: `${HEIGHT}px` }} aria-hidden="true" />
      <ul class="time-chart-legend">
        {plot.series.map((one) => {
          const value = step === undefined ? peakOf(one.values) : (one.values[step] ?? null);
          return (
            <li key={`${one.color} ${one.name}`}>
              <i class={one.style} style={{ color: `var(${one.color})` }} aria-hidden="true" />
              <span title={one.name}>{one.name}</span>
              <span class="number dim">{value === null ? 'no data' : FORMATS[plot.unit](value)}</span>
            </li>
          );
        })}
      </ul>
    </figure>
  );
}
