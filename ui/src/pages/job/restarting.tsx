// Shows the progress of a restart, and offers to stop it.
import { attempt } from '../../data/actions';
import { write } from '../../data/client';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { Evaluation, Job, JobRestart } from '../../data/types';
import { plural } from '../../logic/format';
import { CountBar } from '../../parts/bar';
import { Section } from '../../parts/page';
import { Action } from '../../parts/small';

interface RestartingProps {
  job: Job;
  /** The pending evaluations, which reveal a restart without a request that would fail for most jobs. */
  evaluations: Evaluation[];
}

export function Restarting({ job, evaluations }: RestartingProps) {
  const { missingCapability } = usePermissions();
  const path = `/v1/job/${encodeURIComponent(job.ID)}`;
  const query = { namespace: job.Namespace };
  const goes = evaluations.find((one) => one.TriggeredBy === 'job-restart');
  const { data } = useRead<JobRestart>(goes ? `${path}/restart` : '', query, {
    topics: ['Evaluation', 'Allocation'],
    owner: job.ID,
  });
  if (!goes || !data) {
    return null;
  }
  const count = (...stages: string[]) => data.Record.Steps?.filter((one) => stages.includes(one.Stage)).length ?? 0;
  return (
    <Section
      title="Restart"
      aside={`${plural(data.Total, 'allocation')}${data.Record.Paused ? ', paused' : ''}`}
      tools={
        <Action
          icon="stop"
          denied={missingCapability('submit-job', job.Namespace)}
          onClick={() =>
            attempt(
              'Stopping the restart',
              'The restart was stopped; the remaining allocations are unchanged',
              () => write(`${path}/restart`, { method: 'DELETE', query }),
              job,
            )
          }
        >
          Stop the restart
        </Action>
      }
    >
      <CountBar
        wanted={data.Total}
        shares={[
          { name: 'restarted', count: count('done'), tone: 'good' },
          { name: 'restarting', count: count('stopping', 'started'), tone: 'busy' },
          { name: 'failed', count: count('failed', 'ignored'), tone: 'bad' },
        ]}
      />
    </Section>
  );
}
