// Shows the rebalancing plan, and starts or stops rebalancing.
import { useEffect, useState } from 'preact/hooks';
import { attempt } from '../data/actions';
import { api, write } from '../data/client';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type {
  RebalanceConfiguration,
  RebalanceMove,
  RebalancePlan,
  RebalanceProgress,
  RebalanceRun,
  RebalanceStep,
} from '../data/types';
import { href } from '../location';
import { duration, megabytes, plural, time } from '../logic/format';
import type { Status } from '../logic/status';
import { ask } from '../parts/dialog';
import { CheckField, TextField } from '../parts/field';
import { AccessDenied, Page, Problem, Section } from '../parts/page';
import { Action, Empty, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { to } from '../router';
import { NodeLink } from './shared/node_link';
import { ObjectForm } from './shared/object_form';

const URL = '/v1/operator/rebalance';
const TITLE = 'Rebalancing';
const PROGRESS_MS = 3000;
const PLAN_MS = 300_000;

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
const WHY: Column<RebalanceMove> = {
  id: 'why',
  title: 'Reason',
  cell: (one) => <span class="whole">{one.Reason}</span>,
};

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
      ? `Each allocation stops before its replacement starts${restarts < moves.length ? ', unless its group uses canaries' : ''}. A few move at a time, within the limits that each job sets.`
      : 'Each replacement starts before the old allocation stops. A few move at a time.',
    action: 'Move',
  });
  if (reply) {
    await attempt('Rebalancing', 'Rebalancing has started', () => write(URL, { body: {} }));
  }
}

export default function RebalancingPage() {
  const { missingCapability, canRead } = usePermissions();
  const readable = canRead('operator:read');
  const progress = useRead<RebalanceProgress>(readable ? URL : '', {}, { topics: ['Allocation'], every: PROGRESS_MS });
  // Planning runs the scheduler for every job, so refresh after a run, and otherwise rarely.
  const plan = useRead<RebalancePlan>(readable ? `${URL}/plan` : '', {}, { every: PLAN_MS });
  const run = progress.data?.Run;
  const goes = run?.Status === 'running';
  // biome-ignore lint/correctness/useExhaustiveDependencies: the plan changes with the run
  useEffect(() => plan.refresh(), [goes, run?.ID]);
  if (missingCapability('operator:read')) {
    return <AccessDenied title={TITLE} capability="operator:read" />;
  }
  const denied = missingCapability('operator:write');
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
            denied={denied}
            onClick={() =>
              attempt('Stopping', 'Moves in progress will finish, and no new ones will start', () =>
                write(URL, { method: 'DELETE' }),
              )
            }
          >
            Stop
          </Action>
        ) : (
          moves.length > 0 && (
            <Action kind="main" denied={denied} onClick={() => begin(moves)}>
              Move allocations
            </Action>
          )
        )
      }
    >
      {steps.length > 0 && (
        <Section title="Moves in progress">
          <Table
            name="moving"
            label="Moves in progress"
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
        <Problem error={plan.error} what="the rebalancing plan" />
      )}
      {readable && <Automatic denied={denied} />}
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
        <Empty title="The cluster is balanced">
          <p>{plural(plan.Considered, 'allocation')} of service jobs checked.</p>
        </Empty>
      ) : (
        <Section
          title="Proposed moves"
          aside={`${moves.length} of ${plural(plan.Considered, 'allocation')}${plan.HasMore ? '; more follow when these have moved' : ''}${disk ? `; ${megabytes(disk)} of disk data will be copied` : ''}`}
        >
          <Table
            name="moves"
            label="Proposed moves"
            plain
            columns={PLANNED}
            rows={moves}
            keyOf={(one) => one.AllocID}
          />
        </Section>
      )}
      {stays.length > 0 && <p class="dim">Skipped: {stays.join(', ')}.</p>}
    </>
  );
}

/** Shows the settings for automatic rebalancing. */
function Automatic({ denied }: { denied: string }) {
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
          <Action icon="edit" denied={denied} onClick={() => setEdits(true)}>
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
            ? 'Allocations are rebalanced only on request.'
            : `${data.Schedule ? `On the schedule ${data.Schedule} (${zone})` : 'Whenever a better placement exists'}, up to ${plural(data.MovesPerHour, 'allocation')} per hour.`}
        </p>
      )}
    </Section>
  );
}

const Settings = ({ before, close }: { before: RebalanceConfiguration; close: () => void }) => (
  <ObjectForm
    noun="configuration"
    stored={before}
    reread={async () => (await api<RebalanceConfiguration>(`${URL}/configuration`)).body}
    done={close}
    valuesOf={(one = before) => ({
      'Rebalance automatically': one.Enabled,
      Schedule: one.Schedule,
      'Time zone': one.TimeZone,
      'Allocations per hour': `${one.MovesPerHour}`,
    })}
    request={(values, base) => [
      `${URL}/configuration`,
      {
        ...base,
        Enabled: values['Rebalance automatically'],
        Schedule: values.Schedule.trim(),
        TimeZone: values['Time zone'].trim(),
        MovesPerHour: +values['Allocations per hour'],
      },
    ]}
  >
    {(field) => (
      <>
        <CheckField {...field('Rebalance automatically')} />
        <TextField
          {...field('Schedule')}
          mono
          placeholder="0 3 * * *"
          hint="A cron expression. Leave it empty to rebalance whenever a better placement exists."
        />
        <TextField {...field('Time zone')} placeholder="UTC" />
        <TextField {...field('Allocations per hour')} type="number" />
      </>
    )}
  </ObjectForm>
);
