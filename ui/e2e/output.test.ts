// Tests that each view of logs and files has all that it claims, and that an array is repaired without repeating work.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Items } from '../src/logic/job_items';
import { Agent, button, closeBrowser, confirm, editText, jump, until, visit } from './agent';
import { ONCE, shellJob, step } from './jobs';

let agent: Agent;
let operator = '';
const ANY = [/^\/v1\//];
const itemsOf = (job: string) => agent.call<Items>('GET', `/v1/job/${job}/items?summary=true`);
const reaches = (job: string, counts: Partial<Items>) =>
  expect.poll(() => itemsOf(job), { timeout: 60_000 }).toMatchObject(counts);
const array = (name: string, inputs: string[], script: string, more = '') =>
  `job "${name}" {\n type = "batch"\n${step('run', script, `each = ${JSON.stringify(inputs)}\n${more}`)}\n}`;

async function saved(page: Page): Promise<string> {
  const [download] = await Promise.all([page.waitForEvent('download'), button(page, 'Save').click()]);
  return readFileSync(await download.path(), 'utf8');
}

beforeAll(async () => {
  agent = await Agent.withAcls();
  operator = (await agent.operator()).SecretID;
});
afterAll(async () => {
  await closeBrowser();
  await agent.stop();
});

test('each view shows, searches and saves all output, or says what is missing', async () => {
  // More items than the servers follow at once, and than the node keeps allocations for.
  const inputs = Array.from({ length: 110 }, (_, at) => `data/${at}.csv`);
  await agent.run(
    array('many', inputs, 'test $NOMAD_EACH = data/1.csv || printf "needle $NOMAD_ALLOC_INDEX;"', 'max_parallel = 8'),
  );
  const script = 'printf "fatal: $NOMAD_ALLOC_ID" >&2; echo first text > local/note; exec sleep 1000';
  await agent.run(shellJob('web', { script, group: `${ONCE}\nupdate {\n canary = 1\n min_healthy_time = "1ms"\n }` }));
  const alloc = await agent.allocation('web', 'running');
  const { page, check } = await visit(`${agent.url}/ui/`, {}, ANY, operator);
  const log = page.getByRole('region', { name: 'Log' });
  const task = `/ui/allocations/${alloc}`;
  for (const path of [
    `${task}/app/logs`,
    `${task}/app/logs?type=stderr`,
    `${task}/fs/alloc/logs/app.stderr.0`,
    '/ui/jobs/web@default/logs',
  ]) {
    await jump(page, `${path}${path.includes('?') ? '&' : '?'}find=fatal`);
    await log.getByText(alloc).waitFor({ timeout: 20_000 });
    await page.getByText('1 found').waitFor();
    expect(await saved(page), path).toContain(`fatal: ${alloc}`);
  }

  await agent.call('DELETE', '/v1/job/web');
  await button(page, 'Start').waitFor();
  await agent.allocation('web', 'complete');
  await button(page, 'Start').click();
  const next = await agent.allocation('web', 'running');
  await log.getByText(next).waitFor();
  await page.getByText('all allocations are healthy').waitFor();
  await agent.run(shellJob('web', { script: 'echo bad canary; exit 1', group: `${ONCE}\nupdate {\n canary = 1\n }` }));
  await agent.allocation('web', 'failed');
  await page.reload();
  await log.getByText('bad canary').waitFor();

  await jump(page, `/ui/allocations/${next}/app/fs/local/note`);
  await log.getByText('first text').waitFor();
  const note = join(agent.directory, 'data/alloc', next, 'app/local/note');
  writeFileSync(note, 'another and longer text\n', { flag: 'r+' });
  await expect.poll(() => log.locator('.log-text').allInnerTexts()).toEqual(['another and longer text']);

  await reaches('many', { Succeeded: 110 });
  await jump(page, '/ui/jobs/many@default/logs');
  await page.getByText('Only the latest instances are shown').waitFor();
  await page.getByLabel('Find in the log').fill('needle 0;');
  await page.getByText('1 found').waitFor();
  await log.locator('.log-line', { hasText: 'needle 0;' }).getByText('data/0.csv').waitFor();
  await page.getByLabel('Find in the log').fill('/needle \\d+;$/');
  await page.getByText('109 found').waitFor();
  const text = await saved(page);
  expect(text.match(/^needle/gm)).toHaveLength(109);
  expect(text).toContain('==> data/0.csv run stdout <==\nneedle 0;');
  await jump(page, '/ui/jobs/many@default');
  await page.getByLabel('Filter items').fill('data/1.csv');
  await page.getByRole('link', { name: 'data/1.csv' }).click();
  await page
    .locator('#main')
    .getByText(/no output|nothing was printed/)
    .waitFor();
  await check();
});

test('an array gets other limits or starts again, and only its unfinished items run', async () => {
  const file = join(agent.directory, 'runs');
  const started = (input: string) =>
    readFileSync(file, 'utf8')
      .split('\n')
      .filter((one) => one === input).length;
  const script = `echo $NOMAD_EACH >> ${file}; test $NOMAD_EACH = quick || until test -e ${file}.go; do sleep 0.1; done`;
  const source = array('fit', ['quick', 'slow'], script, 'max_run_duration = "3s"');
  await agent.run(source);
  const { page, check } = await visit(`${agent.url}/ui/jobs/fit@default`, {}, ANY, operator);
  const slowRuns = (times: number) => until(`attempt ${times}`, () => started('slow') === times);
  const timesOut = async () => {
    await reaches('fit', { Succeeded: 1, Failed: 1, Status: 'failed' });
    await button(page, 'Rerun failed items').waitFor();
  };
  await timesOut();

  await jump(page, '/ui/jobs/run?edit=fit');
  await editText(page, source, '"3s"', '"4s"');
  await button(page, 'Plan').click();
  await button(page, 'Run all items').click();
  await page.getByRole('heading', { name: 'Run 1 succeeded item of fit again?' }).waitFor();
  await confirm(page, 'Cancel');
  await button(page, 'Run unfinished items').click();
  await slowRuns(2);
  await timesOut();

  await page.getByRole('link', { name: 'Overview' }).last().click();
  await button(page, 'Rerun only this step').click();
  await confirm(page, 'Run again');
  await slowRuns(3);
  await page.getByRole('link', { name: 'Items' }).click();
  await timesOut();

  await button(page, 'Change limits').click();
  await page.getByLabel('Time limit in minutes').fill('30');
  await page.getByLabel('Memory in MB').fill('48');
  await confirm(page, 'Run unfinished items');
  await slowRuns(4);
  const limits = { MaxRunDuration: 1800e9, Tasks: [{ Resources: { MemoryMB: 48 } }] };
  expect(await agent.call('GET', '/v1/job/fit')).toMatchObject({ TaskGroups: [limits] });

  await button(page, 'Stop').click();
  await confirm(page, 'Stop');
  await page.getByText('fit was stopped').waitFor();
  await button(page, 'Start').click();
  await slowRuns(5);
  await agent.call('PUT', '/v1/job/fit/run/pause', {});
  await button(page, 'Cancel all').click();
  await confirm(page, 'Cancel the run');
  await button(page, 'Rerun failed items').click();
  agent.touch('runs.go');
  await confirm(page, 'Run again');
  await reaches('fit', { Succeeded: 2 });
  expect(started('quick')).toBe(1);

  await page.getByRole('link', { name: 'Overview' }).last().click();
  await button(page, 'Run again').click();
  await page.getByRole('dialog').getByText('Runs 2 succeeded items again').waitFor();
  await confirm(page, 'Run again');
  await until('all items to run again', () => started('quick') === 2);
  await check();
});
