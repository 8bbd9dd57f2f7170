// A grid of results, with a column per run and a row per step.
import { useState } from 'preact/hooks';
import { href } from '../../../location';
import { duration, exact, plural, time } from '../../../logic/format';
import { gridRows, type RunWithSteps, rowsOfInterest } from '../../../logic/runs/run_grid';
import { stepStatus } from '../../../logic/runs/steps';
import { runStatus } from '../../../logic/status';
import { StatusIcon } from '../../../parts/icon';
import { Action, now } from '../../../parts/small';
import { narrow } from '../../../parts/table';
import { RunBars } from './runs';
import './run_grid.css';

const RUNS_WIDE = 30;
const RUNS_NARROW = 7;
/** Further steps are shown on request. */
const STEPS_MAX = 60;

interface RunGridProps {
  /** Newest first. */
  runs: RunWithSteps[];
  /** Returns the URL of a run or one of its steps. */
  linkOf: (run: RunWithSteps, step?: string) => string;
}

export function RunGrid({ runs, linkOf }: RunGridProps) {
  const [all, setAll] = useState(false);
  const shown = runs.filter((one) => one.Steps?.length).slice(0, narrow.value ? RUNS_NARROW : RUNS_WIDE);
  if (shown.length === 0) {
    return <RunBars runs={runs} linkOf={linkOf} />;
  }
  const rows = gridRows(shown);
  const some = all ? rows : rowsOfInterest(rows, STEPS_MAX);
  const columns = [...shown].reverse();
  const lasted = (one: RunWithSteps) => (time(one.EndTime) || now.value) - time(one.StartTime);
  const longest = Math.max(1, ...columns.map(lasted));
  return (
    <div class="run-grid">
      <table aria-label="Results of each step by run">
        <thead>
          <tr>
            <td />
            {columns.map((run) => {
              const { word, tone, reason } = runStatus(run);
              const text = `${exact(time(run.StartTime), 'local')}: ${word} ${reason}, ${duration(lasted(run))}`;
              return (
                <th key={linkOf(run)} scope="col">
                  <a href={href(linkOf(run))} title={text} aria-label={text}>
                    <i class={tone} style={{ height: `${Math.max(8, (100 * lasted(run)) / longest)}%` }} />
                  </a>
                </th>
              );
            })}
          </tr>
        </thead>
        <tbody>
          {some.map((row) => (
            <tr key={row.name}>
              <th scope="row" title={row.name}>
                {row.name}
              </th>
              {row.results.map((step, at) => {
                const run = columns[at] as RunWithSteps;
                const status = step && stepStatus(step);
                const text = `${row.name}: ${status?.word} ${status?.reason}`.trim();
                return (
                  <td key={linkOf(run)}>
                    {status && (
                      // Tab skips these cells, because there may be hundreds and the run's page lists the same steps.
                      <a
                        class={status.tone}
                        href={href(linkOf(run, row.name))}
                        title={text}
                        aria-label={text}
                        tabIndex={-1}
                      >
                        <StatusIcon tone={status.tone} />
                      </a>
                    )}
                  </td>
                );
              })}
            </tr>
          ))}
        </tbody>
      </table>
      {some.length < rows.length && (
        <Action kind="quiet" onClick={() => setAll(true)}>
          {`Show all ${plural(rows.length, 'step')}`}
        </Action>
      )}
    </div>
  );
}
