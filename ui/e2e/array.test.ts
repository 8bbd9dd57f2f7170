// Tests the page of an array: its counts, its failures by reason, and the way from an input to its output.
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Items } from '../src/logic/job_items';
import { Agent, button, closeBrowser, confirm, shots, until, visit } from './agent';

let agent: Agent;
const itemsOf = (job: string) => agent.call<Items>('GET', `/v1/job/${job}/items`);

beforeAll(async () => {
  agent = await Agent.start();
  await agent.nodeReady();
  await until('the cluster to accept submissions', async () => {
    const { Nodes } = await agent.call<{ Nodes: { SharesCores: boolean }[] }>('GET', '/v1/submitter');
    return Nodes[0]?.SharesCores;
  });
});

afterAll(async () => {
  await closeBrowser();
  await agent.stop();
});

test('an array opens on its failures, and each input leads to its output', async () => {
  const line = 'echo fitting {}; case {} in bad*) echo no header in {} >&2; exit 3;; slow) exec sleep 1000;; esac';
  const job = await agent.submit(['good', 'slow', 'bad-1', '<b>bold', 'bad-2'], line, '-time', '5s');
  const path = `/ui/jobs/${job}@default`;
  const { page, check } = await visit(agent.url + path);
  await page.getByRole('heading', { name: '5 of 5 items have ended' }).waitFor();
  expect(await itemsOf(job)).toMatchObject({ Succeeded: 2, Failed: 3 });
  await page.getByText('3 of 5 items failed').waitFor();
  await page.getByText(`nomad-lite job submit -resume ${job}`, { exact: true }).waitFor();
  const failures = page.getByRole('region', { name: 'Failures' });
  expect(await failures.getByRole('heading', { level: 3 }).allInnerTexts()).toEqual([
    expect.stringMatching(/exit code 3\s+2 items/),
    expect.stringMatching(/timed out\s+1 item/),
  ]);
  await failures.getByText('no header in bad-1').waitFor();
  const inputs = page.getByRole('table', { name: 'Items' }).getByRole('link');
  expect(await inputs.allInnerTexts()).toEqual(['bad-1', 'bad-2', 'slow', 'good', '<b>bold']);

  await failures.getByRole('link', { name: 'slow', exact: true }).click();
  await page.getByRole('heading', { name: 'slow' }).waitFor();
  await page.getByText('fitting slow').waitFor();
  await page.getByText('timed out', { exact: true }).first().waitFor();
  await page.goBack();
  await page.getByRole('button', { name: '2 succeeded' }).click();
  await expect.poll(() => inputs.allInnerTexts()).toEqual(['good', '<b>bold']);
  await inputs.last().click();
  await page.getByText('fitting <b>bold').waitFor();
  await page.goBack();
  await page.getByRole('link', { name: 'Overview' }).last().click();
  await page.getByRole('button', { name: 'Rerun failed items' }).waitFor();
  await page.getByText('3 of 5 failed', { exact: true }).waitFor();
  await shots(agent, [['array', path, 'no header in bad-1']]);

  await page.getByRole('link', { name: 'Items' }).click();
  await button(page, 'Change limits').click();
  await page.getByLabel('Time limit in minutes').fill('10');
  await confirm(page, 'Run unfinished items');
  await button(page, '1 running').waitFor();
  expect(await itemsOf(job)).toMatchObject({ Succeeded: 2, Reused: 2 });
  await agent.cli('job', 'stop', '-detach', job);
  await check();
});

test('10,000 items stay searchable, and the page follows them across a restart of the agent', async () => {
  const names = Array.from({ length: 10_000 }, (_, at) => `data/${at}.csv`);
  const line = 'case {} in data/0.*) exit 3;; data/1.*) ;; *) until test -e {/}; do sleep 0.1; done;; esac';
  const job = await agent.submit(names, line, '-max-parallel', '1');
  const { page, check } = await visit(`${agent.url}/ui/jobs/${job}@default`, {}, [/^\/v1\//]);
  await page.getByRole('heading', { name: '2 of 10,000 items have ended' }).waitFor();
  await page.getByText(/^about .+ left$/).waitFor();
  const table = page.getByRole('table', { name: 'Items' });
  await table.getByRole('link', { name: 'data/2.csv' }).waitFor();

  await agent.crash();
  await agent.startAgain();
  await until('the item to be cancelled', () => agent.cli('job', 'stop', '-item', 'data/5.csv', job));
  agent.touch('2.csv');
  for (const name of ['2 succeeded', '1 cancelled', '9,995 waiting'])
    await page.getByRole('button', { name }).waitFor();

  // Running all items would take too long, so their end is made up from the real response.
  const real = await itemsOf(job);
  const ended = real.Items.map((one) => ({
    ...real.Items[0],
    ...{ Index: one.Index, Input: one.Input },
    ...(one.Index % 2
      ? { Outcome: 'succeeded', ExitCode: 0 }
      : { ExitCode: one.Index % 100 ? one.Index % 40 || 1 : 2 }),
  }));
  await page.route('**/items?*', (route) => route.fulfill({ json: { ...real, Waiting: 0, Running: 0, Items: ended } }));
  await page.getByRole('button', { name: '5,000 failed' }).waitFor();
  expect(await page.locator('main *').count()).toBeLessThan(2000);
  await page.evaluate(() => scrollTo(0, document.documentElement.scrollHeight));
  await table.getByRole('link', { name: 'data/9999.csv' }).waitFor();
  await page.getByLabel('Filter items').fill('data/7778');
  await expect
    .poll(() => table.getByRole('row').allInnerTexts())
    .toEqual([expect.anything(), expect.stringContaining('exit code 18')]);
  // The header would cover a part of the job's buttons, which counts as too small a target.
  await page.evaluate(() => scrollTo(0, 0));
  await check();
  await agent.cli('job', 'stop', '-detach', job);
});

test('an array says what it waits for, and why it has stopped', async () => {
  const first = await agent.submit(['a'], 'until test -e go; do sleep 0.1; done; test {} = b', '-cpus', '0.1');
  const job = await agent.submit(['a', 'b'], 'echo', '-after', first);
  const { page, check } = await visit(`${agent.url}/ui/jobs/${job}@default`);
  const progress = page.getByRole('region', { name: /items have ended$/ });
  await progress.getByText(`waits for job ${first}`).waitFor();
  agent.touch('go');
  await progress.getByText(`job ${first} failed`).waitFor();
  await progress.getByRole('button', { name: '2 stopped' }).waitFor();

  const cancelled = await agent.submit(['0', '1000'], 'sleep', '-cpus', '0.1');
  await page.goto(`${agent.url}/ui/jobs/${cancelled}@default`);
  await progress.getByRole('button', { name: '1 succeeded' }).waitFor();
  await agent.cli('job', 'stop', '-item', '1000', cancelled);
  await page.getByText('1 of 2 items did not finish').waitFor();
  await page.getByText(`nomad-lite job submit -resume ${cancelled}`, { exact: true }).waitFor();
  await check();
});
