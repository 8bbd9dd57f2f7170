// Lists problems by severity, each with its reason, last error and hint.
import { leaderless } from '../../data/read';
import type { Subject, Verdict } from '../../data/types';
import { href } from '../../location';
import { time } from '../../logic/format';
import type { Tone } from '../../logic/status';
import { StatusIcon } from '../../parts/icon';
import { jobName, Time } from '../../parts/small';
import { Help, LastError, stepOf, targetOf } from '../shared/verdict';

const PROBLEMS_MAX = 30;

/** Replaces the servers' own report while the page only has data from before an outage that began at `lost`. */
export const lostLeader = (lost: number): Subject => ({
  Kind: 'cluster',
  Namespace: '',
  ID: 'servers',
  Name: 'servers',
  Verdict: {
    Tone: 'bad',
    Word: 'down',
    Reason: leaderless.value ? 'there is no leader, so writes and scheduling have stopped' : 'no server responds',
    Help: 'Start the servers that are down. A majority of them must be able to reach each other.',
    Since: lost * 1e6,
  } as Verdict,
});

function ProblemItem({ subject }: { subject: Subject }) {
  const { Verdict: verdict, Namespace, Name, ID } = subject;
  const step = stepOf(subject, verdict);
  return (
    <li>
      <span class="trouble-name">
        <StatusIcon tone={verdict.Tone as Tone} />
        <span>
          <a href={href(targetOf(subject))}>{Name === ID ? jobName(ID) : Name}</a>
          <small class="dim">
            <span class={`${verdict.Tone}-word`}>{verdict.Word}</span>{' '}
            {Namespace && Namespace !== 'default' && `in ${Namespace} `}
            {verdict.Since > 0 && '· '}
            <Time at={time(verdict.Since)} />
          </small>
        </span>
      </span>
      <span class="trouble-reason">
        <span>{verdict.Reason}</span>
        <LastError verdict={verdict} />
        <Help verdict={verdict} />
      </span>
      {step && (
        <a class="trouble-step" href={href(step[1])}>
          {step[0]}
        </a>
      )}
    </li>
  );
}

/** Lists the problems. `count` is the total, including those not in `problems`. */
export function ProblemList({ problems, count }: { problems: Subject[]; count: number }) {
  return (
    <ul class="troubles" aria-label="What needs attention">
      {problems.slice(0, PROBLEMS_MAX).map((one) => (
        <ProblemItem key={`${one.Kind} ${one.Namespace} ${one.ID}`} subject={one} />
      ))}
      {count > PROBLEMS_MAX && (
        <li>
          <a href={href('/ui/jobs?sort=status')}>{count - PROBLEMS_MAX} more</a>
        </li>
      )}
    </ul>
  );
}
