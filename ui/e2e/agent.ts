// A real agent, server and client in one, on free ports; and a browser that notices what goes wrong while a test looks at its pages.
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import axe from 'axe-core';
import { type Browser, type BrowserContextOptions, chromium, type Page, type Request } from 'playwright-core';
import { type Front, serveFiles } from './front';

const ROOT = join(import.meta.dirname, '../..');
const BINARY = process.env.NOMAD_LITE ?? join(ROOT, 'build/release/bin/nomad-lite');
export const SHOTS = join(ROOT, 'build/ui-shots');
// Long enough for a machine that is busy with other things: only what fails waits to their end.
const START_MS = 60_000;
/** Of an agent's log, when it does not start. */
const LOG_SHOWN = 4000;
/** For what a person would see. */
const SEEN_MS = 60_000;

export async function until<T>(
  what: string,
  look: () => Promise<T | undefined | false> | T | undefined | false,
  ms = START_MS,
): Promise<T> {
  const end = Date.now() + ms;
  let problem: unknown;
  while (Date.now() < end) {
    try {
      const found = await look();
      if (found) {
        return found;
      }
    } catch (error) {
      problem = error;
    }
    await new Promise((done) => setTimeout(done, 50));
  }
  throw new Error(`waited ${ms} ms in vain for ${what}${problem ? `: ${problem}` : ''}`);
}

/** One of several servers, which find each other by the ports that all of them know. */
interface Among {
  number: number;
  ports: number[];
  /** Set for a node without a server: where its server takes calls. */
  server?: string;
}

export async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  const { port } = server.address() as AddressInfo;
  await new Promise((done) => server.close(done));
  return port;
}

export class Agent {
  readonly folder = mkdtempSync(join(tmpdir(), 'nomad-lite-ui-'));
  /** http://…, of the pages and the API. */
  url = '';
  token = '';
  /** Of a server among several; 0 if it has chosen one itself. */
  readonly rpcPort: number;
  #api = '';
  #process: ChildProcess;
  #front: Front | undefined;

  private constructor(more: string, { number, ports, server }: Among) {
    this.rpcPort = ports[number] ?? 0;
    const config = join(this.folder, 'agent.hcl');
    const others = ports.map((port) => `"127.0.0.1:${port}"`).join(', ');
    writeFileSync(
      config,
      `data_dir = "${this.folder}/data"
name = "node-${number + 1}"
bind_addr = "127.0.0.1"
ports {
  http = 0
  rpc = ${this.rpcPort}
  serf = ${this.rpcPort}
}
server {
  enabled = ${!server}
  bootstrap_expect = ${ports.length || 1}
  server_join {
    retry_join = [${others}]
  }
}
client {
  enabled = ${ports.length === 0}
  network_interface = "lo"
  servers = [${server ? `"${server}"` : ''}]
  options = {
    "fingerprint.denylist" = "env_aws,env_gce,env_azure,env_digitalocean"
  }
}
plugin "raw_exec" {
  config {
    enabled = true
  }
}
${more}
`,
    );
    this.#process = this.#spawn();
  }

  #spawn(): ChildProcess {
    const log = openSync(join(this.folder, 'log'), 'a');
    const started = spawn(BINARY, ['agent', '-config', join(this.folder, 'agent.hcl')], {
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    return started;
  }

  /** Waits until the agent knows a leader; a failure tells what the agent said last. */
  async #ready(): Promise<void> {
    await until('a leader', async () => {
      if (this.#process.exitCode !== null) {
        // As a service manager does: somebody may have had its port while it was away.
        this.#process = this.#spawn();
      }
      return (await (await fetch(`${this.#api}/v1/status/leader`)).text()).includes(':');
    }).catch((error: Error) => {
      const said = readFileSync(join(this.folder, 'log'), 'utf8').slice(-LOG_SHOWN);
      throw new Error(`${error.message}; its process ended with ${this.#process.exitCode}, and said:\n${said}`);
    });
  }

  /** `more` is added to the configuration. */
  static async start(more = '', among: Among = { number: 0, ports: [] }): Promise<Agent> {
    const agent = new Agent(more, among);
    const file = join(agent.folder, 'data/addresses.json');
    agent.#api = await until(
      'the agent to listen',
      () => existsSync(file) && `http://${JSON.parse(readFileSync(file, 'utf8')).http}`,
    );
    await agent.#ready();
    // The pages as they are built now, in front of an agent that was compiled earlier.
    const built = process.env.UI_DIST;
    agent.#front = built ? await serveFiles(built, agent.#api) : undefined;
    agent.url = agent.#front?.url ?? agent.#api;
    return agent;
  }

  /** Servers of one cluster, without nodes. */
  static async servers(count: number): Promise<Agent[]> {
    const ports = await Promise.all(Array.from({ length: count }, freePort));
    return Promise.all(ports.map((_, number) => Agent.start('', { number, ports })));
  }

  /** Where other servers and nodes reach this one. */
  rpcAddress(): string {
    return JSON.parse(readFileSync(join(this.folder, 'data/addresses.json'), 'utf8')).rpc;
  }

  /** A second node beside this agent's own. */
  async withNode(): Promise<Agent> {
    return Agent.start('', { number: 1, ports: [], server: this.rpcAddress() });
  }

  /** Ends without notice, as when a machine loses its power. */
  async crash(): Promise<void> {
    const ended = new Promise((done) => this.#process.once('exit', done));
    this.#process.kill('SIGKILL');
    await ended;
  }

  /** After a crash, at the addresses it had. */
  async startAgain(): Promise<void> {
    const config = join(this.folder, 'agent.hcl');
    const { http, rpc } = JSON.parse(readFileSync(join(this.folder, 'data/addresses.json'), 'utf8'));
    const port = (address: string) => address.split(':').pop();
    const text = readFileSync(config, 'utf8');
    writeFileSync(config, text.replace('http = 0', `http = ${port(http)}`).replace('rpc = 0', `rpc = ${port(rpc)}`));
    this.#process = this.#spawn();
    await this.#ready();
  }

  async nodeReady(): Promise<void> {
    await until('the node', async () =>
      (await this.call<{ Status: string }[]>('GET', '/v1/nodes')).some((one) => one.Status === 'ready'),
    );
  }

  async call<T>(method: string, path: string, body?: unknown): Promise<T> {
    const answer = await fetch(this.#api + path, {
      method,
      headers: this.token ? { 'X-Nomad-Token': this.token } : {},
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await answer.text();
    if (!answer.ok) {
      throw new Error(`${method} ${path}: ${answer.status} ${text}`);
    }
    return (text ? JSON.parse(text) : undefined) as T;
  }

  /** Registers a job file with its source, as `job run` does. */
  async run(source: string): Promise<void> {
    const job = await this.call<{ Namespace: string }>('PUT', '/v1/jobs/parse', { JobHCL: source, Canonicalize: true });
    await this.call('PUT', `/v1/jobs?namespace=${job.Namespace ?? 'default'}`, {
      Job: job,
      Submission: { Source: source, Format: 'hcl2' },
    });
  }

  async allocation(job: string, status: string, namespace = 'default'): Promise<string> {
    return until(`an allocation of ${job} that is ${status}`, async () => {
      const all = await this.call<{ ID: string; ClientStatus: string }[]>(
        'GET',
        `/v1/job/${encodeURIComponent(job)}/allocations?namespace=${namespace}`,
      );
      return all.find((one) => one.ClientStatus === status)?.ID;
    });
  }

  /** What a command prints, hints and warnings included. */
  async cli(...words: string[]): Promise<string> {
    const env = { ...process.env, NOMAD_ADDR: this.#api, NOMAD_TOKEN: this.token };
    const { stdout, stderr } = await promisify(execFile)(BINARY, words, { env });
    return stdout + stderr;
  }

  /** The same, to somebody at a terminal. */
  async terminal(...words: string[]): Promise<string> {
    const env = { ...process.env, NOMAD_ADDR: this.#api, NOMAD_TOKEN: this.token };
    const command = [BINARY, ...words].map((one) => `'${one}'`).join(' ');
    return (await promisify(execFile)('script', ['-qec', command, '/dev/null'], { env })).stdout;
  }

  /** Makes a file that a task waits for. */
  touch(name: string): void {
    writeFileSync(join(this.folder, name), '');
  }

  async #endTasks(): Promise<void> {
    // Only jobs that run something: there may be thousands of others.
    const left =
      '/v1/allocations?namespace=*&task_states=false&filter=ClientStatus == "running" or ClientStatus == "pending"';
    const allocations = await this.call<{ JobID: string; Namespace: string }[]>('GET', left).catch(() => []);
    for (const job of new Set(
      allocations.map((one) => `${encodeURIComponent(one.JobID)}?namespace=${one.Namespace}`),
    )) {
      await this.call('DELETE', `/v1/job/${job}&no_shutdown_delay=true`).catch(() => undefined);
    }
    await until('tasks to end', async () => (await this.call<object[]>('GET', left)).length === 0).catch(
      () => undefined,
    );
  }

  async stop(): Promise<void> {
    this.#front?.close();
    if (this.#process.signalCode !== null) {
      rmSync(this.folder, { recursive: true, force: true });
      return;
    }
    // Servers without nodes run nothing, and those that are left may have no leader to ask.
    if (!this.rpcPort) await this.#endTasks();
    const ended = new Promise((done) => this.#process.once('exit', done));
    this.#process.kill('SIGTERM');
    await ended;
    // The memory that held secrets of tasks stays mounted while they may come back.
    for (const line of readFileSync('/proc/self/mountinfo', 'utf8').split('\n').reverse()) {
      const point = line.split(' ')[4] ?? '';
      if (point.startsWith(`${this.folder}/`)) spawnSync('umount', ['-l', point]);
    }
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Routes that some agents do not have, or where nothing is set up: pages do without. */
const COMING = [/^\/v1\/acl\/rights$/, /^\/v1\/job\/.*\/(stats|logs)$/, /^\/v1\/operator\/notifications$/];

/** Each window would load pages of its own for the address bar, which take longer than those that are looked at. */
const BROWSER = [
  '--no-sandbox',
  // A graphics card that is emulated costs a tenth of the tests' time.
  '--disable-gpu',
  '--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,HttpsUpgrades,PaintHolding',
];
let browser: Promise<Browser> | undefined;

export interface Visit {
  page: Page;
  /** Collects what a screen reader or weak eyes would miss; `rules` of axe-core, else those of WCAG 2.2 AA. */
  look: (rules?: string[]) => Promise<void>;
  /** Comes true when all that the page has asked for is there; logs and events are followed without an end. */
  settled: () => Promise<unknown>;
  /** Fails if the console, the content policy or the servers had something to complain of, or a screen reader would. */
  check: () => Promise<void>;
}

type Sizes = typeof globalThis & { holdSizes: (hold: boolean) => void };

/** A busy browser tells a page late that its window has another size: `holdSizes` does so always, to look at the page as it is until then. */
function holdableSizes(): void {
  const waiting: (() => void)[] = [];
  let held = false;
  (globalThis as Sizes).holdSizes = (hold) => {
    held = hold;
    if (!held) for (const tell of waiting.splice(0)) tell();
  };
  const Real = globalThis.ResizeObserver;
  globalThis.ResizeObserver = class extends Real {
    constructor(callback: ResizeObserverCallback) {
      super((...news) => (held ? waiting.push(() => callback(...news)) : callback(...news)));
    }
  };
}

const RULES = ['wcag2a', 'wcag2aa', 'wcag21aa', 'wcag22aa'];

/** `expected`: answers 4xx and 5xx that are no fault of the page, as parts of their addresses. */
export async function visit(
  url: string,
  options: BrowserContextOptions = {},
  expected: RegExp[] = [],
  token = '',
): Promise<Visit> {
  browser ??= chromium.launch({ executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium', args: BROWSER });
  const context = await (await browser).newContext({ viewport: { width: 1280, height: 800 }, ...options });
  if (token) {
    await context.addInitScript((secret) => localStorage.setItem('nomadTokenSecret', secret), token);
  }
  await context.addInitScript(holdableSizes);
  context.setDefaultTimeout(SEEN_MS);
  const page = await context.newPage();
  const problems: string[] = [];
  page.on('console', (message) => {
    if (message.type() === 'error' && !message.text().startsWith('Failed to load resource'))
      problems.push(message.text());
  });
  page.on('pageerror', (error) => problems.push(`${error.name}: ${error.message}`));
  page.on('dialog', (dialog) => {
    // Nobody asks that way: a name has run as a script.
    if (dialog.type() === 'alert') problems.push(`alert: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on('response', (answer) => {
    const where = new URL(answer.url()).pathname;
    if (answer.status() >= 400 && ![...COMING, ...expected].some((one) => one.test(where))) {
      problems.push(`${answer.status()} ${answer.url()}`);
    }
  });
  const asked = new Set<Request>();
  page.on('request', (one) => asked.add(one));
  for (const end of ['requestfinished', 'requestfailed'] as const)
    page.on(end as 'requestfinished', (one) => asked.delete(one));
  await page.goto(url);
  const look = async (rules?: string[]) => {
    if (!(await page.evaluate(() => 'axe' in globalThis))) await page.evaluate(axe.source);
    const found = await page.evaluate(async (only) => {
      const { violations } = await (globalThis as unknown as { axe: typeof axe }).axe.run({ runOnly: only });
      // The editor's text takes the keys that scroll, though the box around it does not.
      const mine = violations.filter((one) => one.nodes.some((node) => !node.html.includes('cm-scroller')));
      return mine.map(
        (one) => `${one.id}: ${one.help} (${one.nodes.map((node) => node.html.slice(0, 160)).join(' | ')})`,
      );
    }, rules ?? RULES);
    problems.push(...found.map((one) => `${page.url()}: ${one}`));
  };
  return {
    page,
    look,
    settled: () => until('answers', () => [...asked].every((one) => /live_worker|logs/.test(one.url()))),
    async check() {
      await look();
      await context.close();
      if (problems.length) {
        throw new Error(`${url}:\n${problems.join('\n')}`);
      }
    },
  };
}

/** Most of what a page offers before its content. */
const TABS_MAX = 150;

/** Moves the focus to what is called so, as people without a mouse do. Wherever it stops on the way, it has to be seen. */
export async function tabTo(page: Page, name: RegExp): Promise<void> {
  for (let at = 0; at < TABS_MAX; ++at) {
    // In an editor the Tab key indents.
    if (await page.evaluate(() => !!document.activeElement?.closest('.cm-editor'))) await page.keyboard.press('Escape');
    await page.keyboard.press('Tab');
    const { text, unseen } = await page.evaluate(() => {
      const node = document.activeElement as HTMLInputElement | null;
      if (!node || node === document.body) return { text: '', unseen: '' };
      const label = node.getAttribute('aria-label') ?? node.labels?.[0]?.textContent ?? node.textContent ?? '';
      const box = node.getBoundingClientRect();
      const middle = (from: number, to: number, end: number) => (Math.max(0, from) + Math.min(end, to)) / 2;
      const top = document.elementFromPoint(
        middle(box.left, box.right, innerWidth),
        middle(box.top, box.bottom, innerHeight),
      );
      const covered = !top || !(node.contains(top) || top.contains(node));
      const marked = getComputedStyle(node).outlineStyle !== 'none' || node.closest('.cm-editor, .xterm');
      return { text: label.trim(), unseen: covered ? 'is covered' : marked ? '' : 'has no mark' };
    });
    if (unseen) throw new Error(`the focus on "${text}" ${unseen}`);
    if (name.test(text)) return;
  }
  throw new Error(`nothing called ${name} is reached by the Tab key on ${page.url()}`);
}

export async function closeBrowser(): Promise<void> {
  await (await browser)?.close();
  browser = undefined;
}

/** Name of the pictures, address, and what is there once the page is. */
export type Look = [name: string, path: string, ready: string | ((page: Page) => Promise<unknown>)];

const PICTURE_WIDTHS = [390, 1024, 1440];

/**
 * What pages look like. Each is looked at as a screen reader would, and nothing may reach over the edge of a window of 320 px.
 * With UI_SHOTS there are pictures of it, light and dark at several widths, and the contrast in the dark is looked at, too.
 * All in one window, because opening one costs more than all of it.
 */
export async function shots(agent: Agent, looks: Look[], expected: RegExp[] = []): Promise<void> {
  const keep = process.env.UI_SHOTS !== undefined;
  mkdirSync(SHOTS, { recursive: true });
  const first = agent.url + (looks[0]?.[1] ?? '/');
  const { page, check, look } = await visit(first, { colorScheme: 'light' }, expected, agent.token);
  const picture = async (name: string, fullPage = false) => {
    if (keep) await page.screenshot({ path: join(SHOTS, `${name}.png`), fullPage });
  };
  for (const [name, path, ready] of looks) {
    await page.setViewportSize({ width: 1280, height: 800 });
    if (page.url() !== agent.url + path) await page.goto(agent.url + path);
    await (typeof ready === 'string' ? page.getByText(ready).first().waitFor() : ready(page));
    await look();
    if (keep) {
      for (const colorScheme of ['dark', 'light'] as const) {
        await page.emulateMedia({ colorScheme });
        if (colorScheme === 'dark') await look(['color-contrast']);
        for (const width of PICTURE_WIDTHS) {
          await page.setViewportSize({ width, height: 800 });
          await picture(`${name}-${colorScheme}-${width}`, true);
        }
      }
    }
    const fits = async (when: string) => {
      const over = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
      if (over > 0) throw new Error(`${path} is ${over} px wider than a window of 320 px ${when}`);
    };
    await page.evaluate(() => (globalThis as Sizes).holdSizes(true));
    await page.setViewportSize({ width: 320, height: 700 });
    await fits('that has just become so');
    await page.evaluate(() => (globalThis as Sizes).holdSizes(false));
    await picture(`${name}-narrow`, true);
    await fits('');
  }
  await check();
}
