import { useRead } from '../../data/read';
import type { Evaluation } from '../../data/types';
import { Problem } from '../../parts/page';
import { Empty } from '../../parts/small';
import { Table } from '../../parts/table';
import { to } from '../../router';
import { EVALUATION_COLUMNS } from '../shared/evaluations';
import type { JobTabProps } from './tab';

const COLUMNS = EVALUATION_COLUMNS.filter((one) => one.id !== 'job');

export default function JobEvaluations({ job }: JobTabProps) {
  const { data, error } = useRead<Evaluation[]>(
    `/v1/job/${encodeURIComponent(job.ID)}/evaluations`,
    { namespace: job.Namespace },
    { topics: ['Evaluation'], owner: job.ID },
  );
  if (!data) {
    return <Problem error={error} what="the job's evaluations" />;
  }
  return data.length === 0 ? (
    <Empty title="This job has no recent evaluations" />
  ) : (
    <Table
      name="job-evaluations"
      label="Evaluations"
      columns={COLUMNS}
      rows={data}
      keyOf={(one) => one.ID}
      linkOf={(one) => to.evaluation(one.ID)}
      sort="-created"
    />
  );
}
