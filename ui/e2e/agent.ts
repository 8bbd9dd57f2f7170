// Test fixtures: a real agent on free ports, and a browser that records errors while a test uses its pages.
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { closeSync, existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import axe from 'axe-core';
import {
  type Browser,
  type BrowserContextOptions,
  chromium,
  type Locator,
  type Page,
  type Request,
} from 'playwright-core';
import { type Front, serveFiles } from './front';

const ROOT = join(import.meta.dirname, '../..');
const BINARY = process.env.NOMAD_LITE ?? join(ROOT, 'build/fast/bin/nomad-lite');
export const SHOTS = join(ROOT, 'build/ui-shots');
// The timeouts allow for a busy machine. Only a failing test waits this long.
const START_MS = 60_000;
/** The number of log characters to print if an agent fails to start. */
const LOG_SHOWN = 4000;
/** The timeout for browser actions. */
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
  throw new Error(`timed out after ${ms} ms waiting for ${what}${problem ? `: ${problem}` : ''}`);
}

/** An agent's position in a cluster. Servers join each other at `ports`. */
interface Membership {
  number: number;
  ports: number[];
  /** The server's RPC address, for a client-only agent. */
  server?: string;
}

export async function freePort(): Promise<number> {
  const server = createServer();
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  const { port } = server.address() as AddressInfo;
  await new Promise((done) => server.close(done));
  return port;
}

type Token = Record<'SecretID' | 'AccessorID', string>;

export const ACLS = 'acl {\n  enabled = true\n  token_min_expiration_ttl = "1s"\n}\n';
const OPERATOR = `namespace "*" {
  policy       = "write"
  capabilities = ["alloc-node-exec", "host-volume-read"]
  variables {
    path "*" {
      capabilities = ["read", "list", "write", "destroy"]
    }
  }
}
node {
  policy = "write"
}
operator {
  policy = "read"
}`;

export class Agent {
  readonly directory = mkdtempSync(join(tmpdir(), 'nomad-lite-ui-'));
  /** The base URL of the web interface and the API. */
  url = '';
  token = '';
  /** The RPC port in a multi-server cluster, or 0 if the agent chooses one. */
  readonly rpcPort: number;
  #api = '';
  #process: ChildProcess;
  #front: Front | undefined;

  private constructor(more: string, { number, ports, server }: Membership) {
    this.rpcPort = ports[number] ?? 0;
    const config = join(this.directory, 'agent.hcl');
    const others = ports.map((port) => `"127.0.0.1:${port}"`).join(', ');
    writeFileSync(
      config,
      `data_dir = "${this.directory}/data"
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
    const log = openSync(join(this.directory, 'log'), 'a');
    const started = spawn(BINARY, ['agent', '-config', join(this.directory, 'agent.hcl')], {
      stdio: ['ignore', log, log],
    });
    closeSync(log);
    return started;
  }

  /** Waits until the agent knows a leader. The error includes the end of its log. */
  async #ready(): Promise<void> {
    await until('a leader', async () => {
      if (this.#process.exitCode !== null) {
        // Restart it like a service manager would, because another process may have held its port.
        this.#process = this.#spawn();
      }
      return (await (await fetch(`${this.#api}/v1/status/leader`)).text()).includes(':');
    }).catch((error: Error) => {
      const log = readFileSync(join(this.directory, 'log'), 'utf8').slice(-LOG_SHOWN);
      throw new Error(`${error.message}; exit code ${this.#process.exitCode}, agent log:\n${log}`);
    });
  }

  /** `more` is added to the configuration. */
  static async start(more = '', membership: Membership = { number: 0, ports: [] }): Promise<Agent> {
    const agent = new Agent(more, membership);
    const file = join(agent.directory, 'data/addresses.json');
    agent.#api = await until(
      'the agent to listen',
      () => existsSync(file) && `http://${JSON.parse(readFileSync(file, 'utf8')).http}`,
    );
    await agent.#ready();
    // Serve the current build of the pages in front of an older binary.
    const built = process.env.UI_DIST;
    agent.#front = built ? await serveFiles(built, agent.#api) : undefined;
    agent.url = agent.#front?.url ?? agent.#api;
    return agent;
  }

  /** Starts a cluster of servers without nodes. */
  static async servers(count: number): Promise<Agent[]> {
    const ports = await Promise.all(Array.from({ length: count }, freePort));
    return Promise.all(ports.map((_, number) => Agent.start('', { number, ports })));
  }

  /** Returns the address at which other servers and nodes reach this agent. */
  rpcAddress(): string {
    return JSON.parse(readFileSync(join(this.directory, 'data/addresses.json'), 'utf8')).rpc;
  }

  /** Starts a second node that joins this agent. */
  async withNode(more = '', number = 1): Promise<Agent> {
    const node = await Agent.start(more, { number, ports: [], server: this.rpcAddress() });
    node.token = this.token;
    return node;
  }

  /** Starts an agent with access control. Its `token` is a management token. */
  static async withAcls(more = ''): Promise<Agent> {
    const agent = await Agent.start(ACLS + more);
    const bootstrap = async () => (await agent.call<Token>('PUT', '/v1/acl/bootstrap')).SecretID;
    agent.token = await until('the first token', bootstrap);
    await agent.nodeReady();
    await agent.call('PUT', '/v1/acl/policy/operator', { Name: 'operator', Rules: OPERATOR });
    return agent;
  }

  /** Creates a token that may change jobs, variables and nodes, but is not a management token. */
  operator(more = {}): Promise<Token> {
    return this.call('PUT', '/v1/acl/token', { Name: 'otto', Type: 'client', Policies: ['operator'], ...more });
  }

  /** Kills the agent with SIGKILL. */
  async crash(): Promise<void> {
    const ended = new Promise((done) => this.#process.once('exit', done));
    this.#process.kill('SIGKILL');
    await ended;
  }

  /** Restarts a crashed agent on its previous ports. */
  async startAgain(): Promise<void> {
    const config = join(this.directory, 'agent.hcl');
    const { http, rpc } = JSON.parse(readFileSync(join(this.directory, 'data/addresses.json'), 'utf8'));
    const port = (address = ':0') => address.split(':').pop();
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
    const response = await fetch(this.#api + path, {
      method,
      headers: this.token ? { 'X-Nomad-Token': this.token } : {},
      body: body === undefined ? null : JSON.stringify(body),
    });
    const text = await response.text();
    if (!response.ok) {
      throw new Error(`${method} ${path}: ${response.status} ${text}`);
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

  /** Runs a CLI command and returns its stdout and stderr. */
  async cli(...words: string[]): Promise<string> {
    const env = { ...process.env, NOMAD_ADDR: this.#api, NOMAD_TOKEN: this.token };
    const { stdout, stderr } = await promisify(execFile)(BINARY, words, { env });
    return stdout + stderr;
  }

  /** Submits a shell line for each input with `job submit -here`, in the agent's directory. Returns the job's ID. */
  async submit(inputs: string[], line: string, ...flags: string[]): Promise<string> {
    const env = { PATH: process.env.PATH, NOMAD_ADDR: this.#api };
    writeFileSync(join(this.directory, 'inputs'), inputs.join('\n'));
    const words = ['job', 'submit', '-here', '-each-line', 'inputs', ...flags, line];
    return (await promisify(execFile)(BINARY, words, { env, cwd: this.directory })).stdout.trim();
  }

  /** Runs a CLI command in a pseudo-terminal and returns its output. */
  async terminal(...words: string[]): Promise<string> {
    const env = { ...process.env, NOMAD_ADDR: this.#api, NOMAD_TOKEN: this.token };
    const command = [BINARY, ...words].map((one) => `'${one}'`).join(' ');
    return (await promisify(execFile)('script', ['-qec', command, '/dev/null'], { env })).stdout;
  }

  /** Creates a file that a task waits for. */
  touch(name: string): void {
    writeFileSync(join(this.directory, name), '');
  }

  async #endTasks(): Promise<void> {
    // Stop only jobs with live allocations, because there may be thousands of others.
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
    if (this.#process.signalCode === null) {
      // A server-only cluster has no tasks, and may have lost its quorum by now.
      if (!this.rpcPort) await this.#endTasks();
      const ended = new Promise((done) => this.#process.once('exit', done));
      this.#process.kill('SIGTERM');
      await ended;
    }
    // The agent leaves the tasks' secrets tmpfs mounted, because the tasks might restart.
    for (const line of readFileSync('/proc/self/mountinfo', 'utf8').split('\n').reverse()) {
      const point = line.split(' ')[4] ?? '';
      if (point.startsWith(`${this.directory}/`)) spawnSync('umount', ['-l', point]);
    }
    rmSync(this.directory, { recursive: true, force: true });
  }
}

/** Routes that may be missing or unconfigured. Pages tolerate their errors. */
const OPTIONAL_ROUTES = [/^\/v1\/acl\/rights$/, /^\/v1\/job\/.*\/(stats|logs)$/, /^\/v1\/operator\/notifications$/];

/** Chromium's arguments. Its address bar popups are disabled because they load more slowly than the tested pages. */
const BROWSER = [
  '--no-sandbox',
  // GPU emulation takes a tenth of the test time.
  '--disable-gpu',
  '--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,HttpsUpgrades,PaintHolding',
];
let browser: Promise<Browser> | undefined;

export interface Visit {
  page: Page;
  /** Records accessibility violations. `rules` selects axe-core rules, and defaults to WCAG 2.2 AA. */
  look: (rules?: string[]) => Promise<void>;
  /** Resolves when all requests have finished, except for log and event streams. */
  settled: () => Promise<unknown>;
  /** Closes the page. Fails on any console error, CSP violation, unexpected HTTP error or accessibility violation. */
  check: () => Promise<void>;
}

type Sizes = typeof globalThis & { holdSizes: (hold: boolean) => void };

/** Installs `holdSizes`, which delays resize notifications like a busy browser does. */
function holdableSizes(): void {
  const waiting: (() => void)[] = [];
  let held = false;
  (globalThis as Sizes).holdSizes = (hold) => {
    held = hold;
    if (!held) for (const emit of waiting.splice(0)) emit();
  };
  const Real = globalThis.ResizeObserver;
  globalThis.ResizeObserver = class extends Real {
    constructor(callback: ResizeObserverCallback) {
      super((...news) => (held ? waiting.push(() => callback(...news)) : callback(...news)));
    }
  };
}

const RULES = ['wcag2a', 'wcag2aa', 'wcag21aa', 'wcag22aa'];

/** Opens a page. `expected` matches the paths for which 4xx and 5xx responses are allowed. */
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
    // The interface never calls alert(), so user-supplied text must have run as a script.
    if (dialog.type() === 'alert') problems.push(`alert: ${dialog.message()}`);
    void dialog.dismiss();
  });
  page.on('response', (response) => {
    const where = new URL(response.url()).pathname;
    if (response.status() >= 400 && ![...OPTIONAL_ROUTES, ...expected].some((one) => one.test(where))) {
      problems.push(`${response.status()} ${response.url()}`);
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
      // The editor scrolls by keyboard through its content, although its container is not focusable.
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
    settled: () => until('all responses', () => [...asked].every((one) => /live_worker|logs/.test(one.url()))),
    async check() {
      await look();
      await context.close();
      if (problems.length) {
        throw new Error(`${url}:\n${problems.join('\n')}`);
      }
    },
  };
}

/** Navigates without loading the document again, as a link or the history does. */
export const jump = (page: Page, path: string): Promise<void> =>
  page.evaluate((target) => {
    history.pushState(null, '', target);
    dispatchEvent(new PopStateEvent('popstate'));
  }, path);

export const button = (scope: Page | Locator, name: string): Locator =>
  scope.getByRole('button', { name, exact: true });

/** Confirms the open dialog with this button. */
export const confirm = (page: Page, name: string): Promise<void> => button(page.getByRole('dialog'), name).click();

/** Fills the job editor, once it has loaded, with `source` in which `old` is replaced. */
export async function editText(page: Page, source: string, old: string, next: string): Promise<void> {
  await page.getByRole('textbox', { name: 'Job file' }).getByText(/\S/).first().waitFor();
  await page.getByRole('textbox', { name: 'Job file' }).fill(source.replace(old, next));
}

/** The maximum number of Tab presses to reach an element. */
const TABS_MAX = 150;

/** Presses Tab until the named element has the focus. Fails if the focus is invisible at any stop. */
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
      return { text: label.trim(), unseen: covered ? 'is covered' : marked ? '' : 'has no focus ring' };
    });
    if (unseen) throw new Error(`the focus on "${text}" ${unseen}`);
    if (name.test(text)) return;
  }
  throw new Error(`the Tab key does not reach ${name} on ${page.url()}`);
}

export async function closeBrowser(): Promise<void> {
  await (await browser)?.close();
  browser = undefined;
}

/** A screenshot name, a URL path, and the text or function that shows that the page has loaded. */
export type PageCase = [name: string, path: string, ready: string | ((page: Page) => Promise<unknown>)];

const PICTURE_WIDTHS = [390, 1024, 1440];

/**
 * Checks that each page is accessible and fits a window of 320 px. With UI_SHOTS, it also checks the dark theme's
 * contrast and takes screenshots in both themes at several widths. All pages share one window, because opening one is
 * slow.
 */
export async function shots(agent: Agent, cases: PageCase[], expected: RegExp[] = []): Promise<void> {
  const keep = process.env.UI_SHOTS !== undefined;
  mkdirSync(SHOTS, { recursive: true });
  const first = agent.url + (cases[0]?.[1] ?? '/');
  const { page, check, look } = await visit(first, { colorScheme: 'light' }, expected, agent.token);
  const picture = async (name: string, fullPage = false) => {
    if (keep) await page.screenshot({ path: join(SHOTS, `${name}.png`), fullPage });
  };
  for (const [name, path, ready] of cases) {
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
    await fits('immediately after resizing');
    await page.evaluate(() => (globalThis as Sizes).holdSizes(false));
    await picture(`${name}-narrow`, true);
    await fits('');
  }
  await check();
}
