// The variables that a job's tasks can read without a policy.

import { missingVariableCapability, usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { Job, VariableMetadata } from '../../data/types';
import { href } from '../../location';
import { time } from '../../logic/format';
import { Problem, Section } from '../../parts/page';
import { Action, Time } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import { to } from '../../router';
import type { JobTabProps } from './tab';

interface Row {
  path: string;
  readers: string;
  found: VariableMetadata | undefined;
}

function rowsOf(job: Job): Omit<Row, 'found'>[] {
  const its = `nomad/jobs/${job.ParentID || job.ID}`;
  return [
    { path: 'nomad/jobs', readers: 'all jobs' },
    { path: its, readers: 'all tasks of this job' },
    ...(job.TaskGroups ?? []).flatMap((group) => [
      { path: `${its}/${group.Name}`, readers: `tasks of group ${group.Name}` },
      ...(group.Tasks ?? []).map((task) => ({
        path: `${its}/${group.Name}/${task.Name}`,
        readers: `task ${task.Name}`,
      })),
    ]),
  ];
}

export default function JobVariables({ job }: JobTabProps) {
  const { permissions } = usePermissions();
  const { data, error } = useRead<VariableMetadata[]>(
    '/v1/vars',
    { namespace: job.Namespace, prefix: 'nomad/jobs' },
    { every: 5000 },
  );
  if (!data) {
    return <Problem error={error} what="variables" />;
  }
  const rows = rowsOf(job).map((one): Row => ({ ...one, found: data.find((other) => other.Path === one.path) }));
  const columns: Column<Row>[] = [
    {
      id: 'path',
      title: 'Path',
      width: '40%',
      cell: ({ path, found }) =>
        found ? <a href={href(to.variable(path, job.Namespace))}>{path}</a> : <span class="dim">{path}</span>,
    },
    { id: 'readers', title: 'Readable by', cell: (one) => one.readers },
    {
      id: 'changed',
      title: 'Changed',
      width: '130px',
      align: 'right',
      cell: ({ path, found }) =>
        found ? (
          <Time at={time(found.ModifyTime)} />
        ) : (
          <Action
            kind="quiet"
            icon="plus"
            href={href(to.newVariable(path, job.Namespace))}
            denied={missingVariableCapability(permissions, 'write', job.Namespace, path)}
          >
            Create
          </Action>
        ),
    },
  ];
  return (
    <Section title="Variables that this job's tasks can read">
      <Table name="job-variables" label="Variables" plain columns={columns} rows={rows} keyOf={(one) => one.path} />
    </Section>
  );
}
