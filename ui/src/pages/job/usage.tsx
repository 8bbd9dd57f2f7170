// A job's usage over time, and a comparison with what its tasks reserve.
import { useRead } from '../../data/read';
import { bytes, megabytes } from '../../logic/format';
import { cpuText, evidenceText, jobPlots, suggestionText, type TaskUsage, type UsageReport } from '../../logic/usage';
import { Section } from '../../parts/page';
import { type Column, Table } from '../../parts/table';
import { UsageHistory } from '../shared/history';
import type { JobTabProps } from './tab';

const READ_MS = 30_000;

const nameOf = (one: TaskUsage): string => (one.TaskGroup === one.Task ? one.Task : `${one.TaskGroup}.${one.Task}`);

const COLUMNS: Column<TaskUsage>[] = [
  { id: 'task', title: 'Task', cell: nameOf },
  { id: 'data', title: 'Data', width: '170px', cell: evidenceText },
  { id: 'cpu', title: 'CPU reserved', cell: (one) => cpuText(one, 'Reserved') },
  { id: 'cpu-used', title: 'Busiest hour', cell: (one) => cpuText(one, 'Busiest') },
  { id: 'cpu-suggested', title: 'Suggested CPU', cell: (one) => <b>{suggestionText(one, 'cpu')}</b> },
  { id: 'memory', title: 'Memory reserved', width: '130px', cell: (one) => megabytes(one.ReservedMemoryMB) },
  { id: 'memory-used', title: 'Peak memory', cell: (one) => bytes(one.PeakMemoryBytes) },
  {
    id: 'memory-suggested',
    title: 'Suggested memory',
    width: '140px',
    cell: (one) => <b>{suggestionText(one, 'memory')}</b>,
  },
];

export default function JobUsage({ job }: JobTabProps) {
  const namespace = job.Namespace;
  const report = useRead<UsageReport>('/v1/usage/tasks', { namespace, job: job.ID }, { every: READ_MS, reset: true });
  const tasks = report.data?.Tasks ?? [];
  return (
    <>
      {job.ParentID && <p class="dim">This is the usage of all runs of {job.ParentID}.</p>}
      <UsageHistory path={`/v1/usage/job/${encodeURIComponent(job.ID)}`} query={{ namespace }} plotsOf={jobPlots} />
      {tasks.length > 0 && (
        <Section title="Reserved and used" aside="by one instance, in the last two weeks">
          <Table name="task-usage" label="Reserved and used" plain columns={COLUMNS} rows={tasks} keyOf={nameOf} />
          {tasks
            .filter((one) => one.Note)
            .map((one) => (
              <p key={nameOf(one)} class="dim">
                {nameOf(one)}: {one.Note}, so less memory is not suggested.
              </p>
            ))}
        </Section>
      )}
    </>
  );
}
