// Job files to begin with: the examples that the tests run, too.
import batch from '../../../../examples/batch.nomad.hcl?raw';
import canary from '../../../../examples/canary.nomad.hcl?raw';
import cron from '../../../../examples/cron.nomad.hcl?raw';
import dispatch from '../../../../examples/dispatch.nomad.hcl?raw';
import http from '../../../../examples/drivers/http.nomad.hcl?raw';
import hello from '../../../../examples/hello.nomad.hcl?raw';
import perNode from '../../../../examples/per-node.nomad.hcl?raw';
import service from '../../../../examples/service.nomad.hcl?raw';
import workflow from '../../../../examples/workflows/deploy.nomad.hcl?raw';
import wasm from '../../../../examples/workflows/simulate.nomad.hcl?raw';

export interface Template {
  name: string;
  title: string;
  about: string;
  text: string;
}

/** The example is written for a trial agent, and says so. An installed one has raw_exec switched off. */
export const helloFor = (driver: 'exec' | 'raw_exec'): Template => ({
  name: 'hello',
  title: 'Hello',
  about: 'One command that runs once',
  text: hello
    .replace(/^(#.*\n)+/, '# The smallest useful job: one task that runs once, says something, and ends.\n')
    .replace('"raw_exec"', `"${driver}"`),
});

export const TEMPLATES: Template[] = [
  { name: 'service', title: 'Web service', about: 'Copies that are kept running, with ports', text: service },
  {
    name: 'canary',
    title: 'Careful releases',
    about: 'A new version waits beside the old one',
    text: canary,
  },
  { name: 'batch', title: 'Batch job', about: 'Several runs of the same work', text: batch },
  { name: 'cron', title: 'On a schedule', about: 'Every night, by the clock', text: cron },
  {
    name: 'dispatch',
    title: 'With parameters',
    about: 'Launched by hand or a program, with values',
    text: dispatch,
  },
  {
    name: 'workflow',
    title: 'Workflow',
    about: 'Steps after one another and side by side',
    text: workflow,
  },
  {
    name: 'http',
    title: 'HTTP request',
    about: 'Calls an address and keeps the answer',
    text: http,
  },
  {
    name: 'wasm',
    title: 'WebAssembly',
    about: 'A module that sees only its own folders',
    text: wasm,
  },
  {
    name: 'per-node',
    title: 'On every node',
    about: 'One allocation each, as to collect logs',
    text: perNode,
  },
];
