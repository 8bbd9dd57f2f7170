import { expect, test } from 'vitest';
import { chartTimes, requestText, series, type Tenant } from './queue';

const tenant: Tenant = {
  Namespace: 'a',
  WaitingJobs: 1,
  Waiting: 1,
  Running: 2,
  Share: 0.5,
  RecentShare: 0,
  History: [
    { Time: 100_000e6, Waiting: 9, Running: 4 },
    { Time: 300_000e6, Waiting: 5, Running: 4 },
  ],
};

test('a sample holds until the next one, and the series ends with the current value', () => {
  expect(series(tenant, 'Waiting', [0, 100_000, 200_000, 300_000, 400_000])).toEqual([0, 9, 9, 5, 1]);
  expect(series({ ...tenant, History: null }, 'Running', [0, 1])).toEqual([0, 2]);
});

test('the charts start at the oldest sample, and span at least a minute', () => {
  const times = chartTimes([tenant], 400_000);
  expect([times[0], times.at(-1)]).toEqual([100_000, 400_000]);
  expect(chartTimes([{ ...tenant, History: null }], 400_000)[0]).toBe(340_000);
});

test('a request names its cores and GPUs', () => {
  expect(requestText({ CPU: 500, MemoryMB: 128 })).toBe('500 MHz, 128 MB');
  expect(requestText({ CPU: 0, MemoryMB: 128, Millicores: 500, GPUs: 1 })).toBe('0.5 cores, 128 MB, 1 GPU');
});
