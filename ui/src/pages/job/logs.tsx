// The merged logs of all instances of a job.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { LogFeed, type LogRequest } from '../../data/logs';
import { usePermissions } from '../../data/permissions';
import { useRead } from '../../data/read';
import type { AllocListStub } from '../../data/types';
import { param, setParams } from '../../location';
import { exact, short } from '../../logic/format';
import { type Items, inputOf, isArray } from '../../logic/job_items';
import { currentInstances, endOf, outputOrder } from '../../logic/logs/instances';
import { matcher } from '../../logic/logs/log_lines';
import { isLive } from '../../logic/rollout';
import { LogView } from '../../parts/log_view';
import { Menu } from '../../parts/menu';
import { MissingCapability } from '../../parts/small';
import { SaveLog } from '../shared/save_log';
import type { JobTabProps } from './tab';

/** Longer inputs are cut at their start in the labels of lines. */
const LABEL_MAX = 32;
const LATEST = 'Only the latest instances are shown. Find and Save cover all of them.';
const MATCHES = 'Only the matching lines of all instances are shown.';

/** Opens a feed while the component is mounted, and again when `request` changes. */
function useFeed(request: LogRequest | undefined): LogFeed | undefined {
  // biome-ignore lint/correctness/useExhaustiveDependencies: the request's functions read refs
  const feed = useMemo(() => request && new LogFeed(request), [JSON.stringify(request)]);
  useEffect(() => () => feed?.stop(), [feed]);
  return feed;
}

export default function JobLogs({ job, allocations, allocationsKnown }: JobTabProps) {
  const denied = usePermissions().missingCapability('read-logs', job.Namespace);
  if (denied) return <MissingCapability capability={denied} what="logs" />;
  return allocationsKnown ? <Logs job={job} allocations={allocations} /> : null;
}

function Logs({ job, allocations }: Pick<JobTabProps, 'job' | 'allocations'>) {
  const type = param('type');
  const known = useRef(new Map<string, AllocListStub>());
  known.current = useMemo(() => new Map(allocations.map((one) => [one.ID, one])), [allocations]);
  const request = { job: job.ID, namespace: job.Namespace, type };
  const revision = useRef('');
  revision.current = `${job.Version} ${allocations[0]?.ModifyIndex}`;
  const followed = useFeed({
    ...request,
    orderOf: (one) => outputOrder(known.current.get(one.alloc), one.task),
    revision: () => revision.current,
  }) as LogFeed;
  const isPartial = followed.isPartial.value;
  const { test } = matcher(isPartial ? param('find') : '');
  const found = useFeed(test && { ...request, search: (test.ignoreCase ? '(?i)' : '') + test.source });
  const feed = found ?? followed;
  const { data: listed } = useRead<Items>(
    isArray(job) ? `/v1/job/${encodeURIComponent(job.ID)}/items` : '',
    { namespace: job.Namespace, sample: 'true' },
    { topics: ['Allocation'], owner: job.ID },
  );
  const inputs = useMemo(() => new Map(listed?.Items.map((one) => [one.AllocID, one.Input])), [listed]);
  const nameOf = (id: string): string => {
    // Only the latest attempt of an item is listed.
    const alloc = known.current.get(id);
    const each = alloc?.JobVersion === job.Version && job.TaskGroups?.find((one) => one.Name === alloc.TaskGroup)?.Each;
    return inputs.get(id) || inputOf(each, alloc?.Name ?? '') || short(id);
  };
  // An instance stays visible after it terminates, so that the user sees its last lines.
  const watched = useRef(new Set<string>());
  for (const one of useMemo(() => currentInstances(allocations), [allocations])) watched.current.add(one.ID);
  /** The instances that the user explicitly showed or hid. */
  const [chosen, setChosen] = useState(new Map<string, boolean>());
  // A link can point to a line of any instance.
  const all = isArray(job) || isPartial || watched.current.size === 0 || !!param('line');
  const sources = feed.sources.value;
  const tasks = new Set(sources.map((one) => one.task)).size;
  const labelOf = (alloc: string, task: string) => nameOf(alloc) + (tasks > 1 ? ` ${task}` : '');
  const names = sources.map((one) => labelOf(one.alloc, one.task));
  const instances = new Map(sources.map((one, at) => [names[at] as string, one.alloc]));
  const isShown = (name: string, id = instances.get(name) ?? '') =>
    chosen.get(name) ?? (all || watched.current.has(id));
  const off = sources.flatMap((_, at) => (isShown(names[at] as string) ? [] : [at])).join();
  const hidden = useMemo(() => new Set(off ? off.split(',').map(Number) : []), [off]);
  feed.hidden = hidden;
  const errors = useMemo(() => new Set(sources.flatMap((one, at) => (one.type === 'stderr' ? [at] : []))), [sources]);
  const count = [...instances.keys()].filter((name) => isShown(name)).length;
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
      names={
        names.length > 1 || listed
          ? names.map((one) => (one.length > LABEL_MAX ? `…${one.slice(-LABEL_MAX)}` : one))
          : []
      }
      missing={[found ? MATCHES : isPartial && LATEST, feed.missing].filter(Boolean).join(' ')}
      hidden={hidden}
      errors={errors}
      empty={
        feed.state.value === 'reading' || found || feed.missing
          ? ''
          : hidden.size > 0
            ? 'The selected instances have no output.'
            : 'No output yet.'
      }
      tools={
        <>
          {instances.size > 1 && !isPartial && (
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
          <SaveLog
            name={job.ID}
            request={request}
            nameOf={(id, task) => (isShown(labelOf(id, task), id) ? nameOf(id) : '')}
            command={`nomad-lite job logs ${job.ID} > ${job.ID}.log`}
          />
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
