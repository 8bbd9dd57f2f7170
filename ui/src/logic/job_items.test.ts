import { expect, test } from 'vitest';
import type { Job } from '../data/types';
import { arrange, commandFacts, type Item, inputOf, plot, remainingMs } from './job_items';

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
  const { points, topMs, topBytes } = plot(
    [item('timed out', 5, 50), ...alike, item('running', 0, 0), item('cancelled', 1, 9)],
    10_000,
    100,
  );
  expect([topMs, topBytes]).toEqual([10_000, 100]);
  expect(points.map(({ x, y, item }) => [x, y, item.Outcome])).toEqual([
    [0.5, 0.5, 'succeeded'],
    [0.5, 0.5, 'timed out'],
  ]);
});

test('an item beyond its request widens the scale', () => {
  expect(plot([item('succeeded', 2, 400)], 0, 100)).toMatchObject({ topMs: 2000, topBytes: 400 });
});

test('failures come first, with the most frequent reason at the top', () => {
  const exited = (ExitCode: number) => ({ ...item('failed', 1, 0), ExitCode });
  const outcomes = ['succeeded', 'waiting', 'timed out', 'cancelled', 'running'].map((one) => item(one, 1, 0));
  const all = [...outcomes, exited(3), exited(1), exited(3), { ...exited(139), Signal: 11 }];
  const { list, failures, kinds } = arrange(all.map((one, Index) => ({ ...one, Index })));
  expect(list.map((one) => one.Index)).toEqual([5, 7, 2, 6, 8, 4, 3, 1, 0]);
  expect(failures.map((one) => one.name)).toEqual(['exit code 3', 'timed out', 'exit code 1', 'killed by signal 11']);
  expect(kinds.map((one) => `${one.items.length} ${one.name}`).join()).toBe(
    '5 failed,1 running,1 cancelled,1 waiting,1 succeeded',
  );
});

test('the time remaining follows the pace of the items that this run has finished', () => {
  const left = (Items: Item[], Waiting: number, Running: number) =>
    remainingMs({ Status: 'running', Total: 0, Succeeded: 0, Failed: 0, Waiting, Running, Items });
  const pair = [item('succeeded', 10, 0), item('failed', 10, 0)];
  const ignored = [{ ...item('succeeded', 9000, 0), Reused: true }, item('cancelled', 1, 0)];
  expect(left([...pair, ...ignored], 5, 2)).toBe(30_000);
  expect(left(ignored, 5, 2)).toBeUndefined();
  expect(left(pair, 0, 0)).toBeUndefined();
  expect(left([item('failed', 0.01, 0)], 5, 2)).toBeUndefined();
  const afterPause = { ...item('succeeded', 10, 0), StartTime: 3600e9, EndTime: 3610e9 };
  expect(left([item('succeeded', 10, 0), afterPause], 1, 0)).toBe(11_000);
});

test("an allocation's name gives its input", () => {
  expect([inputOf(['a', 7], 'x[0].run[1]'), inputOf(['a'], 'x.run[1]'), inputOf(null, 'x.run[0]')]).toEqual([
    '7',
    '',
    '',
  ]);
});

test('an array shows its command and directory', () => {
  const facts = (Config: object) => commandFacts({ TaskGroups: [{ Tasks: [{ Config }] }] } as Job);
  expect(facts({ args: ['fit', 'a b', '{}'], directory: '/home/one' })).toEqual({
    Command: "fit 'a b' {}",
    Directory: '/home/one',
  });
  expect(facts({ shell: ['bash', '-c', 'fit | sort'] })).toEqual({ Command: 'fit | sort' });
  expect(facts({ image: 'fit:1' })).toEqual({});
});
