// Drains nodes and changes their eligibility.
import { plural } from '../logic/format';
import { ask } from '../parts/dialog';
import { attempt } from './actions';
import { api, write } from './client';

interface Named {
  ID: string;
  Name: string;
}

const MINUTE_NS = 60_000_000_000;
const DEADLINES: { name: string; text: string; deadline: number }[] = [
  { name: 'now', text: 'none (stop immediately)', deadline: -1 },
  { name: 'quarter', text: '15 minutes', deadline: 15 * MINUTE_NS },
  { name: 'hour', text: '1 hour', deadline: 60 * MINUTE_NS },
  { name: 'day', text: '1 day', deadline: 24 * 60 * MINUTE_NS },
  { name: 'ever', text: 'unlimited', deadline: 0 },
];
const names = (nodes: Named[]): string =>
  nodes.length > 3 ? plural(nodes.length, 'node') : nodes.map((one) => one.Name).join(', ');

interface NodeAllocation {
  JobID: string;
  TaskGroup: string;
  ClientStatus: string;
  Job?: { Type: string; TaskGroups: { Name: string; Volumes?: Record<string, { Type: string; ReadOnly: boolean }> }[] };
}

/** Returns the services that write to a host volume of these nodes, as far as they can be read. */
async function jobsWithVolumes(nodes: Named[]): Promise<string[]> {
  const reads = await Promise.allSettled(nodes.map((one) => api<NodeAllocation[]>(`/v1/node/${one.ID}/allocations`)));
  const allocations = reads.flatMap((read) => (read.status === 'fulfilled' ? (read.value.body ?? []) : []));
  const pinned = allocations.filter(({ Job, TaskGroup, ClientStatus }) => {
    const volumes = Object.values(Job?.TaskGroups.find((group) => group.Name === TaskGroup)?.Volumes ?? {});
    const writes = volumes.some((volume) => volume.Type === 'host' && !volume.ReadOnly);
    return writes && Job?.Type === 'service' && ClientStatus === 'running';
  });
  return [...new Set(pinned.map((one) => one.JobID))].sort();
}

/**
 * Confirms and starts a drain. System jobs stay by default, because log and metrics collectors are needed until the
 * end.
 */
export async function drainNodes(nodes: Named[]): Promise<void> {
  const pinned = await jobsWithVolumes(nodes);
  const named = pinned.length > 0 ? ` These jobs have their data here: ${pinned.join(', ')}.` : '';
  const reply = await ask({
    title: `Drain ${names(nodes)}?`,
    effect: `Allocations migrate to other nodes according to their jobs' migrate settings. Those that no other node can run are stopped last, and any that remain at the deadline are stopped then.${named} A draining node receives no new allocations.`,
    action: 'Drain',
    options: [
      { name: 'system', text: 'Also stop system jobs' },
      ...DEADLINES.map(({ name, text }) => ({ name, text, oneOf: 'Deadline', on: name === 'hour' })),
    ],
  });
  if (reply) {
    const DrainSpec = {
      Deadline: DEADLINES.find((one) => reply[one.name])?.deadline ?? 0,
      IgnoreSystemJobs: !reply.system,
    };
    await attempt(`Draining ${names(nodes)}`, `${names(nodes)}: allocations are migrating`, () =>
      Promise.all(
        nodes.map((one) =>
          write(`/v1/node/${one.ID}/drain`, { body: { NodeID: one.ID, DrainSpec, MarkEligible: false } }),
        ),
      ),
    );
  }
}

export const stopDrain = (node: Named): Promise<boolean> =>
  attempt(`Stopping the drain of ${node.Name}`, `${node.Name} stays in service`, () =>
    write(`/v1/node/${node.ID}/drain`, { body: { NodeID: node.ID, DrainSpec: null, MarkEligible: true } }),
  );

export const setEligible = (nodes: Named[], eligible: boolean): Promise<boolean> =>
  attempt(
    `Updating ${names(nodes)}`,
    `${names(nodes)}: ${eligible ? 'eligible' : 'ineligible'} for new allocations`,
    () =>
      Promise.all(
        nodes.map((one) =>
          write(`/v1/node/${one.ID}/eligibility`, {
            body: { NodeID: one.ID, Eligibility: eligible ? 'eligible' : 'ineligible' },
          }),
        ),
      ),
  );
