// A job's name, as a link if the reader may open the job.
import { usePermissions } from '../../data/permissions';
import { href } from '../../location';
import { to } from '../../router';

export function JobLink({ id, namespace }: { id: string; namespace: string }) {
  const { missingCapability } = usePermissions();
  return missingCapability('read-job', namespace) ? <span>{id}</span> : <a href={href(to.job(id, namespace))}>{id}</a>;
}
