// A task's status, events and logs.
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { attempt, restartAlloc, signalAlloc } from '../data/actions';
import { write } from '../data/client';
import { LogFeed } from '../data/logs';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type { Allocation, Task, TaskState } from '../data/types';
import { href, param } from '../location';
import { short, time } from '../logic/format';
import { inputOf } from '../logic/job_items';
import { flattenOptions } from '../logic/secrets';
import { isPaused, taskStatus } from '../logic/status';
import { missingExecCapability } from '../logic/terminals';
import { LogView } from '../parts/log_view';
import { Page, Problem, Section } from '../parts/page';
import { Secret } from '../parts/secret';
import { Action, Empty, MissingCapability, StatusText, Time } from '../parts/small';
import { Tabs } from '../parts/tabs';
import { type Place, to } from '../router';
import './allocation.css';
import { StreamChoice } from './job/logs';
import { TaskEvents } from './shared/events';
import { NodeLink } from './shared/node_link';
import { useRetainedLogs } from './shared/retained_logs';
import { SaveLog } from './shared/save_log';

export default function TaskPage({ place }: { place: Place }) {
  const { id, item: name, tab } = place;
  const { missingCapability } = usePermissions();
  const { data: alloc, error } = useRead<Allocation>(`/v1/allocation/${id}`, {}, { topics: ['Allocation'], owner: id });
  if (!alloc) {
    return (
      <Page title={name}>
        {error?.status === 404 ? (
          <CollectedTask id={id} task={name} />
        ) : (
          <Problem error={error} what="this allocation" />
        )}
      </Page>
    );
  }
  const state = alloc.TaskStates?.[name];
  const group = alloc.Job?.TaskGroups?.find((one) => one.Name === alloc.TaskGroup);
  const tasks = group?.Tasks ?? [];
  const spec = tasks.find((one) => one.Name === name);
  if (!state && !spec) {
    const names = new Set([...Object.keys(alloc.TaskStates ?? {}), ...tasks.map((one) => one.Name)]);
    return (
      <Page title={name}>
        <Empty title={`There is no task ${name} in this allocation`}>
          <p class="facts">
            {[...names].map((one) => (
              <a key={one} href={href(tab === 'logs' ? to.logs(id, one) : to.task(id, one))}>
                {one}
              </a>
            ))}
          </p>
        </Empty>
      </Page>
    );
  }
  const runs = state?.State === 'running';
  const others = Object.keys(alloc.TaskStates ?? {}).filter((one) => one !== name);
  const lifecycle = missingCapability('alloc-lifecycle', alloc.Namespace);
  const noTerminal = missingExecCapability(spec ? [spec] : [], missingCapability, alloc.Namespace);
  const input = inputOf(group?.Each, alloc.Name);
  return (
    <Page
      title={input && tasks.length > 1 ? `${input}: ${name}` : input || name}
      below={
        <>
          {state && <StatusText status={taskStatus(state)} />}
          <span>
            job <a href={href(to.job(alloc.JobID, alloc.Namespace))}>{alloc.JobID}</a>
          </span>
          <span>
            allocation{' '}
            <a class="mono" href={href(to.allocation(id))}>
              {short(id)}
            </a>
          </span>
          <span>
            node <NodeLink id={alloc.NodeID} name={alloc.NodeName} />
          </span>
          {others.length > 0 && (
            <span>
              alongside{' '}
              {others.map((one, at) => (
                <span key={one}>
                  {at > 0 && ', '}
                  <a href={href(tab === 'logs' ? to.logs(id, one) : to.task(id, one))}>{one}</a>
                </span>
              ))}
            </span>
          )}
        </>
      }
      actions={
        state &&
        (runs || isPaused(state)) && (
          <>
            {runs && noTerminal !== undefined && (
              <Action
                icon="terminal"
                shortcut="x"
                href={href(to.exec(alloc.JobID, alloc.Namespace, alloc.TaskGroup, name, id))}
                denied={noTerminal}
              >
                Terminal
              </Action>
            )}
            <Pause alloc={alloc} task={name} state={state} scheduled={!!spec?.Schedule} />
            {runs && (
              <>
                <Action icon="restart" denied={lifecycle} onClick={() => restartAlloc(alloc, name)}>
                  Restart
                </Action>
                <Action denied={lifecycle} onClick={() => signalAlloc(alloc, 'SIGHUP', name)}>
                  Send SIGHUP
                </Action>
              </>
            )}
          </>
        )
      }
    >
      <Tabs
        label="Task sections"
        tabs={[
          { text: 'Overview', href: href(to.task(id, name)), current: tab === '' },
          { text: 'Logs', href: href(to.logs(id, name)), current: tab === 'logs' },
          { text: 'Files', href: href(to.files(id, name)), current: false },
        ]}
      />
      {tab === 'logs' && missingCapability('read-logs', alloc.Namespace) ? (
        <MissingCapability capability="read-logs" what="logs" />
      ) : tab === 'logs' ? (
        <TaskLogs
          of={{ job: alloc.JobID, namespace: alloc.Namespace, alloc: id, task: name }}
          state={alloc.TaskStates?.[name]}
        />
      ) : (
        <>
          <Section title="Events">{state && <TaskEvents tasks={[[name, state]]} count={50} />}</Section>
          {spec && <Settings task={spec} />}
        </>
      )}
    </Page>
  );
}

interface PauseProps {
  alloc: Allocation;
  task: string;
  state: TaskState;
  /** True if the task has a schedule. */
  scheduled: boolean;
}

/** Pauses or resumes a task. A paused task is stopped, but keeps its allocation. */
function Pause({ alloc, task, state, scheduled }: PauseProps) {
  const { missingCapability } = usePermissions();
  const denied =
    missingCapability('pause-allocation', alloc.Namespace) && missingCapability('submit-job', alloc.Namespace);
  const paused = isPaused(state);
  const set = (ScheduleState: 'pause' | 'run' | 'scheduled', doing: string, done: string) => () =>
    void attempt(`${doing} ${task}`, `${task} ${done}`, () =>
      write(`/v1/client/allocation/${alloc.ID}/pause`, { body: { Task: task, ScheduleState } }),
    );
  return (
    <>
      {paused ? (
        <Action icon="play" denied={denied} onClick={set('run', 'Continuing', 'was resumed')}>
          Continue
        </Action>
      ) : (
        <Action icon="pause" denied={denied} onClick={set('pause', 'Pausing', 'was paused')}>
          Pause
        </Action>
      )}
      {scheduled && state.Paused.startsWith('force') && (
        <Action denied={denied} onClick={set('scheduled', 'Changing', 'follows its schedule')}>
          Follow the schedule
        </Action>
      )}
    </>
  );
}

/** Shows the retained log of a task whose allocation was garbage-collected. */
function CollectedTask({ id, task }: { id: string; task: string }) {
  const logs = useRetainedLogs({ prefix: id });
  const kept = logs?.find((one) => one.ID === id && one.Tasks?.includes(task));
  if (!logs) {
    return null;
  }
  return kept ? (
    <>
      <p class="facts">
        <span>
          Retained log of <b>{kept.Name}</b>, which was removed <Time at={time(kept.RemovedAt)} />
        </span>
        <a href={href(to.job(kept.JobID, kept.Namespace))}>Job {kept.JobID}</a>
      </p>
      <TaskLogs of={{ job: kept.JobID, namespace: kept.Namespace, alloc: id, task }} state={undefined} />
    </>
  ) : (
    <Empty title={`There is no allocation ${id}`}>
      <p>Terminated allocations are garbage-collected after some time, and their logs are deleted later.</p>
      <a href={href('/ui/jobs')}>Jobs</a>
    </Empty>
  );
}

interface TaskLogsProps {
  of: { job: string; namespace: string; alloc: string; task: string };
  state: TaskState | undefined;
}

function TaskLogs({ of: { job, namespace, alloc, task }, state }: TaskLogsProps) {
  const type = param('type');
  const isWaiting = !!state && !state.StartedAt;
  // biome-ignore lint/correctness/useExhaustiveDependencies: a task has no log to open until it has started
  const feed = useMemo(
    () => new LogFeed({ job, namespace, alloc, task, type }),
    [alloc, job, namespace, task, type, isWaiting],
  );
  useEffect(() => () => feed.stop(), [feed]);
  const errors = useMemo(
    () => new Set(feed.sources.value.flatMap((one, at) => (one.type === 'stderr' ? [at] : []))),
    [feed.sources.value],
  );
  const earlier = useMemo(() => (everything: boolean, search?: RegExp) => feed.earlier(everything, search), [feed]);

  // Insert restarts and exit codes between live log lines.
  const reported = useRef(Date.now());
  useEffect(() => {
    for (const event of state?.Events ?? []) {
      if (time(event.Time) > reported.current) {
        reported.current = time(event.Time);
        feed.mark(event.DisplayMessage || event.Type);
      }
    }
  }, [state, feed]);

  const flags = `${type === 'stderr' ? ' -stderr' : ''} -task ${task}`;

  return (
    <LogView
      store={feed.store}
      names={[]}
      errors={errors}
      earlier={earlier}
      missing={feed.missing}
      empty={
        feed.state.value === 'reading' || feed.missing
          ? ''
          : isWaiting
            ? 'The task has not started yet.'
            : 'The task has no output yet.'
      }
      tools={
        <>
          <StreamChoice type={type} />
          <SaveLog
            name={`${job}-${task}-${short(alloc)}`}
            request={{ job, namespace, alloc, task, type }}
            command={`nomad-lite alloc logs${flags} ${alloc} > ${task}.log`}
          />
        </>
      }
    />
  );
}

function Settings({ task }: { task: Task }) {
  const environment = Object.entries(task.Env ?? {});
  const meta = Object.entries(task.Meta ?? {});
  const row = (title: string, value: preact.ComponentChildren) => (
    <div key={title}>
      <dt>{title}</dt>
      <dd>{value}</dd>
    </div>
  );
  return (
    <>
      <Section title="Configuration" aside={task.Driver}>
        <dl class="pairs">
          {flattenOptions(task.Config ?? {}).map(([name, value]) => row(name, <Secret name={name} value={value} />))}
          {row('CPU', `${task.Resources?.Cores ? `${task.Resources.Cores} cores` : `${task.Resources?.CPU ?? 0} MHz`}`)}
          {row(
            'Memory',
            `${task.Resources?.MemoryMB ?? 0} MB${task.Resources?.MemoryMaxMB ? `, up to ${task.Resources.MemoryMaxMB} MB` : ''}`,
          )}
        </dl>
      </Section>
      {environment.length > 0 && (
        <Section title="Environment">
          <dl class="pairs">{environment.map(([name, value]) => row(name, <Secret name={name} value={value} />))}</dl>
        </Section>
      )}
      {meta.length > 0 && (
        <Section title="Meta">
          <dl class="pairs">{meta.map(([name, value]) => row(name, value))}</dl>
        </Section>
      )}
    </>
  );
}
