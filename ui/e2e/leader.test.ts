import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, closeBrowser, SHOTS, until, visit } from './agent';
import { SLEEPS, shellJob } from './jobs';

let servers: Agent[];
beforeAll(async () => {
  servers = await Agent.servers(3);
});
afterAll(async () => {
  await closeBrowser();
  for (const one of servers) await one.stop();
});

/** Returns the leader according to `server`. */
const leaderOf = (server: Agent): Promise<Agent> =>
  until('a leader', async () => {
    const address = await server.call<string>('GET', '/v1/status/leader');
    return servers.find((one) => address.endsWith(`:${one.rpcPort}`));
  });

test('pages keep working and keep their input when the leader and then the quorum are lost', async () => {
  const first = await leaderOf(servers[0] as Agent);
  const [here, other] = servers.filter((one) => one !== first) as [Agent, Agent];
  await here.run(shellJob('web', { script: SLEEPS }));
  const { page, check } = await visit(`${here.url}/ui/jobs/run?edit=web`, {}, [/^\/v1\//]);
  const editor = page.getByRole('textbox', { name: 'Job file' });
  await editor.getByText('# A job of the tests: web').click();
  await page.keyboard.press('End');
  const jobs = await page.context().newPage();
  await jobs.goto(`${here.url}/ui/jobs`);
  await jobs.getByRole('link', { name: 'web', exact: true }).waitFor();
  await jobs.getByText('live', { exact: true }).waitFor();

  await first.crash();
  await page.keyboard.type(' and mine');
  await until('another leader', async () => (await leaderOf(here)) !== first);
  await until('changes to be accepted', async () => {
    await here.run(shellJob('late', { script: SLEEPS }));
    return true;
  });
  await jobs.getByRole('link', { name: 'late', exact: true }).waitFor();
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByRole('button', { name: 'Run', exact: true }).waitFor();

  // One server of three has no quorum. Even an idle page notices that, and falls back to stale reads.
  await jobs.getByRole('link', { name: 'Evaluations' }).click();
  await jobs.getByRole('row', { name: /late/ }).first().waitFor();
  await other.crash();
  await jobs.getByText(/^The cluster has no leader \(lost (now|\d+ s ago)/).waitFor();
  await jobs.getByRole('link', { name: 'Overview' }).click();
  await jobs.getByText(/^\d problems? needs? attention/).waitFor();
  // The page reports it only until the server's own report arrives, which may be at once.
  await jobs.getByText(/no leader, (so writes and scheduling have stopped|and cannot reach)/).waitFor();
  if (process.env.UI_SHOTS) await jobs.screenshot({ path: `${SHOTS}/no-leader.png` });
  await jobs.getByRole('link', { name: 'Servers', exact: true }).click();
  await jobs
    .getByRole('row', { name: /unknown/ })
    .first()
    .waitFor();
  if (process.env.UI_SHOTS) await jobs.screenshot({ path: `${SHOTS}/no-leader-servers.png` });
  // Pages must not wait for a leader, which would take 5 s.
  const opened = Date.now();
  await jobs.getByRole('link', { name: 'Namespaces' }).click();
  await jobs.getByRole('link', { name: 'default' }).waitFor();
  expect(Date.now() - opened).toBeLessThan(4000);
  await jobs.getByRole('link', { name: 'Jobs', exact: true }).click();
  await jobs.getByRole('link', { name: 'late', exact: true }).waitFor();
  // A former leader keeps its event stream open, but followers close theirs.
  await jobs.getByText(/^(live|updated every 5 s)$/).waitFor();
  expect(await jobs.getByText('cannot be reached').count()).toBe(0);
  await editor.getByText('# A job of the tests: web').click();
  await page.keyboard.type('!');
  await page.getByRole('button', { name: 'Plan' }).click();
  const refused = page.getByText('No cluster leader');
  await refused.waitFor();
  await other.startAgain();
  await jobs.getByText('The cluster has no leader').waitFor({ state: 'detached' });
  await refused.waitFor({ state: 'detached' });
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await page.getByRole('heading', { name: 'web', exact: true }).waitFor();
  await check();
});
