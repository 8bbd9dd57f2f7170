// The items of a batch job, and the scales of their plot.

/** An entry in the response of `job/ID/items`. Times are in nanoseconds. */
export interface Item {
  Group: string;
  Index: number;
  Input: string;
  Outcome: string;
  ExitCode: number | null;
  AllocID: string;
  Reused: boolean;
  StartTime: number;
  EndTime: number;
  CPUTime: number;
  PeakMemoryBytes: number;
}

export interface Items {
  Total: number;
  Waiting: number;
  Running: number;
  Succeeded: number;
  Failed: number;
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

/** Places the finished items by run time and peak memory. The scales include both limits, and failures come last. */
export function plot(items: Item[], limitMs: number, requestBytes: number) {
  const finished = items.filter((item) => tookMs(item) !== undefined);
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
