// Tests what an operator sees through a node's agent while nodes, the server or the token are lost.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ACLS, Agent, button, closeBrowser, jump, until, visit } from './agent';
import { NO_PROFILE, SLEEPS, shellJob } from './jobs';

let server: Agent;
let near: Agent;
let far: Agent;
const ANY = [/^\/v1\//];

beforeAll(async () => {
  server = await Agent.withAcls('server {\n  heartbeat_grace = "5s"\n  min_heartbeat_ttl = "2s"\n}');
  [near, far] = await Promise.all([server.withNode(ACLS), server.withNode(ACLS, 2)]);
  await server.call('PUT', '/v1/var/db', { Items: { password: 'hunter2' } });
});
afterAll(async () => {
  await closeBrowser();
  for (const one of [far, near, server]) await one.stop();
});

test('signing out, and a token that expires or is deleted, clear all tabs', async () => {
  const { page, check } = await visit(`${near.url}/ui/settings/tokens`, {}, ANY);
  const other = await page.context().newPage();
  const losses: [more: object, lose: (accessor: string) => Promise<unknown>][] = [
    [{}, () => button(page, 'Sign out').click()],
    [{}, (accessor) => server.call('DELETE', `/v1/acl/token/${accessor}`)],
    [{ ExpirationTTL: '20s' }, async () => undefined],
  ];
  for (const [more, lose] of losses) {
    const { SecretID, AccessorID } = await server.operator(more);
    await page.evaluate((secret) => localStorage.setItem('nomadTokenSecret', secret), SecretID);
    await other.goto(`${near.url}/ui/variables/var/db@default`);
    await button(other, 'Show all').click();
    await other.getByText('hunter2').waitFor();
    await page.reload();
    await page.evaluate(() => localStorage.setItem('draft:other', '{}'));
    await lose(AccessorID);
    await other.getByText('hunter2').waitFor({ state: 'detached' });
    await other
      .getByRole('main')
      .getByText(/^Sign in/)
      .waitFor();
    expect(await other.getByRole('main').innerHTML()).not.toContain('password');
    // Only signing out discards drafts.
    expect(await page.evaluate(() => localStorage.getItem('draft:other'))).toBe(lose === losses[0]?.[1] ? null : '{}');
  }
  await check();
});

test('logs, terminals, nodes and volumes show that one of two nodes is lost', async () => {
  const script = `echo on-\${node.unique.name}; ${SLEEPS}`;
  const job =
    'constraint {\n attribute = "${node.unique.name}"\n operator = "!="\n value = "node-1"\n }\n constraint {\n distinct_hosts = true\n }';
  await server.run(shellJob('pair', { script, count: 2, job, task: NO_PROFILE }).replace('$${node', '${node'));
  const lost = await until('both instances', async () => {
    type Alloc = Record<'ID' | 'NodeID' | 'NodeName' | 'ClientStatus', string>;
    const all = await server.call<Alloc[]>('GET', '/v1/job/pair/allocations');
    return (
      all.filter((one) => one.ClientStatus === 'running').length === 2 && all.find((one) => one.NodeName === 'node-3')
    );
  });
  const RequestedCapabilities = [{ AccessMode: 'single-node-writer', AttachmentMode: 'file-system' }];
  const Volume = { Name: 'data', PluginID: 'mkdir', NodeID: lost.NodeID, RequestedCapabilities };
  const made = await server.call<{ Volume: { ID: string } }>('PUT', '/v1/volume/host/create', { Volume });
  const { page, check } = await visit(
    `${near.url}/ui/jobs/pair@default/logs`,
    {},
    ANY,
    (await server.operator()).SecretID,
  );
  for (const name of ['on-node-2', 'on-node-3']) await page.getByText(name).waitFor();
  const [terminal, nodes] = [await page.context().newPage(), await page.context().newPage()];
  await terminal.goto(`${near.url}/ui/exec/pair?allocation=${lost.ID}`);
  await until('the shell', async () => {
    await terminal.locator('.xterm').click();
    await terminal.keyboard.type('echo $((6 * 7))x\n');
    return (await terminal.locator('.xterm').innerText()).includes('42x');
  });
  await nodes.goto(`${near.url}/ui/clients/${lost.NodeID}`);
  await button(nodes, 'live').waitFor();
  await server.call('PUT', `/v1/node/${lost.NodeID}/eligibility`, { Eligibility: 'ineligible' });
  await nodes.getByText('ineligible').first().waitFor();

  await far.crash();
  await terminal.getByText(/^Disconnected/).waitFor();
  await page.getByText(/^The output of 1 instance is missing/).waitFor();
  await nodes.getByText('down', { exact: true }).first().waitFor();
  await page.reload();
  await page.getByText('on-node-2').waitFor();
  await page.getByText(/^The output of 1 instance is missing/).waitFor();
  await server.run(shellJob('db', { script: 'true', group: 'volume "v" {\n type = "host"\n source = "data"\n }' }));
  await jump(page, `/ui/storage/volumes/dynamic/${made.Volume.ID}@default`);
  await page.getByText('its node is down').waitFor();
  await page.getByText('The job db needs this volume').waitFor();
  await server.call('DELETE', '/v1/job/db');
  await far.startAgain();
  await page.getByText('its node is down').waitFor({ state: 'detached' });
  await check();
});

test('every page says within ten seconds that the only server is gone', async () => {
  const { page, check } = await visit(`${near.url}/ui/`, {}, ANY, (await server.operator()).SecretID);
  await button(page, 'live').waitFor();
  const links = page.getByRole('navigation', { name: 'Pages' }).getByRole('link');
  const paths = await links.evaluateAll((all) => all.map((one) => one.getAttribute('href') ?? ''));
  const warning = page
    .getByRole('main')
    .getByRole('status')
    .getByText(/^As of \d+ seconds? ago/);
  await server.crash();
  await page.waitForTimeout(10_000);
  for (const path of [...paths, '/ui/jobs/pair@default', '/ui/jobs/run', '/ui/settings/tokens']) {
    await jump(page, path);
    expect(await warning.isVisible(), path).toBe(true);
  }
  await page.getByText('no server responds').first().waitFor();
  expect(await button(page, 'live').count()).toBe(0);
  await server.startAgain();
  await jump(page, '/ui/');
  await warning.waitFor({ state: 'detached' });
  await button(page, 'live').waitFor();
  await check();
});
