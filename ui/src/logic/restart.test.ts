import { expect, test } from 'vitest';
import type { AllocListStub } from '../data/types';
import { nextAttempt } from './restart';

test('the next attempt is a restart or a reschedule', () => {
  const restarting = { Type: 'Restarting', Time: 5e15, Details: { start_delay: '3000000000' } };
  const task = { State: 'pending', Restarts: 1, Events: [restarting, { Type: 'Template' }] };
  const alloc = {
    ClientStatus: 'pending',
    DesiredStatus: 'run',
    TaskStates: { app: task },
  } as unknown as AllocListStub;
  const evaluation = { ID: 'e', TriggeredBy: 'alloc-reschedule', WaitUntil: new Date(6e9).toISOString() };
  expect(nextAttempt([alloc], [evaluation])).toBe(5e9 + 3000);
  const failed = { ...alloc, ClientStatus: 'failed', FollowupEvalID: 'e' };
  const updated = { ...failed, DeploymentStatus: { Healthy: false } } as AllocListStub;
  expect(nextAttempt([failed], [evaluation])).toBe(6e9);
  expect(nextAttempt([failed], [evaluation], true)).toBe(6e9);
  expect(nextAttempt([updated], [evaluation])).toBe(6e9);
  expect(nextAttempt([updated], [evaluation], true)).toBe(0);
  expect(nextAttempt([], [{ ID: 'r', TriggeredBy: 'job-restart', WaitUntil: null }])).toBe(0);
});
