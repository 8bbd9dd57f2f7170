// The URLs at which a job is published.
import { useServices } from '../../data/services';
import type { Job } from '../../data/types';
import { isRoute } from '../../logic/published';
import { PublishedAt } from '../shared/services';

export const hasRoutes = (job: Job): boolean =>
  (job.TaskGroups ?? [])
    .flatMap((group) => [group, ...(group.Tasks ?? [])])
    .flatMap((owner) => owner.Services ?? [])
    .some((service) => !!service.Publish?.length || !!service.Tags?.some(isRoute));

export function Urls({ job }: { job: Job }) {
  const { rows } = useServices(job.Namespace, job.ID);
  const tags = [...new Set(rows?.flatMap((one) => one.tags.filter(isRoute)))];
  return tags.length > 0 ? (
    <p>
      Published at <PublishedAt tags={tags} />
    </p>
  ) : null;
}
