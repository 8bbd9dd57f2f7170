import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, closeBrowser, shots, until, visit } from './agent';
import { SLEEPS, shellJob } from './jobs';

const ODD = '<img src=x onerror=alert(1)>';
let agent: Agent;
beforeAll(async () => {
  agent = await Agent.start();
  await agent.nodeReady();
  await agent.run(
    shellJob('resize', {
      type: 'batch',
      script: 'echo resizing $NOMAD_META_image',
      job: 'parameterized {\n meta_required = ["image"]\n meta_optional = ["width"]\n }',
    }),
  );
  await agent.run(
    shellJob('nightly', { type: 'batch', script: 'echo saved', job: 'periodic {\n crons = ["0 3 * * *"]\n }' }),
  );
  await agent.run(shellJob('web', { script: SLEEPS, job: `meta {\n  note = ${JSON.stringify(ODD)}\n }` }));
});
afterAll(async () => {
  await closeBrowser();
  await agent.stop();
});

test('a parameterized job reports a missing value, and is dispatched twice with different values', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/resize@default`);
  await page.getByRole('link', { name: 'Dispatch' }).first().click();
  await page.getByRole('button', { name: 'Dispatch' }).click();
  await page.getByText('image needs a value').waitFor();
  await page.getByLabel('image').fill('cat.png');
  await page.getByRole('button', { name: 'Dispatch' }).click();
  await page.getByRole('heading', { name: /^resize, / }).waitFor();
  await page.getByText('finished').first().waitFor();
  await page.getByRole('region', { name: 'Output' }).getByText('resizing cat.png').waitFor();

  await page.getByRole('link', { name: 'resize', exact: true }).click();
  await page.getByRole('link', { name: 'Run again' }).click();
  await expect.poll(() => page.getByLabel('image').inputValue()).toBe('cat.png');
  await page.getByLabel('image').fill('dog.png');
  await page.getByRole('button', { name: 'Dispatch' }).click();
  await page.getByRole('heading', { name: /^resize, / }).waitFor();
  await page.getByRole('link', { name: 'resize', exact: true }).click();
  await page.getByText('image=cat.png').waitFor();
  await page.getByText('image=dog.png').waitFor();
  await check();
});

test('a periodic job is launched on demand and shows its result', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/nightly@default`);
  await page.getByRole('button', { name: 'Run now' }).click();
  await page.getByRole('row', { name: /\d\d:\d\d finished/ }).waitFor();
  await page.getByText(/next launch in \d+/).waitFor();

  // Backfill the missed launches.
  await page.getByRole('button', { name: 'Launch missed runs' }).click();
  const dialog = page.getByRole('dialog');
  await dialog.getByText(/^[78] runs missing$/).waitFor();
  await dialog.getByLabel('First day').fill(new Date(Date.now() - 2 * 86_400_000).toISOString().slice(0, 10));
  await dialog.getByText(/^[23] runs missing$/).waitFor();
  await dialog.getByRole('button', { name: /^Launch [23] runs$/ }).click();
  await expect.poll(() => page.getByRole('row', { name: /\d\d:\d\d finished/ }).count()).toBeGreaterThanOrEqual(3);
  await check();
});

test('every link that the CLI prints opens its page, whether or not a slash in an ID is encoded', async () => {
  await agent.call('PUT', '/v1/var/nomad/jobs/web', { Items: { a: '1' } });
  const alloc = await agent.allocation('web', 'running');
  const [evaluation] = await agent.call<{ ID: string }[]>('GET', '/v1/job/web/evaluations');
  const [deployment] = await agent.call<{ ID: string }[]>('GET', '/v1/job/web/deployments');
  const [node] = await agent.call<{ ID: string }[]>('GET', '/v1/nodes');
  const printed = await agent.cli('job', 'dispatch', '-meta', 'image=ant.png', 'resize');
  const id = /Dispatched Job ID\s*= (\S+)/.exec(printed)?.[1] ?? '';
  expect(id).toContain('/');
  await agent.call('PUT', '/v1/namespace/shop', { Name: 'shop' });
  const file = join(agent.directory, 'cart.nomad.hcl');
  writeFileSync(file, shellJob('cart', { script: SLEEPS, job: 'namespace = "shop"' }));
  const submitted = await agent.cli('job', 'run', '-detach', file);
  await agent.run(shellJob('every', { type: 'system', script: SLEEPS }));
  const [ofSystem] = await until('the deployment of a system job', async () => {
    const found = await agent.call<{ ID: string }[]>('GET', '/v1/job/every/deployments');
    return found.length > 0 && found;
  });
  const short = join(agent.directory, 'short.nomad.hcl');
  writeFileSync(short, shellJob('short', { type: 'batch', script: 'true' }));
  const [elsewhere] = await until('its deployment', async () => {
    const found = await agent.call<{ ID: string }[]>('GET', '/v1/job/cart/deployments?namespace=shop');
    return found.length > 0 && found;
  });
  const link = (text: string) => /https?:\/\/[^/\s]+(\/ui[\w%/.@?=&+-]*)/.exec(text)?.[1] ?? `no link in: ${text}`;
  const opened = async (...words: string[]) => link(await agent.cli('ui', '-show-url', ...words));
  const expected: [string, string | RegExp][] = [
    [link(printed), /^resize, /],
    [link(submitted), 'cart'],
    [link(await agent.cli('job', 'run', short)), 'short'],
    // The agent logs this link at startup.
    [link(readFileSync(join(agent.directory, 'log'), 'utf8')), /attention$/],
    // Like Nomad's, this link omits the namespace.
    [link(await agent.cli('deployment', 'status', '-namespace=shop', elsewhere?.ID ?? '')), 'cart'],
    [await opened('web'), 'web'],
    [await opened('-namespace=shop', 'cart'), 'cart'],
    [await opened(alloc), 'web.main[0]'],
    [await opened(node?.ID ?? ''), 'node-1'],
    [`/ui/jobs/${id}@default`, /^resize, /],
    [link(await agent.cli('job', 'status')), 'Jobs'],
    [link(await agent.cli('status')), 'Jobs'],
    [link(await agent.cli('job', 'status', 'web')), 'web'],
    [link(await agent.cli('alloc', 'status', alloc)), 'web.main[0]'],
    [link(await agent.cli('node', 'status')), 'Nodes'],
    [link(await agent.cli('node', 'status', node?.ID ?? '')), 'node-1'],
    [link(await agent.cli('server', 'members')), 'Servers'],
    [link(await agent.cli('eval', 'list')), 'Evaluations'],
    [link(await agent.cli('eval', 'status', evaluation?.ID ?? '')), `Evaluation ${evaluation?.ID.slice(0, 8)}`],
    [link(await agent.cli('deployment', 'status', deployment?.ID ?? '')), 'Deployments'],
    [link(await agent.cli('deployment', 'status', ofSystem?.ID ?? '')), 'Deployments'],
    [link(await agent.cli('var', 'get', 'nomad/jobs/web')), 'Variables / nomad / jobs / web'],
    [link(await agent.terminal('var', 'list')), 'Variables'],
    [link(await agent.terminal('var', 'list', 'nomad/jobs')), 'Variables / nomad / jobs'],
    [link(await agent.terminal('var', 'put', '-force', 'nomad/jobs/web', 'a=2')), 'Variables / nomad / jobs / web'],
  ];
  // The page first looks for the job in the default namespace.
  const { page, check } = await visit(`${agent.url}/ui/`, {}, [/^\/v1\/job\/cart/]);
  for (const [path, heading] of expected) {
    await page.goto(agent.url + path);
    await page.getByRole('heading', { name: heading, exact: true }).first().waitFor();
  }
  await check();
});

/** Returns a digit with which two evaluation IDs start. */
async function sharedDigit(): Promise<string | undefined> {
  const first = (await agent.call<{ ID: string }[]>('GET', '/v1/evaluations')).map((one) => one.ID.slice(0, 1));
  return first.find((one, at) => first.indexOf(one) !== at);
}

test('a URL may contain a unique ID prefix', async () => {
  const alloc = await agent.allocation('web', 'running');
  const [evaluation] = await agent.call<{ ID: string }[]>('GET', '/v1/job/web/evaluations');
  const [deployment] = await agent.call<{ ID: string }[]>('GET', '/v1/job/web/deployments');
  const [node] = await agent.call<{ ID: string }[]>('GET', '/v1/nodes');
  const short = (id = '', digits = 8) => id.slice(0, digits);
  const expected: [string, string, string][] = [
    [`/ui/allocations/${short(alloc)}`, 'web.main[0]', `/ui/allocations/${alloc}`],
    [`/ui/allocations/${short(alloc, 9).toUpperCase()}`, 'web.main[0]', `/ui/allocations/${alloc}`],
    [`/ui/allocations/${short(alloc, 7)}/app/logs?type=stderr`, 'app', `/ui/allocations/${alloc}/app/logs?type=stderr`],
    [`/ui/clients/${short(node?.ID)}`, 'node-1', `/ui/clients/${node?.ID}`],
    [
      `/ui/evaluations?currentEval=${short(evaluation?.ID)}`,
      `Evaluation ${short(evaluation?.ID)}`,
      `/ui/evaluations?currentEval=${evaluation?.ID}`,
    ],
    [
      `/ui/evaluations/${short(evaluation?.ID)}`,
      `Evaluation ${short(evaluation?.ID)}`,
      `/ui/evaluations?currentEval=${evaluation?.ID}`,
    ],
    [
      `/ui/deployments/${short(deployment?.ID)}`,
      'Deployments',
      `/ui/jobs/web@default/deployments?deployment=${deployment?.ID}`,
    ],
  ];
  const { page, check } = await visit(`${agent.url}/ui/`);
  for (const [path, heading, whole] of expected) {
    await page.goto(agent.url + path);
    await page.getByRole('heading', { name: heading, exact: true }).first().waitFor();
    await expect.poll(() => page.url()).toBe(agent.url + whole);
  }
  await page.keyboard.press('Control+K');
  await page.getByLabel('Search or command').fill(short(alloc));
  await page.getByRole('option', { name: /allocation ID/ }).click();
  await page.getByRole('heading', { name: 'web.main[0]', exact: true }).waitFor();
  for (const [path, kind] of [
    ['/ui/allocations/00000000', 'allocation 00000000'],
    [`/ui/allocations/${alloc}/nothing`, 'task nothing in this allocation'],
    ['/ui/clients/nothing', 'node whose ID starts with nothing'],
    ['/ui/evaluations/00000000', 'evaluation whose ID starts with 00000000'],
    ['/ui/deployments/00000000', 'deployment whose ID starts with 00000000'],
  ] as const) {
    await page.goto(agent.url + path);
    await page.getByText(`There is no ${kind}`).waitFor();
  }
  // Among 17 IDs, two must start with the same hex digit.
  for (let at = 0; at < 17; ++at) await agent.call('PUT', '/v1/job/web/evaluate', { JobID: 'web' });
  const twice = await sharedDigit();
  await page.goto(`${agent.url}/ui/evaluations/${twice}`);
  await page.getByText(`evaluations have an ID that starts with ${twice}`).waitFor();
  await page.getByRole('list', { name: 'Matching evaluations' }).getByRole('link').first().click();
  await page.getByRole('heading', { name: new RegExp(`^Evaluation ${twice}.{7}$`) }).waitFor();
  await check();
});

test.each([ODD.replaceAll(' ', '/'), '../%2F@'])('names are shown as they are: %s', async (id) => {
  const name = id.replaceAll('/', '_');
  const script = `cd $NOMAD_TASK_DIR; echo '${id}' | tee '${name}'; exec sleep 1000`;
  const source = shellJob(id, { script, job: `meta {\n  note = ${JSON.stringify(id)}\n }` });
  await agent.run(source.replace('"main"', () => JSON.stringify(id)));
  const alloc = await agent.allocation(id, 'running');
  const { page, check } = await visit(`${agent.url}/ui/jobs`);
  await page.getByRole('link', { name: id, exact: true }).click();
  await page.getByRole('heading', { name: id, exact: true }).waitFor();
  await page.getByRole('region', { name: 'Meta' }).getByText(id, { exact: true }).waitFor();
  await page.getByRole('table', { name: 'Groups' }).getByRole('link', { name: id, exact: true }).click();
  await page.getByRole('region', { name: `Group ${id}`, exact: true }).waitFor();
  await page.getByRole('link', { name: 'Logs', exact: true }).first().click();
  await page.getByRole('region', { name: 'Log' }).getByText(id).waitFor();
  await page.getByRole('link', { name: 'Definition' }).click();
  await page.getByText(`# A job of the tests: ${id}`).waitFor();
  await page.goto(`${agent.url}/ui/allocations/${alloc}/app/fs/local`);
  await page.getByRole('link', { name, exact: true }).click();
  await page.getByRole('region', { name: 'Log' }).getByText(id).waitFor();
  await check();
});

test('pages are accessible and fit narrow windows', async () => {
  await shots(agent, [
    ['job-runs', '/ui/jobs/resize@default', 'image=dog.png'],
    ['dispatch', '/ui/jobs/resize@default/dispatch', (page) => page.getByLabel('image').waitFor()],
    ['runs', '/ui/runs', 'image=dog.png'],
    ['find', `/ui/evaluations/${await sharedDigit()}`, 'have an ID that starts with'],
  ]);
});
