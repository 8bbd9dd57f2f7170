// The description of a time chart, and the arithmetic that draws it.

/** One value for each step, or null where nothing was measured. */
export type Values = (number | null)[];

export interface Series {
  name: string;
  values: Values;
  /** The name of a CSS variable. */
  color: string;
  /** Areas are stacked in their order, and lines are drawn above them. */
  style: 'area' | 'line' | 'dashed' | 'dotted';
}

export interface Mark {
  /** In milliseconds. */
  at: number;
  text: string;
  tone: 'bad' | 'off';
}

export interface Plot {
  title: string;
  unit: 'cores' | 'megabytes' | 'percent';
  /** What the legend's numbers are while no step is pointed at. */
  summary: string;
  /** The start of the first step and the length of each, in milliseconds. */
  start: number;
  step: number;
  series: Series[];
  marks: Mark[];
}

export const stepsOf = (plot: Plot): number => Math.max(0, ...plot.series.map((one) => one.values.length));

/** Returns the highest value, or null if there is none. */
export const peakOf = (values: Values): number | null =>
  values.reduce<number | null>((most, one) => (one === null ? most : Math.max(most ?? one, one)), null);

/**
 * Returns the series in the order in which they are painted. Each area has the sum of itself and of those below it, and
 * the highest comes first, so that the others cover their part of it.
 */
export function paintOrder(series: Series[]): Series[] {
  const areas: Series[] = [];
  for (const one of series.filter(({ style }) => style === 'area')) {
    const below = areas[0]?.values ?? [];
    areas.unshift({
      ...one,
      values: one.values.map((value, at) => (value === null ? null : value + (below[at] ?? 0))),
    });
  }
  return [...areas, ...series.filter(({ style }) => style !== 'area')];
}

/** Returns the start and the end of each step, so that a step between two gaps still has a width. */
export const edgeTimes = (plot: Plot): number[] =>
  Array.from({ length: 2 * stepsOf(plot) }, (_, at) => plot.start + Math.ceil(at / 2) * plot.step - (at % 2));

export const edgeValues = (values: Values): Values => values.flatMap((one) => [one, one]);
