// Tests the queue's page, a waiting job's position, and the actions on a parent's children.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, closeBrowser, shots, until, visit } from './agent';
import { SLEEPS, shellJob } from './jobs';

let agent: Agent;
const children: string[] = [];

beforeAll(async () => {
  agent = await Agent.start();
  await agent.nodeReady();
  await agent.run(shellJob('render', { type: 'batch', script: SLEEPS, job: 'parameterized { max_parallel = 2 }' }));
  for (let at = 0; at < 6; at++) {
    const { DispatchedJobID } = await agent.call<{ DispatchedJobID: string }>('PUT', '/v1/job/render/dispatch', {});
    children.push(DispatchedJobID);
  }
  await until('a sample of the queue', async () => {
    const [tenant] = await agent.call<{ History: { Waiting: number }[] | null }[]>('GET', '/v1/queue/tenants');
    return tenant?.History?.at(-1)?.Waiting === 4;
  });
});

afterAll(async () => {
  await agent.stop();
  await closeBrowser();
});

test('the queue shows positions and charts, and a parent pauses and stops its children', async () => {
  await shots(agent, [['queue', '/ui/queue', 'limit on parallel runs']]);
  const { page, check } = await visit(`${agent.url}/ui/queue`);
  await page.getByRole('img', { name: /^Waiting allocations: 4/ }).waitFor();
  await page.getByRole('img', { name: /^Running allocations: 2/ }).waitFor();
  await page.getByRole('heading', { name: 'Waiting among the children of render' }).waitFor();
  await page.getByRole('link', { name: children[0] ?? '' }).waitFor();
  await page.getByRole('link', { name: children[3] ?? '' }).click();
  await page.getByText('position 2 in the').waitFor();

  await page.goto(`${agent.url}/ui/jobs/render@default`);
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByText('Pause children').click();
  await page.getByText('children paused').waitFor();
  await page.getByRole('button', { name: 'More actions' }).click();
  await page.getByText('Stop children').click();
  await page.getByRole('dialog').getByRole('button', { name: 'Stop children' }).click();
  await expect.poll(() => agent.call<object[]>('GET', '/v1/queue/jobs')).toEqual([]);
  await page.goto(`${agent.url}/ui/queue`);
  await page.getByText('No jobs are waiting').waitFor();
  await check();
});

test('an array plots its items against the request', async () => {
  const script = 'sleep 0.$NOMAD_ALLOC_INDEX';
  await agent.run(shellJob('array', { type: 'batch', script, count: 3, job: 'max_run_duration = "1m"' }));
  await shots(agent, [['items-plot', '/ui/jobs/array@default/items?view=plot', '3 succeeded']]);
  const { page, check } = await visit(`${agent.url}/ui/jobs/array@default/items`);
  await page.getByRole('button', { name: '3 succeeded' }).waitFor();
  await page.getByRole('button', { name: 'Plot' }).click();
  await page.getByRole('img', { name: /^Finished items by run time/ }).waitFor();
  await page.getByText('time limit').waitFor();
  await check();
});
