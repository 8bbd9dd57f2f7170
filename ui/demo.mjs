// Fills an agent with demo data: a job for each status, a service, variables and a quota.
// usage: NOMAD_ADDR=… [NOMAD_TOKEN=…] npm run demo [-- --large]
// --large adds 10,000 jobs with 100,000 allocations, half of them in job-0, on 500 simulated nodes. The nodes run until
// the script is interrupted.
import { spawn } from 'node:child_process';
import { fileURLToPath } from 'node:url';

const address = process.env.NOMAD_ADDR ?? 'http://127.0.0.1:4646';
const headers = process.env.NOMAD_TOKEN ? { 'X-Nomad-Token': process.env.NOMAD_TOKEN } : {};

async function call(method, path, body) {
  const response = await fetch(address + path, {
    method,
    headers,
    body: body === undefined ? null : JSON.stringify(body),
  });
  const text = await response.text();
  if (!response.ok) {
    throw new Error(`${method} ${path}: ${response.status} ${text}`);
  }
  return text ? JSON.parse(text) : undefined;
}

const drivers = (await call('GET', '/v1/nodes')).flatMap((node) =>
  Object.entries(node.Drivers ?? {}).flatMap(([name, one]) => (one.Healthy ? [name] : [])),
);
const driver = ['raw_exec', 'exec'].find((one) => drivers.includes(one));
if (!driver) {
  console.error(
    'No node has the raw_exec or exec driver. Enable one with: plugin "raw_exec" { config { enabled = true } }',
  );
  process.exit(1);
}

const SECOND = 1_000_000_000;
const TRIED_ONCE = {
  RestartPolicy: { Attempts: 0, Mode: 'fail' },
  ReschedulePolicy: { Attempts: 0, Unlimited: false },
};

/** Builds a job. `more` is merged into the job, and `group` into its only group. */
function job(ID, script, more = {}, group = {}, memory = 32) {
  return {
    ID,
    Name: ID,
    Type: 'service',
    ...more,
    TaskGroups: [
      {
        Name: 'main',
        Count: 1,
        ...group,
        Tasks: [
          {
            Name: 'app',
            Driver: driver,
            Config: { command: '/bin/sh', args: ['-c', script] },
            Resources: { CPU: 20, MemoryMB: memory },
          },
        ],
      },
    ],
  };
}

const TALKS = 'n=0; while true; do n=$((n+1)); echo "request $n answered"; sleep 2; done';
const CANARY = { Canary: 1, MaxParallel: 1, HealthCheck: 'task_states', MinHealthyTime: 0 };
const SLOWLY = {
  MaxParallel: 1,
  HealthCheck: 'task_states',
  MinHealthyTime: 60 * SECOND,
  HealthyDeadline: 300 * SECOND,
};
const NOBODY_ANSWERS = { Name: 'answers', Type: 'tcp', Interval: 5 * SECOND, Timeout: SECOND };
const register = (one) => call('PUT', '/v1/jobs', { Job: one });

/** Maps each status to a function that creates a job with that status. */
const STATES = {
  healthy: () =>
    register(
      job(
        'shop',
        TALKS,
        {},
        {
          Count: 3,
          Networks: [{ DynamicPorts: [{ Label: 'http' }] }],
          Services: [{ Name: 'shop', PortLabel: 'http', Provider: 'nomad', Tags: ['public'] }],
        },
      ),
    ),
  stopped: async () => {
    await register(job('old-shop', TALKS));
    await call('DELETE', '/v1/job/old-shop');
  },
  scheduled: () =>
    register(job('backup', 'echo saved', { Type: 'batch', Periodic: { Enabled: true, Specs: ['0 3 * * *'] } })),
  ready: () => register(job('resize', 'echo done', { Type: 'batch', ParameterizedJob: { MetaRequired: ['image'] } })),
  'needs promotion': async () => {
    await register(job('cart', `echo one; ${TALKS}`, {}, { Update: CANARY }));
    await call('PUT', '/v1/job/cart/stable', { JobID: 'cart', JobVersion: 0, Stable: true });
    await register(job('cart', `echo two; ${TALKS}`, {}, { Update: CANARY }));
  },
  outdated: async () => {
    await register(job('blog', TALKS, {}, { Update: CANARY }));
    await call('PUT', '/v1/job/blog/stable', { JobID: 'blog', JobVersion: 0, Stable: true });
    const Update = { ...CANARY, MinHealthyTime: 5 * SECOND };
    await register(job('blog', 'echo "no such theme" >&2; exit 4', {}, { Update, ...TRIED_ONCE }));
  },
  updating: () =>
    register(
      job(
        'search',
        TALKS,
        {},
        {
          Count: 4,
          Update: SLOWLY,
          Networks: [{ DynamicPorts: [{ Label: 'http' }] }],
          Services: [{ Name: 'search', PortLabel: 'http', Provider: 'nomad', Checks: [NOBODY_ANSWERS] }],
        },
      ),
    ),
  waiting: () => register(job('model-training', 'true', {}, {}, 10_000_000)),
  failing: () => register(job('mail', 'echo "no route to mail server" >&2; sleep 1; exit 3')),
  finished: () => register(job('import', 'echo 120 rows', { Type: 'batch' })),
  failed: () => register(job('report', 'echo "no such table: sales" >&2; exit 2', { Type: 'batch' }, TRIED_ONCE)),
};

for (const [status, make] of Object.entries(STATES)) {
  await make();
  console.log(`a job that is ${status}`);
}
await call('PUT', '/v1/var/nomad/jobs/shop', {
  Items: { database: 'postgres://db.internal/shop', password: 'not a real one' },
});
await call('PUT', '/v1/var/shared/mail', { Items: { host: 'mail.internal', port: '25' } });
await call('PUT', '/v1/quota', {
  Name: 'trials',
  Description: 'For experiments',
  Limits: [{ Region: 'global', RegionLimit: { CPU: 2000, MemoryMB: 4096 } }],
});
console.log(`variables and a quota\n${address}/ui/`);

if (process.argv.includes('--large')) {
  const NODES = 500;
  const JOBS = 10_000;
  const AT_ONCE = 500;
  const COUNT = 5;
  const OF_THE_FIRST = 50_000;
  await call('PUT', '/v1/node/pools', { Name: 'large', Description: 'Simulated nodes' });
  const [server] = (await call('GET', '/v1/agent/members')).Members;
  const program = process.env.NOMAD_LITE ?? fileURLToPath(new URL('../build/fast/bin/nomad-lite', import.meta.url));
  const nodes = spawn(
    program,
    ['bench', 'nodes', `-count=${NODES}`, `-servers=${server.Addr}:${server.Port}`, '-node-pool=large'],
    { stdio: 'inherit' },
  );
  process.once('exit', () => nodes.kill());
  for (const end of ['SIGINT', 'SIGTERM']) process.once(end, () => process.exit());
  for (let from = 0; from < JOBS; from += AT_ONCE) {
    const Jobs = Array.from({ length: AT_ONCE }, (_, at) => {
      const one = job(
        `job-${from + at}`,
        'true',
        { NodePool: 'large' },
        { Count: from + at === 0 ? OF_THE_FIRST : COUNT },
      );
      one.TaskGroups[0].Tasks[0].Driver = 'mock_driver';
      one.TaskGroups[0].Tasks[0].Config = { run_for: '10000h' };
      return { Job: one };
    });
    const refused = (await call('PUT', '/v1/jobs/batch', { Jobs })).Results.find((one) => one.Error);
    if (refused) {
      throw new Error(refused.Error);
    }
    console.log(`${from + AT_ONCE} jobs`);
  }
  await new Promise((done) => nodes.once('exit', done));
}
