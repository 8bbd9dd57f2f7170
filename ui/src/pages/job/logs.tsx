// The merged logs of all instances of a job.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { LogFeed, type LogSource } from '../../data/logs';
import { usePermissions } from '../../data/permissions';
import type { AllocListStub } from '../../data/types';
import { param, setParams } from '../../location';
import { exact, short } from '../../logic/format';
import { currentInstances, endOf, outputOrder } from '../../logic/logs/instances';
import { isLive } from '../../logic/rollout';
import { LogView } from '../../parts/log_view';
import { Menu } from '../../parts/menu';
import { MissingCapability } from '../../parts/small';
import { SaveLog } from '../shared/save_log';
import type { JobTabProps } from './tab';

const nameOf = (one: LogSource, tasks: number): string =>
  tasks > 1 ? `${short(one.alloc)} ${one.task}` : short(one.alloc);

export default function JobLogs({ job, allocations, allocationsKnown }: JobTabProps) {
  const denied = usePermissions().missingCapability('read-logs', job.Namespace);
  if (denied) return <MissingCapability capability={denied} what="logs" />;
  return allocationsKnown ? <Logs job={job} allocations={allocations} /> : null;
}

function Logs({ job, allocations }: Pick<JobTabProps, 'job' | 'allocations'>) {
  const type = param('type');
  const known = useRef(new Map<string, AllocListStub>());
  known.current = useMemo(() => new Map(allocations.map((one) => [one.ID, one])), [allocations]);
  const feed = useMemo(() => {
    const orderOf = (one: LogSource) => outputOrder(known.current.get(one.alloc), one.task);
    return new LogFeed({ job: job.ID, namespace: job.Namespace, type, orderOf });
  }, [job.ID, job.Namespace, type]);
  useEffect(() => () => feed.stop(), [feed]);
  // An instance stays visible after it terminates, so that the user sees its last lines.
  const watched = useRef(new Set<string>());
  for (const one of useMemo(() => currentInstances(allocations), [allocations])) watched.current.add(one.ID);
  /** The instances that the user explicitly showed or hid. */
  const [chosen, setChosen] = useState(new Map<string, boolean>());
  // A link can point to a line of any instance.
  const all = watched.current.size === 0 || !!param('line');
  const sources = feed.sources.value;
  const tasks = new Set(sources.map((one) => one.task)).size;
  const names = sources.map((one) => nameOf(one, tasks));
  const instances = new Map(sources.map((one, at) => [names[at] as string, one.alloc]));
  const isShown = (name: string) => chosen.get(name) ?? (all || watched.current.has(instances.get(name) ?? ''));
  const off = sources.flatMap((_, at) => (isShown(names[at] as string) ? [] : [at])).join();
  const hidden = useMemo(() => new Set(off ? off.split(',').map(Number) : []), [off]);
  feed.hidden = hidden;
  const errors = useMemo(() => new Set(sources.flatMap((one, at) => (one.type === 'stderr' ? [at] : []))), [sources]);
  const shown = sources.filter((_, at) => !hidden.has(at));
  const count = [...instances.keys()].filter(isShown).length;
  const alone = count < 2;
  // A search needs the entire log. Loading by scrolling would add a separate block for each instance.
  const earlier = useMemo(
    () => (everything: boolean, search?: RegExp) =>
      everything || alone ? feed.earlier(everything, search) : Promise.resolve(),
    [feed, alone],
  );
  const items = [...instances].map(([name, id]) => {
    const alloc = known.current.get(id);
    return { name, live: !!alloc && isLive(alloc), end: endOf(alloc) };
  });
  items.sort((a, b) => Number(b.live) - Number(a.live) || b.end - a.end);
  return (
    <LogView
      store={feed.store}
      earlier={earlier}
      names={names}
      hidden={hidden}
      errors={errors}
      empty={
        feed.error.value ||
        (feed.state.value === 'reading'
          ? ''
          : hidden.size > 0
            ? 'The selected instances have no output.'
            : 'No output yet.')
      }
      tools={
        <>
          {instances.size > 1 && (
            <Menu
              text={count < instances.size ? `${count} of ${instances.size} instances` : 'All instances'}
              label="Instances"
              kind="quiet"
              several
              items={items.map(({ name, live, end }, at) => ({
                text: live ? name : `${name} ended${end ? ` ${exact(end, 'local')}` : ''}`,
                checked: isShown(name),
                apart: !live && !!items[at - 1]?.live,
                onClick: () => setChosen(new Map(chosen).set(name, !isShown(name))),
              }))}
            />
          )}
          <StreamChoice type={type} />
          <SaveLog name={job.ID} sources={shown} command={`nomad-lite job logs ${job.ID} > ${job.ID}.log`} />
        </>
      }
    />
  );
}

export function StreamChoice({ type }: { type: string }) {
  const words: Record<string, string> = { '': 'Output and errors', stdout: 'Output only', stderr: 'Errors only' };
  return (
    <Menu
      text={words[type] ?? type}
      label="Streams"
      kind="quiet"
      items={Object.entries(words).map(([name, text]) => ({
        text,
        checked: name === type,
        onClick: () => setParams({ type: name }),
      }))}
    />
  );
}
