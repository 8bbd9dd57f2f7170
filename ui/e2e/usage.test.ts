// Tests the charts of nodes and jobs, the list of GPUs, and the pages as a team's member sees them.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { ACLRights } from '../src/data/types';
import type { Card, UsageChart, UsageReport } from '../src/logic/usage';
import { Agent, closeBrowser, shots, until, visit } from './agent';

const CARDS = `plugin "devices" {
  config {
    device {
      vendor = "acme"
      type   = "gpu"
      name   = "Simulated"
      paths  = ["/dev/full", "/dev/zero"]
    }
  }
}`;

const TRAIN = `job "train" {
  type = "batch"
  group "train" {
    max_run_duration = "3h"
    task "train" {
      driver = "raw_exec"
      run    = "sleep 1000"
      resources {
        memory = 256
        device "gpu" {}
      }
    }
  }
}`;

let agent: Agent;
let node: string;

beforeAll(async () => {
  agent = await Agent.start(CARDS);
  await agent.nodeReady();
  node = (await agent.call<{ ID: string }[]>('GET', '/v1/nodes'))[0]?.ID ?? '';
  await agent.run(TRAIN);
  await until('the first measurement', async () => {
    const { Tasks } = await agent.call<UsageReport>('GET', '/v1/usage/tasks?job=train');
    return Tasks?.[0]?.PeakMemoryBytes;
  });
});

afterAll(async () => {
  await closeBrowser();
  await agent.stop();
});

test("a node's charts name its jobs, and each period has its own URL", async () => {
  const { page, check } = await visit(`${agent.url}/ui/clients/${node}`);
  // Chromium reports this invalid language in the C locale.
  await page.addInitScript(() => Object.defineProperty(Navigator.prototype, 'language', { value: 'en-US@posix' }));
  await page.reload();
  const memory = page.getByRole('figure', { name: 'Memory chart' });
  await memory.locator('canvas').waitFor();
  for (const name of ['train', 'Reserved', 'Whole machine']) await memory.getByText(name, { exact: true }).waitFor();
  const read = page.waitForResponse(/usage\/node\/.*range=14d/);
  await page.getByRole('button', { name: 'Two weeks' }).click();
  expect(((await (await read).json()) as UsageChart).Total.Millicores).toHaveLength(336);
  expect(page.url()).toContain('range=14d');
  await check();
  await shots(agent, [
    ['node-history', `/ui/clients/${node}`, 'Whole machine'],
    ['job-usage', '/ui/jobs/train@default/usage', 'Reserved and used'],
  ]);
});

test("a job's page compares its reservation, and names a node whose data is missing", async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/train@default/usage`);
  await page.getByRole('table', { name: 'Reserved and used' }).getByText('256 MB').waitFor();
  await page.getByText('train: no run has succeeded yet').waitFor();
  await page.getByRole('list', { name: 'Releases and memory kills' }).getByText('version 0').waitFor();

  const real = await agent.call<UsageChart>('GET', '/v1/usage/job/train?range=1d');
  const Gaps = [{ NodeName: '<b>gpu2', Reason: 'is unreachable', StartTime: 0, EndTime: 0 }];
  const MemoryKills = [{ Time: Date.now() * 1e6, Count: 2 }];
  await page.route('**/v1/usage/job/*', (route) => route.fulfill({ json: { ...real, Gaps, MemoryKills } }));
  await page.getByRole('button', { name: 'Day', exact: true }).click();
  await page.getByText('Node <b>gpu2 is unreachable.').waitFor();
  await page.getByText('2 memory kills').waitFor();
  await check();
});

test('the overview, the queue and the node list each card with its holder, and mark an idle one', async () => {
  const { page, check } = await visit(`${agent.url}/ui/`);
  const cards = page.getByRole('region', { name: 'GPUs' });
  for (const path of ['/ui/', '/ui/queue', `/ui/clients/${node}`]) {
    await page.goto(agent.url + path);
    await cards.getByText('1 of 2 held').waitFor();
    await cards.getByRole('row', { name: /train/ }).getByText('in 2 h').waitFor();
    await cards.getByText('free', { exact: true }).waitFor();
  }
  // An hour of idleness would take too long, so it is added to the real response.
  const real = await agent.call<Card[]>('GET', '/v1/usage/gpus');
  const IdleSince = (Date.now() - 2 * 3_600_000) * 1e6;
  const json = real.map((one) => (one.Holders ? { ...one, LoadPercent: 0, IdleSince } : one));
  await page.route('**/v1/usage/gpus?*', (route) => route.fulfill({ json }));
  await page.reload();
  await cards.getByRole('row', { name: /train/ }).getByText('idle', { exact: true }).waitFor();
  await check();
});

/** Returns a pattern of "METHOD PATH" for each route that the agent lets a member's browser reach. */
function memberRoutes(): RegExp[] {
  const source = readFileSync(join(import.meta.dirname, '../../src/api/handling/member_browser.cc'), 'utf8');
  return [...source.matchAll(/\{"([A-Z]+)", "(.+)"\},/g)].map(
    ([, method, path = '']) => new RegExp(`^${method} ${path.replace(/\{.*?\}/g, '[^/]+')}$`),
  );
}

// A team needs root and an installed machine, so tests/e2e/submitters tests the agent's side. Here, the session and its
// permissions are made up, and the jobs are real.
test("a member's link signs in once, and their pages offer only to cancel and rerun", async () => {
  const line = 'test {} = quick || test -e again || exec sleep 1000';
  const job = await until('the cluster to accept submissions', () => agent.submit(['quick', 'slow'], line));
  const { page, check } = await visit(`${agent.url}/ui/settings/tokens`);
  // The agent would reject the made-up token, and a shared worker's requests cannot be intercepted.
  await page.addInitScript(() => Reflect.deleteProperty(globalThis, 'SharedWorker'));
  const allowed = memberRoutes();
  await page.route('**/v1/**', (route) => {
    const request = route.request();
    const asked = `${request.method()} ${new URL(request.url()).pathname}`;
    const headers = request.headers();
    if (headers['x-nomad-token'] && !allowed.some((one) => one.test(asked))) return route.fulfill({ status: 403 });
    return route.continue({ headers: { ...headers, 'x-nomad-token': '' } });
  });
  const codes: unknown[] = [];
  await page.route('**/v1/submitter/session', (route) => {
    codes.push(route.request().postDataJSON());
    return route.fulfill({ json: { Token: 'browser:made-up' } });
  });
  const rights: Partial<ACLRights> = {
    ACLEnabled: true,
    Name: 'one',
    OwnNamespace: 'default',
    Namespaces: { default: { Capabilities: ['list-jobs', 'read-job', 'read-logs', 'deregister-job'], Variables: [] } },
  };
  await page.route('**/v1/acl/rights', (route) => route.fulfill({ json: rights }));
  await page.goto(`${agent.url}/ui/jobs/${job}@default#sign-in=abc`);
  await page.getByRole('heading', { name: '1 of 2 items have ended' }).waitFor();
  expect(codes).toEqual([{ Code: 'abc' }]);
  expect(page.url()).not.toContain('abc');
  expect(await page.getByText('Run job').count()).toBe(0);
  expect(await page.getByRole('button', { name: 'Edit' }).getAttribute('title')).toContain('members can only');

  await page.getByRole('button', { name: 'Cancel slow' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Cancel the item' }).click();
  await page.getByRole('button', { name: '1 cancelled' }).waitFor();
  agent.touch('again');
  await page.getByRole('button', { name: 'Rerun failed items' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Run again' }).click();
  await page.getByRole('button', { name: '2 succeeded' }).waitFor();
  await check();
});
