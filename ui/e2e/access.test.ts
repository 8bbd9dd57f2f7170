import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, closeBrowser, shots, until, visit } from './agent';
import { SLEEPS, shellJob } from './jobs';
import { CLIENT, type Provider, startProvider } from './provider';

let agent: Agent;
let reader = '';
let management = '';
let provider: Provider;
beforeAll(async () => {
  agent = await Agent.start('acl {\n  enabled = true\n  token_min_expiration_ttl = "1s"\n}');
  agent.token = await until(
    'the first token',
    async () => (await agent.call<{ SecretID: string }>('PUT', '/v1/acl/bootstrap')).SecretID,
  );
  management = agent.token;
  await agent.nodeReady();
  await agent.call('PUT', '/v1/namespace/shop', { Name: 'shop' });
  await agent.run(shellJob('web', { script: SLEEPS }));
  await agent.run(shellJob('cart', { script: SLEEPS, job: 'namespace = "shop"' }));
  await agent.call('PUT', '/v1/acl/policy/shop-reader', {
    Name: 'shop-reader',
    Rules:
      'namespace "shop" {\n  policy = "read"\n  variables {\n    path "*" {\n      capabilities = ["read", "list"]\n    }\n  }\n}',
  });
  reader = (
    await agent.call<{ SecretID: string }>('PUT', '/v1/acl/token', {
      Name: 'ada',
      Type: 'client',
      Policies: ['shop-reader'],
    })
  ).SecretID;
  provider = await startProvider();
  await agent.allocation('cart', 'running', 'shop');
});
afterAll(async () => {
  await closeBrowser();
  provider.close();
  // Without it nothing would end the jobs, and their tasks would outlive the agent.
  agent.token = management;
  await agent.stop();
});

test('a wrong token is refused in words, the right one leads back to the page one came from', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs?search=ca`, {}, [/^\/v1\//]);
  await page.getByRole('main').getByRole('link', { name: 'Sign in' }).click();
  // The field waits for what is typed.
  await expect.poll(() => page.getByLabel('Token').evaluate((one) => one === document.activeElement)).toBe(true);
  await page.keyboard.type('00000000-0000-0000-0000-000000000000');
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByText('The servers do not accept this token').waitFor();
  await page.getByLabel('Token').fill(reader);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('link', { name: 'cart' }).waitFor();
  expect(page.url()).toContain('/ui/jobs?search=ca');
  await page.getByRole('link', { name: 'ada' }).waitFor();
  await check();
});

test('who has not signed in is asked to, and pages ask for nothing that would be refused', async () => {
  const { page, settled, check } = await visit(`${agent.url}/ui/runs`);
  // Without it the page itself follows events, and what it asks for is seen.
  await page.addInitScript(() => Reflect.deleteProperty(globalThis, 'SharedWorker'));
  const below = ['runs', 'services', 'activity', 'storage/volumes', 'evaluations', 'administration/namespaces'];
  for (const path of [...below, 'allocations/1234', 'jobs/run?edit=cart&namespace=shop', 'jobs/cart@shop']) {
    await page.goto(`${agent.url}/ui/${path}`);
    await page.getByRole('main').getByRole('link', { name: 'Sign in' }).waitFor();
    await page.getByRole('button', { name: 'updated every 5 s' }).waitFor();
    await settled();
  }
  await page.getByRole('link', { name: 'Overview' }).click();
  await page.getByText('To see jobs this cluster').waitFor();
  await page.keyboard.press('Control+K');
  await page.getByLabel('Search or command').fill('cart');
  await page.getByText('Nothing is called like that').waitFor();
  await page.keyboard.press('Escape');
  await page.getByRole('main').getByRole('link', { name: 'Sign in' }).click();
  await page.getByLabel('Token').fill(management);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('link', { name: 'cart', exact: true }).first().waitFor();
  await page.getByRole('button', { name: 'live' }).waitFor();
  await check();
});

test('with few rights one sees what one may, no request is refused, and a button says what it lacks', async () => {
  const { page, settled, check } = await visit(`${agent.url}/ui/jobs`, {}, [], reader);
  await page.getByRole('link', { name: 'cart' }).waitFor();
  expect(await page.getByRole('link', { name: 'web', exact: true }).count()).toBe(0);
  await page.getByRole('link', { name: 'cart' }).click();
  const stop = page.getByRole('button', { name: 'Stop' });
  await stop.waitFor();
  await expect.poll(() => stop.getAttribute('title')).toBe('Your token lacks submit-job');
  expect(await stop.getAttribute('aria-disabled')).toBe('true');
  // Playwright waits for buttons that are disabled; people press them.
  await stop.dispatchEvent('click');
  await page.getByRole('status').getByText('Your token lacks submit-job').waitFor();

  await page.keyboard.press('Control+K');
  await page.getByLabel('Search or command').fill('ca');
  await page.getByRole('option', { name: /^cart job/ }).waitFor();
  await page.keyboard.press('Escape');

  // Every page that is offered, the parts of a job, and what bookmarks of others lead to.
  const alloc = await agent.allocation('cart', 'running', 'shop');
  const linksOf = (name: string) =>
    page
      .getByRole('navigation', { name })
      .getByRole('link')
      .evaluateAll((links) => links.map((one) => one.getAttribute('href') ?? ''));
  const offered = await linksOf('Pages');
  expect(offered.join()).not.toMatch(/tokens|clients|servers|quotas|pools/);
  const below = [
    `/ui/allocations/${alloc}`,
    ...['app', 'app/logs', 'fs'].map((one) => `/ui/allocations/${alloc}/${one}`),
  ];
  const others = [
    '/ui/clients',
    '/ui/pools',
    '/ui/servers',
    '/ui/administration/tokens',
    '/ui/notifications',
    '/ui/jobs/run',
    '/ui/jobs/web@default',
  ];
  for (const path of [...offered, ...(await linksOf('Parts of the job')), ...below, ...others]) {
    await page.goto(agent.url + path);
    await page.getByRole('main').getByRole('heading').first().waitFor();
    await settled();
    expect(await page.getByRole('main').innerText()).not.toMatch(/web\.main|Permission denied/);
  }
  await page.goto(`${agent.url}/ui/clients`);
  await page.getByText('Your token may not read nodes here').waitFor();
  await page.goto(`${agent.url}/ui/jobs/cart@shop/variables`);
  const create = page.getByRole('button', { name: 'Create' }).first();
  await expect.poll(() => create.getAttribute('title')).toBe('Your token lacks write on variable nomad/jobs');
  await page.goto(`${agent.url}/ui/variables`);
  const anew = page.getByRole('button', { name: 'New variable' });
  await expect.poll(() => anew.getAttribute('title')).toBe('Your token lacks write on variables');
  await page.goto(`${agent.url}/ui/jobs/run?kind=command`);
  await page.getByRole('button', { name: /^Hello/ }).click();
  const plan = page.getByRole('button', { name: 'Plan' });
  await expect.poll(() => plan.getAttribute('title')).toBe('Your token lacks submit-job');
  await page.getByRole('textbox', { name: 'Job file' }).press('Control+Enter');
  await page.getByRole('status').getByText('Your token lacks submit-job').waitFor();
  await settled();
  await page.goto(`${agent.url}/ui/`);
  await page.getByRole('heading', { name: 'Nothing needs attention' }).waitFor();
  await check();
});

test('a sign-in that ends while somebody edits a job takes nothing along', async () => {
  const made = { Name: 'grace', Type: 'management' };
  const grace = await agent.call<{ SecretID: string; AccessorID: string }>('PUT', '/v1/acl/token', made);
  const { page, check } = await visit(`${agent.url}/ui/jobs`, {}, [/^\/v1\//], grace.SecretID);
  // The worst moment: the servers never looked at the file for this token.
  let ended = () => {};
  const end = new Promise<void>((done) => {
    ended = done;
  });
  await page.route('**/v1/jobs/parse?*', (route) => end.then(() => route.continue()));
  await page.goto(`${agent.url}/ui/jobs/run?edit=cart&namespace=shop`);
  const editor = page.getByRole('textbox', { name: 'Job file' });
  await editor.getByText('# A job of the tests: cart').click();
  await page.keyboard.press('End');
  await page.keyboard.type(' and mine');
  await agent.call('DELETE', `/v1/acl/token/${grace.AccessorID}`);
  ended();
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByRole('button', { name: 'Sign in again' }).click();
  await page.getByLabel('Token').fill(agent.token);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await editor.getByText('# A job of the tests: cart and mine').waitFor();
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText('1 unchanged').waitFor();
  await check();
});

/** What a page may ask for before it is known who asks. */
const FIRST = /^\/v1\/(acl\/.*|namespaces|jobs\/statuses)$/;

test('who comes with a token that has expired signs in beside the page; so does who has ten minutes left, with a form half filled in', async () => {
  const made = async (ExpirationTTL: string) => {
    const token = { Name: 'for a while', Type: 'management', ExpirationTTL };
    return (await agent.call<{ SecretID: string }>('PUT', '/v1/acl/token', token)).SecretID;
  };
  const old = await made('1s');
  const ask = () => fetch(`${agent.url}/v1/acl/token/self`, { headers: { 'X-Nomad-Token': old } });
  await until('the token to expire', async () => (await ask()).status === 403);
  const { page, check } = await visit(`${agent.url}/ui/jobs`, {}, [FIRST]);
  await page.evaluate((secret) => localStorage.setItem('nomadTokenSecret', secret), old);
  await page.reload();
  await page.getByRole('button', { name: 'Sign in again' }).click();
  await page.getByLabel('Token').fill(await made('5m'));
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('link', { name: 'cart' }).waitFor();

  await page.goto(`${agent.url}/ui/administration/namespaces/new`);
  await page.getByLabel('Name', { exact: true }).fill('garden');
  await page.getByText('Your sign-in ends in 5 min').waitFor();
  await page.getByRole('button', { name: 'Sign in again' }).click();
  await page.getByLabel('Token').fill(agent.token);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await expect.poll(() => page.getByText('Your sign-in ends').count()).toBe(0);
  expect(await page.getByLabel('Name', { exact: true }).inputValue()).toBe('garden');

  // Whoever signs in anew in another tab, if only for a few minutes, is not asked here any more.
  const keep = (secret: string) => page.evaluate((one) => localStorage.setItem('nomadTokenSecret', one), secret);
  await keep(await made('5m'));
  const jobs = await page.context().newPage();
  await jobs.goto(`${agent.url}/ui/jobs`);
  await jobs.getByRole('button', { name: 'Sign in again' }).click();
  await jobs.getByLabel('Token').waitFor();
  await keep(await made('5m'));
  await jobs.getByLabel('Token').waitFor({ state: 'detached' });
  await jobs.getByRole('button', { name: 'Sign in again' }).waitFor();
  await check();
});

test('a link of `nomad-lite ui -authenticate` signs in once, and leaves no token in the address', async () => {
  const { OneTimeToken } = await agent.call<{ OneTimeToken: { OneTimeSecretID: string } }>(
    'PUT',
    '/v1/acl/token/onetime',
  );
  const { page, check } = await visit(`${agent.url}/ui/jobs/web@default?ott=${OneTimeToken.OneTimeSecretID}`);
  await page.getByRole('heading', { name: 'web' }).waitFor();
  expect(page.url()).not.toContain('ott');
  await check();
});

test('a way to sign in is set up, somebody signs in with it, and is back where they came from', async () => {
  const admin = await visit(`${agent.url}/ui/administration/auth-methods`, {}, [], agent.token);
  const { page } = admin;
  await page.getByRole('link', { name: 'New method' }).click();
  await page.getByLabel('Name', { exact: true }).fill('company');
  await page.getByLabel('Address of the provider').fill(provider.url);
  await page.getByLabel('Client id').fill(CLIENT);
  await page.getByLabel('Client secret').fill('secret');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByText('Nobody can sign in with it yet').waitFor();
  await page.getByRole('button', { name: 'Add a rule' }).click();
  await page.getByLabel('Who', { exact: true }).fill('shop in list.groups');
  await page.getByLabel('Gets', { exact: true }).selectOption('policy');
  await page.getByLabel('Policy', { exact: true }).selectOption('shop-reader');
  await page.getByRole('button', { name: 'Add', exact: true }).click();
  await page.getByRole('row', { name: /shop in list.groups policy shop-reader/ }).waitFor();
  await page.getByRole('button', { name: 'Add a rule' }).click();
  await page.getByText('There are no roles yet').waitFor();
  expect(await page.getByLabel('Who', { exact: true }).inputValue()).toBe('');
  await page.getByRole('button', { name: 'Add', exact: true }).click();
  await page.getByRole('button', { name: 'Cancel' }).first().click();
  expect(await page.getByRole('row', { name: /role/ }).count()).toBe(0);
  await admin.check();

  const ada = await visit(`${agent.url}/ui/jobs?search=ca`, {}, [/^\/v1\//]);
  await ada.page.getByRole('main').getByRole('link', { name: 'Sign in' }).click();
  await ada.page.getByRole('button', { name: 'Sign in with company' }).click();
  await ada.page.getByRole('link', { name: 'I am ada' }).click();
  await ada.page.getByRole('link', { name: 'cart' }).waitFor();
  expect(ada.page.url()).toContain('/ui/jobs?search=ca');
  await ada.check();
});

test('who edits a job while the sign-in ends asks the provider in a window beside it, and goes on', async () => {
  await agent.call('PUT', '/v1/acl/policy/shop-writer', {
    Name: 'shop-writer',
    Rules: 'namespace "shop" {\n  policy = "write"\n}',
  });
  const rule = { AuthMethod: 'company', Selector: 'shop in list.groups', BindType: 'policy', BindName: 'shop-writer' };
  await agent.call('PUT', '/v1/acl/binding-rule', rule);
  const made = { Name: 'for a while', Type: 'management' };
  const old = await agent.call<{ SecretID: string; AccessorID: string }>('PUT', '/v1/acl/token', made);
  const { page, check } = await visit(`${agent.url}/ui/settings/tokens`, {}, [/^\/v1\//]);
  await page.evaluate((secret) => localStorage.setItem('nomadTokenSecret', secret), old.SecretID);
  await page.goto(`${agent.url}/ui/jobs/run?edit=cart&namespace=shop`);
  const editor = page.getByRole('textbox', { name: 'Job file' });
  await editor.getByText('# A job of the tests: cart').click();
  await page.keyboard.press('End');
  await page.keyboard.type(' and mine');
  await agent.call('DELETE', `/v1/acl/token/${old.AccessorID}`);
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByRole('button', { name: 'Sign in again' }).click();
  const [beside] = await Promise.all([
    page.waitForEvent('popup'),
    page.getByRole('button', { name: 'Sign in with company' }).click(),
  ]);
  const closed = beside.waitForEvent('close');
  await beside.getByRole('link', { name: 'I am ada' }).click();
  await closed;
  await expect.poll(() => page.getByRole('alert').getByText('Your sign-in has ended').count()).toBe(0);
  await editor.getByText('# A job of the tests: cart and mine').waitFor();
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText('1 unchanged').waitFor();
  await check();
});

test('a token is made for somebody, with its secret shown once, and taken away', async () => {
  const { page, check } = await visit(`${agent.url}/ui/administration/policies/shop-reader`, {}, [], agent.token);
  await page.getByRole('link', { name: 'Token with this policy' }).click();
  await page.getByLabel('Name', { exact: true }).fill('grace');
  expect(await page.getByLabel('shop-reader').isChecked()).toBe(true);
  await page.getByRole('button', { name: 'Create' }).click();
  await page.getByRole('heading', { name: 'Its secret' }).waitFor();
  const secret = await page.locator('main code').innerText();
  const made = agent.token;
  agent.token = secret;
  expect((await agent.call<{ Name: string }>('GET', '/v1/acl/token/self')).Name).toBe('grace');
  agent.token = made;
  await page.getByRole('link', { name: 'All tokens' }).click();
  await page.getByRole('link', { name: 'grace' }).click();
  await page.getByRole('button', { name: 'Delete' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await page.getByRole('main').getByRole('link', { name: 'Bootstrap Token' }).waitFor();
  await expect.poll(() => page.getByRole('link', { name: 'grace' }).count()).toBe(0);
  await check();
});

test('a namespace and its quota are made, and jobs are told from others by it', async () => {
  const { page, check } = await visit(`${agent.url}/ui/administration/quotas/new`, {}, [], agent.token);
  await page.getByLabel('Name', { exact: true }).fill('small');
  await page.getByLabel('Memory in MB').fill('512');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('row', { name: /small.* of 512 MB/ }).waitFor();
  await page.getByRole('link', { name: 'Namespaces' }).click();
  await page.getByRole('link', { name: 'shop', exact: true }).click();
  await page.getByLabel('Quota').selectOption('small');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('row', { name: /shop 1 small/ }).waitFor();
  await check();
});

test('an admission policy is written, and a job is refused by it', async () => {
  const { page, check } = await visit(`${agent.url}/ui/administration/sentinel-policies/new`, {}, [], agent.token);
  await page.getByLabel('Name', { exact: true }).fill('no-raw-exec');
  await page.getByLabel('Judges').selectOption('jobs');
  await page.getByLabel('When it fails, it').selectOption('refuses');
  await page
    .getByLabel('Policy', { exact: true })
    .fill('main = rule { all job.task_groups as g { all g.tasks as t { t.driver is not "raw_exec" } } }');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('row', { name: /no-raw-exec jobs refuses/ }).waitFor();
  await expect(agent.run(shellJob('refused', { script: SLEEPS }))).rejects.toThrow('no-raw-exec');
  await page.getByRole('link', { name: 'no-raw-exec' }).click();
  await page.getByRole('button', { name: 'Delete' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await page.getByText('No admission policies yet').waitFor();
  await check();
});

test('looks', async () => {
  await shots(agent, [
    ['tokens', '/ui/administration/tokens', (page) => page.getByRole('main').getByText('Bootstrap Token').waitFor()],
    ['token-new', '/ui/administration/tokens/new', 'shop-reader'],
    ['roles', '/ui/administration/roles', 'No roles yet'],
    ['policies', '/ui/administration/policies', 'shop-reader'],
    ['policy', '/ui/administration/policies/shop-reader', 'The servers check them'],
    ['auth-method', '/ui/administration/auth-methods/company', 'shop in list.groups'],
    ['namespaces', '/ui/administration/namespaces', 'small'],
    ['quotas', '/ui/administration/quotas', 'of 512 MB'],
    ['admission-policy', '/ui/administration/sentinel-policies/new', 'When it fails, it'],
    ['account', '/ui/settings/tokens', 'Signed in as'],
  ]);
  agent.token = '';
  await shots(agent, [['sign-in', '/ui/settings/tokens', (page) => page.getByLabel('Token').waitFor()]]);
});
