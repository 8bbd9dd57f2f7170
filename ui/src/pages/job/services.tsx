// The services of a job, or one of them.
import { useServices } from '../../data/services';
import { href } from '../../location';
import { Problem } from '../../parts/page';
import { Empty } from '../../parts/small';
import { Table } from '../../parts/table';
import { to } from '../../router';
import { isPublished, PublishedAt, ServiceDetails, serviceColumns } from '../shared/services';
import type { JobTabProps } from './tab';

export default function JobServices({ job, place }: JobTabProps) {
  const { rows, error } = useServices(job.Namespace, job.ID);
  if (!rows) {
    return <Problem error={error} what="the job's services" />;
  }
  const one = place.item ? rows.find((row) => row.name === place.item) : undefined;
  if (one) {
    return (
      <>
        <p>
          <b>{one.name}</b> · <a href={href(to.job(job.ID, job.Namespace, 'services'))}>all services of the job</a>
          {isPublished(one) && (
            <>
              {' '}
              · published at <PublishedAt tags={one.tags} />
            </>
          )}
        </p>
        <ServiceDetails service={one} />
      </>
    );
  }
  return rows.length === 0 ? (
    <Empty title="No instances are registered">
      <p>A job's services are registered while its tasks are running.</p>
    </Empty>
  ) : (
    <Table
      name="job-services"
      label="Services"
      plain
      columns={serviceColumns(
        (row) => to.job(job.ID, job.Namespace, 'services', row.name),
        false,
        rows.some(isPublished),
      )}
      rows={rows}
      keyOf={(row) => row.name}
      linkOf={(row) => to.job(job.ID, job.Namespace, 'services', row.name)}
      sort="name"
    />
  );
}
