// What needs attention, worst first: each with its reason, its last error, and what would help.
import type { OperatorHealthReply, Subject, Verdict } from '../../data/types';
import { href } from '../../location';
import { time } from '../../logic/format';
import type { Tone } from '../../logic/status';
import { jobName, Sign, Time } from '../../parts/small';
import { Help, LastError, stepOf, targetOf } from '../shared/verdict';

const TROUBLES_MAX = 30;

/** Servers cannot judge themselves: without a leader, nothing that they answer is new. `lost`: since when they have none. */
export function serverTroubles(health: OperatorHealthReply | undefined, lost: number): Subject[] {
  const trouble = (Name: string, said: Partial<Verdict>): Subject => ({
    Kind: 'server',
    Namespace: '',
    ID: Name,
    Name,
    Verdict: { Tone: 'bad', ...said } as Verdict,
  });
  const away = (health?.Servers ?? []).filter((one) => !one.Healthy);
  const leader = trouble('The cluster', {
    Word: 'lost its leader',
    Reason: 'nothing can be changed, and nothing is placed',
    Help: 'Start the servers that are down: more than half of them have to reach each other.',
    Since: lost * 1e6,
  });
  const down = {
    Word: 'down',
    Reason: 'the server does not answer',
    Help: 'Start its agent again, or mend its network.',
  };
  return [...(lost ? [leader] : []), ...away.map((one) => trouble(one.Name, down))];
}

function Trouble({ subject }: { subject: Subject }) {
  const { Verdict: verdict, Namespace, Name, ID } = subject;
  const step = stepOf(subject, verdict);
  return (
    <li>
      <span class="trouble-name">
        <Sign tone={verdict.Tone as Tone} />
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

/** `count`: of all, also those that are not here. */
export function Troubles({ troubles, count }: { troubles: Subject[]; count: number }) {
  return (
    <ul class="troubles" aria-label="What needs attention">
      {troubles.slice(0, TROUBLES_MAX).map((one) => (
        <Trouble key={`${one.Kind} ${one.Namespace} ${one.ID}`} subject={one} />
      ))}
      {count > TROUBLES_MAX && (
        <li>
          <a href={href('/ui/jobs?sort=status')}>{count - TROUBLES_MAX} more</a>
        </li>
      )}
    </ul>
  );
}
