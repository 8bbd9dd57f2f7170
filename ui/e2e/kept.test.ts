import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Agent, closeBrowser, shots, until, visit } from './agent';
import { shellJob } from './jobs';

const SHARED = join(tmpdir(), `nomad-lite-ui-shared-${process.pid}`);
const STAYS = `job "train" {
  type     = "batch"
  in_order = true
  task "fit" {
    driver = "raw_exec"
    run    = "echo weights > local/model; echo fitted"
    output = ["local/model", "stdout"]
  }
  task "publish" {
    driver = "raw_exec"
    run    = "echo published"
  }
}
`;

let agent: Agent;
beforeAll(async () => {
  mkdirSync(SHARED, { recursive: true });
  agent = await Agent.start(`client {
  host_volume "shared" {
    path = "${SHARED}"
  }
}
notify "ops" {
  type    = "command"
  command = ["/bin/true"]
}
plugin "http" {
  config {
    egress_allow = ["127.0.0.1"]
  }
}`);
  await agent.nodeReady();
  await agent.call('PUT', '/v1/operator/store', { Kind: 'volume', Volume: 'shared' });
  await until('workflows to be accepted', async () => {
    await agent.run(STAYS);
    return true;
  });
});
afterAll(async () => {
  await closeBrowser();
  await agent.stop();
  rmSync(SHARED, { recursive: true, force: true });
});

test("a step's output files are listed and can be downloaded", async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/train@default`);
  await page.getByRole('row', { name: /publish succeeded/ }).waitFor();
  await page
    .getByRole('row', { name: /fit succeeded/ })
    .getByRole('link', { name: 'fit' })
    .click();
  const kept = page.getByRole('table', { name: 'Output files' });
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    kept.getByRole('button', { name: 'Save local/model' }).click(),
  ]);
  expect(download.suggestedFilename()).toBe('model');
  await check();
});

test('the output files of all runs are listed, and the storage page shows their location', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/train@default`);
  await page.getByRole('link', { name: 'Output files' }).click();
  await page.getByRole('row', { name: /local\/model fit version 0/ }).waitFor();
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Save local/model' }).click(),
  ]);
  expect(readFileSync(await download.path(), 'utf8')).toBe('weights\n');
  await page.getByRole('link', { name: 'Storage' }).click();
  await page.getByRole('link', { name: 'Workflow outputs' }).click();
  await page.getByText('shared host volume').waitFor();
  await check();
});

test('pages are accessible and fit narrow windows', async () => {
  await shots(agent, [
    ['notifications', '/ui/notifications', 'ops'],
    ['job-kept-files', '/ui/jobs/train@default/outputs', 'local/model'],
    ['storage-outputs', '/ui/storage/outputs', 'shared host volume'],
  ]);
});

test('retained logs are reachable from the allocation, the job and its runs', async () => {
  await agent.run(shellJob('gone', { type: 'batch', script: 'echo last words' }));
  await agent.run(
    shellJob('nightly', { type: 'batch', script: 'echo saved', job: 'periodic {\n crons = ["0 3 * * *"]\n }' }),
  );
  await agent.call('PUT', '/v1/job/nightly/periodic/force');
  const alloc = await agent.allocation('gone', 'complete');
  await until('its run to end', async () => {
    const runs = await agent.call<{ Status: string }[]>('GET', '/v1/job/nightly/runs');
    return runs[0]?.Status === 'complete';
  });
  await until('the allocation to be collected', async () => {
    await agent.call('PUT', '/v1/system/gc');
    const left = await agent.call<object[]>('GET', '/v1/allocations?namespace=*');
    return left.length === 0;
  });
  // The pages first get 404 responses for the allocation and the job.
  const gone = [/^\/v1\/allocation\//, /^\/v1\/job\/(gone|train)/, /^\/v1\/client\/fs\/ls\//];
  const { page, check } = await visit(`${agent.url}/ui/allocations/${alloc}`, {}, gone);
  await page.getByText('was garbage-collected').waitFor();
  await page.getByRole('table', { name: 'Retained logs' }).getByRole('link', { name: 'app', exact: true }).click();
  await page.getByRole('region', { name: 'Log' }).getByText('last words').waitFor();
  const [download] = await Promise.all([
    page.waitForEvent('download'),
    page.getByRole('button', { name: 'Save' }).click(),
  ]);
  expect(readFileSync(await download.path(), 'utf8')).toContain('last words');

  await page.goto(`${agent.url}/ui/jobs/gone`);
  await page.getByRole('table', { name: 'Retained logs' }).getByRole('link', { name: 'app', exact: true }).waitFor();

  await page.goto(`${agent.url}/ui/jobs/nightly@default`);
  await page.getByText('Logs of runs that were removed').click();
  await page.getByRole('table', { name: 'Retained logs' }).getByRole('link', { name: 'app', exact: true }).click();
  await page.getByRole('region', { name: 'Log' }).getByText('saved').waitFor();

  // The output files of a garbage-collected job remain available too.
  await page.goto(`${agent.url}/ui/jobs/train`);
  await page.getByRole('button', { name: 'Save local/model' }).waitFor();
  await check();
});

test('an HTTP task shows its response and hides its secrets', async () => {
  const server = createServer((_, response) => response.end('month closed\n'));
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  await agent.run(`job "close" {
  type = "batch"
  group "main" {
    task "post" {
      driver = "http"
      config {
        method  = "POST"
        url     = "http://127.0.0.1:${(server.address() as AddressInfo).port}/close"
        headers = { Authorization = "Bearer s3cret" }
      }
    }
  }
}`);
  const alloc = await agent.allocation('close', 'complete');
  const { page, check } = await visit(`${agent.url}/ui/jobs/close@default`);
  await page.getByRole('region', { name: 'Output' }).getByText('month closed').waitFor();
  await page.goto(`${agent.url}/ui/allocations/${alloc}`);
  await page
    .getByText(/answered with status 200/)
    .first()
    .waitFor();
  await page.getByRole('link', { name: 'post', exact: true }).first().click();
  await page.getByText('headers.Authorization').waitFor();
  expect(await page.getByText('s3cret').count()).toBe(0);
  await check();
  server.close();
});

test('a WebAssembly job reports that no node has the driver', async () => {
  const { page, check } = await visit(`${agent.url}/ui/jobs/run?template=wasm`);
  await page.getByRole('button', { name: 'Plan' }).click();
  await page.getByText(/Some allocations cannot be placed/).waitFor();
  await page.getByRole('button', { name: 'Run', exact: true }).click();
  await page.getByRole('heading', { name: 'simulate', exact: true }).waitFor();
  await page
    .getByText(/driver.*wasm|wasm.*driver/)
    .first()
    .waitFor();
  await check();
});

test('the output files of a periodic workflow link to their run', async () => {
  await agent.run(STAYS.replace('"train" {', '"nightly" {\n periodic {\n crons = ["0 3 * * *"]\n }'));
  await agent.call('PUT', '/v1/job/nightly/periodic/force', {});
  const [run] = await agent.call<{ ID: string }[]>('GET', '/v1/jobs?prefix=nightly/');
  const { page, check } = await visit(`${agent.url}/ui/`);
  for (const job of [run?.ID ?? '', 'nightly']) {
    await page.goto(`${agent.url}/ui/jobs/${encodeURIComponent(job)}@default/outputs`);
    await page
      .getByRole('row', { name: /local\/model fit/ })
      .getByRole('link')
      .last()
      .click();
    await page.getByRole('row', { name: /publish succeeded/ }).waitFor();
  }
  await check();
});

test("a volume's page lists its backups, and shows that the last one failed", async () => {
  const RequestedCapabilities = [{ AccessMode: 'single-node-writer', AttachmentMode: 'file-system' }];
  const { Volume } = await agent.call<{ Volume: { ID: string } }>('PUT', '/v1/volume/host/create', {
    Volume: { Name: 'my_files', PluginID: 'mkdir', RequestedCapabilities },
  });
  const { HostPath } = await until('the volume', async () => {
    const one = await agent.call<{ State: string; HostPath: string }>('GET', `/v1/volume/host/${Volume.ID}`);
    return one.State === 'ready' && one;
  });
  writeFileSync(join(HostPath, 'file'), 'content');
  const { page, check } = await visit(`${agent.url}/ui/storage/volumes/dynamic/${Volume.ID}@default`);
  await page.getByRole('button', { name: 'Back up now' }).click();
  await page
    .getByRole('table', { name: 'Backups' })
    .getByRole('row', { name: /node-1/ })
    .waitFor();

  rmSync(HostPath, { recursive: true });
  await page.getByRole('button', { name: 'Back up now' }).click();
  await page.getByRole('region', { name: 'Backups' }).getByText('failed').first().waitFor();
  await check();
});

test('a test notification is delivered', async () => {
  const { page, check } = await visit(`${agent.url}/ui/`);
  await page.getByRole('link', { name: 'Notifications' }).click();
  await page.getByRole('row', { name: /ops ready command/ }).waitFor();
  await page.getByRole('button', { name: 'Send a test' }).click();
  await page.getByText('ops: the message was delivered').waitFor();
  await check();
});
