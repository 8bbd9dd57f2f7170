// The output files of all retained runs.
import { useOutputFiles } from '../../data/outputs';
import { Empty } from '../../parts/small';
import { OutputFiles } from '../shared/output_files';
import type { JobTabProps } from './tab';

export default function JobOutputs({ job }: JobTabProps) {
  const { files, problem, known } = useOutputFiles(job, 'all');
  if (problem) {
    return <Empty title={`Cannot read the output files: ${problem}`} />;
  }
  return known && files.length === 0 ? (
    <Empty title="No output files yet">
      <p>Files appear here when a step that declares an output finishes. They are retained for the most recent runs.</p>
    </Empty>
  ) : (
    <OutputFiles job={job} files={files} several />
  );
}
