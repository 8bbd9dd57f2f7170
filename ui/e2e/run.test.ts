import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, closeBrowser, SHOTS, shots, tabTo, until, visit } from './agent';
import { NO_PROFILE, SLEEPS, shellJob } from './jobs';

// HOME is overridden because the user's .bashrc could slow down terminals.
const WEB = shellJob('web', { script: SLEEPS, task: NO_PROFILE });
const HTML = '<img src=x onerror=alert(1)>';
const WRITER = shellJob('writer', {
  script: `cd $NOMAD_TASK_DIR; echo '${HTML}' > page.html; while true; do date +"tick %N" >> grows.txt; sleep 0.2; done`,
});

const BUSYBOX = ['/usr/bin/busybox', '/bin/busybox'].find(existsSync);
/** A job whose root file system contains only sh, which a prestart task copies there. */
const ONLY_SH = `job "tiny" {
  group "main" {
    task "fill" {
      driver = "raw_exec"
      lifecycle {
        hook = "prestart"
      }
      config {
        command = "/bin/sh"
        args    = ["-c", "mkdir -p ../app/local/root/bin && cp ${BUSYBOX} ../app/local/root/bin/sh"]
      }
    }
    task "app" {
      driver = "exec"
      config {
        image   = "local/root"
        command = "/bin/sh"
        args    = ["-c", "while true; do sleep 1000; done"]
      }
      resources {
        cpu    = 20
        memory = 32
      }
    }
  }
}
`;

let agent: Agent;
beforeAll(async () => {
  agent = await Agent.start();
  await agent.nodeReady();
  await agent.run(WEB);
  await agent.run(WRITER);
  await agent.allocation('web', 'running');
  await agent.allocation('writer', 'running');
});
afterAll(async () => {
  await closeBrowser();
  await agent.stop();
});

test('the editor marks a typo and suggests a name, and the corrected job is planned and run', async () => {
  // Agents without diagnostics support respond with an HTTP error.
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`, {}, [/\/v1\/jobs\/parse$/]);
  await page.getByRole('button', { name: /^Hello/ }).click();
  const editor = page.getByRole('textbox', { name: 'Job file' });
  await editor.getByText('job "hello"').waitFor();
  await page.getByRole('button', { name: 'Plan' }).waitFor();
  await editor.getByText('group "').click();
  await page.keyboard.press('End');
  await page.keyboard.type('\nshutdown_d');
  await page.locator('.cm-tooltip-autocomplete').getByRole('option', { name: 'shutdown_delay' }).waitFor();
  for (let i = 0; i < 'shutdown_d'.length; ++i) await page.keyboard.press('Backspace');
  await page.keyboard.type('cuont');
  const findings = page.getByRole('list', { name: 'Diagnostics' });
  await findings.getByText('required').first().waitFor();
  // No name has this prefix, so Enter must not accept a completion.
  expect(await page.locator('.cm-tooltip-autocomplete').count()).toBe(0);
  await page.keyboard.type(' = 3');
  await findings.getByText(/Did you mean "count"\?/).waitFor();
  await editor.locator('.cm-lintRange-error').getByText('cuont').waitFor();
  expect(await page.getByRole('button', { name: 'Run', exact: true }).count()).toBe(0);
  for (let i = 0; i < 'cuont = 3'.length; ++i) await page.keyboard.press('Backspace');

  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByRole('list', { name: 'Effect' }).getByText('1 to start').waitFor();
  // A user may keep typing after the editor lost the focus. On other pages, these keys open the overview.
  await page.keyboard.type('go');
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await page.getByRole('heading', { name: 'hello' }).waitFor();
  await page.getByText('finished').first().waitFor();
  await check();
});

test('a renamed copy of the web service template becomes healthy', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`);
  await page.getByRole('button', { name: /^Web service/ }).click();
  const editor = page.getByRole('textbox', { name: 'Job file' });
  const name = editor.locator('.cm-line', { hasText: 'job "web"' }).getByText('"web"');
  const taken = page.getByText('exists in namespace');
  await taken.waitFor();
  await name.dblclick();
  await page.keyboard.type('shop-front');
  // The messages change while the button is held down, which must not move it.
  await page.getByRole('button', { name: 'Plan' }).hover();
  await page.mouse.down();
  await taken.waitFor({ state: 'detached' });
  await page.mouse.up();
  await page.getByRole('list', { name: 'Effect' }).getByText('3 to start').waitFor();
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await page.getByRole('heading', { name: 'shop-front', exact: true }).waitFor();
  await page.getByText('3 running').waitFor();
  await page.getByText('shop-front: all allocations are healthy').waitFor();
  // The rows are sorted by instance, which is not a column.
  const allocations = page.getByRole('table', { name: 'Running allocations' });
  await allocations.getByRole('columnheader', { name: 'Allocation' }).waitFor();
  expect(await allocations.locator('[aria-sort]').count()).toBe(0);
  const opened = page.waitForEvent('popup');
  await page.getByTitle('Open port http').first().click();
  await (await opened).getByText('Directory listing for /').first().waitFor();
  await check();
});

test('the Hello template uses exec unless the nodes have only raw_exec', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`);
  const hello = async (driver: string) => {
    await page.getByRole('button', { name: 'Templates' }).click();
    await page.getByRole('group', { name: 'Start from a template' }).getByText('Hello').click();
    return page.getByRole('textbox', { name: 'Job file' }).getByText(`"${driver}"`).isVisible();
  };
  await expect.poll(() => hello('exec')).toBe(true);
  const trial = [{ Drivers: { raw_exec: { Healthy: true } } }];
  await page.route('**/v1/nodes?*', (route) => route.fulfill({ json: trial }));
  await page.reload();
  await expect.poll(() => hello('raw_exec')).toBe(true);
  await check();
});

/** Loads a job file through "Open file". */
const openFile = (page: Page, text: string) =>
  page
    .locator('input[type=file]')
    .setInputFiles({ name: 'job.hcl', mimeType: 'text/plain', buffer: Buffer.from(text) });

test('Plan includes input that was typed just before the click', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`);
  const job = shellJob('counted', { script: SLEEPS }).replace('count = 1', 'count = var.copies');
  await openFile(page, `variable "copies" {\n  default = 1\n}\n${job}`);
  await page.getByText('Variable values').click();
  await page.getByRole('button', { name: 'Plan' }).waitFor();
  // Type and click before the page can render again.
  await page.evaluate(() => {
    const values = document.querySelector('textarea[aria-label="Variable values"]') as HTMLTextAreaElement;
    values.value = 'copies = 4';
    values.dispatchEvent(new Event('input', { bubbles: true }));
    [...document.querySelectorAll('button')].find((one) => one.textContent === 'Plan')?.click();
  });
  await page.getByRole('list', { name: 'Effect' }).getByText('4 to start').waitFor();
  await page.getByRole('button', { name: 'Run', exact: true }).waitFor();
  await check();
});

test('a late response for older input does not replace newer diagnostics', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`);
  await openFile(page, shellJob('late-answer', { script: SLEEPS }));
  await page.getByRole('button', { name: 'Plan' }).waitFor();
  let release = () => {};
  const held = new Promise<void>((done) => {
    release = done;
  });
  // Also delay the page's automatic parse request, because either request may come first.
  await page.route('**/v1/jobs/parse*', async (route) => {
    if (route.request().postData()?.includes('late-answer')) await held;
    await route.continue();
  });
  await page.getByRole('button', { name: 'Plan' }).click();
  await openFile(page, 'job "newer" {\n  cuont = 3\n}\n');
  const findings = page.getByRole('list', { name: 'Diagnostics' });
  await findings.getByText(/cuont/).first().waitFor();
  const late = page.waitForResponse((one) => !!one.request().postData()?.includes('late-answer'));
  release();
  await (await late).finished();
  // Wait until the page has rendered the response.
  await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done))));
  await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done))));
  expect(await findings.getByText(/cuont/).count()).toBeGreaterThan(0);
  await check();
});

test("a blocked job's notice covers no content, and closes when the job is no longer blocked", async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`);
  await openFile(page, shellJob('too-large', { script: SLEEPS, memory: 10_000_000 }));
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  const notice = page.getByRole('status').getByText('too-large: 1 node without enough memory');
  await notice.waitFor();
  // Open a log without reloading the page.
  await page.keyboard.press('Control+k');
  await page.getByRole('combobox').fill('logs web');
  await page.getByRole('option', { name: /Logs of web/ }).click();
  const log = page.getByRole('region', { name: 'Log' });
  await log.getByText('ready').waitFor();
  for (const width of [1280, 800, 320]) {
    await page.setViewportSize({ width, height: 700 });
    // Full-height elements shrink, and other content can be scrolled above the notices.
    await expect
      .poll(() =>
        page.evaluate(() => {
          scrollTo(0, document.documentElement.scrollHeight);
          const top = document.querySelector('.notices')?.getBoundingClientRect().top ?? 0;
          const parts = [...document.querySelectorAll('main .log-box, main button, main a, nav a')];
          return parts.filter((one) => one.getBoundingClientRect().bottom > top).map((one) => one.textContent);
        }),
      )
      .toEqual([]);
    expect(await notice.isVisible()).toBe(true);
    if (process.env.UI_SHOTS) await page.screenshot({ path: join(SHOTS, `notice-${width}.png`) });
  }
  await agent.call('DELETE', '/v1/job/too-large');
  await notice.waitFor({ state: 'detached' });
  await check();
});

test('a job is planned and run without a mouse', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`, {}, [/\/v1\/jobs\/parse$/]);
  await page.getByRole('button', { name: /^Hello/ }).waitFor();
  await tabTo(page, /^Hello/);
  await page.keyboard.press('Enter');
  const editor = page.getByRole('textbox', { name: 'Job file' });
  await editor.getByText('job "hello"').waitFor();
  // The button disappears, so the focus moves to the editor.
  await expect.poll(() => editor.evaluate((node) => node === document.activeElement)).toBe(true);
  await page.getByRole('button', { name: 'Plan' }).waitFor();
  await tabTo(page, /^Plan/);
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: 'Run', exact: true }).waitFor();
  await expect.poll(() => page.evaluate(() => document.activeElement?.textContent)).toMatch(/^Runapplies/);
  await tabTo(page, /^Run$/);
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'hello' }).waitFor();
  await check();
});

test('a job is planned, stopped, and started again with its original source', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/web@default`);
  await page.getByRole('link', { name: 'Edit' }).click();
  const editor = page.getByRole('textbox', { name: 'Job file' });
  await editor.getByText('# A job of the tests: web').waitFor();
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText('1 unchanged').waitFor();
  await page.getByText('No differences.').waitFor();

  await page.goto(`${agent.url}/ui/jobs/web@default`);
  await page.getByRole('button', { name: 'Stop', exact: true }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Stop' }).click();
  await page.getByRole('button', { name: 'Start', exact: true }).waitFor();
  await page.reload();
  await page.getByRole('button', { name: 'Start', exact: true }).click();
  await until('the job to run again', async () => !(await agent.call<{ Stop: boolean }>('GET', '/v1/job/web')).Stop);
  const { Version } = await agent.call<{ Version: number }>('GET', '/v1/job/web');
  const kept = await agent.call<{ Source: string }>('GET', `/v1/job/web/submission?version=${Version}`);
  expect(kept.Source).toBe(WEB);
  // A stop replaces the pending notice of a start, and vice versa.
  const notice = page.getByRole('status');
  await notice.getByText('Starting web: waiting until').waitFor();
  await page.getByRole('button', { name: 'Stop', exact: true }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Stop' }).click();
  await notice.getByText('web was stopped').waitFor();
  await page.getByRole('button', { name: 'Start', exact: true }).click();
  await notice.getByText('web: all allocations are healthy').waitFor();
  await page.getByRole('button', { name: 'Stop', exact: true }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Stop' }).click();
  await notice.getByText('web was stopped').waitFor();
  await page.getByRole('button', { name: 'Start', exact: true }).click();
  await notice.getByText('Starting web').waitFor();
  await page.getByRole('link', { name: 'Definition' }).click();
  await page.getByText('# A job of the tests: web').waitFor();
  // Reverting to a stopped version would stop the job.
  await page.getByRole('link', { name: 'Versions' }).click();
  const stopped = page.getByRole('listitem').filter({ has: page.getByText('stopped', { exact: true }) });
  await stopped.first().getByText('Edit as a new version').waitFor();
  expect(await stopped.getByRole('button', { name: 'Revert to this' }).count()).toBe(0);
  await page.getByRole('button', { name: 'Revert to this' }).first().waitFor();
  await check();
});

test('the editor loads the current version with the variable values from the command line', async () => {
  const source = `variable "word" {}\n${shellJob('given', { type: 'batch', script: 'echo VAR' })}`.replace(
    'VAR',
    '${var.word}',
  );
  const run = async (word: string) => {
    const body = { JobHCL: source, Variables: `word = "${word}"`, Canonicalize: true };
    await agent.call('PUT', '/v1/jobs', {
      Job: await agent.call('PUT', '/v1/jobs/parse', body),
      Submission: { Source: source, Format: 'hcl2', VariableFlags: { word } },
    });
  };
  await run('salut');
  const { page, check } = await visit(`${agent.url}/ui/jobs/given`);
  const edit = async () => {
    await page.getByRole('link', { name: 'Edit' }).click();
    await page.getByRole('textbox', { name: 'Job file' }).getByText('A job of the tests').waitFor();
    await page.getByRole('button', { name: 'Plan' }).click();
    await page.getByText('No differences.').waitFor();
  };
  await edit();
  await page.goBack();
  await run('ciao');
  await page.getByText('version 1').waitFor();
  await edit();
  await check();
});

test('a terminal opens the available shell and shows its exit code', async () => {
  const alloc = await agent.allocation('web', 'running');
  const { page, check } = await visit(`${agent.url}/ui/exec/web/main/app?namespace=default&allocation=${alloc}`);
  const terminal = page.locator('.xterm-rows');
  await terminal.getByText(/[#$]/).first().waitFor();
  await page.keyboard.type('echo "ü $((6 * 7))"\n');
  await terminal.getByText('ü 42').waitFor();
  // The program sees the terminal's size, including changes.
  const width = async () => {
    await page.keyboard.type('clear; stty size\n');
    return Number(
      (
        await terminal
          .getByText(/^\d+ \d+\s*$/)
          .last()
          .innerText()
      ).split(' ')[1],
    );
  };
  const wide = await width();
  await page.setViewportSize({ width: 800, height: 700 });
  await expect.poll(width).toBeLessThan(wide);
  await page.keyboard.type('exit 3\n');
  await page.getByText('Exited with code 3').waitFor();
  await check();
});

test.skipIf(!BUSYBOX || process.getuid?.() !== 0)('copy and paste work in a container that has only sh', async () => {
  await agent.run(ONLY_SH);
  await agent.allocation('tiny', 'running');
  // Browsers provide no clipboard API to pages served over plain HTTP.
  const { page, check } = await visit(`${agent.url}/ui/`);
  await page.addInitScript(() => Object.defineProperty(navigator, 'clipboard', { value: undefined }));
  await page.goto(`${agent.url}/ui/jobs/tiny@default`);
  await page.getByRole('link', { name: 'Terminal' }).click();
  await page.getByRole('button', { name: /^app / }).first().click();
  const terminal = page.locator('.exec-panel:not([hidden]) .xterm-rows');
  await terminal.getByText(/[#$]/).first().waitFor();
  await page.keyboard.type('echo word$((6 * 7))\n');
  const word = terminal.getByText('word42', { exact: true });
  await word.waitFor();
  const { x, y } = (await word.boundingBox()) as { x: number; y: number };
  await page.mouse.dblclick(x + 5, y + 5);
  await page.keyboard.press('Control+c');
  await page.keyboard.type('echo pasted: ');
  await page.keyboard.press('Control+v');
  await page.keyboard.press('Enter');
  await terminal.getByText('pasted: word42', { exact: true }).waitFor();
  await check();
});

test('a file that grows is read like a log; HTML is shown as text', async () => {
  const alloc = await agent.allocation('writer', 'running');
  const { page, check } = await visit(`${agent.url}/ui/allocations/${alloc}/app/fs/local`, {}, [/\/fs\/stat\//]);
  await page.getByRole('link', { name: 'grows.txt' }).click();
  await page.getByRole('region', { name: 'Log' }).getByText('tick').last().waitFor();
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Save' }).click(),
  ]);
  expect(readFileSync(await download.path(), 'utf8')).toMatch(/^tick \d+\n/);
  await page.getByRole('link', { name: 'local' }).click();
  await page.getByRole('link', { name: 'page.html' }).click();
  await page.getByText(HTML).waitFor();
  // No token can read secrets, so the page must not offer to sign in.
  await page.goto(`${agent.url}/ui/allocations/${alloc}/app/fs`);
  await page.getByRole('link', { name: 'secrets' }).click();
  await page.getByRole('alert').getByText('Reading secret file prohibited').waitFor();
  expect(await page.getByRole('link', { name: 'Sign in' }).count()).toBe(0);
  await check();
});

test('pages are accessible and fit narrow windows', async () => {
  const alloc = await agent.allocation('writer', 'running');
  const planned = async (page: Page) => {
    await page.getByRole('button', { name: 'Plan' }).click();
    await page.getByRole('button', { name: 'Run', exact: true }).waitFor();
  };
  await shots(agent, [
    ['run', '/ui/jobs/run', 'Start from a template'],
    ['edit', '/ui/jobs/run?edit=web&namespace=default', planned],
    ['job', '/ui/jobs/web@default', '1 running'],
    ['definition', '/ui/jobs/web@default/definition', '# A job of the tests'],
    ['files', `/ui/allocations/${alloc}/app/fs/local`, 'page.html'],
    [
      'terminal',
      '/ui/exec/web?namespace=default',
      (page) => page.locator('.xterm-rows').getByText(/[#$]/).first().waitFor(),
    ],
  ]);
});

test('pages show the age of their data during an agent crash, and recover automatically', async () => {
  const edit = `${agent.url}/ui/jobs/run?edit=web&namespace=default`;
  const { page, check } = await visit(edit, {}, [/^\/v1\//]);
  const editor = page.getByRole('textbox', { name: 'Job file' });
  await editor.getByText('# A job of the tests: web').click();
  await page.keyboard.press('End');
  const jobs = await page.context().newPage();
  await jobs.goto(`${agent.url}/ui/jobs`);
  await jobs.getByRole('link', { name: 'web', exact: true }).waitFor();
  await jobs.getByText('live', { exact: true }).waitFor();

  await agent.crash();
  await page.keyboard.type(' and mine');
  await jobs.getByText(/As of \d+ seconds? ago/).waitFor();
  await jobs.getByRole('link', { name: 'web', exact: true }).waitFor();
  await agent.startAgain();
  await jobs.getByText('live', { exact: true }).waitFor();
  await agent.run(shellJob('late', { script: SLEEPS }));
  await jobs.getByRole('link', { name: 'late', exact: true }).waitFor();

  await editor.getByText('# A job of the tests: web and mine').waitFor();
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText('1 unchanged').waitFor();
  await check();
});
