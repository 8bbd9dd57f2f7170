// `deploy` adds image pins and marks to a job that its file lacks. Without them, an edit of the file would replace every task.
import type { Job, Task } from '../../data/types';

const IMAGE_ID = 'nomad-lite.image_id';
const MARKS = ['deploy_values', 'deploy_released_at', 'deploy_commit'];
const OVERRIDES = 'secrets/overrides.env';
const NODE_NAME = /^\$\{node\.unique\.name\}$/;

/** A map option is a list of maps if it was written as a block. */
function labelsOf(task: Task): Record<string, string> {
  return Object.assign({}, ...[task.Config?.labels ?? []].flat());
}

function keepInTask(task: Task, old: Task, original: string): void {
  const image = task.Config?.image;
  const pinned = String(old.Config?.image);
  const hasDigest = pinned.startsWith(`${image}@`) && !original.includes(pinned);
  if (!task.Config || (image !== old.Config?.image && !hasDigest)) return;
  const id = original.includes(IMAGE_ID) ? undefined : labelsOf(old)[IMAGE_ID];
  if (hasDigest) task.Config.image = pinned;
  if (id) task.Config.labels = [{ ...labelsOf(task), [IMAGE_ID]: id }];
  const nodes = old.Constraints?.find((one) => NODE_NAME.test(one.LTarget) && one.Operand === 'set_contains_any');
  if (nodes && (id || hasDigest) && !original.includes(nodes.Operand))
    task.Constraints = [...(task.Constraints ?? []), nodes];
  for (const key of MARKS) {
    const mark = old.Meta?.[key];
    if (mark && !new RegExp(`${key}"?\\s*[=:]`).test(original)) task.Meta = { [key]: mark, ...task.Meta };
  }
}

/** Keeps the values from `var set`, and the GPU that `runtime: nvidia` has reserved. */
function keepAdditions(task: Task, old: Task, original: string): void {
  const overrides = old.Templates?.find((one) => one.DestPath === OVERRIDES);
  if (overrides && !original.includes(OVERRIDES)) task.Templates = [...(task.Templates ?? []), overrides];
  const body = original.split(/^[ \t]*task\s+/m).find((part) => part.startsWith(`"${task.Name}"`)) ?? '';
  const isImplicit = task.Config?.runtime === 'nvidia' && !body.includes('device "');
  if (isImplicit && task.Resources && old.Resources && !task.Resources.Devices?.length)
    task.Resources.Devices = old.Resources.Devices;
}

/** Returns `job` with what `deploy` added to `registered`, whose source is `original`. */
export function keepDeployed(job: Job, registered: Job | undefined, original: string): Job {
  // A generated file names the command. Other sources may compute an image from a variable.
  if (job.ID !== registered?.ID || !original.includes('nomad-lite deploy')) return job;
  const out = structuredClone(job);
  for (const group of out.TaskGroups ?? []) {
    const before = registered.TaskGroups?.find((one) => one.Name === group.Name);
    if (before && !group.Affinities?.length && !original.includes('affinity')) group.Affinities = before.Affinities;
    for (const task of group.Tasks ?? []) {
      const old = before?.Tasks?.find((one) => one.Name === task.Name);
      if (!old) continue;
      keepInTask(task, old, original);
      keepAdditions(task, old, original);
    }
  }
  return out;
}

/**
 * Returns `job` with the counts that scaling gave `registered`, and the meta that commands added, unless the edit changes
 * them. `unedited` is the job of the source before the edit.
 */
export function keepUnedited(job: Job, registered: Job, unedited: Job): Job {
  const out = structuredClone(job);
  const added = Object.entries(registered.Meta ?? {}).filter(([key]) => !(key in (unedited.Meta ?? {})));
  if (added.length > 0) out.Meta = { ...Object.fromEntries(added), ...out.Meta };
  for (const group of out.TaskGroups ?? []) {
    const [now, before] = [registered, unedited].map((one) => one.TaskGroups?.find(({ Name }) => Name === group.Name));
    if (now && before?.Count === group.Count && !group.Each) group.Count = now.Count;
  }
  return out;
}
