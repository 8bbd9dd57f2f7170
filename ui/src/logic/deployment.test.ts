import { expect, test } from 'vitest';
import type { AllocListStub, DeploymentState } from '../data/types';
import { isFollowed, needsPromotion, progress } from './deployment';

test.each([
  ['running', 5, true],
  // The deployment failed immediately.
  ['failed', 12, true],
  ['successful', 5, false],
  ['failed', 5, false],
  // Stopping the job cancelled the deployment.
  ['cancelled', 12, false],
])('a deployment that is %s since index %i tells of an action at index 10: %s', (Status, ModifyIndex, reported) => {
  expect(isFollowed({ Status, ModifyIndex }, { CreateIndex: 10 })).toBe(reported);
});

test.each<[string, Partial<DeploymentState>, boolean]>([
  ['its canary is healthy', { HealthyAllocs: 1 }, true],
  ['its canary still starts', { HealthyAllocs: 0 }, false],
  ['it promotes itself', { HealthyAllocs: 1, AutoPromote: true }, false],
  ['it was promoted', { HealthyAllocs: 1, Promoted: true }, false],
  ['it has no canaries', { HealthyAllocs: 1, DesiredCanaries: 0 }, false],
])('whether a deployment needs promotion when %s', (_, more, needs) => {
  const state = { DesiredCanaries: 1, DesiredTotal: 3, Promoted: false, AutoPromote: false, ...more };
  const TaskGroups = { web: state as DeploymentState };
  expect(needsPromotion({ Status: 'running', TaskGroups })).toBe(needs);
  expect(needsPromotion({ Status: 'failed', TaskGroups })).toBe(false);
});

test('canaries stopped by a drain are not counted', () => {
  const state = { DesiredCanaries: 1, DesiredTotal: 2, Promoted: false, PlacedCanaries: ['a', 'b'] };
  const counts = { PlacedAllocs: 2, HealthyAllocs: 2, UnhealthyAllocs: 0 };
  const deployment = { JobVersion: 1, TaskGroups: { web: { ...state, ...counts } as DeploymentState } };
  const alloc = (
    ID: string,
    JobVersion: number,
    ClientStatus: string,
    DesiredStatus: string,
    Healthy: boolean | null,
  ) =>
    ({ ID, TaskGroup: 'web', JobVersion, ClientStatus, DesiredStatus, DeploymentStatus: { Healthy } }) as AllocListStub;
  const old = [alloc('x', 0, 'running', 'run', true), alloc('a', 1, 'complete', 'stop', true)];
  const web = { name: 'web', wanted: 1, unhealthy: 0 };
  expect(progress(deployment, [...old, alloc('b', 1, 'running', 'run', null)])).toEqual([
    { ...web, healthy: 0, checked: 1, canaries: ['b'] },
  ]);
  expect(progress(deployment, [...old, alloc('b', 1, 'running', 'run', true)])).toEqual([
    { ...web, healthy: 1, checked: 0, canaries: ['b'] },
  ]);
  expect(progress(deployment, [...old, alloc('b', 1, 'failed', 'run', null)])).toEqual([
    { ...web, healthy: 0, unhealthy: 1, checked: 0, canaries: ['b'] },
  ]);
  // For a large job, not all allocations are loaded.
  expect(progress(deployment)).toEqual([{ ...web, healthy: 2, checked: 0, canaries: ['a', 'b'] }]);
});
