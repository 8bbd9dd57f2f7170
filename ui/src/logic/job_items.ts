// The items of a batch job: their order, their counts, the time remaining, and the scales of their plot.
import type { Job } from '../data/types';
import type { Tone } from './status';

/** An entry in the response of `job/ID/items`. Times are in nanoseconds. */
export interface Item {
  Group: string;
  Index: number;
  Input: string;
  Outcome: string;
  ExitCode: number | null;
  Signal?: number;
  /** True if a running item has been told to stop. */
  Stopping?: boolean;
  AllocID: string;
  Reused: boolean;
  StartTime: number;
  EndTime: number;
  CPUTime: number;
  PeakMemoryBytes: number;
}

export interface Items {
  Status: string;
  /** Why no item has started, such as a dependency or a hold. */
  Reason?: string;
  Total: number;
  Waiting: number;
  Running: number;
  Succeeded: number;
  Failed: number;
  Stopped?: number;
  Cancelled?: number;
  /** A large array lists only the first items of each outcome. */
  Items: Item[];
}

export interface Point {
  /** Fractions of the scales, from 0 to 1. */
  x: number;
  y: number;
  item: Item;
}

/** Items closer than this part of a scale are drawn as one. */
const CELLS = 200;

export const hasFailed = (item: Item): boolean => ['failed', 'timed out', 'out of memory'].includes(item.Outcome);
export const nameOf = (item: Item): string => item.Input || `${item.Group}[${item.Index}]`;
/** Returns the run time in milliseconds, or undefined unless the item has run and ended. */
export const tookMs = (item: Item): number | undefined =>
  item.StartTime > 0 && item.EndTime > 0 ? (item.EndTime - item.StartTime) / 1e6 : undefined;

export const isArray = (job: Job): boolean =>
  job.Type === 'batch' &&
  !job.Periodic &&
  (!job.ParameterizedJob || !!job.Dispatched) &&
  (job.TaskGroups ?? []).some((one) => one.Count > 1 || !!one.Each);

/** A workflow of several steps opens on its graph instead. */
export const opensOnItems = (job: Job): boolean => isArray(job) && job.TaskGroups?.length === 1;

/** The servers cancel single items only in a list of inputs. */
export const hasCancellableItems = (job: Job): boolean =>
  opensOnItems(job) && !job.Gang && typeof (job.TaskGroups?.[0]?.Each ?? '') === 'object';

/** Returns an array of one group with other limits for its main task. `time` is in nanoseconds. */
export function withLimits(job: Job, time: number | null, memory: number): Job {
  const next = { ...structuredClone(job), Stop: false };
  const group = next.TaskGroups?.[0];
  const main = group?.Tasks?.find((one) => !one.Lifecycle);
  // The limit stays where the job has it, because moving it would be a change of its own.
  const holders = [next, group, main].filter((one) => one?.MaxRunDuration);
  for (const one of holders.length ? holders : [group]) if (one) one.MaxRunDuration = time;
  if (main?.Resources) {
    main.Resources.MemoryMB = memory;
    if (main.Resources.MemoryMaxMB > 0) main.Resources.MemoryMaxMB = Math.max(main.Resources.MemoryMaxMB, memory);
  }
  return next;
}

/** Returns the command that a group's main task runs, and its directory if it names one. */
export function commandFacts(job: Job): Record<string, string> {
  const config = job.TaskGroups?.[0]?.Tasks?.find((one) => !one.Lifecycle)?.Config ?? {};
  const words = [config.shell, config.command, config.args].flat().filter((one) => typeof one === 'string');
  const isLine = words.length === 3 && words[1] === '-c';
  const quoted = words.map((one) => (/^[^\s'"]+$/.test(one) ? one : `'${one.replaceAll("'", "'\\''")}'`));
  const command = isLine ? (words[2] ?? '').replace(/"\$NOMAD_EACH"/g, '{}') : quoted.join(' ');
  return {
    ...(command ? { Command: command } : {}),
    ...(typeof config.directory === 'string' ? { Directory: config.directory } : {}),
  };
}

/** Returns the input of the allocation with this name, such as "fit.run[11]", or "". */
export function inputOf(each: unknown, allocName: string): string {
  const input: unknown = Array.isArray(each) ? each[Number(allocName.match(/\[(\d+)\]$/)?.[1])] : undefined;
  return typeof input === 'string' || typeof input === 'number' ? String(input) : '';
}

/** The kinds of items, in the order of the list. */
const KINDS: [name: string, tone: Tone][] = [
  ['failed', 'bad'],
  ['lost', 'wait'],
  ['running', 'busy'],
  ['cancelled', 'off'],
  ['stopped', 'off'],
  ['waiting', 'wait'],
  ['succeeded', 'good'],
];
const RANKS = new Map(KINDS.map(([name], at) => [name, at]));

export const kindOf = (item: Item): string => (hasFailed(item) ? 'failed' : item.Outcome);
export const rankOf = (item: Item): number => RANKS.get(kindOf(item)) ?? KINDS.length;
export const toneOf = (item: Item): Tone => KINDS[rankOf(item)]?.[1] ?? 'off';

/** Returns why an item has failed, or "". */
export function reasonOf(item: Item): string {
  if (item.Outcome !== 'failed') return hasFailed(item) ? item.Outcome : '';
  if (item.Signal) return `killed by signal ${item.Signal}`;
  if (item.ExitCode) return `exit code ${item.ExitCode}`;
  return item.StartTime > 0 ? 'no exit code' : 'did not start';
}

export interface ItemGroup {
  name: string;
  items: Item[];
}

function groupBy(items: Item[], nameOfGroup: (item: Item) => string): ItemGroup[] {
  const groups = new Map<string, ItemGroup>();
  for (const item of items) {
    const name = nameOfGroup(item);
    const group = groups.get(name) ?? { name, items: [] };
    groups.set(name, group);
    group.items.push(item);
  }
  return [...groups.values()];
}

/** Groups the items by kind, and the failures by reason. The list has the most frequent failure first. */
export function arrange(items: Item[]) {
  const failures = groupBy(items.filter(hasFailed), reasonOf).sort((a, b) => b.items.length - a.items.length);
  const others = items.filter((one) => !hasFailed(one)).sort((a, b) => rankOf(a) - rankOf(b));
  const list = [...failures.flatMap((one) => one.items), ...others];
  return { list, failures, kinds: groupBy(list, kindOf) };
}

/** Returns how many items of a kind there are, although the list may be a sample. */
export function countOf(kind: ItemGroup, items: Items): number {
  if (items.Items.length === items.Total) return kind.items.length;
  const { Failed: failed, Running: running, Waiting: waiting, Succeeded: succeeded } = items;
  const lost = items.Items.filter((one) => one.Outcome === 'lost').length;
  const totals: Record<string, number> = {
    failed,
    running,
    waiting,
    succeeded,
    cancelled: items.Cancelled ?? 0,
    stopped: (items.Stopped ?? 0) - (items.Cancelled ?? 0) - lost,
  };
  return totals[kind.name] ?? kind.items.length;
}

/** The pace comes from so many items, so that it follows a change in the free capacity. */
const RECENT_ITEMS = 200;

/** Failures can be instant, so fewer than this many give no estimate without a success. */
const FAILURES_MIN = 10;
/** A longer time in which no item ran is a pause, and no part of the work. */
const GAP_MAX_NS = 2e9;

const hasResult = (item: Item): boolean =>
  (item.Outcome === 'succeeded' || hasFailed(item)) && tookMs(item) !== undefined;

/** Estimates the time remaining in milliseconds, or returns undefined if too few items of this run have ended. */
export function remainingMs({ Items: items, Waiting, Running }: Items): number | undefined {
  const recent = items
    .filter((one) => !one.Reused && hasResult(one))
    .sort((a, b) => a.EndTime - b.EndTime)
    .slice(-RECENT_ITEMS)
    .sort((a, b) => a.StartTime - b.StartTime);
  if ((recent.length < FAILURES_MIN && recent.every(hasFailed)) || Waiting + Running === 0) return undefined;
  let [worked, reached] = [0, recent[0]?.StartTime ?? 0];
  for (const { StartTime, EndTime } of recent) {
    worked += Math.max(0, EndTime - Math.max(reached, StartTime - GAP_MAX_NS));
    reached = Math.max(reached, EndTime);
  }
  // On average, a running item is half done.
  return (worked / 1e6 / recent.length) * (Waiting + Running / 2);
}

/** Places the finished items by run time and peak memory. The scales include both limits, and failures come last. */
export function plot(items: Item[], limitMs: number, requestBytes: number) {
  const finished = items.filter(hasResult);
  const topMs = finished.reduce((top, item) => Math.max(top, tookMs(item) ?? 0), Math.max(limitMs, 1));
  const topBytes = finished.reduce((top, item) => Math.max(top, item.PeakMemoryBytes), Math.max(requestBytes, 1));
  const cells = new Map<string, Point>();
  for (const item of finished) {
    const x = (tookMs(item) ?? 0) / topMs;
    const y = item.PeakMemoryBytes / topBytes;
    cells.set(`${Math.round(x * CELLS)} ${Math.round(y * CELLS)} ${hasFailed(item)}`, { x, y, item });
  }
  const points = [...cells.values()].sort((a, b) => Number(hasFailed(a.item)) - Number(hasFailed(b.item)));
  return { points, topMs, topBytes };
}
