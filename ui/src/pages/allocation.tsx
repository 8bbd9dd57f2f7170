// An allocation's status, tasks, resource usage and latest output.
import { useRef } from 'preact/hooks';
import { restartAlloc, signalAlloc, stopAlloc, storeOutputs } from '../data/actions';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type {
  AllocatedPortMapping,
  Allocation,
  AllocResourceUsage,
  AllocUsage,
  CheckQueryResult,
  TaskState,
  UsageHistory,
} from '../data/types';
import { href } from '../location';
import { duration, megabytes, megahertz, short, time } from '../logic/format';
import { reservedCpu } from '../logic/reserved';
import { rolloutText } from '../logic/rollout';
import { allocStatus, taskProblem, taskStatus } from '../logic/status';
import { missingExecCapability } from '../logic/terminals';
import { StatusIcon } from '../parts/icon';
import { Menu } from '../parts/menu';
import { Page, Problem, Section } from '../parts/page';
import { Action, Id, now, StatusText, Time } from '../parts/small';
import { Chart } from '../parts/spark';
import { type Column, Table } from '../parts/table';
import { Timeline } from '../parts/timeline';
import { type Place, to } from '../router';
import './allocation.css';
import { Addresses } from './shared/addresses';
import { CheckHistory } from './shared/check_history';
import { TaskEvents } from './shared/events';
import { LastLines } from './shared/last_lines';
import { MissingAllocation } from './shared/missing_allocation';
import { NodeLink } from './shared/node_link';

const SIGNALS = ['SIGHUP', 'SIGUSR1', 'SIGUSR2', 'SIGINT', 'SIGTERM', 'SIGKILL'];
const USAGE_MS = 5000;

export default function AllocationPage({ place }: { place: Place }) {
  const { id } = place;
  const { missingCapability } = usePermissions();
  const { data: alloc, error } = useRead<Allocation>(`/v1/allocation/${id}`, {}, { topics: ['Allocation'], owner: id });
  if (!alloc) {
    return (
      <Page title={`Allocation ${short(id)}`}>
        {error?.status === 404 ? <MissingAllocation id={id} /> : <Problem error={error} what="this allocation" />}
      </Page>
    );
  }
  const tasks = Object.entries(alloc.TaskStates ?? {});
  const running = alloc.ClientStatus === 'running';
  const ports = alloc.AllocatedResources?.Shared?.Ports ?? [];
  const lifecycle = missingCapability('alloc-lifecycle', alloc.Namespace);
  const group = alloc.Job?.TaskGroups?.find((one) => one.Name === alloc.TaskGroup);
  const noTerminal = missingExecCapability(group?.Tasks ?? [], missingCapability, alloc.Namespace);
  const shown = (tasks.find(([, one]) => one.Failed) ??
    tasks.find(([, one]) => one.State === 'running') ??
    tasks[0])?.[0];
  return (
    <Page
      title={alloc.Name}
      below={
        <>
          <StatusText status={allocStatus(alloc)} />
          <span>
            job <a href={href(to.job(alloc.JobID, alloc.Namespace))}>{alloc.JobID}</a>
          </span>
          <span>
            node <NodeLink id={alloc.NodeID} name={alloc.NodeName} />
          </span>
          {alloc.Job && <span>version {alloc.Job.Version}</span>}
          <span>
            created <Time at={time(alloc.CreateTime)} />
          </span>
          <Id id={alloc.ID} />
        </>
      }
      actions={
        <>
          {shown && (
            <Action
              icon="logs"
              shortcut="l"
              href={href(to.logs(id, shown))}
              denied={missingCapability('read-logs', alloc.Namespace)}
            >
              Logs
            </Action>
          )}
          <Action icon="folder" href={href(to.files(id))} denied={missingCapability('read-fs', alloc.Namespace)}>
            Files
          </Action>
          {running && (
            <>
              {noTerminal !== undefined && (
                <Action
                  icon="terminal"
                  shortcut="x"
                  href={href(to.exec(alloc.JobID, alloc.Namespace, alloc.TaskGroup, shown, id))}
                  denied={noTerminal}
                >
                  Terminal
                </Action>
              )}
              <Action icon="restart" denied={lifecycle} onClick={() => restartAlloc(alloc)}>
                Restart
              </Action>
              <Action icon="stop" denied={lifecycle} onClick={() => stopAlloc(alloc)}>
                Stop
              </Action>
              <Menu
                icon="more"
                label="More actions"
                items={SIGNALS.map((signal) => ({
                  text: `Send ${signal}`,
                  denied: lifecycle,
                  onClick: () => signalAlloc(alloc, signal),
                }))}
              />
            </>
          )}
          {alloc.ClientStatus === 'failed' && !!group?.Output?.length && (
            <Action denied={lifecycle} onClick={() => storeOutputs(alloc)}>
              Store output files now
            </Action>
          )}
        </>
      }
    >
      <Successors alloc={alloc} />
      {shown && <LastOutput alloc={alloc} task={shown} />}
      <Section title="Tasks">
        <TaskTimes tasks={tasks} />
        <Table
          name="tasks"
          label="Tasks"
          plain
          columns={taskColumns(alloc)}
          rows={tasks}
          keyOf={([name]) => name}
          linkOf={([name]) => to.task(id, name)}
        />
      </Section>
      {running && <Usage alloc={alloc} />}
      {ports.length > 0 && (
        <Section title="Addresses">
          <Table name="ports" label="Addresses" plain columns={PORT_COLUMNS} rows={ports} keyOf={(one) => one.Label} />
        </Section>
      )}
      {running && <Checks alloc={alloc} />}
      <Section title="Latest events">
        <TaskEvents tasks={tasks} count={12} />
      </Section>
    </Page>
  );
}

/** Links to the previous and the replacement allocation. */
function Successors({ alloc }: { alloc: Allocation }) {
  const link = (id: string) => (
    <a class="mono" href={href(to.allocation(id))}>
      {short(id)}
    </a>
  );
  const phrases = [
    alloc.PreviousAllocation && <span key="before">Replaces {link(alloc.PreviousAllocation)}</span>,
    alloc.NextAllocation && <span key="next">Replaced by {link(alloc.NextAllocation)}</span>,
    alloc.PreemptedByAllocation && <span key="preempted">Preempted by {link(alloc.PreemptedByAllocation)}</span>,
    alloc.DesiredStatus !== 'run' && alloc.DesiredDescription && <span key="why">{alloc.DesiredDescription}</span>,
  ].filter(Boolean);
  const files = alloc.DesiredStatus === 'run' ? rolloutText(alloc.Rollout) : '';
  if (files) phrases.push(<span key="files">{files}</span>);
  return phrases.length ? <p class="facts">{phrases}</p> : null;
}

function LastOutput({ alloc, task }: { alloc: Allocation; task: string }) {
  const state = alloc.TaskStates?.[task];
  const several = Object.keys(alloc.TaskStates ?? {}).length > 1;
  // `key` changes when the task restarts or exits, which reloads the output.
  return (
    <Section title="Last output" aside={several ? task : undefined}>
      <LastLines
        namespace={alloc.Namespace}
        key={`${state?.StartedAt}${state?.FinishedAt}`}
        alloc={alloc.ID}
        task={task}
        count={6}
        isHealthy={!state || taskStatus(state).tone !== 'bad'}
      />
    </Section>
  );
}

const LIFECYCLE: Record<string, string> = { prestart: 'before', poststart: 'after the start', poststop: 'at the end' };

/** A timeline of the tasks. The table below it has the same data. */
function TaskTimes({ tasks }: { tasks: [string, TaskState][] }) {
  if (tasks.length < 2) {
    return null;
  }
  const lines = tasks.map(([name, one]) => {
    const from = time(one.StartedAt);
    return {
      name,
      spans: from ? [{ from, until: time(one.FinishedAt) || now.value, tone: taskStatus(one).tone }] : [],
    };
  });
  return <Timeline lines={lines} />;
}

function taskColumns(alloc: Allocation): Column<[string, TaskState]>[] {
  const group = alloc.Job?.TaskGroups?.find((one) => one.Name === alloc.TaskGroup);
  const spec = (name: string) => group?.Tasks?.find((one) => one.Name === name);
  return [
    { id: 'name', title: 'Task', width: '20%', cell: ([name]) => <a href={href(to.task(alloc.ID, name))}>{name}</a> },
    { id: 'status', title: 'Status', width: '28%', cell: ([, one]) => <StatusText status={taskStatus(one)} /> },
    {
      id: 'driver',
      title: 'Driver',
      cell: ([name]) => {
        const hook = spec(name)?.Lifecycle?.Hook;
        return `${spec(name)?.Driver ?? ''}${hook ? `, ${LIFECYCLE[hook] ?? hook}` : ''}`;
      },
    },
    {
      id: 'ran',
      title: 'Duration',
      width: '110px',
      cell: ([, one]) => {
        const from = time(one.StartedAt);
        return from ? duration((time(one.FinishedAt) || now.value) - from) : '';
      },
    },
    { id: 'restarts', title: 'Restarts', width: '80px', cell: ([, one]) => one.Restarts || '' },
    {
      id: 'output',
      title: 'Output',
      width: '80px',
      align: 'right',
      cell: ([name, one]) => <a href={href(to.logs(alloc.ID, name, taskProblem(one) ? 'stderr' : ''))}>Logs</a>,
    },
  ];
}

const PORT_COLUMNS: Column<AllocatedPortMapping>[] = [
  { id: 'label', title: 'Port', width: '30%', cell: (one) => one.Label },
  {
    id: 'address',
    title: 'Address',
    cell: (one) => <Addresses ports={[one]} />,
  },
  { id: 'to', title: 'Mapped to', cell: (one) => (one.To > 0 ? one.To : '') },
];

const mb = (bytes: number): number => bytes / 1024 / 1024;

/** Charts the last 30 minutes of usage, or only live samples if there is no history. */
function Usage({ alloc }: { alloc: Allocation }) {
  const history = useRead<UsageHistory>(
    `/v1/job/${encodeURIComponent(alloc.JobID)}/stats`,
    { namespace: alloc.Namespace },
    { every: USAGE_MS },
  );
  const plain = useRead<AllocResourceUsage>(
    history.error ? `/v1/client/allocation/${alloc.ID}/stats` : '',
    {},
    { every: USAGE_MS },
  );
  const found: AllocUsage | undefined = history.data?.Allocs?.find((one) => one.AllocID === alloc.ID);
  const reserved = alloc.AllocatedResources?.Tasks ?? {};
  const cpu = Object.values(reserved).reduce((sum, one) => sum + reservedCpu(one), 0);
  const memory = Object.values(reserved).reduce((sum, one) => sum + (one.Memory?.MemoryMB ?? 0), 0);
  const seen = plain.data?.ResourceUsage;
  const samples = useRef({ times: [] as number[], cpu: [] as number[], memory: [] as number[] });
  if (seen && samples.current.times.at(-1) !== plain.at) {
    const kept = samples.current;
    kept.times.push(plain.at);
    kept.cpu.push(seen.CpuStats?.TotalTicks ?? 0);
    kept.memory.push(mb(Math.max(seen.MemoryStats?.Usage ?? 0, seen.MemoryStats?.RSS ?? 0)));
  }
  if (!found && !seen) {
    return null;
  }
  const values = found
    ? {
        times: (found.Times ?? []).map((one) => one / 1e6),
        cpu: found.CPUMhz ?? [],
        memory: (found.MemoryBytes ?? []).map(mb),
      }
    : samples.current;
  return (
    <Section
      title="Usage"
      aside={
        found && (found.Times ?? []).length > 2
          ? `the last ${duration(Date.now() - (values.times[0] ?? 0))}`
          : undefined
      }
    >
      <div class="charts">
        <Chart name="CPU" values={values.cpu} times={values.times} limit={cpu} format={megahertz} />
        <Chart name="Memory" values={values.memory} times={values.times} limit={memory} format={megabytes} />
      </div>
    </Section>
  );
}

function Checks({ alloc }: { alloc: Allocation }) {
  const { data } = useRead<Record<string, CheckQueryResult>>(
    `/v1/client/allocation/${alloc.ID}/checks`,
    { history: true },
    { every: USAGE_MS },
  );
  const checks = Object.values(data ?? {});
  if (checks.length === 0) {
    return null;
  }
  return (
    <Section title="Service checks">
      <ul class="checks">
        {checks.map((one) => (
          <li key={one.ID}>
            <StatusIcon tone={one.Status === 'success' ? 'good' : one.Status === 'pending' ? 'busy' : 'bad'} />
            <b>{one.Service}</b>
            <span>
              {one.Status}
              <span class="dim"> {one.Output}</span>
              <CheckHistory check={one} />
            </span>
          </li>
        ))}
      </ul>
    </Section>
  );
}
