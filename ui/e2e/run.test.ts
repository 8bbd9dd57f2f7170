import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Page } from 'playwright-core';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, closeBrowser, SHOTS, shots, tabTo, until, visit } from './agent';
import { SLEEPS, shellJob } from './jobs';

// Terminals begin at once: what people have in their own .bashrc may take long.
const WEB = shellJob('web', { script: SLEEPS, task: 'env {\n HOME = "/"\n }' });
const HTML = '<img src=x onerror=alert(1)>';
const WRITER = shellJob('writer', {
  script: `cd $NOMAD_TASK_DIR; echo '${HTML}' > page.html; while true; do date +"tick %N" >> grows.txt; sleep 0.2; done`,
});

const BUSYBOX = ['/usr/bin/busybox', '/bin/busybox'].find(existsSync);
/** Its root has no other file: a first task puts it there. */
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

test('a mistake is marked at its place with the right name; then the job is planned and run', async () => {
  // Findings come as refusals from agents that know no diagnostics.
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
  const findings = page.getByRole('list', { name: 'Findings' });
  await findings.getByText('required').first().waitFor();
  // No name begins so: Enter must not put another in its place.
  expect(await page.locator('.cm-tooltip-autocomplete').count()).toBe(0);
  await page.keyboard.type(' = 3');
  await findings.getByText(/Did you mean "count"\?/).waitFor();
  await editor.locator('.cm-lintRange-error').getByText('cuont').waitFor();
  expect(await page.getByRole('button', { name: 'Run', exact: true }).count()).toBe(0);
  for (let i = 0; i < 'cuont = 3'.length; ++i) await page.keyboard.press('Backspace');

  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByRole('list', { name: 'Effect' }).getByText('1 to start').waitFor();
  // Who goes on writing has not seen that the focus left the text: these keys lead to Overview elsewhere.
  await page.keyboard.type('go');
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await page.getByRole('heading', { name: 'hello' }).waitFor();
  await page.getByText('finished').first().waitFor();
  await check();
});

test('a web service from its template, under another name, turns healthy while one looks', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`);
  await page.getByRole('button', { name: /^Web service/ }).click();
  const editor = page.getByRole('textbox', { name: 'Job file' });
  const name = editor.locator('.cm-line', { hasText: 'job "web"' }).getByText('"web"');
  const taken = page.getByText('exists in namespace');
  await taken.waitFor();
  await name.dblclick();
  await page.keyboard.type('shop-front');
  // What is said of the text changes while the button is pressed: it must not move away.
  await page.getByRole('button', { name: 'Plan' }).hover();
  await page.mouse.down();
  await taken.waitFor({ state: 'detached' });
  await page.mouse.up();
  await page.getByRole('list', { name: 'Effect' }).getByText('3 to start').waitFor();
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await page.getByRole('heading', { name: 'shop-front', exact: true }).waitFor();
  await page.getByText('3 running').waitFor();
  await page.getByText('shop-front: all allocations are healthy').waitFor();
  // They stand by their instances, which no column shows.
  const allocations = page.getByRole('table', { name: 'Running allocations' });
  await allocations.getByRole('columnheader', { name: 'Allocation' }).waitFor();
  expect(await allocations.locator('[aria-sort]').count()).toBe(0);
  const opened = page.waitForEvent('popup');
  await page.getByTitle('Open port http').first().click();
  await (await opened).getByText('Directory listing for /').first().waitFor();
  await check();
});

test('Hello runs isolated, as an installed agent wants it, unless nodes offer only raw_exec', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`);
  const hello = async (driver: string) => {
    await page.getByRole('button', { name: 'Templates' }).click();
    await page.getByRole('group', { name: 'Begin with a template' }).getByText('Hello').click();
    return page.getByRole('textbox', { name: 'Job file' }).getByText(`"${driver}"`).isVisible();
  };
  await expect.poll(() => hello('exec')).toBe(true);
  const trial = [{ Drivers: { raw_exec: { Healthy: true } } }];
  await page.route('**/v1/nodes?*', (route) => route.fulfill({ json: trial }));
  await page.reload();
  await expect.poll(() => hello('raw_exec')).toBe(true);
  await check();
});

/** As with "Open file". */
const openFile = (page: Page, text: string) =>
  page
    .locator('input[type=file]')
    .setInputFiles({ name: 'job.hcl', mimeType: 'text/plain', buffer: Buffer.from(text) });

test('who types and presses Plan at once plans all that was typed', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`);
  const job = shellJob('counted', { script: SLEEPS }).replace('count = 1', 'count = var.copies');
  await openFile(page, `variable "copies" {\n  default = 1\n}\n${job}`);
  await page.getByText('Values of variables').click();
  await page.getByRole('button', { name: 'Plan' }).waitFor();
  // Both before the page can be drawn again.
  await page.evaluate(() => {
    const values = document.querySelector('textarea[aria-label="Values of variables"]') as HTMLTextAreaElement;
    values.value = 'copies = 4';
    values.dispatchEvent(new Event('input', { bubbles: true }));
    [...document.querySelectorAll('button')].find((one) => one.textContent === 'Plan')?.click();
  });
  await page.getByRole('list', { name: 'Effect' }).getByText('4 to start').waitFor();
  await page.getByRole('button', { name: 'Run', exact: true }).waitFor();
  await check();
});

test('what the servers say late of an older text does not replace what they say of the newer one', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`);
  await openFile(page, shellJob('late-answer', { script: SLEEPS }));
  await page.getByRole('button', { name: 'Plan' }).waitFor();
  let release = () => {};
  const held = new Promise<void>((done) => {
    release = done;
  });
  // Also the question that the page asks by itself: whichever comes first.
  await page.route('**/v1/jobs/parse*', async (route) => {
    if (route.request().postData()?.includes('late-answer')) await held;
    await route.continue();
  });
  await page.getByRole('button', { name: 'Plan' }).click();
  await openFile(page, 'job "newer" {\n  cuont = 3\n}\n');
  const findings = page.getByRole('list', { name: 'Findings' });
  await findings.getByText(/cuont/).first().waitFor();
  const late = page.waitForResponse((one) => !!one.request().postData()?.includes('late-answer'));
  release();
  await (await late).finished();
  // The page has drawn whatever it makes of the answer.
  await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done))));
  await page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done))));
  expect(await findings.getByText(/cuont/).count()).toBeGreaterThan(0);
  await check();
});

test('the notice of a job that waits covers nothing, and goes when the job waits no longer', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run`);
  await openFile(page, shellJob('too-large', { script: SLEEPS, memory: 10_000_000 }));
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  const notice = page.getByRole('status').getByText('too-large: 1 node without enough memory');
  await notice.waitFor();
  // To a log, without loading the page again.
  await page.keyboard.press('Control+k');
  await page.getByRole('combobox').fill('logs web');
  await page.getByRole('option', { name: /Logs of web/ }).click();
  const log = page.getByRole('region', { name: 'Log' });
  await log.getByText('ready').waitFor();
  for (const width of [1280, 800, 320]) {
    await page.setViewportSize({ width, height: 700 });
    // Whatever is as high as the window leaves room; the rest can be scrolled above the notices.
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
  // What was pressed is gone: the focus goes on to what it has brought.
  await expect.poll(() => editor.evaluate((node) => node === document.activeElement)).toBe(true);
  await page.getByRole('button', { name: 'Plan' }).waitFor();
  await tabTo(page, /^Plan/);
  await page.keyboard.press('Enter');
  await page.getByRole('button', { name: 'Run', exact: true }).waitFor();
  await expect.poll(() => page.evaluate(() => document.activeElement?.textContent)).toMatch(/^Runexactly/);
  await tabTo(page, /^Run$/);
  await page.keyboard.press('Enter');
  await page.getByRole('heading', { name: 'hello' }).waitFor();
  await check();
});

test('a job is edited: the plan shows the difference, and the one before comes back unchanged after a stop', async () => {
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
  // What the start still waits for is of no interest after a stop, and the other way round.
  const notice = page.getByRole('status');
  await notice.getByText('Starting web: waiting until').waitFor();
  await page.getByRole('button', { name: 'Stop', exact: true }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Stop' }).click();
  await notice.getByText('web is stopped').waitFor();
  await page.getByRole('button', { name: 'Start', exact: true }).click();
  await notice.getByText('web: all allocations are healthy').waitFor();
  await page.getByRole('button', { name: 'Stop', exact: true }).click();
  await page.getByRole('dialog').getByRole('button', { name: 'Stop' }).click();
  await notice.getByText('web is stopped').waitFor();
  await page.getByRole('button', { name: 'Start', exact: true }).click();
  await notice.getByText('Starting web').waitFor();
  await page.getByRole('link', { name: 'Definition' }).click();
  await page.getByText('# A job of the tests: web').waitFor();
  // To go back to a version that stopped the job would stop it.
  await page.getByRole('link', { name: 'Versions' }).click();
  const stopped = page.getByRole('listitem').filter({ has: page.getByText('stopped', { exact: true }) });
  await stopped.first().getByText('Edit as a new version').waitFor();
  expect(await stopped.getByRole('button', { name: 'Revert to this' }).count()).toBe(0);
  await page.getByRole('button', { name: 'Revert to this' }).first().waitFor();
  await check();
});

test('a job is edited as it is now, with the values that its variables were given on the command line', async () => {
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

test('a terminal opens with a prompt, whatever shell there is, and says how it ended', async () => {
  const alloc = await agent.allocation('web', 'running');
  const { page, check } = await visit(`${agent.url}/ui/exec/web/main/app?namespace=default&allocation=${alloc}`);
  const terminal = page.locator('.xterm-rows');
  await terminal.getByText(/[#$]/).first().waitFor();
  await page.keyboard.type('echo "ü $((6 * 7))"\n');
  await terminal.getByText('ü 42').waitFor();
  // The program knows the size of the window, also when it changes.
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
  await page.getByText('Ended with exit code 3').waitFor();
  await check();
});

test.skipIf(!BUSYBOX || process.getuid?.() !== 0)('in a container that has only sh one copies and pastes', async () => {
  await agent.run(ONLY_SH);
  await agent.allocation('tiny', 'running');
  // As on a page by plain HTTP, where browsers have no clipboard for scripts.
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
  // Nobody may read them, and nobody can sign in here.
  await page.goto(`${agent.url}/ui/allocations/${alloc}/app/fs`);
  await page.getByRole('link', { name: 'secrets' }).click();
  await page.getByRole('alert').getByText('Reading secret file prohibited').waitFor();
  expect(await page.getByRole('link', { name: 'Sign in' }).count()).toBe(0);
  await check();
});

test('looks', async () => {
  const alloc = await agent.allocation('writer', 'running');
  const planned = async (page: Page) => {
    await page.getByRole('button', { name: 'Plan' }).click();
    await page.getByRole('button', { name: 'Run', exact: true }).waitFor();
  };
  await shots(agent, [
    ['run', '/ui/jobs/run', 'Begin with'],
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

test('an agent that dies takes nothing along: pages say how old they are and go on by themselves', async () => {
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
