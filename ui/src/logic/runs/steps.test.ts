import { expect, test } from 'vitest';
import type { AllocListStub } from '../../data/types';
import { after, firstOfInterest, layoutGraph, type Run, type Step, stepProgress, withRestarts } from './steps';

const step = (Name: string, State: string, ...After: string[]): Step => ({
  Name,
  State,
  Why: '',
  After: After.map((one) => {
    const [name = '', Until = ''] = one.split(':');
    return { Name: name, Until };
  }),
  Count: 1,
  Done: 0,
  Failed: 0,
  Running: 0,
  Values: null,
  Attempts: null,
});
const run = (steps: Step[], more: Partial<Run> = {}): Run => ({
  ID: '',
  Namespace: 'default',
  JobID: 'etl',
  JobVersion: 0,
  State: 'running',
  Why: '',
  ExitCode: null,
  Paused: false,
  Began: 1,
  Ended: 0,
  Steps: steps,
  ...more,
});

test('each step is right of its dependencies, and cleanup steps come last', () => {
  const { columns, edges } = layoutGraph([
    step('clean', 'waiting', '*:completed'),
    step('publish', 'waiting', 'lint', 'check'),
    step('build', 'waiting'),
    step('lint', 'waiting', 'build'),
    step('check', 'waiting', 'build'),
    step('undo', 'waiting', 'check:failed'),
  ]);
  expect(columns).toEqual([['build'], ['lint', 'check'], ['publish', 'undo'], ['clean']]);
  expect(edges).toContainEqual({ from: 'check', to: 'undo', until: 'failed' });
  expect(edges.filter((one) => one.to === 'clean').map((one) => one.from)).toEqual(['publish', 'undo']);
});

test('dependencies on other jobs and services are not in the graph', () => {
  expect(layoutGraph([step('load', 'waiting', 'job.export')])).toEqual({ columns: [['load']], edges: [] });
});

test('a long chain is drawn', () => {
  const steps = Array.from({ length: 500 }, (_, at) => step(`s${at}`, 'waiting', ...(at ? [`s${at - 1}`] : [])));
  expect(layoutGraph(steps).columns.length).toBe(500);
});

test('a step whose task keeps restarting is retrying', () => {
  const Events = [
    { Type: 'Terminated', ExitCode: 7 },
    { Type: 'Restarting', RestartReason: 'Restart within policy' },
  ];
  const TaskStates = { load: { State: 'pending', Restarts: 3, Events } };
  const alloc = { ID: 'a1', ClientStatus: 'pending', DesiredStatus: 'run', TaskStates } as unknown as AllocListStub;
  const attempt = { State: 'running', Why: '', Began: 1, Ended: 0, ExitCode: null, AllocIDs: ['a1'] };
  const load = { ...step('load', 'running'), Attempts: [attempt] };
  expect(withRestarts(run([load]), [alloc], 0).Steps?.[0]).toMatchObject({ State: 'retrying', Why: 'exit code 7' });
});

test('a failed step is shown first', () => {
  expect(firstOfInterest([step('a', 'running'), step('b', 'failed')])?.Name).toBe('b');
  expect(firstOfInterest([step('a', 'succeeded'), step('b', 'succeeded'), step('c', 'skipped')])?.Name).toBe('b');
  expect(firstOfInterest([step('a', 'waiting')])).toBeUndefined();
});

test('dependencies are described in English, including those on other jobs', () => {
  expect(after({ Name: 'check', Until: 'failed' })).toBe('check if it fails');
  expect(after({ Name: '*', Until: 'completed' })).toBe('all others in any case');
  expect(after({ Name: 'job.backup@ops', Until: '' })).toBe('job backup@ops');
  expect(after({ Name: 'service.db', Until: 'healthy' })).toBe('service db once it is healthy');
});

test('a failed step counts its failures, and any other step its progress', () => {
  const progress = (State: string) => stepProgress({ ...step('run', State), Count: 16, Done: 13, Failed: 3 });
  expect([progress('failed'), progress('running')]).toEqual(['3 of 16 failed', 'running 13 of 16, 3 failed']);
});
