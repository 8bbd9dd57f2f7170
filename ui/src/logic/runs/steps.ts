// Computes the statuses and graph layout of workflow steps.
import type { AllocListStub, Dependency, Job } from '../../data/types';
import { allocProblem, isRestarting, plainReason, type Status, type Tone } from '../status';

export interface Attempt {
  State: string;
  Why: string;
  Began: number;
  Ended: number;
  ExitCode: number | null;
  AllocIDs: string[] | null;
}

export interface Step {
  Name: string;
  State: string;
  Why: string;
  After: Dependency[] | null;
  Count: number;
  Done: number;
  Failed: number;
  Running: number;
  Values: Record<string, unknown> | null;
  Attempts: Attempt[] | null;
}

/** The response of `job/ID/run`. */
export interface Run {
  ID: string;
  Namespace: string;
  JobID: string;
  JobVersion: number;
  State: string;
  Why: string;
  ExitCode: number | null;
  Paused: boolean;
  Began: number;
  Ended: number;
  Steps: Step[] | null;
}

/** Returns true if any group uses a workflow setting. */
export const isWorkflow = (job: Job): boolean =>
  !!job.After?.length ||
  !!job.OnFailure ||
  !!job.TaskGroups?.some(
    (one) =>
      one.After?.length ||
      one.Type ||
      one.When ||
      (one.Each ?? null) !== null ||
      one.MaxParallel ||
      one.MaxFailed ||
      one.Output?.length ||
      one.Reuse,
  );

const TONES: Record<string, Tone> = {
  waiting: 'wait',
  paused: 'wait',
  running: 'busy',
  // A run that repeats a failing step for hours must not look healthy.
  retrying: 'bad',
  succeeded: 'good',
  failed: 'bad',
  unreached: 'off',
  skipped: 'off',
  stopped: 'off',
};

/** Formats a fan-out step's progress, such as "2 of 3, 1 failed". */
export function copies(step: Step): string {
  if (step.Count <= 1) return '';
  if (step.Done === 0 && step.Failed === 0 && step.Running > 0) return `${step.Running} of ${step.Count}`;
  return `${step.Done} of ${step.Count}${step.Failed ? `, ${step.Failed} failed` : ''}`;
}

/** Formats a step's state with its progress. The number after "failed" is that of the failures. */
export function stepProgress(step: Step): string {
  const hasFailures = step.State === 'failed' && step.Count > 1 && step.Failed > 0;
  return hasFailures ? `${step.Failed} of ${step.Count} failed` : `${step.State} ${copies(step)}`.trim();
}

export const stepStatus = (step: Pick<Step, 'State' | 'Why'>): Status => ({
  word: step.State,
  tone: TONES[step.State] ?? 'off',
  reason: plainReason(step.Why),
});

/** Marks steps with restarting tasks as retrying. The servers report them as running. */
export function withRestarts(run: Run, allocations: AllocListStub[], now: number): Run {
  const restarting = new Map(allocations.filter((one) => isRestarting(one, now)).map((one) => [one.ID, one]));
  if (restarting.size === 0) return run;
  const Steps = (run.Steps ?? []).map((step) => {
    const alloc = step.Attempts?.at(-1)
      ?.AllocIDs?.map((id) => restarting.get(id))
      .find(Boolean);
    return step.State === 'running' && alloc ? { ...step, State: 'retrying', Why: allocProblem(alloc) } : step;
  });
  return { ...run, Steps };
}

/** Returns the step to select by default: a failed one, a running one, or the latest. */
export function firstOfInterest(steps: Step[]): Step | undefined {
  for (const state of ['failed', 'retrying', 'running', 'paused', 'stopped']) {
    const found = steps.find((one) => one.State === state);
    if (found) return found;
  }
  return steps.findLast((one) => one.State === 'succeeded');
}

const CONDITIONS: Record<string, string> = {
  failed: 'if it fails',
  completed: 'in any case',
  started: 'once it runs',
  healthy: 'once it is healthy',
  succeeded: 'if it succeeds',
};

/** Describes a dependency, such as "build", "check if it fails" or "job backup". */
export const after = (one: Dependency): string =>
  one.Name === '*' && one.Until === 'failed'
    ? 'all others if one fails'
    : [one.Name === '*' ? 'all others' : one.Name.replace(/^(job|service)\./, '$1 '), CONDITIONS[one.Until] ?? '']
        .join(' ')
        .trim();

export interface Edge {
  from: string;
  to: string;
  /** The edge's condition, such as `failed`, or "" for the default. */
  until: string;
}

export interface GraphLayout {
  /** The steps in each column. A step is to the right of all its dependencies. */
  columns: string[][];
  edges: Edge[];
}

/** Lays out the graph. Steps that depend on `*` come last. */
export function layoutGraph(steps: Pick<Step, 'Name' | 'After'>[]): GraphLayout {
  const names = new Set(steps.map((one) => one.Name));
  const isLast = (one: Pick<Step, 'After'>) => !!one.After?.some((dependency) => dependency.Name === '*');
  const edges: Edge[] = steps.flatMap((step) =>
    (step.After ?? [])
      .filter((one) => names.has(one.Name))
      .map((one) => ({ from: one.Name, to: step.Name, until: CONDITIONS[one.Until] ? one.Until : '' })),
  );
  const others = steps.filter((one) => !isLast(one));
  const followed = new Set(edges.map((one) => one.from));
  for (const step of steps.filter(isLast)) {
    const until = step.After?.find((one) => one.Name === '*')?.Until ?? '';
    for (const one of others) {
      if (!followed.has(one.Name)) edges.push({ from: one.Name, to: step.Name, until });
    }
  }
  const before = new Map<string, string[]>();
  for (const { from, to } of edges) before.set(to, [...(before.get(to) ?? []), from]);

  const column = new Map<string, number>();
  // Avoid recursion, because chains can be long. The servers reject cycles.
  let left = steps.map((one) => one.Name);
  while (left.length) {
    const ready = left.filter((name) => (before.get(name) ?? []).every((one) => column.has(one)));
    for (const name of ready.length ? ready : left) {
      column.set(name, Math.max(-1, ...(before.get(name) ?? []).map((one) => column.get(one) ?? -1)) + 1);
    }
    left = left.filter((name) => !column.has(name));
  }
  const columns: string[][] = [];
  for (const { Name } of steps) {
    const at = column.get(Name) ?? 0;
    while (columns.length <= at) columns.push([]);
    columns[at]?.push(Name);
  }
  // Place each step near its dependencies to reduce edge crossings.
  const row = new Map<string, number>();
  for (const names of columns) {
    const middle = (name: string) => {
      const rows = (before.get(name) ?? []).map((one) => row.get(one) ?? 0);
      return rows.length ? rows.reduce((sum, one) => sum + one, 0) / rows.length : 0;
    };
    const wanted = new Map(names.map((name) => [name, middle(name)]));
    names.sort((a, b) => (wanted.get(a) ?? 0) - (wanted.get(b) ?? 0));
    names.forEach((name, at) => {
      row.set(name, at);
    });
  }
  return { columns, edges };
}
