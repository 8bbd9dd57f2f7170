// Terminals in a job's running tasks, one per tab.
import { useEffect, useRef, useState } from 'preact/hooks';
import { ExecSession, type ExecTarget, SHELL } from '../data/exec';
import { useChanges } from '../data/jobs';
import { useRead } from '../data/read';
import type { AllocListStub } from '../data/types';
import { href, param } from '../location';
import { short } from '../logic/format';
import { Icon, StatusIcon } from '../parts/icon';
import { lazyPart } from '../parts/lazy';
import { Page, Problem } from '../parts/page';
import { Action, Empty } from '../parts/small';
import type { TerminalPort } from '../parts/terminal';
import { type Place, to } from '../router';
import './exec.css';

const Terminal = lazyPart(() => import('../parts/terminal'));

interface Choice {
  alloc: string;
  name: string;
  group: string;
  node: string;
  task: string;
}
interface Tab extends Choice {
  number: number;
  command: string[];
  action: ExecTarget['action'];
}

/** Splits a command into arguments, honoring quotes like a shell. */
function split(text: string): string[] {
  return [...text.matchAll(/"([^"]*)"|'([^']*)'|(\S+)/g)].map(
    ([, double, single, bare]) => double ?? single ?? bare ?? '',
  );
}

export default function ExecPage({ place }: { place: Place }) {
  const { id: job, tab: group, item: task } = place;
  const namespace = param('namespace') || 'default';
  const wanted = param('allocation');
  const { data, error } = useChanges(namespace, job);
  // The requested allocation may not be among the most recently changed ones.
  const one = useRead<AllocListStub[]>(wanted ? `/v1/job/${encodeURIComponent(job)}/allocations` : '', {
    namespace,
    filter: `ID == ${JSON.stringify(wanted)}`,
  });
  const known = [...(one.data ?? []), ...(data ?? []).filter(({ ID }) => ID !== one.data?.[0]?.ID)];
  const [tabs, setTabs] = useState<Tab[]>([]);
  const [current, setCurrent] = useState(0);
  const last = useRef(0);
  const choices = known
    .filter((one) => one.ClientStatus === 'running')
    .flatMap((one) =>
      Object.entries(one.TaskStates ?? {})
        .filter(([, state]) => state.State === 'running')
        .map(
          ([name]): Choice => ({ alloc: one.ID, name: one.Name, group: one.TaskGroup, node: one.NodeName, task: name }),
        ),
    )
    .sort((a, b) => a.name.localeCompare(b.name, undefined, { numeric: true }) || a.task.localeCompare(b.task));
  const open = (choice: Choice, command = SHELL, action?: Tab['action']) => {
    const number = ++last.current;
    setTabs((all) => [...all, { ...choice, number, command, action }]);
    setCurrent(number);
  };
  const close = (number: number) => {
    const rest = tabs.filter((one) => one.number !== number);
    setTabs(rest);
    if (current === number) setCurrent(rest.at(-1)?.number ?? 0);
  };

  // Automatically open the task named in the URL, or the first instance if the job has only one task.
  const begun = useRef(false);
  useEffect(() => {
    const first =
      choices.find(
        (one) => (!wanted || one.alloc === wanted) && (!group || one.group === group) && (!task || one.task === task),
      ) ?? undefined;
    const sure = wanted || task || new Set(choices.map((one) => one.task)).size === 1;
    if (!begun.current && first && sure) {
      begun.current = true;
      const name = param('action');
      open(first, SHELL, name ? { job, namespace, name } : undefined);
    }
  });

  return (
    <Page
      title={`Terminal: ${job}`}
      below={
        <span>
          job <a href={href(to.job(job, namespace))}>{job}</a>
        </span>
      }
    >
      <Problem error={data ? undefined : error} what="this job" />
      {data && choices.length === 0 && tabs.length === 0 && (
        <Empty title="This job has no running tasks">
          <p>A terminal needs a running task. See the job's page for its status.</p>
          <a href={href(to.job(job, namespace))}>{job}</a>
        </Empty>
      )}
      {(choices.length > 0 || tabs.length > 0) && (
        <div class="exec">
          <nav class="exec-tasks" aria-label="Running tasks">
            <ul>
              {choices.map((one) => (
                <li key={one.alloc + one.task}>
                  <button
                    type="button"
                    onClick={() => open(one)}
                    title={`Open a terminal in ${one.task} of ${one.name} on ${one.node}`}
                  >
                    <b>{one.task}</b>
                    <span class="dim">
                      {one.name.slice(job.length + 1)} <span class="mono">{short(one.alloc)}</span>
                    </span>
                  </button>
                </li>
              ))}
            </ul>
          </nav>
          <div class="exec-main">
            <fieldset class="exec-tabs" aria-label="Terminals">
              {tabs.map((one) => (
                <span key={one.number} class={one.number === current ? 'current' : ''}>
                  <button type="button" aria-pressed={one.number === current} onClick={() => setCurrent(one.number)}>
                    {one.action?.name ?? one.task} <span class="mono dim">{short(one.alloc)}</span>
                  </button>
                  <button
                    type="button"
                    aria-label={`Close the terminal in ${one.task}`}
                    onClick={() => close(one.number)}
                  >
                    <Icon name="close" />
                  </button>
                </span>
              ))}
            </fieldset>
            {tabs.length === 0 && <p class="dim">Select a task to open a terminal in a new tab.</p>}
            {tabs.map((one) => (
              <div key={one.number} class="exec-panel" hidden={one.number !== current}>
                <Session tab={one} again={(command) => open(one, command, one.action)} />
              </div>
            ))}
            <p class="dim exec-hint">
              <kbd>Ctrl C</kbd> copies the selection, <kbd>Ctrl V</kbd> pastes, <kbd>Ctrl Shift ↑</kbd> leaves the
              terminal
            </p>
          </div>
        </div>
      )}
    </Page>
  );
}

function Session({ tab, again }: { tab: Tab; again: (command: string[]) => void }) {
  const session = useRef<ExecSession | undefined>(undefined);
  const [ended, setEnded] = useState<{ reason: string; code: number | undefined } | undefined>();
  const [command, setCommand] = useState('');
  const begin = (port: TerminalPort) => {
    const made = new ExecSession(tab, port, {
      output: port.write,
      end: (reason, code) => setEnded({ reason, code }),
    });
    session.current = made;
    return () => made.close();
  };
  const noShell =
    ended &&
    (ended.code === 126 || ended.code === 127 || /no such file|not found/i.test(ended.reason)) &&
    !tab.action &&
    tab.command === SHELL;
  return (
    <>
      <Terminal
        label={`Terminal in ${tab.task}`}
        onReady={begin}
        onInput={(data) => session.current?.write(data)}
        onSize={(rows, cols) => session.current?.resize(rows, cols)}
      />
      {ended && (
        <div class="exec-end" role="status">
          <StatusIcon tone={ended.code === 0 ? 'off' : 'bad'} />
          <span class="grow">
            {noShell
              ? 'This task has no shell. Enter a command to run.'
              : ended.code === undefined
                ? `Disconnected: ${ended.reason}`
                : `Exited with code ${ended.code}`}
          </span>
          {noShell ? (
            <form
              class="row"
              onSubmit={(event) => {
                event.preventDefault();
                again(split(command));
              }}
            >
              <input
                class="input mono"
                aria-label="Command"
                required
                placeholder="/app --version"
                value={command}
                onInput={(event) => setCommand(event.currentTarget.value)}
              />
              <Action type="submit">Run</Action>
            </form>
          ) : (
            <Action onClick={() => again(tab.command)}>Reconnect</Action>
          )}
        </div>
      )}
    </>
  );
}
