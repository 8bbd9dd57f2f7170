// Tests that a change reaches the object on the page, happens once, overwrites nothing unseen, and is what the page said.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import type { Job, JobSubmission } from '../src/data/types';
import { Agent, button, closeBrowser, confirm, editText, jump, until, visit } from './agent';
import { NO_PROFILE, ONCE, SLEEPS, shellJob, step } from './jobs';

let agent: Agent;
let operator = '';
const ANY = [/^\/v1\//];
const get = <T = Job>(path: string) => agent.call<T>('GET', `/v1/${path}`);
const put = <T>(path: string, body: object = {}) => agent.call<T>('PUT', `/v1/${path}`, body);
const memoryOf = async (job: string) => (await get(`job/${job}`)).TaskGroups?.[0]?.Tasks?.[0]?.Resources?.MemoryMB;
const QUICK = 'update {\n min_healthy_time = "1ms"\n health_check = "task_states"\n auto_revert = true\n }';
const service = (name: string, more = {}) =>
  shellJob(name, { script: SLEEPS, group: QUICK, task: NO_PROFILE, ...more });
const stable = (job: string) => until(`${job} to be stable`, async () => (await get(`job/${job}`)).Stable);
const plan = (page: Page) => button(page, 'Plan').click();

beforeAll(async () => {
  agent = await Agent.withAcls();
  operator = (await agent.operator()).SecretID;
  for (const name of ['api', 'gateway']) {
    await agent.run(service(name));
    await put(`var/${name}`, { Items: { owner: name } });
  }
});
afterAll(async () => {
  await closeBrowser();
  await agent.stop();
});

test('no page keeps anything of the object that it showed before', async () => {
  const allocs = {
    api: await agent.allocation('api', 'running'),
    gateway: await agent.allocation('gateway', 'running'),
  };
  const { page, check } = await visit(`${agent.url}/ui/`, {}, ANY, operator);
  const main = page.getByRole('main');
  const pages = (name: 'api' | 'gateway') => [
    `/ui/jobs/run?edit=${name}`,
    `/ui/jobs/run?copy=${name}`,
    `/ui/exec/${name}`,
    `/ui/variables/var/${name}@default?edit=yes`,
    `/ui/variables/new?path=${name}`,
    ...['', '/logs', '/versions', '/definition', '/allocations'].map((tab) => `/ui/jobs/${name}@default${tab}`),
    ...['', '/app', '/app/logs', '/fs'].map((below) => `/ui/allocations/${allocs[name]}${below}`),
  ];
  for (const [at, first] of pages('api').entries()) {
    await jump(page, first);
    const shown = await page.waitForFunction(() => {
      const one = document.querySelector('main .page:not([data-left])');
      return /api|New variable/.test(one?.textContent ?? '') && one;
    });
    await jump(page, pages('gateway')[at] ?? '');
    await expect
      .poll(() => shown.evaluate((one) => !!one && one.isConnected), { message: first, timeout: 10_000 })
      .toBe(false);
    await main.locator('.page').evaluate((one) => one.setAttribute('data-left', ''));
  }

  await jump(page, '/ui/jobs/run?edit=api');
  await main.getByText('# A job of the tests: api').waitFor();
  await jump(page, '/ui/jobs/run?edit=gateway');
  await main.getByText('# A job of the tests: gateway').waitFor();
  await jump(page, '/ui/exec/api');
  await page.locator('.xterm').waitFor();
  await jump(page, '/ui/exec/gateway');
  await page.getByRole('group', { name: 'Terminals' }).getByText(allocs.gateway.slice(0, 8)).waitFor();
  await page.locator('.xterm').click();
  await until('the shell', async () => {
    await page.keyboard.type('echo in-$NOMAD_JOB_ID\n');
    return (await page.locator('.xterm').innerText()).includes('in-gateway');
  });
  await jump(page, '/ui/variables/var/gateway@default?edit=yes');
  await page.getByLabel('Value of owner').waitFor();
  await jump(page, '/ui/variables/var/api@default?edit=yes');
  await expect.poll(() => page.getByLabel('Value of owner').inputValue()).toBe('api');
  await page.getByLabel('Value of owner').fill('changed');
  await button(page, 'Save').click();
  await button(page, 'Show owner').waitFor();
  expect([await get('var/api'), await get('var/gateway')]).toMatchObject([
    { Items: { owner: 'changed' } },
    { Items: { owner: 'gateway' } },
  ]);
  await check();
});

test('no form replaces an object that exists or has changed', async () => {
  const JWT = {
    Type: 'JWT',
    TokenLocality: 'local',
    MaxTokenTTL: '1h',
    Config: { JWKSURL: 'http://127.0.0.1:1/keys' },
  };
  const role = await put<{ ID: string }>('acl/role', { Name: 'taken', Policies: [{ Name: 'operator' }] });
  const token = await agent.operator({ ExpirationTTL: '1h' });
  const limit = { Region: 'global', RegionLimit: { MemoryMB: 64 } };
  const policy = { Scope: 'submit-job', EnforcementLevel: 'hard-mandatory', Policy: 'main = rule { true }' };
  // Each has its list, its route, its content, and a field of its form with the member that it changes.
  const kinds: [list: string, route: string, body: object, label?: string, member?: string][] = [
    ['administration/policies', 'acl/policy/taken', { Rules: 'node { policy = "read" }' }],
    ['administration/namespaces', 'namespace/taken', {}],
    ['administration/quotas', 'quota/taken', { Limits: [limit] }],
    ['administration/sentinel-policies', 'sentinel/policy/taken', policy],
    ['administration/auth-methods', 'acl/auth-method/taken', JWT, 'Session lifetime', 'MaxTokenTTL'],
    ['pools', 'node/pool/taken', {}],
    ['administration/roles', `acl/role/${role.ID}`, role],
    ['administration/tokens', `acl/token/${token.AccessorID}`, token, 'Name', 'Name'],
  ];
  const { page, check } = await visit(`${agent.url}/ui/`, {}, ANY, agent.token);
  for (const [list, route, body, label = 'Description', member = label] of kinds) {
    await put(route, { ...body, Name: 'taken' });
    const stored = await get<object>(route);
    if (!list.endsWith('tokens')) {
      await jump(page, `/ui/${list}/new`);
      await page.getByRole('heading', { name: /^New / }).waitFor();
      await page.getByLabel('Name', { exact: true }).fill('taken');
      if (list.endsWith('roles')) await page.getByLabel('operator').check();
      if (list.endsWith('methods')) {
        await page.getByLabel('Type').selectOption('JWT');
        await page.getByLabel('JWKS URL').fill('http://127.0.0.1:2/keys');
      }
      await button(page, 'Save').click();
      await page.getByRole('alert').getByText('already exists').waitFor();
      expect(await get(route)).toEqual(stored);
      await button(page, 'Cancel').click();
    }

    await jump(page, `/ui/${list}/${route.split('/').at(-1)}${list === 'pools' ? '?edit=yes' : ''}`);
    await page.getByRole('heading', { name: 'taken', exact: true }).waitFor();
    await page.getByLabel(label, { exact: true }).fill('2h0m0s');
    await put(route, { ...stored, [member]: '3h0m0s' });
    await button(page, 'Save').click();
    await page.getByRole('region', { name: 'Stored version' }).getByText('3h0m0s').waitFor();
    await button(page, 'Continue editing').click();
    await button(page, 'Save').click();
    await page.getByRole('region', { name: 'Your unsaved version' }).getByText('2h0m0s').waitFor();
    expect(await get(route)).toMatchObject({ [member]: '3h0m0s' });
    await button(page, 'Overwrite with mine').click();
    await page.getByRole('region', { name: 'Stored version' }).waitFor({ state: 'detached' });
    expect(await get(route)).toMatchObject({ [member]: '2h0m0s' });
  }

  await jump(page, '/ui/administration/tokens/new?policy=operator');
  await page.getByLabel('Name', { exact: true }).fill('twice');
  await button(page, 'Create').dblclick();
  await page.getByRole('heading', { name: 'Secret ID' }).waitFor();
  expect((await get<{ Name: string }[]>('acl/tokens')).filter((one) => one.Name === 'twice')).toHaveLength(1);
  await jump(page, '/ui/administration/auth-methods/taken');
  await button(page, 'Add a rule').click();
  await page.getByLabel('Grants', { exact: true }).selectOption('management');
  await button(page, 'Add').dblclick();
  await page.getByRole('row', { name: /all users everything/ }).waitFor();
  expect(await get('acl/binding-rules')).toHaveLength(1);
  await button(page, 'Delete').click();
  await confirm(page, 'Delete');
  await page.getByText('No sign-in methods yet').waitFor();
  expect(await get('acl/binding-rules')).toEqual([]);

  // What a role or a token refers to may have been deleted.
  await put(`acl/role/${role.ID}`, { ...role, Policies: [{ Name: 'operator' }, { Name: 'taken' }] });
  await put(`acl/token/${token.AccessorID}`, { ...token, Roles: [{ ID: role.ID }] });
  for (const [gone, left] of [
    ['policy/taken', `roles/${role.ID}`],
    [`role/${role.ID}`, `tokens/${token.AccessorID}`],
  ]) {
    await agent.call('DELETE', `/v1/acl/${gone}`);
    await page.goto(`${agent.url}/ui/administration/${left}`);
    await page.getByLabel('operator').waitFor();
    await page.getByLabel('Name', { exact: true }).fill('renamed');
    await button(page, 'Save').click();
    await page.getByRole('link', { name: 'renamed' }).waitFor();
  }
  await check();
});

test("an operator's changes of jobs happen once, and undo nothing", async () => {
  await agent.run(
    shellJob('mail', { type: 'batch', script: 'true', job: 'parameterized {\n meta_optional = ["to"]\n }' }),
  );
  await agent.run(
    shellJob('nightly', { type: 'batch', script: 'true', job: 'periodic {\n crons = ["0 0 1 1 *"]\n }' }),
  );
  const sent = { Payload: btoa('\xff\x00\xfe'), Meta: { to: 'ada' } };
  const { DispatchedJobID: first } = await put<{ DispatchedJobID: string }>('job/mail/dispatch', sent);
  const { page, check, settled } = await visit(`${agent.url}/ui/jobs/nightly@default`, {}, ANY, operator);
  await button(page, 'Run now').dblclick({ delay: 100 });
  await page.getByText('nightly was launched').waitFor();
  await jump(page, `/ui/jobs/mail@default/dispatch?like=${encodeURIComponent(first)}`);
  await page.getByText('The binary payload').waitFor();
  await button(page, 'Dispatch').dblclick();
  await page.getByText('launched by').waitFor();
  await settled();
  const [again, ...earlier] = await get<{ ID: string }[]>('job/mail/runs');
  expect([earlier.length, await get('job/nightly/runs')]).toMatchObject([1, { length: 1 }]);
  expect(await get(`job/${again?.ID}`)).toMatchObject(sent);

  // A draft remembers the version that it began with.
  await jump(page, '/ui/jobs/run?edit=api');
  await editText(page, service('api'), 'memory = 32', 'memory = 40');
  await agent.run(service('api', { memory: 48 }));
  await page.reload();
  await plan(page);
  await page.getByText('The job was changed while you were editing').waitFor();
  expect(await button(page, 'Run').count()).toBe(0);
  await stable('api');
  await put('job/api/scale', { Count: 2, Target: { Group: 'main' } });
  await button(page, 'Discard my changes').click();
  await editText(page, service('api', { memory: 48 }), 'memory = 48', 'memory = 56');
  await plan(page);
  await button(page, 'Run').click();
  await expect.poll(() => memoryOf('api')).toBe(56);
  expect((await get('job/api')).TaskGroups?.[0]?.Count).toBe(2);

  await put('job/api/versions/one/tag', { Version: 0 });
  await put('job/api/versions/two/tag', { Version: 1 });
  await jump(page, '/ui/jobs/api@default/versions');
  await button(page, 'Change tag').first().click();
  await page.getByLabel('Tag', { exact: true }).fill('one');
  await button(page, 'Save').click();
  await page.getByRole('alert').getByText('already exists').waitFor();
  const { Versions } = await get<{ Versions: Job[] }>('job/api/versions');
  expect(Versions.flatMap((one) => one.VersionTag?.Name ?? [])).toEqual(['two', 'one']);

  const registered = 'service {\n name = "shop"\n provider = "nomad"\n }';
  await put('jobs', { Job: await put('jobs/parse', { JobHCL: service('shop', { task: registered }) }) });
  await jump(page, '/ui/jobs/run?copy=shop');
  await plan(page);
  await button(page, 'Run').click();
  await page.getByRole('heading', { name: 'shop-copy', exact: true }).waitFor();
  expect((await get('job/shop-copy')).TaskGroups?.[0]?.Tasks?.[0]?.Services?.[0]?.Name).toBe('shop-copy');
  await jump(page, '/ui/jobs/run?copy=shop');
  await plan(page);
  await page.getByText('The job shop-copy already exists').waitFor();
  await check();
});

test('a Compose job keeps its pins and its other services in the editor, and deploy keeps the edit', async () => {
  const project = join(agent.directory, 'stack');
  mkdirSync(project);
  const services =
    'services:\n  web:\n    image: localhost/web:1\n    environment: [MODE=old]\n  db:\n    image: localhost/db:1\n';
  writeFileSync(join(project, 'compose.yaml'), services);
  // The node has no engine, so the test registers what deploy would, with a pin.
  const output = await agent.cli('deploy', '-output', project);
  const Source = output.slice(0, output.lastIndexOf('\n}\n') + 3);
  const job = await put<Job>('jobs/parse', { JobHCL: Source, Canonicalize: true });
  const tasksOf = (one: Job) => (one.TaskGroups ?? []).flatMap((group) => group.Tasks ?? []);
  for (const { Config } of tasksOf(job)) if (Config) Config.image += `@sha256:${'a'.repeat(64)}`;
  await put('jobs', { Job: job, Submission: { Source, Format: 'hcl2' } });
  const before = tasksOf(await get('job/stack'));

  const { page, check } = await visit(`${agent.url}/ui/jobs/run?edit=stack`, {}, ANY, operator);
  await editText(page, Source, '"old"', '"new"');
  await plan(page);
  await button(page, 'Run').click();
  await page.getByRole('heading', { name: 'stack', exact: true }).waitFor();
  const expected = before.map((one) => (one.Name === 'web' ? { ...one, Env: { ...one.Env, MODE: 'new' } } : one));
  expect(tasksOf(await get('job/stack'))).toEqual(expected);
  await expect(agent.cli('deploy', project)).rejects.toThrow('was edited in the web interface');
  expect((await get<JobSubmission>('job/stack/submission?version=1')).Source).toContain('"new"');
  await check();
});

test('each confirmation names what the servers then do', async () => {
  const { page, check } = await visit(`${agent.url}/ui/`, {}, ANY, operator);
  const runs = async (job: string, group: string) =>
    (await get<{ TaskGroup: string }[]>(`job/${job}/allocations`)).filter((one) => one.TaskGroup === group).length;
  const ended = (job: string) => until(`${job} to end`, async () => (await get(`job/${job}`)).Status === 'dead');

  const workflow = `job "etl" {\n type = "batch"\n meta {\n day = "mon"\n }\n${step('extract', 'true')}\n${step('transform', 'false', 'after = ["extract"]')}\n}`;
  await agent.run(workflow);
  await ended('etl');
  await jump(page, '/ui/jobs/run?edit=etl');
  await editText(page, workflow, '"mon"', '"tue"');
  await plan(page);
  await button(page, 'Run').waitFor();
  expect(await page.getByText('keeps the results').count()).toBe(0);
  await editText(page, workflow, '"false"', '"true"');
  await plan(page);
  await page.getByText('keeps the results of extract').waitFor();
  await button(page, 'Continue from transform').click();
  await page.getByRole('row', { name: /transform succeeded/ }).waitFor();
  expect(await runs('etl', 'extract')).toBe(1);
  await jump(page, '/ui/runs?failed=yesterday');
  await page.getByRole('row', { name: /etl failed/ }).waitFor();

  // A rollback passes over scalings, however many there are.
  await stable('gateway');
  await agent.run(service('gateway', { memory: 40 }));
  for (const Count of [2, 1, 2, 1, 2, 1]) {
    await stable('gateway');
    await put('job/gateway/scale', { Count, Target: { Group: 'main' } });
  }
  await page.keyboard.press('Control+K');
  await page.getByLabel('Search or command').fill('roll back gateway');
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'Roll gateway back to version 0?' }).waitFor();
  await confirm(page, 'Roll back');
  await expect.poll(() => memoryOf('gateway')).toBe(32);

  const single = (script: string) =>
    shellJob('single', {
      script,
      group: `${ONCE}\n${QUICK.replace('auto_revert = true', 'progress_deadline = "0s"').replace('1ms', '1s')}`,
    });
  await agent.run(single(SLEEPS));
  await stable('single');
  await agent.run(single('exit 1'));
  await jump(page, '/ui/jobs/single@default');
  await button(page.getByRole('region', { name: 'The update to version 1 failed' }), 'Roll back').click();
  await confirm(page, 'Roll back');
  await page.getByText('single: all allocations are healthy').waitFor();
  await button(page, 'More actions').click();
  await button(page, 'Retry now').click();
  await page.getByText('single has no failed allocation that can be retried').waitFor();

  await agent.run(shellJob('parent', { type: 'batch', script: 'true', job: 'parameterized {}' }));
  await jump(page, '/ui/jobs/parent@default');
  await page.getByText('has not been dispatched yet').waitFor();
  await button(page, 'More actions').click();
  await button(page, 'Retry failed children').click();
  await page.getByText('parent: 0 children will run again').waitFor();

  await agent.run(shellJob('my.shop/logs', { type: 'batch', script: SLEEPS, count: 2 }));
  await jump(page, '/ui/jobs/my.shop%2Flogs@default');
  await button(page, '2 running').waitFor();
  expect(await page.getByRole('button', { name: /^Cancel main/ }).count()).toBe(0);
  await check();
});
