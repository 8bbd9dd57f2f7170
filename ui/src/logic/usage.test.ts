import { expect, test } from 'vitest';
import { edgeTimes, edgeValues, paintOrder } from './plot';
import {
  gapText,
  hasUsage,
  holderTexts,
  jobPlots,
  nodePlots,
  rangeOf,
  suggestionText,
  type TaskUsage,
  type UsageChart,
  type UsageSeries,
} from './usage';

const series = (JobID: string, Millicores: number[]): UsageSeries => ({
  Namespace: 'default',
  JobID,
  Millicores,
  MemoryBytes: Millicores.map((one) => (one < 0 ? -1 : one * 1024 * 1024)),
});

const chart: UsageChart = {
  StartTime: 60e9,
  Step: 60e9,
  Total: series('', [4000, -1, 2000]),
  Reserved: series('', [1000, -1, 1000]),
  Cards: [{ ID: 'GPU-11111111-aaaa', LoadPercent: [-1, -1, -1], MemoryBytes: [0, -1, 0] }],
  Gaps: null,
  Jobs: [series('web', [1000, -1, 0]), series('fit', [500, -1, 1000])],
  OtherJobs: series('', [250, -1, 0]),
  LimitBytes: [-1, -1, -1],
  Releases: [{ Time: 70e9, Version: 2 }],
  MemoryKills: [{ Time: 190e9, Count: 1 }],
};

test("a node's jobs are stacked, and a gap stays a gap", () => {
  const plots = nodePlots(chart, { cores: 8, megabytes: 0 });
  expect(plots.map((one) => one.title)).toEqual(['CPU', 'Memory', 'GPU memory']);
  expect(paintOrder(plots[0]?.series ?? []).map((one) => [one.name, ...one.values])).toEqual([
    ['Other jobs', 1.75, null, 1],
    ['fit', 1.5, null, 1],
    ['web', 1, null, 0],
    ['Reserved', 1, null, 1],
    ['Capacity', 8, 8, 8],
    ['Whole machine', 4, null, 2],
  ]);
});

test("a legend does not call a mean a peak, and a hidden card's holder has no name", () => {
  expect(nodePlots(chart, { cores: 8, megabytes: 0 })[1]?.summary).toContain('mean');
  const held = { CardID: 'GPU-11111111-aaaa', Namespace: 'user.one', JobID: 'fit', StartTime: 60e9, EndTime: 120e9 };
  const texts = holderTexts({ ...chart, CardHolders: [held, { ...held, JobID: '', EndTime: 180e9 }] }, 'utc');
  expect(texts.map((text) => text.split(' from ')[0])).toEqual([
    'Another job held GPU-11111111',
    'user.one/fit held GPU-11111111',
  ]);
});

test('each step is drawn from its start to its end', () => {
  const [cpu] = jobPlots(chart);
  expect(cpu && edgeTimes(cpu)).toEqual([60_000, 119_999, 120_000, 179_999, 180_000, 239_999]);
  expect(edgeValues([1, null])).toEqual([1, 1, null, null]);
});

test("a job's memory has its marks, and a limit only if there is one", () => {
  const memory = (one: UsageChart) => jobPlots(one)[1];
  expect(memory(chart)?.marks.map((one) => one.text)).toEqual(['version 2', '1 memory kill']);
  expect(memory(chart)?.series.map((one) => one.name)).toEqual(['Peak', 'Reserved']);
  expect(memory({ ...chart, LimitBytes: [1, -1, 1] })?.series.at(-1)?.name).toBe('Limit');
  expect(hasUsage({ ...chart, Total: series('', [-1]) })).toBe(false);
});

test('gaps, ranges and suggestions are put into words', () => {
  expect(gapText({ NodeName: 'b', Reason: 'is unreachable', StartTime: 0, EndTime: 0 }, 'utc')).toBe(
    'Node b is unreachable.',
  );
  expect(['14d', 'toString', ''].map(rangeOf)).toEqual(['14d', '1h', '1h']);
  const task = { ReservedMemoryMB: 4096, SuggestedMemoryMB: 1280, ReservedCPU: 100, SuggestedCPU: 100 } as TaskUsage;
  expect([suggestionText(task, 'memory'), suggestionText(task, 'cpu')]).toEqual(['1280 MB', 'keep']);
});
