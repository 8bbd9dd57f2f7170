// The charts of a node's or a job's usage, with the choice of their period and an account of missing data.
import { useMemo } from 'preact/hooks';
import type { Query } from '../../data/client';
import { useRead } from '../../data/read';
import { param, setParams } from '../../location';
import { dayAndTime } from '../../logic/format';
import type { Plot } from '../../logic/plot';
import {
  gapText,
  hasUsage,
  holderTexts,
  killMarks,
  RANGES,
  rangeOf,
  releaseMarks,
  type UsageChart,
} from '../../logic/usage';
import { StatusIcon } from '../../parts/icon';
import { lazyPart } from '../../parts/lazy';
import { Problem, Section } from '../../parts/page';
import { Action } from '../../parts/small';
import { times } from '../../settings';
import './history.css';

const TimeChart = lazyPart(() => import('../../parts/time_chart'));

const READ_MS = { '1h': 15_000, '1d': 60_000, '14d': 300_000 };
const GAPS_SHOWN = 5;
const MARKS_SHOWN = 10;

interface HistoryProps {
  path: string;
  query?: Query;
  /** It must keep its identity between renders. */
  plotsOf: (chart: UsageChart) => Plot[];
}

export function UsageHistory({ path, query, plotsOf }: HistoryProps) {
  const range = rangeOf(param('range'));
  const { data, error } = useRead<UsageChart>(path, { ...query, range }, { every: READ_MS[range] });
  const plots = useMemo(() => (data && hasUsage(data) ? plotsOf(data) : []), [data, plotsOf]);
  const zone = times.value === 'utc' ? 'utc' : 'local';
  const gaps = (data?.Gaps ?? []).map((one) => gapText(one, zone));
  const holders = data ? holderTexts(data, zone) : [];
  const marks = data ? [...releaseMarks(data), ...killMarks(data)].sort((a, b) => b.at - a.at) : [];
  return (
    <Section
      title="History"
      tools={
        <span class="switch">
          {Object.entries(RANGES).map(([name, text]) => (
            <Action
              key={name}
              kind="quiet"
              pressed={name === range}
              onClick={() => setParams({ range: name === '1h' ? '' : name })}
            >
              {text}
            </Action>
          ))}
        </span>
      }
    >
      {!data && <Problem error={error} what="the history" />}
      {gaps.length > 0 && (
        <ul class="history-notes" aria-label="Missing data">
          {gaps.slice(0, GAPS_SHOWN).map((text) => (
            <li key={text}>
              <StatusIcon tone="wait" /> {text}
            </li>
          ))}
          {gaps.length > GAPS_SHOWN && <li class="dim">{gaps.length - GAPS_SHOWN} more gaps are not listed.</li>}
        </ul>
      )}
      {data && plots.length === 0 && <p class="dim">No usage is known for this period.</p>}
      <div class="history-charts">
        {plots.map((plot) => (
          <TimeChart key={plot.title} plot={plot} />
        ))}
      </div>
      {holders.length > 0 && (
        <details>
          <summary>Who held the GPUs</summary>
          <ul class="history-notes">
            {holders.map((text) => (
              <li key={text}>{text}</li>
            ))}
          </ul>
        </details>
      )}
      {plots.length > 0 && marks.length > 0 && (
        <ul class="history-notes" aria-label="Releases and memory kills">
          {marks.slice(0, MARKS_SHOWN).map((mark) => (
            <li key={`${mark.at} ${mark.text}`}>
              <StatusIcon tone={mark.tone} /> {mark.text} <span class="dim">{dayAndTime(mark.at, zone)}</span>
            </li>
          ))}
          {marks.length > MARKS_SHOWN && (
            <li class="dim">{marks.length - MARKS_SHOWN} earlier marks are not listed.</li>
          )}
        </ul>
      )}
    </Section>
  );
}
