// The history of usage: the responses of `usage/…`, and their conversion into charts and sentences.
import { dayAndTime, duration, megabytes, megahertz, plural } from './format';
import { type Mark, type Plot, peakOf, type Series, type Values } from './plot';

/** One value for each step, or -1 where nothing was measured. */
type Measured = number[] | null;

export interface UsageSeries {
  Namespace: string;
  JobID: string;
  Millicores: Measured;
  MemoryBytes: Measured;
}

export interface UsageGap {
  NodeName: string;
  Reason: string;
  StartTime: number;
  EndTime: number;
}

/** The response of `usage/node/ID` and `usage/job/ID`. Times are in nanoseconds. */
export interface UsageChart {
  StartTime: number;
  Step: number;
  Total: UsageSeries;
  Reserved: UsageSeries;
  Cards: { ID: string; LoadPercent: Measured; MemoryBytes: Measured }[] | null;
  Gaps: UsageGap[] | null;
  /** Older servers omit it. */
  CardHolders?: { CardID: string; Namespace: string; JobID: string; StartTime: number; EndTime: number }[] | null;
  Jobs: UsageSeries[] | null;
  OtherJobs: UsageSeries;
  LimitBytes: Measured;
  Releases: { Time: number; Version: number }[] | null;
  MemoryKills: { Time: number; Count: number }[] | null;
}

export interface TaskUsage {
  TaskGroup: string;
  Task: string;
  IsBatch: boolean;
  RunSeconds: number;
  Completions: number;
  ReservedCPU: number;
  ReservedMillicores: number;
  ReservedMemoryMB: number;
  BusiestCPU: number;
  BusiestMillicores: number;
  PeakMemoryBytes: number;
  SuggestedCPU: number;
  SuggestedMillicores: number;
  SuggestedMemoryMB: number;
  Note: string;
}

/** The response of `usage/tasks`. */
export interface UsageReport {
  Tasks: TaskUsage[] | null;
}

/** An entry in the response of `usage/gpus`. Unknown amounts are -1. */
export interface Card {
  NodeID: string;
  NodeName: string;
  ID: string;
  Name: string;
  IsAvailable: boolean;
  Holders: { Namespace: string; JobID: string; SubmitterName: string; Deadline: number }[] | null;
  OtherHolders: number;
  LoadPercent: number;
  MemoryBytes: number;
  MemoryTotalBytes: number;
  IdleSince: number;
}

export const RANGES = { '1h': 'Hour', '1d': 'Day', '14d': 'Two weeks' } as const;
export type Range = keyof typeof RANGES;
export const rangeOf = (text: string): Range => (Object.hasOwn(RANGES, text) ? (text as Range) : '1h');

const MIB = 1024 * 1024;
const SERIES_COLORS = 8;
const HIGHEST = 'highest values';
const HIGHEST_MEAN = 'highest mean of a step';

export const cores = (count: number): string => plural(Number(count.toFixed(count < 10 ? 2 : 1)), 'core');
export const FORMATS: Record<Plot['unit'], (value: number) => string> = {
  cores,
  megabytes,
  percent: (value) => `${Math.round(value)} %`,
};

/** Keeps enough of a UUID such as "GPU-1f2e3d4c-…" to tell cards apart. */
export const cardName = (id: string): string => (/^(GPU|MIG)-/.test(id) ? id.slice(0, 12) : id);

const jobName = (job: { Namespace: string; JobID: string }): string =>
  job.Namespace === 'default' ? job.JobID : `${job.Namespace}/${job.JobID}`;
const colorAt = (place: number): string => `--series-${(place % SERIES_COLORS) + 1}`;
const scaled = (values: Measured, unit: number): Values => (values ?? []).map((one) => (one < 0 ? null : one / unit));
const isUsed = (one: Series): boolean => (peakOf(one.values) ?? 0) > 0;

const RESOURCES = [
  { title: 'CPU', unit: 'cores', of: (one: UsageSeries) => scaled(one.Millicores, 1000) },
  { title: 'Memory', unit: 'megabytes', of: (one: UsageSeries) => scaled(one.MemoryBytes, MIB) },
] as const;

const periodOf = (chart: UsageChart) => ({ start: Math.round(chart.StartTime / 1e6), step: chart.Step / 1e6 });

export const hasUsage = (chart: UsageChart): boolean => (chart.Total.Millicores ?? []).some((one) => one >= 0);

function cardPlots(chart: UsageChart, marks: Mark[]): Plot[] {
  const plot = (title: string, unit: Plot['unit'], field: 'LoadPercent' | 'MemoryBytes', divisor: number): Plot => ({
    title,
    unit,
    summary: unit === 'percent' ? HIGHEST_MEAN : HIGHEST,
    ...periodOf(chart),
    marks,
    series: (chart.Cards ?? []).map(
      (card, place): Series => ({
        name: cardName(card.ID) || 'Held cards together',
        values: scaled(card[field], divisor),
        color: colorAt(place),
        style: 'line',
      }),
    ),
  });
  return [plot('GPU load', 'percent', 'LoadPercent', 1), plot('GPU memory', 'megabytes', 'MemoryBytes', MIB)].filter(
    (one) => one.series.some(({ values }) => peakOf(values) !== null),
  );
}

/** Returns a node's charts, stacked by job. `capacity` is the machine's size. */
export function nodePlots(chart: UsageChart, capacity: { cores: number; megabytes: number }): Plot[] {
  const plots = RESOURCES.map(({ title, unit, of }): Plot => {
    const jobs = (chart.Jobs ?? []).map(
      (job, place): Series => ({
        name: jobName(job),
        values: of(job),
        color: colorAt(place),
        style: 'area',
      }),
    );
    const machine = of(chart.Total);
    const optional: Series[] = [
      { name: 'Other jobs', values: of(chart.OtherJobs), color: '--edge', style: 'area' },
      { name: 'Reserved', values: of(chart.Reserved), color: '--accent', style: 'dashed' },
      { name: 'Capacity', values: machine.map(() => capacity[unit]), color: '--dim', style: 'dotted' },
    ];
    const whole: Series = { name: 'Whole machine', values: machine, color: '--text', style: 'line' };
    const summary = unit === 'cores' ? HIGHEST_MEAN : "each job's highest mean of a step, and the machine's peak";
    const series = [...jobs, ...optional.filter(isUsed), whole];
    return { title, unit, summary, ...periodOf(chart), marks: [], series };
  });
  return [...plots, ...cardPlots(chart, [])];
}

export const releaseMarks = (chart: UsageChart): Mark[] =>
  (chart.Releases ?? []).map((one) => ({ at: one.Time / 1e6, text: `version ${one.Version}`, tone: 'off' }));

export const killMarks = (chart: UsageChart): Mark[] =>
  (chart.MemoryKills ?? []).map((one) => ({ at: one.Time / 1e6, text: plural(one.Count, 'memory kill'), tone: 'bad' }));

/** Returns a job's charts, with its reservation and its limit. */
export function jobPlots(chart: UsageChart): Plot[] {
  const releases = releaseMarks(chart);
  const plots = RESOURCES.map(({ title, unit, of }): Plot => {
    const isMemory = unit === 'megabytes';
    const limit: Series = { name: 'Limit', values: scaled(chart.LimitBytes, MIB), color: '--bad', style: 'dotted' };
    return {
      title,
      unit,
      summary: isMemory ? HIGHEST : HIGHEST_MEAN,
      ...periodOf(chart),
      marks: isMemory ? [...releases, ...killMarks(chart)] : releases,
      series: [
        { name: isMemory ? 'Peak' : 'Used', values: of(chart.Total), color: colorAt(0), style: 'area' },
        { name: 'Reserved', values: of(chart.Reserved), color: '--text', style: 'dashed' },
        ...(isMemory && isUsed(limit) ? [limit] : []),
      ],
    };
  });
  return [...plots, ...cardPlots(chart, releases)];
}

/** Says who has held each card, the latest first. */
export const holderTexts = (chart: UsageChart, zone: 'local' | 'utc'): string[] =>
  [...(chart.CardHolders ?? [])]
    .sort((a, b) => b.EndTime - a.EndTime)
    .map((one) => {
      const period = `from ${dayAndTime(one.StartTime / 1e6, zone)} to ${dayAndTime(one.EndTime / 1e6, zone)}`;
      return `${one.JobID ? jobName(one) : 'Another job'} held ${cardName(one.CardID)} ${period}.`;
    });

export function gapText(gap: UsageGap, zone: 'local' | 'utc'): string {
  const period = gap.EndTime
    ? ` from ${dayAndTime(gap.StartTime / 1e6, zone)} to ${dayAndTime(gap.EndTime / 1e6, zone)}`
    : '';
  return `${gap.NodeName ? `Node ${gap.NodeName}` : 'A node'} ${gap.Reason}${period}.`;
}

/** Formats CPU in the unit in which the task reserves it. */
export const cpuText = (task: TaskUsage, which: 'Reserved' | 'Busiest' | 'Suggested'): string =>
  task.ReservedMillicores > 0 ? cores(task[`${which}Millicores`] / 1000) : megahertz(task[`${which}CPU`]);

/** Gives suggestions in the exact numbers that a job file takes. */
export function suggestionText(task: TaskUsage, resource: 'cpu' | 'memory'): string {
  if (resource === 'memory') {
    return task.SuggestedMemoryMB === task.ReservedMemoryMB ? 'keep' : `${task.SuggestedMemoryMB} MB`;
  }
  if (task.SuggestedCPU === task.ReservedCPU) return 'keep';
  return task.ReservedMillicores > 0 ? cpuText(task, 'Suggested') : `${task.SuggestedCPU} MHz`;
}

/** Says how much data a suggestion is based on, such as "3 h, 120 succeeded". */
export const evidenceText = (task: TaskUsage): string =>
  duration(task.RunSeconds * 1000) + (task.IsBatch && task.Completions > 0 ? `, ${task.Completions} succeeded` : '');

/** Returns when the card's last visible holder reaches its time limit, in milliseconds, or 0 if one has none. */
export function cardDeadline(card: Card): number {
  const deadlines = (card.Holders ?? []).map((one) => one.Deadline / 1e6);
  return deadlines.includes(0) ? 0 : Math.max(0, ...deadlines);
}
