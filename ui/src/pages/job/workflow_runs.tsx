// A workflow's runs, one per version, with their steps.
import { useRead } from '../../data/read';
import { href, param } from '../../location';
import type { RunWithSteps } from '../../logic/runs/run_grid';
import { Problem, Section } from '../../parts/page';
import { Table } from '../../parts/table';
import { to } from '../../router';
import { TruncationNote } from '../shared/filter';
import { RunGrid } from '../shared/runs/run_grid';
import RunView from '../shared/runs/run_view';
import { runColumns } from '../shared/runs/runs';
import type { JobTabProps } from './tab';

const RUNS_MAX = 200;

export default function WorkflowRuns({ job, allocations }: JobTabProps) {
  const version = param('version');
  const list = useRead<RunWithSteps[]>(
    version ? '' : `/v1/job/${encodeURIComponent(job.ID)}/runs`,
    { namespace: job.Namespace, per_page: RUNS_MAX, steps: true },
    { topics: ['Run', 'Job', 'Allocation'], owner: job.ID },
  );
  const { data, error } = list;
  if (version) {
    return (
      <>
        <p>
          <a href={href(to.job(job.ID, job.Namespace, 'runs'))}>All runs</a>
        </p>
        <RunView job={job} allocations={allocations} version={version} />
      </>
    );
  }
  const linkOf = (one: Pick<RunWithSteps, 'JobVersion'>, step = '') =>
    `${to.job(job.ID, job.Namespace, 'runs')}?${new URLSearchParams({ version: String(one.JobVersion), ...(step && { step }) })}`;
  return (
    <Section title="Runs" aside="one for each version of the job">
      {!data ? (
        <Problem error={error} what="the job's runs" />
      ) : (
        <>
          <RunGrid runs={data} linkOf={linkOf} />
          <Table
            name="launches"
            label="Runs"
            plain
            columns={runColumns(data, false, (one) => linkOf(one))}
            rows={data}
            keyOf={(one) => String(one.JobVersion)}
            linkOf={(one) => linkOf(one)}
          />
          <TruncationNote list={list} noun="run" only />
        </>
      )}
    </Section>
  );
}
