// Steps of several runs of a workflow, side by side.
import type { JobRun } from '../../data/types';

/** Of `job/ID/runs?steps=true`; agents that do not know the parameter leave the steps out. */
export interface StepResult {
  Name: string;
  State: string;
  Why: string;
  Began: number;
  Ended: number;
}
export type RunWithSteps = JobRun & { Steps?: StepResult[] };

export interface GridRow {
  name: string;
  /** One for each run; undefined where that run had no such step. */
  results: (StepResult | undefined)[];
}

/** Rows in the order of the newest run; steps that only earlier ones had stand below. `runs` are newest first, results oldest first. */
export function gridRows(runs: RunWithSteps[]): GridRow[] {
  const rows = new Map<string, GridRow>();
  runs.forEach((run, at) => {
    for (const step of run.Steps ?? []) {
      const row = rows.get(step.Name) ?? { name: step.Name, results: runs.map(() => undefined) };
      row.results[runs.length - 1 - at] = step;
      rows.set(step.Name, row);
    }
  });
  return [...rows.values()];
}

const BAD = ['failed', 'retrying', 'unreached'];

/** Of many rows those that failed at some time, or else the first. */
export function rowsOfInterest(rows: GridRow[], max: number): GridRow[] {
  if (rows.length <= max) return rows;
  const bad = rows.filter((row) => row.results.some((one) => one && BAD.includes(one.State)));
  return (bad.length ? bad : rows).slice(0, max);
}
