// A 24-hour timeline for each batch job, with a mark for each run.
import type { RunStrip } from '../../data/types';
import { href } from '../../location';
import { backupName, duration, plural, time } from '../../logic/format';
import { runTone } from '../../logic/status';
import { StatusIcon } from '../../parts/icon';
import { Section } from '../../parts/page';
import { now, runTime } from '../../parts/small';
import { to } from '../../router';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
const STRIPS_SHOWN = 8;
/** The interval between axis labels. */
const TICK_HOURS = 4;

export function LastRuns({ strips }: { strips: RunStrip[] }) {
  // Render on each response instead of every second.
  const end = now.peek();
  const percent = (ms: number) => `${(100 * Math.max(0, Math.min(DAY_MS, ms))) / DAY_MS}%`;
  const hour = new Date(end).setMinutes(0, 0, 0);
  const ticks = Array.from({ length: 22 }, (_, back) => hour - (back + 1) * HOUR_MS).filter(
    (one) => new Date(one).getHours() % TICK_HOURS === 0,
  );
  return strips.length === 0 ? null : (
    <Section title="Runs" aside="in the last 24 hours" tools={<a href={href('/ui/runs')}>All runs</a>}>
      <ul class="strips">
        {strips.slice(0, STRIPS_SHOWN).map(({ ID, Namespace, Name, Total, Failed, Runs }) => (
          <li key={`${Namespace} ${ID}`}>
            <a href={href(to.job(ID, Namespace))}>{backupName(Name)}</a>
            <span class="strip">
              {Runs?.map((run) => {
                const from = time(run.StartTime || run.SubmitTime);
                const took = (time(run.EndTime) || (run.StartTime ? end : from)) - from;
                const text = `${runTime(from)}: ${[run.Word, run.Reason, took > 0 && duration(took)].filter(Boolean).join(', ')}`;
                return (
                  // Tab skips these marks, because there may be hundreds and the job's page lists the same runs.
                  <a
                    key={`${run.ID} ${from}`}
                    class={runTone(run.Word, run.Tone)}
                    href={href(to.job(run.ID, Namespace))}
                    title={text}
                    tabIndex={-1}
                    style={{
                      right: percent(end - from - took),
                      width: percent(Math.min(took, from + took - end + DAY_MS)),
                    }}
                  >
                    <span class="hidden-label">{text}</span>
                  </a>
                );
              })}
            </span>
            <span class="number">
              <StatusIcon tone={Failed ? 'bad' : runTone(Runs?.at(-1)?.Word ?? '', Runs?.at(-1)?.Tone ?? 'off')} />{' '}
              {Failed ? `${Failed} of ${Total} failed` : plural(Total, 'run')}
            </span>
          </li>
        ))}
        <li aria-hidden="true" class="ticks dim number">
          <span class="strip">
            {ticks.map((one) => (
              <span key={one} style={{ right: percent(end - one) }}>
                {runTime(one).split(' ')[3]}
              </span>
            ))}
          </span>
        </li>
      </ul>
    </Section>
  );
}
