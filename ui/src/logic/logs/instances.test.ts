import { expect, test } from 'vitest';
import type { TaskState } from '../../data/types';
import { currentInstances, endOf, outputOrder } from './instances';

const at = (minute: number) => `2026-01-01T00:0${minute}:00Z`;
const alloc = (ID: string, Name: string, CreateIndex: number, start: number, end = 0) => ({
  ID,
  Name,
  CreateIndex,
  JobVersion: 0,
  DesiredStatus: 'run',
  ClientStatus: end ? 'failed' : 'running',
  TaskStates: {
    app: {
      State: end ? 'dead' : 'running',
      StartedAt: start ? at(start) : null,
      FinishedAt: end ? at(end) : null,
    } as TaskState,
  },
});
const ids = (all: { ID: string }[]) => all.map((one) => one.ID);

test('instances that run are shown first, or else the latest attempts', () => {
  const first = alloc('a', 'web[0]', 1, 1, 2);
  const second = alloc('b', 'web[0]', 5, 3, 4);
  const other = alloc('c', 'web[1]', 1, 1, 2);
  const waits = alloc('d', 'web[0]', 9, 0);
  expect(ids(currentInstances([first, second, other, waits]))).toEqual(['b', 'c']);
  expect(ids(currentInstances([first, second, other, { ...alloc('e', 'web[0]', 9, 5), JobVersion: 1 }]))).toEqual([
    'e',
  ]);
  const canary = { ...second, JobVersion: 1 };
  expect(ids(currentInstances([alloc('old', 'web[0]', 1, 1), other, canary]))).toEqual(['old', 'b']);
  expect(currentInstances([])).toEqual([]);
});

test('terminated instances sort before running ones, with the newest last', () => {
  const all = [
    alloc('runs', 'a', 1, 1),
    alloc('late', 'a', 1, 1, 4),
    alloc('early', 'a', 1, 2, 3),
    alloc('new', 'a', 1, 5),
  ];
  const sorted = all.toSorted((a, b) => outputOrder(a, 'app') - outputOrder(b, 'app'));
  expect(ids(sorted)).toEqual(['early', 'late', 'runs', 'new']);
  expect(outputOrder(undefined, 'app')).toBe(0);
  expect(all.map(endOf).map(Boolean)).toEqual([false, true, true, false]);
});
