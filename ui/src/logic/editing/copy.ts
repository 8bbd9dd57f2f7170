// Renames a job's source, so that the copy can run alongside the original.
import type { Job } from '../../data/types';

const servicesOf = (job: Job) =>
  (job.TaskGroups ?? []).flatMap((group) => [group, ...(group.Tasks ?? [])]).flatMap((one) => one.Services ?? []);

/** Adds "-copy" to the names of `job` and its services in `text`, which is its source. */
export function copyOf(text: string, job: Job): string {
  const ID = `${job.ID}-copy`;
  if (text.trimStart().startsWith('{')) {
    const value = JSON.parse(text) as { Job?: Job } & Job;
    const copy = { ...(value.Job ?? value), ID, Name: ID };
    for (const service of servicesOf(copy)) service.Name &&= `${service.Name}-copy`;
    return JSON.stringify({ Job: copy }, null, 2);
  }
  const names = new Set([job.ID, ...servicesOf(job).map((one) => one.Name)]);
  return text
    .replace(/^(\s*job\s+)"[^"]*"/m, (_, start: string) => `${start}${JSON.stringify(ID)}`)
    .replace(/\b((?:name|id)\s*=\s*"([^"]*))"/g, (all, start: string, name: string) =>
      names.has(name) ? `${start}-copy"` : all,
    );
}

/** Returns a service's name or a site that both jobs have, through which the copy would get the original's requests. */
export function sharedName(copy: Job, original: Job): string | undefined {
  const namesOf = (job: Job) =>
    servicesOf(job).flatMap((one) => [
      one.Name,
      ...(one.Publish ?? []).flatMap(({ Hosts, Path }) => (Hosts ?? []).map((host) => host + (Path ?? ''))),
      ...(one.Tags ?? []).filter((tag) => /Host\(|^urlprefix-/.test(tag)),
    ]);
  const taken = new Set(namesOf(original));
  return namesOf(copy).find((one) => taken.has(one));
}
