// Shows an unhealthy job's latest output and suggested fixes.
import { useRead } from '../../data/read';
import type { AllocListStub, Job, Verdict } from '../../data/types';
import { href } from '../../location';
import { plural, time } from '../../logic/format';
import { jobName, Time } from '../../parts/small';
import { to } from '../../router';
import { LastLines } from '../shared/last_lines';
import { Help, LastError, stepOf } from '../shared/verdict';

/** The response of `job/ID/explain`. */
interface JobExplanation {
  Groups: { TaskGroup: string; Sentences: string[] }[];
}

interface ReasonsProps {
  job: Job;
  verdict: Verdict;
  allocations: AllocListStub[];
  /** The time of the next attempt, or 0. */
  next: number;
  /** Whether to show the latest output. It is false if a workflow step shows it. */
  lines?: boolean;
  /** Leaves out what concerns only one allocation. */
  brief?: boolean;
}

export function Reasons({ job, verdict, allocations, next, lines, brief }: ReasonsProps) {
  const { Action, AllocID, Task, RunID } = verdict;
  const { data } = useRead<JobExplanation>(
    Action === 'explain' ? `/v1/job/${encodeURIComponent(RunID || job.ID)}/explain` : '',
    { namespace: job.Namespace },
    { topics: ['Evaluation', 'Allocation', 'Node'] },
  );
  const sentences = data?.Groups.flatMap((one) => one.Sentences) ?? [];
  // A pending promotion has its own panel.
  if ((!verdict.Problem && sentences.length === 0) || Action === 'promote') {
    return null;
  }
  const restarts = allocations.find((one) => one.ID === AllocID)?.TaskStates?.[Task]?.Restarts ?? 0;
  const step = brief || ['explain', 'logs'].includes(Action) ? undefined : stepOf(job, verdict);
  const lastError = <LastError verdict={verdict} />;
  return (
    <div class={`reasons ${verdict.Tone}`}>
      {sentences.length > 0 ? (
        <ul>
          {sentences.map((one) => (
            <li key={one}>{one}</li>
          ))}
        </ul>
      ) : (
        <p>
          <Help verdict={verdict} /> {step && <a href={href(step[1])}>{step[0]}</a>}
        </p>
      )}
      {lines && Task && (verdict.LastError || Action === 'logs') && (
        <LastLines
          key={AllocID}
          namespace={job.Namespace}
          alloc={AllocID}
          task={Task}
          count={4}
          attempt={restarts}
          instead={verdict.LastError && lastError}
        />
      )}
      {!brief && (
        <p class="facts">
          {RunID && <a href={href(to.job(RunID, job.Namespace))}>{jobName(RunID)}</a>}
          {verdict.Since > 0 && (
            <span>
              started <Time at={time(verdict.Since)} />
            </span>
          )}
          {restarts > 0 && <span>{plural(restarts, 'restart')}</span>}
          {next > 0 && (
            <span>
              next attempt <Time at={next} />
            </span>
          )}
        </p>
      )}
    </div>
  );
}
