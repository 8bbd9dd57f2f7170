import { expect, test } from 'vitest';
import { type Item, plot } from './job_items';

const item = (Outcome: string, seconds: number, PeakMemoryBytes: number): Item => ({
  Group: 'g',
  Index: 0,
  Input: '',
  Outcome,
  ExitCode: null,
  AllocID: '',
  Reused: false,
  StartTime: 1e9,
  EndTime: seconds > 0 ? 1e9 + seconds * 1e9 : 0,
  CPUTime: 0,
  PeakMemoryBytes,
});

test('the scales include the limits, and no success hides a failure', () => {
  const alike = Array.from({ length: 1000 }, () => item('succeeded', 5, 50));
  const { points, topMs, topBytes } = plot([item('timed out', 5, 50), ...alike, item('running', 0, 0)], 10_000, 100);
  expect([topMs, topBytes]).toEqual([10_000, 100]);
  expect(points.map(({ x, y, item }) => [x, y, item.Outcome])).toEqual([
    [0.5, 0.5, 'succeeded'],
    [0.5, 0.5, 'timed out'],
  ]);
});

test('an item beyond its request widens the scale', () => {
  expect(plot([item('succeeded', 2, 400)], 0, 100)).toMatchObject({ topMs: 2000, topBytes: 400 });
});
