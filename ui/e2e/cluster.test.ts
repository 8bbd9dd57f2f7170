import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, closeBrowser, SHOTS, shots, tabTo, until, visit } from './agent';
import { SLEEPS, shellJob } from './jobs';

const UPDATE =
  'update {\n canary = 1\n max_parallel = 1\n health_check = "task_states"\n min_healthy_time = "0s"\n }\nmigrate {\n health_check = "task_states"\n min_healthy_time = "0s"\n }';
const WEB = shellJob('web', {
  script: 'echo "this is $LINE"; exec sleep 1000',
  count: 2,
  group: UPDATE,
  task: 'env {\n LINE = "one"\n }',
});

let agent: Agent;
/** A second node, which the last test starts. */
let other: Agent | undefined;
beforeAll(async () => {
  agent = await Agent.start();
  await agent.nodeReady();
  await agent.run(WEB);
  await agent.run(shellJob('every', { type: 'system', script: SLEEPS }));
  await agent.run(
    shellJob('shop', {
      script: SLEEPS,
      group: `network {
        port "http" {}
      }
      service {
        name     = "shop"
        port     = "http"
        provider = "nomad"
        check {
          name     = "answers"
          type     = "tcp"
          interval = "1s"
          timeout  = "1s"
        }
      }`,
    }),
  );
  await agent.call('PUT', '/v1/volume/host/create', {
    Volume: {
      Name: 'shop-data',
      Namespace: 'default',
      PluginID: 'mkdir',
      RequestedCapabilities: [{ AccessMode: 'single-node-writer', AttachmentMode: 'file-system' }],
    },
  });
  await agent.call('PUT', '/v1/var/shop/mail', { Items: { host: 'old', user: 'ada' } });
  await agent.allocation('web', 'running');
  await agent.allocation('shop', 'running');
});
afterAll(async () => {
  await closeBrowser();
  await other?.stop();
  await agent.stop();
});

test('an unhealthy service shows the reason', async () => {
  const { page, check } = await visit(`${agent.url}/ui/services`);
  await page.getByRole('row', { name: /shop unhealthy 1 unhealthy/ }).waitFor();
  await page.getByRole('link', { name: 'shop' }).first().click();
  await page.getByRole('region', { name: 'Failing checks' }).getByText('connect').waitFor();
  await page.goto(`${agent.url}/ui/pools/default`);
  await page.getByRole('row', { name: /shop unhealthy/ }).waitFor();
  await check();
});

test('a canary can be promoted once it is healthy, not before', async () => {
  const update = 'update {\n canary = 1\n health_check = "task_states"\n min_healthy_time = "4s"\n }';
  const release = (word: string) =>
    agent.run(shellJob('careful', { script: `echo ${word}; exec sleep 1000`, group: update }));
  await release('one');
  await until('the first version', async () => {
    const found = await agent.call<{ Status: string } | null>('GET', '/v1/job/careful/deployment');
    return found?.Status === 'successful';
  });
  const { page, check } = await visit(`${agent.url}/ui/jobs/careful@default`);
  await release('two');
  await page.getByRole('region', { name: 'The new version is being checked' }).getByText('1 being checked').waitFor();
  expect(await page.getByRole('button', { name: 'Promote' }).count()).toBe(0);
  await page.getByRole('button', { name: 'Promote' }).click();
  await page.getByText('the new version is replacing the old one').waitFor();
  await check();
  await agent.call('DELETE', '/v1/job/careful?purge=true');
});

test('a job is reported as stopped only after its tasks have exited', async () => {
  const script = `trap 'until [ -e ${agent.directory}/over ]; do sleep 0.1; done; exit' TERM INT; while true; do sleep 0.1; done`;
  await agent.run(shellJob('greedy', { script, task: 'kill_timeout = "60s"' }));
  const id = await agent.allocation('greedy', 'running');
  const { page, check } = await visit(`${agent.url}/ui/jobs/greedy@default`);
  await page.getByRole('button', { name: 'Stop', exact: true }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Stop' }).click();
  await page.getByRole('row', { name: new RegExp(`${id.slice(0, 8)} stopping`) }).waitFor();
  const notice = page.getByRole('status');
  await notice.getByText('Stopping greedy').waitFor();
  expect(await notice.getByText('greedy was stopped').count()).toBe(0);
  agent.touch('over');
  await notice.getByText('greedy was stopped').waitFor();
  await check();
  await agent.call('DELETE', '/v1/job/greedy?purge=true');
});

test('every page reports a crashing canary and the failed deployment', async () => {
  const release = (script: string) =>
    agent.run(
      shellJob('hasty', {
        script,
        group: `update {\n canary = 1\n health_check = "task_states"\n min_healthy_time = "2s"\n }\n restart {\n attempts = 0\n mode = "fail"\n }`,
      }),
    );
  await release(SLEEPS);
  await until('the first version', async () => {
    const found = await agent.call<{ Status: string } | null>('GET', '/v1/job/hasty/deployment');
    return found?.Status === 'successful';
  });
  await release('echo "cannot open shop.conf" >&2; exit 4');
  const { page, check } = await visit(`${agent.url}/ui/jobs/hasty@default`);
  const reason = page.getByText('the canary of version 1 failed: exit code 4');
  // Match exactly, because the version's diff loads later and contains the same text.
  const output = page.getByText('cannot open shop.conf', { exact: true });
  await reason.waitFor();
  await output.waitFor();
  await page.getByText(/next attempt in \d+ s/).waitFor();
  await page.getByRole('region', { name: 'The new version is failing' }).getByText('1 unhealthy').waitFor();
  await shots(agent, [['job-canary-failed', '/ui/jobs/hasty@default', 'cannot open shop.conf']]);
  await page.goto(`${agent.url}/ui/jobs`);
  await reason.waitFor();
  await page.goto(`${agent.url}/ui/`);
  await reason.waitFor();

  await page.getByRole('link', { name: 'hasty' }).first().click();
  // This has the same effect as a missed deadline.
  const { ID } = await agent.call<{ ID: string }>('GET', '/v1/job/hasty/deployment');
  await agent.call('PUT', `/v1/deployment/fail/${ID}`, {});
  const left = page.getByText('the update to version 1 failed, and an older version is running');
  await left.waitFor();
  await output.waitFor();
  expect(await page.getByText('next attempt').count()).toBe(0);
  await shots(agent, [['job-outdated', '/ui/jobs/hasty@default', 'cannot open shop.conf']]);
  await page.goto(`${agent.url}/ui/`);
  await left.waitFor();
  await page.getByRole('link', { name: 'hasty' }).first().click();
  await page.getByRole('link', { name: 'view deployment' }).click();
  await page.getByRole('row', { name: /1 failed/ }).waitFor();
  await page.getByRole('button', { name: 'Roll back' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Roll back' }).click();
  await page.getByText('version 2, submitted').waitFor();
  await left.waitFor({ state: 'detached' });
  await check();
  await agent.call('DELETE', '/v1/job/hasty?purge=true');
});

test('a version is deployed with a canary, compared with the previous one, and reverted', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/web@default`);
  await page.getByRole('link', { name: 'Edit' }).click();
  await page.getByRole('textbox', { name: 'Job file' }).getByText('"one"').dblclick();
  await page.keyboard.type('two');
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText('1 canary to start').waitFor();
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  const waits = page.getByRole('region', { name: 'The new version needs promotion' });
  const notice = page.getByRole('status').getByText('web needs promotion');
  await notice.waitFor();
  await waits.getByRole('link').click();
  await page.getByRole('region', { name: 'Last output' }).getByText('this is two').waitFor();
  await page.goBack();
  await page.getByRole('button', { name: 'Promote' }).click();
  await notice.waitFor({ state: 'detached' });
  await page.getByRole('link', { name: 'Deployments' }).click();
  await page.getByRole('row', { name: /1 successful 2 healthy/ }).waitFor();

  await page.getByRole('link', { name: 'Versions' }).click();
  await page.getByText('LINE', { exact: false }).first().waitFor();
  await page.getByRole('button', { name: 'Tag', exact: true }).last().click();
  await page.getByLabel('Tag', { exact: true }).fill('before');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByText('before', { exact: true }).waitFor();
  await page.getByRole('link', { name: 'Edit as a new version' }).last().click();
  await page.getByRole('textbox', { name: 'Job file' }).getByText('"one"').waitFor();
  await page.goBack();
  await page.getByRole('button', { name: 'Revert to this' }).click();
  // The dialog shows the diff before the user confirms.
  await page.getByRole('dialog').getByText('one', { exact: true }).first().waitFor();
  await page.getByRole('dialog').getByRole('button', { name: 'Revert' }).click();
  await page.getByText('Version 2', { exact: true }).waitFor();
  const { TaskGroups } = await agent.call<{ TaskGroups: { Tasks: { Env: Record<string, string> }[] }[] }>(
    'GET',
    '/v1/job/web',
  );
  expect(TaskGroups[0]?.Tasks[0]?.Env.LINE).toBe('one');
  // A rollback to a stable version needs no promotion, but the next new version does.
  await until('the rollback to succeed', async () => {
    const latest = await agent.call<{ JobVersion: number; Status: string }>('GET', '/v1/job/web/deployment');
    return latest.JobVersion === 2 && latest.Status === 'successful';
  });
  await page.getByRole('link', { name: 'Edit', exact: true }).click();
  await page.getByRole('textbox', { name: 'Job file' }).getByText('"one"').dblclick();
  await page.keyboard.type('three');
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText('1 canary to start').waitFor();
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await waits.waitFor();
  await page.getByRole('link', { name: 'Versions' }).click();
  await notice.waitFor();
  await page.getByRole('status').getByRole('link', { name: 'Open' }).click();
  await page.getByRole('button', { name: 'Promote' }).waitFor();
  await check();
});

test('a rolling restart can be stopped halfway', async () => {
  await agent.run(shellJob('pair', { script: SLEEPS, count: 2 }));
  await until('both to run', async () => {
    const all = await agent.call<{ ClientStatus: string }[]>('GET', '/v1/job/pair/allocations');
    return all.filter((one) => one.ClientStatus === 'running').length === 2;
  });
  const { page, check } = await visit(`${agent.url}/ui/jobs/pair@default`);
  await page.getByRole('button', { name: 'Restart' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Restart' }).click();
  await page.getByText('1 restarting').waitFor();
  await page.getByRole('button', { name: 'Stop the restart' }).click();
  await page.getByText('The restart was stopped').waitFor();
  await page.getByRole('button', { name: 'Stop the restart' }).waitFor({ state: 'detached' });
  expect((await agent.call<{ Left: number }>('GET', '/v1/job/pair/restart')).Left).toBe(1);

  await agent.run(shellJob('quick', { script: SLEEPS, count: 2, group: UPDATE }));
  await page.goto(`${agent.url}/ui/jobs/quick@default`);
  await page.getByText('2 running').waitFor();
  await page.getByRole('button', { name: 'Restart' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Restart' }).click();
  await page.getByRole('status').getByText('quick was restarted').waitFor();
  await check();
  for (const name of ['pair', 'quick']) await agent.call('DELETE', `/v1/job/${name}?purge=true`);
});

test('a variable is changed in two windows: the second save shows both versions and overwrites nothing', async () => {
  const path = `${agent.url}/ui/variables/var/shop/mail@default`;
  const one = await visit(path);
  const two = await visit(path, {}, [/^\/v1\/var\//]);
  for (const { page } of [one, two]) {
    expect(await page.getByText('ada').count()).toBe(0);
    await page.getByRole('button', { name: 'Edit' }).click();
  }
  await one.page.getByLabel('Value of host').fill('first');
  await one.page.getByRole('button', { name: 'Save' }).click();
  await one.page.getByRole('button', { name: 'Show host' }).click();
  await one.page.getByText('first').waitFor();

  await two.page.getByLabel('Value of host').fill('second');
  await two.page.getByRole('button', { name: 'Save' }).click();
  await two.page.getByRole('region', { name: 'Stored version' }).getByText('first').waitFor();
  await two.page.getByRole('region', { name: 'Your unsaved version' }).getByText('second').waitFor();
  const items = async () => (await agent.call<{ Items: object }>('GET', '/v1/var/shop/mail')).Items;
  expect(await items()).toEqual({ host: 'first', user: 'ada' });
  await two.page.getByRole('button', { name: 'Overwrite with mine' }).click();
  await two.page.getByRole('button', { name: 'Show host' }).waitFor();
  expect(await items()).toEqual({ host: 'second', user: 'ada' });

  // Only the choice to overwrite ends a conflict.
  await two.page.getByRole('button', { name: 'Edit' }).click();
  await two.page.getByLabel('Value of host').fill('third');
  await agent.call('PUT', '/v1/var/shop/mail', { Path: 'shop/mail', Items: { host: 'first', user: 'ada' } });
  await two.page.getByRole('button', { name: 'Save' }).click();
  await two.page.getByRole('button', { name: 'Continue editing' }).click();
  await two.page.getByRole('button', { name: 'Save' }).click();
  await two.page.getByRole('button', { name: 'Overwrite with mine' }).click();
  await two.page.getByRole('button', { name: 'Show host' }).waitFor();
  expect(await items()).toEqual({ host: 'third', user: 'ada' });
  await one.page.getByText('third').waitFor();
  await one.check();

  await two.page.getByRole('button', { name: 'Edit' }).click();
  await two.page.getByLabel('Value of host').fill('fourth');
  await agent.call('PUT', '/v1/var/shop/mail', { Path: 'shop/mail', Items: { host: 'first' } });
  await two.page.getByText('Another user has changed this variable').waitFor();
  await agent.call('DELETE', '/v1/var/shop/mail');
  await two.page.getByRole('button', { name: 'Save' }).click();
  await two.page.getByRole('heading', { name: 'Another user has deleted this variable' }).waitFor();
  if (process.env.UI_SHOTS) await two.page.screenshot({ path: `${SHOTS}/variable-deleted.png` });
  await two.page.getByRole('button', { name: 'Create it again' }).click();
  await two.page.getByRole('button', { name: 'Show host' }).waitFor();
  expect(await items()).toEqual({ host: 'fourth', user: 'ada' });
  await two.check();
});

test('the cluster pages are accessible and fit narrow windows', async () => {
  const [node] = await agent.call<{ ID: string }[]>('GET', '/v1/nodes');
  const [volume] = await agent.call<{ ID: string }[]>('GET', '/v1/volumes?type=host');
  await shots(agent, [
    ['volume', `/ui/storage/volumes/dynamic/${volume?.ID}@default`, 'Last verified'],
    ['service', '/ui/services/shop', 'answers'],
    ['job-versions', '/ui/jobs/web@default/versions', (page) => page.getByText('Version 0', { exact: true }).waitFor()],
    ['variable-edit', '/ui/variables/var/shop/mail@default/edit', 'Add a value'],
    ['volumes', '/ui/storage/volumes', 'shop-data'],
    ['activity', '/ui/activity', 'deployment'],
    ['topology', '/ui/topology?job=web', 'on 1 node'],
    ['pool', '/ui/pools/default', '3 jobs'],
    ['node', `/ui/clients/${node?.ID}`, 'raw_exec'],
    ['job-promotion', '/ui/jobs/web@default', 'The new version needs promotion'],
  ]);
  if (process.env.UI_SHOTS === undefined) {
    return;
  }
  // These pages use the same components as those above, so they are checked only for screenshots.
  await shots(agent, [
    ['services', '/ui/services', '1 unhealthy'],
    ['job-services', '/ui/jobs/shop@default/services', '1 unhealthy'],
    ['job-deployments', '/ui/jobs/web@default/deployments', 'successful'],
    ['job-evaluations', '/ui/jobs/web@default/evaluations', 'job-register'],
    ['job-variables', '/ui/jobs/web@default/variables', 'all tasks of this job'],
    ['job-clients', '/ui/jobs/every@default/clients', 'running'],
    ['variables', '/ui/variables', '1 variable'],
    ['variable', '/ui/variables/var/shop/mail@default', 'Show all'],
    ['plugins', '/ui/storage/plugins', 'No CSI plugins are running'],
    ['pools', '/ui/pools', 'default'],
    ['nodes', '/ui/clients', 'ready'],
    ['node-log', `/ui/clients/${node?.ID}/monitor`, '[INFO]'],
    ['servers', '/ui/servers', 'leader'],
    ['server', '/ui/servers/node-1.global', 'Last term'],
    ['evaluations', '/ui/evaluations', 'job-register'],
  ]);
}, 600_000);

test('a node is drained by keyboard: allocations migrate, and system jobs stay', async () => {
  // This job's check always fails, so a replacement would never be healthy.
  await agent.call('DELETE', '/v1/job/shop?purge=true');
  other = await agent.withNode();
  await until('the other node', async () => {
    const all = await agent.call<{ Status: string }[]>('GET', '/v1/nodes');
    return all.filter((one) => one.Status === 'ready').length === 2;
  });
  const { page, check } = await visit(`${agent.url}/ui/clients`);
  const choose = /^Select node-1$/;
  await page.getByLabel(choose).waitFor();
  await tabTo(page, choose);
  await page.keyboard.press('Space');
  await tabTo(page, /^Drain$/);
  await page.keyboard.press('Enter');
  await page.getByRole('dialog').waitFor();
  await tabTo(page, /^Drain$/);
  await page.keyboard.press('Enter');
  await page.getByRole('dialog').waitFor({ state: 'detached' });
  await expect.poll(() => page.evaluate(() => document.activeElement?.textContent)).toBe('Drain');
  await page.getByRole('link', { name: 'node-1' }).click();
  const leaves = page.getByRole('table', { name: 'Drained allocations' });
  // There are two regular allocations and one unpromoted canary.
  await expect.poll(() => leaves.getByRole('row', { name: /web stopped node-2 running/ }).count()).toBe(3);
  await page.getByRole('heading', { name: 'Drain results' }).waitFor();
  await leaves.getByRole('row', { name: /every staying/ }).waitFor();

  const nodes = await agent.call<{ ID: string; Name: string }[]>('GET', '/v1/nodes');
  const last = nodes.find((one) => one.Name === 'node-2')?.ID;
  const drain = (spec: object | null) =>
    agent.call('PUT', `/v1/node/${last}/drain`, { DrainSpec: spec, MarkEligible: true });
  await drain({ Deadline: 3600e9 });
  const first = page.url();
  await page.goto(`${agent.url}/ui/clients/${last}`);
  await leaves
    .getByRole('row', { name: /web migrating blocked no node is ready/ })
    .first()
    .waitFor();
  if (process.env.UI_SHOTS) await page.screenshot({ path: `${SHOTS}/drain-waits.png` });
  await drain(null);
  await page.goto(first);
  await page.getByRole('button', { name: 'Make eligible' }).click();
  await page.getByText('ready', { exact: true }).waitFor();
  await check();
});
