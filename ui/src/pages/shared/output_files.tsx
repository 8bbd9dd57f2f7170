import { downloadOutputFile, type NamedJob, type OutputFile } from '../../data/outputs';
import { href } from '../../location';
import { bytes } from '../../logic/format';
import { Action } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import { to } from '../../router';

interface OutputFilesProps {
  job: NamedJob;
  files: OutputFile[];
  /** Adds columns for the run and the step. */
  several?: boolean;
}

const runOf = (job: NamedJob, run: string): string =>
  /^\d+$/.test(run)
    ? `${to.job(job.ID, job.Namespace, 'runs')}?version=${run}`
    : to.job(job.ID.endsWith(`/${run}`) ? job.ID : `${job.ID}/${run}`, job.Namespace);

/** Lists workflow output files. */
export function OutputFiles({ job, files, several = false }: OutputFilesProps) {
  const columns: Column<OutputFile>[] = [
    {
      id: 'name',
      title: 'File',
      width: '44%',
      sort: (one) => one.Path,
      cell: (one) => <code>{one.Copy ? `${one.Copy}/${one.Name}` : one.Name}</code>,
    },
    { id: 'size', title: 'Size', sort: (one) => one.Size, descending: true, cell: (one) => bytes(one.Size) },
    {
      id: 'save',
      title: '',
      width: '90px',
      align: 'right',
      cell: (one) => (
        <Action kind="quiet" icon="download" label={`Save ${one.Name}`} onClick={() => downloadOutputFile(job, one)}>
          Save
        </Action>
      ),
    },
  ];
  if (several) {
    columns.splice(
      1,
      0,
      { id: 'step', title: 'Step', sort: (one) => one.Step, cell: (one) => one.Step },
      {
        id: 'run',
        title: 'Run',
        width: '24%',
        sort: (one) => one.Run,
        descending: true,
        cell: (one) => <a href={href(runOf(job, one.Run))}>{/^\d+$/.test(one.Run) ? `version ${one.Run}` : one.Run}</a>,
      },
    );
  }
  return files.length === 0 ? null : (
    <Table
      name="kept"
      label="Output files"
      plain
      columns={columns}
      rows={files}
      keyOf={(one) => `${one.Run}/${one.Path}`}
      sort={several ? '-run' : 'name'}
    />
  );
}
