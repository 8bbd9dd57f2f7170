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
  // The management token is needed to stop the jobs, whose tasks would otherwise outlive the agent.
  agent.token = management;
  await agent.stop();
});

test('an invalid token shows an error, and a valid one returns to the previous page', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs?search=ca`, {}, [/^\/v1\//]);
  await page.getByRole('main').getByRole('link', { name: 'Sign in' }).click();
  // The field has the focus.
  await expect.poll(() => page.getByLabel('Token').evaluate((one) => one === document.activeElement)).toBe(true);
  await page.keyboard.type('00000000-0000-0000-0000-000000000000');
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByText('The token was rejected').waitFor();
  await page.getByLabel('Token').fill(reader);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('link', { name: 'cart' }).waitFor();
  expect(page.url()).toContain('/ui/jobs?search=ca');
  await page.getByRole('link', { name: 'ada' }).waitFor();
  await check();
});

test('an anonymous user is asked to sign in, and pages send no request that would be denied', async () => {
  const { page, settled, check } = await visit(`${agent.url}/ui/runs`);
  // Without the shared worker, the page opens the event stream itself, so the test sees that request.
  await page.addInitScript(() => Reflect.deleteProperty(globalThis, 'SharedWorker'));
  const below = ['runs', 'services', 'activity', 'storage/volumes', 'evaluations', 'administration/namespaces'];
  for (const path of [...below, 'allocations/1234', 'jobs/run?edit=cart&namespace=shop', 'jobs/cart@shop']) {
    await page.goto(`${agent.url}/ui/${path}`);
    await page.getByRole('main').getByRole('link', { name: 'Sign in' }).waitFor();
    await page.getByRole('button', { name: 'updated every 5 s' }).waitFor();
    await settled();
  }
  await page.getByRole('link', { name: 'Overview' }).click();
  await page.getByText('You must sign in to see jobs').waitFor();
  await page.keyboard.press('Control+K');
  await page.getByLabel('Search or command').fill('cart');
  await page.getByText('No matches').waitFor();
  await page.keyboard.press('Escape');
  await page.getByRole('main').getByRole('link', { name: 'Sign in' }).click();
  await page.getByLabel('Token').fill(management);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await page.getByRole('link', { name: 'cart', exact: true }).first().waitFor();
  await page.getByRole('button', { name: 'live' }).waitFor();
  await check();
});

test('a restricted token causes no denied request, and buttons name the missing capability', async () => {
  const { page, settled, check } = await visit(`${agent.url}/ui/jobs`, {}, [], reader);
  await page.getByRole('link', { name: 'cart' }).waitFor();
  expect(await page.getByRole('link', { name: 'web', exact: true }).count()).toBe(0);
  await page.getByRole('link', { name: 'cart' }).click();
  const stop = page.getByRole('button', { name: 'Stop' });
  await stop.waitFor();
  await expect.poll(() => stop.getAttribute('title')).toBe('Your token lacks submit-job');
  expect(await stop.getAttribute('aria-disabled')).toBe('true');
  // Playwright would wait for the button to be enabled, but users can click it anyway.
  await stop.dispatchEvent('click');
  await page.getByRole('status').getByText('Your token lacks submit-job').waitFor();

  await page.keyboard.press('Control+K');
  await page.getByLabel('Search or command').fill('ca');
  await page.getByRole('option', { name: /^cart job/ }).waitFor();
  await page.keyboard.press('Escape');

  // Visit every page in the navigation, the job's tabs, and pages that a shared link could open.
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
  for (const path of [...offered, ...(await linksOf('Job sections')), ...below, ...others]) {
    await page.goto(agent.url + path);
    await page.getByRole('main').getByRole('heading').first().waitFor();
    await settled();
    expect(await page.getByRole('main').innerText()).not.toMatch(/web\.main|Permission denied/);
  }
  await page.goto(`${agent.url}/ui/clients`);
  await page.getByText('Your token cannot read nodes').waitFor();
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

test('unsaved edits to a job survive an expired session', async () => {
  const made = { Name: 'grace', Type: 'management' };
  const grace = await agent.call<{ SecretID: string; AccessorID: string }>('PUT', '/v1/acl/token', made);
  const { page, check } = await visit(`${agent.url}/ui/jobs`, {}, [/^\/v1\//], grace.SecretID);
  // The worst case is a token that is revoked before the file was first parsed.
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
  await page.getByRole('button', { name: 'Sign in again' }).click();
  await page.getByLabel('Token').fill(agent.token);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await editor.getByText('# A job of the tests: cart and mine').waitFor();
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText('1 unchanged').waitFor();
  await check();
});

/** The requests that a page may send before it has validated the token. */
const FIRST = /^\/v1\/(acl\/.*|namespaces|jobs\/statuses)$/;

test("a user whose token has expired or expires soon signs in without losing the form's input", async () => {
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
  await page.getByText('Your session expires in 5 min').waitFor();
  await page.getByRole('button', { name: 'Sign in again' }).click();
  await page.getByLabel('Token').fill(agent.token);
  await page.getByRole('button', { name: 'Sign in' }).click();
  await expect.poll(() => page.getByText('Your session expires').count()).toBe(0);
  expect(await page.getByLabel('Name', { exact: true }).inputValue()).toBe('garden');

  // Signing in from another tab closes the form in this one, even with a short-lived token.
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

test('a link from `nomad-lite ui -authenticate` signs in and removes the token from the URL', async () => {
  const { OneTimeToken } = await agent.call<{ OneTimeToken: { OneTimeSecretID: string } }>(
    'PUT',
    '/v1/acl/token/onetime',
  );
  const { page, check } = await visit(`${agent.url}/ui/jobs/web@default?ott=${OneTimeToken.OneTimeSecretID}`);
  await page.getByRole('heading', { name: 'web' }).waitFor();
  expect(page.url()).not.toContain('ott');
  await check();
});

test('a user signs in with a new OIDC method and returns to the previous page', async () => {
  const admin = await visit(`${agent.url}/ui/administration/auth-methods`, {}, [], agent.token);
  const { page } = admin;
  await page.getByRole('link', { name: 'New method' }).click();
  await page.getByLabel('Name', { exact: true }).fill('company');
  await page.getByLabel('Discovery URL').fill(provider.url);
  await page.getByLabel('Client ID').fill(CLIENT);
  await page.getByLabel('Client secret').fill('secret');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByText('Users cannot sign in with this method yet').waitFor();
  await page.getByRole('button', { name: 'Add a rule' }).click();
  await page.getByLabel('Selector', { exact: true }).fill('shop in list.groups');
  await page.getByLabel('Grants', { exact: true }).selectOption('policy');
  await page.getByLabel('Policy', { exact: true }).selectOption('shop-reader');
  await page.getByRole('button', { name: 'Add', exact: true }).click();
  await page.getByRole('row', { name: /shop in list.groups policy shop-reader/ }).waitFor();
  await page.getByRole('button', { name: 'Add a rule' }).click();
  await page.getByText('There are no roles yet').waitFor();
  expect(await page.getByLabel('Selector', { exact: true }).inputValue()).toBe('');
  await page.getByRole('button', { name: 'Add', exact: true }).click();
  await page.getByRole('button', { name: 'Cancel' }).first().click();
  expect(await page.getByRole('row', { name: /role/ }).count()).toBe(0);
  await admin.check();

  const ada = await visit(`${agent.url}/ui/jobs?search=ca`, {}, [/^\/v1\//]);
  await ada.page.getByRole('main').getByRole('link', { name: 'Sign in' }).click();
  await ada.page.getByRole('button', { name: 'Sign in with company' }).click();
  await ada.page.getByRole('link', { name: 'Refuse' }).click();
  await ada.page.getByText('refused the sign-in: access_denied: not an employee').waitFor();
  await ada.page.getByRole('button', { name: 'Sign in with company' }).click();
  await ada.page.getByRole('link', { name: 'I am ada' }).click();
  await ada.page.getByRole('link', { name: 'cart' }).waitFor();
  expect(ada.page.url()).toContain('/ui/jobs?search=ca');
  await ada.check();
});

test('an OIDC sign-in opens in a popup if the session expires while a job is being edited', async () => {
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
  await page.getByRole('button', { name: 'Sign in again' }).click();
  const [beside] = await Promise.all([
    page.waitForEvent('popup'),
    page.getByRole('button', { name: 'Sign in with company' }).click(),
  ]);
  const closed = beside.waitForEvent('close');
  // The popup learns that the old token is invalid before it has loaded the page that completes the sign-in.
  await beside.route('**/assets/settings*.js', (route) => setTimeout(() => route.continue(), 1000));
  await beside.getByRole('link', { name: 'I am ada' }).click();
  await closed;
  await expect.poll(() => page.getByRole('alert').getByText('Your session has expired').count()).toBe(0);
  await editor.getByText('# A job of the tests: cart and mine').waitFor();
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText('1 unchanged').waitFor();
  await check();
});

test('a token is created, shows its secret once, and is deleted', async () => {
  const { page, check } = await visit(`${agent.url}/ui/administration/policies/shop-reader`, {}, [], agent.token);
  await page.getByRole('link', { name: 'Token with this policy' }).click();
  await page.getByLabel('Name', { exact: true }).fill('grace');
  expect(await page.getByLabel('shop-reader').isChecked()).toBe(true);
  await page.getByRole('button', { name: 'Create' }).click();
  await page.getByRole('heading', { name: 'Secret ID' }).waitFor();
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

test('a quota is created and assigned to a namespace', async () => {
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

test('a new admission policy rejects a job', async () => {
  const { page, check } = await visit(`${agent.url}/ui/administration/sentinel-policies/new`, {}, [], agent.token);
  await page.getByLabel('Name', { exact: true }).fill('no-raw-exec');
  await page.getByLabel('Scope').selectOption('jobs');
  await page.getByLabel('Enforcement').selectOption('rejects');
  await page
    .getByLabel('Policy', { exact: true })
    .fill('main = rule { all job.task_groups as g { all g.tasks as t { t.driver is not "raw_exec" } } }');
  await page.getByRole('button', { name: 'Save' }).click();
  await page.getByRole('row', { name: /no-raw-exec jobs rejects/ }).waitFor();
  await expect(agent.run(shellJob('refused', { script: SLEEPS }))).rejects.toThrow('no-raw-exec');
  await page.getByRole('link', { name: 'no-raw-exec' }).click();
  await page.getByRole('button', { name: 'Delete' }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Delete' }).click();
  await page.getByText('No admission policies yet').waitFor();
  await check();
});

test('pages are accessible and fit narrow windows', async () => {
  await shots(agent, [
    ['tokens', '/ui/administration/tokens', (page) => page.getByRole('main').getByText('Bootstrap Token').waitFor()],
    ['token-new', '/ui/administration/tokens/new', 'shop-reader'],
    ['roles', '/ui/administration/roles', 'No roles yet'],
    ['policies', '/ui/administration/policies', 'shop-reader'],
    ['policy', '/ui/administration/policies/shop-reader', 'The rules are validated'],
    ['auth-method', '/ui/administration/auth-methods/company', 'shop in list.groups'],
    ['namespaces', '/ui/administration/namespaces', 'small'],
    ['quotas', '/ui/administration/quotas', 'of 512 MB'],
    ['admission-policy', '/ui/administration/sentinel-policies/new', 'Enforcement'],
    ['account', '/ui/settings/tokens', 'Signed in as'],
  ]);
  agent.token = '';
  await shots(agent, [['sign-in', '/ui/settings/tokens', (page) => page.getByLabel('Token').waitFor()]]);
});
