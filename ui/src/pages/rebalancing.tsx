// What would run better on other nodes, and moving it there.
import { useEffect, useState } from 'preact/hooks';
import { attempt } from '../data/actions';
import { api } from '../data/client';
import { useRead } from '../data/read';
import { useRights } from '../data/rights';
import type {
  RebalanceConfiguration,
  RebalanceMove,
  RebalancePlan,
  RebalanceProgress,
  RebalanceRun,
  RebalanceStep,
} from '../data/types';
import { Age } from '../frame';
import { href } from '../location';
import { duration, megabytes, plural, time } from '../logic/format';
import type { Status } from '../logic/status';
import { ask } from '../parts/dialog';
import { CheckField, Form, FormEnd, TextField } from '../parts/field';
import { Page, Problem, Refused, Section } from '../parts/page';
import { Action, Empty, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { to } from '../router';
import { NodeLink } from './shared/node_link';

const URL = '/v1/operator/rebalance';
const TITLE = 'Rebalancing';
const PROGRESS_MS = 3000;

const NAME: Column<RebalanceMove> = {
  id: 'name',
  title: 'Allocation',
  width: '16%',
  sort: (one) => one.Name,
  cell: (one) => <a href={href(to.allocation(one.AllocID))}>{one.Name}</a>,
};
const NODES: Column<RebalanceMove>[] = [
  { id: 'from', title: 'From', width: '13%', cell: (one) => <NodeLink id={one.FromNodeID} name={one.FromNodeName} /> },
  { id: 'to', title: 'To', width: '13%', cell: (one) => <NodeLink id={one.ToNodeID} name={one.ToNodeName} /> },
];
const WHY: Column<RebalanceMove> = { id: 'why', title: 'Why', cell: (one) => <span class="whole">{one.Reason}</span> };

const PLANNED: Column<RebalanceMove>[] = [
  NAME,
  ...NODES,
  WHY,
  {
    id: 'missing',
    title: 'Interruption',
    width: '110px',
    cell: (one) => (one.StartFirst ? 'none' : duration(one.LessCapacity / 1e6)),
  },
];

function stateOf(run: RebalanceRun): Status {
  const moved = `${plural(run.Moved, 'allocation')} moved`;
  const reason = [moved, run.StatusDescription].filter(Boolean).join(': ');
  if (run.Status === 'running') return { word: 'moving', tone: 'busy', reason: moved };
  if (run.Status === 'failed') return { word: 'stopped', tone: 'bad', reason };
  return { word: run.Status, tone: 'off', reason };
}

async function begin(moves: RebalanceMove[]): Promise<void> {
  const restarts = moves.filter((one) => !one.StartFirst).length;
  const reply = await ask({
    title: `Move ${plural(moves.length, 'allocation')}?`,
    effect: restarts
      ? `Each stops before it starts on its new node${restarts < moves.length ? ', but for those that have canaries' : ''}. A few move at a time, of one group no more than its job allows.`
      : 'Each starts on its new node before the old one stops. A few move at a time.',
    action: 'Move',
  });
  if (reply) {
    await attempt('Rebalancing', 'Allocations move, a few at a time', () => api(URL, { method: 'PUT', body: {} }));
  }
}

export default function RebalancingPage() {
  const { may, reads } = useRights();
  const readable = reads('operator:read');
  const progress = useRead<RebalanceProgress>(readable ? URL : '', {}, { topics: ['Allocation'], every: PROGRESS_MS });
  // Planning is a scheduling pass for each job: it is done anew when a run has ended, and not with every event.
  const plan = useRead<RebalancePlan>(readable ? `${URL}/plan` : '');
  const run = progress.data?.Run;
  const goes = run?.Status === 'running';
  // biome-ignore lint/correctness/useExhaustiveDependencies: what is left to move changes with the run
  useEffect(() => plan.refresh(), [goes, run?.ID]);
  if (may('operator:read')) {
    return <Refused title={TITLE} capability="operator:read" />;
  }
  const refused = may('operator:write');
  const moves = plan.data?.Moves ?? [];
  const steps = progress.data?.Moves ?? [];
  return (
    <Page
      title={TITLE}
      below={
        <>
          {run && <StatusText status={stateOf(run)} />}
          {run && !goes && <Time at={time(run.EndedAt)} />}
          <a href={href('/ui/clients')}>All nodes</a>
        </>
      }
      actions={
        goes ? (
          <Action
            icon="stop"
            refused={refused}
            onClick={() =>
              void attempt('Stopping', 'What is moving is finished, and nothing else moves', () =>
                api(URL, { method: 'DELETE' }),
              )
            }
          >
            Stop
          </Action>
        ) : (
          moves.length > 0 && (
            <Action kind="main" refused={refused} onClick={() => void begin(moves)}>
              Move them
            </Action>
          )
        )
      }
    >
      <Age at={plan.at} error={plan.error} />
      {steps.length > 0 && (
        <Section title="Moving at the moment">
          <Table
            name="moving"
            label="Moving at the moment"
            plain
            columns={[
              ...[NAME, ...NODES].map((one) => ({
                ...one,
                cell: ({ Move }: RebalanceStep) => one.cell(Move),
                sort: undefined,
              })),
              { id: 'since', title: 'Since', width: '110px', cell: (one) => <Time at={time(one.StartedAt)} /> },
            ]}
            rows={steps}
            keyOf={(one) => one.Move.AllocID}
          />
        </Section>
      )}
      {plan.data ? (
        (steps.length === 0 || moves.length > 0) && <Plan plan={plan.data} />
      ) : (
        <Problem error={plan.error} what="what would move" />
      )}
      {readable && <Automatic refused={refused} />}
    </Page>
  );
}

function Plan({ plan }: { plan: RebalancePlan }) {
  const moves = plan.Moves ?? [];
  const stays = Object.entries(plan.Staying ?? {}).map(([why, count]) => `${count} ${why}`);
  const disk = moves.reduce((sum, one) => sum + one.DiskMB, 0);
  return (
    <>
      {moves.length === 0 ? (
        <Empty title="Every allocation is where it runs best">
          <p>{plural(plan.Considered, 'allocation')} of services looked at.</p>
        </Empty>
      ) : (
        <Section
          title="Would run better elsewhere"
          aside={`${moves.length} of ${plural(plan.Considered, 'allocation')}${plan.HasMore ? '; more follow when these have moved' : ''}${disk ? `; ${megabytes(disk)} of disks are copied` : ''}`}
        >
          <Table
            name="moves"
            label="Would run better elsewhere"
            plain
            columns={PLANNED}
            rows={moves}
            keyOf={(one) => one.AllocID}
          />
        </Section>
      )}
      {stays.length > 0 && <p class="dim">Left out: {stays.join(', ')}.</p>}
    </>
  );
}

/** Whether and when the cluster begins without being asked. */
function Automatic({ refused }: { refused: string }) {
  const { data, refresh } = useRead<RebalanceConfiguration>(`${URL}/configuration`);
  const [edits, setEdits] = useState(false);
  if (!data) {
    return null;
  }
  const zone = data.TimeZone || 'UTC';
  return (
    <Section
      title="Automatic rebalancing"
      tools={
        !edits && (
          <Action icon="edit" refused={refused} onClick={() => setEdits(true)}>
            Change
          </Action>
        )
      }
    >
      {edits ? (
        <Settings
          before={data}
          close={() => {
            setEdits(false);
            refresh();
          }}
        />
      ) : (
        <p>
          {!data.Enabled
            ? 'The cluster moves nothing unless somebody asks for it.'
            : `${data.Schedule ? `At the times of ${data.Schedule} (${zone})` : 'Whenever something runs better elsewhere'}, up to ${plural(data.MovesPerHour, 'allocation')} an hour.`}
        </p>
      )}
    </Section>
  );
}

function Settings({ before, close }: { before: RebalanceConfiguration; close: () => void }) {
  const [enabled, setEnabled] = useState(before.Enabled);
  const [schedule, setSchedule] = useState(before.Schedule);
  const [zone, setZone] = useState(before.TimeZone);
  const [hourly, setHourly] = useState(String(before.MovesPerHour));
  const [error, setError] = useState('');
  const save = async () => {
    const body = {
      ...before,
      Enabled: enabled,
      Schedule: schedule.trim(),
      TimeZone: zone.trim(),
      MovesPerHour: Number(hourly),
    };
    try {
      const query = { cas: before.ModifyIndex };
      const { body: reply } = await api<{ Updated: boolean }>(`${URL}/configuration`, { method: 'PUT', query, body });
      if (reply.Updated) close();
      else setError('Somebody has changed these settings meanwhile. Cancel shows them.');
    } catch (reason) {
      setError((reason as Error).message);
    }
  };
  return (
    <Form onSubmit={() => void save()}>
      <CheckField label="The cluster rebalances by itself" checked={enabled} onChange={setEnabled} />
      <TextField
        label="Times"
        mono
        value={schedule}
        onInput={setSchedule}
        placeholder="0 3 * * *"
        hint="A cron expression. Empty: whenever something runs better elsewhere."
      />
      <TextField label="Time zone" value={zone} onInput={setZone} placeholder="UTC" />
      <TextField label="Allocations an hour" type="number" value={hourly} onInput={setHourly} />
      <FormEnd error={error} cancel={close} />
    </Form>
  );
}
