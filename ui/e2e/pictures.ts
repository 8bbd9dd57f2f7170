// Regenerates the screenshots in docs/images. Run it with `ui/check pictures`.
import { rmSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { Overview } from '../src/data/types';
import type { UsageChart, UsageSeries } from '../src/logic/usage';
import { Agent, closeBrowser, until, visit } from './agent';
import { openShop } from './shop';

const BYTES_MAX = 150_000;
const HOUR_NS = 3.6e12;

/** Spreads copies of each job's only run over the last day, so that the screenshot does not take a day to prepare. */
function overNight(overview: Overview): Overview {
  for (const strip of overview.Runs ?? []) {
    const ago = strip.Failed ? [6.5] : [22, 19, 16, 13, 10, 7, 4, 1];
    strip.Total = ago.length;
    strip.Runs = ago.flatMap((hours) =>
      (strip.Runs ?? []).map((run) => ({
        ...run,
        StartTime: run.StartTime - hours * HOUR_NS,
        EndTime: run.EndTime - (hours - 0.3) * HOUR_NS,
      })),
    );
  }
  return overview;
}

test('screenshots for the manual', async () => {
  const agent = await Agent.start();
  try {
    await agent.nodeReady();
    await openShop(agent);
    rmSync(`${agent.directory}/health`);
    const { page } = await visit(`${agent.url}/ui/jobs`, {
      viewport: { width: 1440, height: 828 },
      colorScheme: 'light',
    });
    const picture = async (name: string, part = page.locator('html'), clip = false) => {
      const path = join(import.meta.dirname, `../../docs/images/${name}.png`);
      await (clip ? part : page).screenshot({ path });
      expect(statSync(path).size).toBeLessThan(BYTES_MAX);
    };
    await page.route('**/v1/overview?*', async (route) =>
      route.fulfill({ json: overNight(await (await route.fetch()).json()) }),
    );
    await page.goto(`${agent.url}/ui/`);
    for (const text of ['unhealthy', 'Resource usage', 'live'])
      await page.getByText(text, { exact: true }).first().waitFor();
    await picture('overview');

    await page.setViewportSize({ width: 1024, height: 320 });
    await page.keyboard.press('Control+k');
    await page.getByRole('combobox').fill('roll back image');
    await page.getByRole('option', { name: /image-proxy/ }).waitFor();
    await picture('commands', page.getByRole('dialog'), true);

    await page.setViewportSize({ width: 1024, height: 520 });
    await page.emulateMedia({ colorScheme: 'dark' });
    await page.goto(`${agent.url}/ui/jobs/image-proxy@default`);
    for (const text of ['Full log', 'live']) await page.getByText(text, { exact: true }).waitFor();
    await picture('job');
  } finally {
    await closeBrowser();
    await agent.stop();
  }
});

const FIT = `import pathlib, sys, time
source = pathlib.Path(sys.argv[1])
print("fitting", source, flush=True)
megabytes, seconds = map(int, source.read_text().split(","))
model = b"x" * (megabytes << 20)
time.sleep(seconds)
`;

test('the screenshot of an array', async () => {
  const agent = await Agent.start();
  try {
    await agent.nodeReady();
    // The tutorial's inputs are in `data`, which the agent has already created.
    writeFileSync(join(agent.directory, 'fit.py'), FIT);
    const faulty: Record<number, string> = { 1: '1,16', 25: '80,0' };
    const inputs = Array.from({ length: 500 }, (_, at) => `data/${String(at + 1).padStart(3, '0')}.csv`);
    for (const [at, name] of inputs.entries()) writeFileSync(join(agent.directory, name), faulty[at + 1] ?? '1,0');
    const submit = () => agent.submit(inputs, 'python3 fit.py {}', '-memory', '64M', '-time', '15s');
    const job = await until('the cluster to accept submissions', submit);
    const { page } = await visit(`${agent.url}/ui/jobs/${job}@default`, {
      viewport: { width: 1180, height: 700 },
      colorScheme: 'light',
    });
    for (const text of ['Full log of data/001.csv', 'Full log of data/025.csv', 'live'])
      await page.getByText(text).first().waitFor();
    const path = join(import.meta.dirname, '../../docs/images/array.png');
    await page.screenshot({ path });
    expect(statSync(path).size).toBeLessThan(BYTES_MAX);
  } finally {
    await closeBrowser();
    await agent.stop();
  }
});

const STEPS = 288;
const GB = 1024 ** 3;

/** Makes up a day of a machine with 16 cores, because recording one would take a day. */
function madeUpDay(real: UsageChart): UsageChart {
  const wave = (at: number) => 0.9 + 0.1 * Math.sin(at / 3);
  const job = (JobID: string, from: number, to: number, cores: number, gigabytes: number): UsageSeries => {
    const values = (amount: number) =>
      Array.from({ length: STEPS }, (_, at) => (at >= from && at < to ? Math.round(amount * wave(at + from)) : 0));
    return { Namespace: 'default', JobID, Millicores: values(cores * 1000), MemoryBytes: values(gigabytes * GB) };
  };
  const Jobs = [job('database', 0, STEPS, 1, 8), job('align', 40, 150, 12, 30), job('train', 170, STEPS, 6, 40)];
  const OtherJobs = job('', 0, STEPS, 0.4, 2);
  const sum = (factor: number): UsageSeries => {
    const all = [...Jobs, OtherJobs];
    const of = (field: 'Millicores' | 'MemoryBytes') =>
      Array.from({ length: STEPS }, (_, at) => factor * all.reduce((total, one) => total + (one[field]?.[at] ?? 0), 0));
    return { ...OtherJobs, Millicores: of('Millicores'), MemoryBytes: of('MemoryBytes') };
  };
  return { ...real, Jobs, OtherJobs, Total: sum(1.05), Reserved: sum(0), Gaps: null };
}

test("the screenshot of a node's history", async () => {
  const agent = await Agent.start();
  try {
    await agent.nodeReady();
    const [{ ID: id }] = await agent.call<[{ ID: string }]>('GET', '/v1/nodes');
    const { page } = await visit(`${agent.url}/ui/`, { viewport: { width: 1280, height: 800 }, colorScheme: 'light' });
    const node = await agent.call<object>('GET', `/v1/node/${id}`);
    const NodeResources = { Cpu: { TotalCpuCores: 16 }, Memory: { MemoryMB: 65_536 } };
    const day = madeUpDay(await agent.call<UsageChart>('GET', `/v1/usage/node/${id}?range=1d`));
    await page.route(`**/v1/node/${id}`, (route) => route.fulfill({ json: { ...node, NodeResources } }));
    await page.route('**/v1/usage/node/*', (route) => route.fulfill({ json: day }));
    await page.goto(`${agent.url}/ui/clients/${id}?range=1d`);
    await page.getByRole('figure', { name: 'Memory chart' }).locator('canvas').waitFor();
    const path = join(import.meta.dirname, '../../docs/images/usage.png');
    await page.getByRole('region', { name: 'History' }).screenshot({ path });
    expect(statSync(path).size).toBeLessThan(BYTES_MAX);
  } finally {
    await closeBrowser();
    await agent.stop();
  }
});
