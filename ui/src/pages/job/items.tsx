// The items of an array's latest run: their progress, their failures by reason, and a list that leads to their output.
import { useMemo } from 'preact/hooks';
import { useRead } from '../../data/read';
import type { Job } from '../../data/types';
import { href, param, setParams } from '../../location';
import { bytes, duration } from '../../logic/format';
import {
  arrange,
  commandFacts,
  countOf,
  hasCancellableItems,
  type Item,
  type ItemGroup,
  type Items,
  kindOf,
  nameOf,
  opensOnItems,
  rankOf,
  reasonOf,
  remainingMs,
  toneOf,
  tookMs,
} from '../../logic/job_items';
import { StatusIcon } from '../../parts/icon';
import { Problem, Section } from '../../parts/page';
import { Pairs } from '../../parts/pairs';
import { Action, now, StatusText } from '../../parts/small';
import { type Column, Table } from '../../parts/table';
import { to } from '../../router';
import { Filter, filterRows } from '../shared/filter';
import { LastLines } from '../shared/last_lines';
import { ArrayActions, CancelItem } from './item_actions';
import { ItemsPlot } from './items_plot';
import { Reasons } from './reasons';
import type { JobTabProps } from './tab';
import '../../parts/bar.css';
import './items.css';

const READ_MS = 3000;
const READ_ENDED_MS = 30_000;
/** The list has the other reasons and inputs. */
const REASONS_MAX = 6;
const INPUTS_MAX = 8;

const count = (items: number): string => items.toLocaleString('en');

/** Returns the group's main task. */
const taskOf = (job: Job, item: Item): string =>
  job.TaskGroups?.find((one) => one.Name === item.Group)?.Tasks?.find((one) => !one.Lifecycle)?.Name ?? '';
const outputOf = (job: Job, item: Item): string => (item.AllocID ? to.logs(item.AllocID, taskOf(job, item)) : '');

function Input({ job, item }: { job: Job; item: Item }) {
  const output = outputOf(job, item);
  const name = <bdi>{nameOf(item)}</bdi>;
  return (
    <span class="item-input" title={nameOf(item)}>
      {output ? <a href={href(output)}>{name}</a> : name}
    </span>
  );
}

function RunTime({ item }: { item: Item }) {
  const ms = item.Outcome === 'running' && item.StartTime > 0 ? now.value - item.StartTime / 1e6 : tookMs(item);
  return <>{ms === undefined ? '' : duration(ms)}</>;
}

const cancelColumn = (job: Job): Column<Item> => ({
  id: 'cancel',
  title: 'Cancel',
  width: '70px',
  cell: (one) => <CancelItem job={job} item={one} />,
});

const columnsOf = (job: Job, isUnfinished: boolean): Column<Item>[] => [
  { id: 'item', title: 'Input', width: '42%', sort: (one) => one.Index, cell: (one) => <Input job={job} item={one} /> },
  {
    id: 'outcome',
    title: 'Outcome',
    sort: rankOf,
    cell: (one) => (
      <StatusText
        status={{
          word: one.Stopping ? 'stopping' : kindOf(one),
          tone: toneOf(one),
          reason: one.Reused ? 'in an earlier run' : reasonOf(one),
        }}
      />
    ),
  },
  { id: 'code', title: 'Exit code', width: '90px', extra: true, cell: (one) => one.ExitCode ?? '' },
  {
    id: 'took',
    title: 'Run time',
    width: '110px',
    descending: true,
    sort: (one) => tookMs(one) ?? 0,
    cell: (one) => <RunTime item={one} />,
  },
  {
    id: 'peak',
    title: 'Peak memory',
    width: '130px',
    descending: true,
    sort: (one) => one.PeakMemoryBytes,
    cell: (one) => (one.PeakMemoryBytes > 0 ? bytes(one.PeakMemoryBytes) : ''),
  },
  ...(isUnfinished && hasCancellableItems(job) ? [cancelColumn(job)] : []),
];

/** Limits the list to a kind or a reason, or shows all items again. */
const toggle = (name: string) => setParams({ only: param('only') === name ? '' : name, view: '' });

function timeText(items: Items, isPaused: boolean): string {
  if (items.Waiting + items.Running === 0) return '';
  if (isPaused) return 'no further item starts';
  const ms = remainingMs(items);
  if (ms !== undefined) return `about ${duration(Math.max(ms, 1000))} left`;
  return items.Running > 0 ? 'the time remaining is known once an item has succeeded' : '';
}

interface ProgressProps {
  job: Job;
  items: Items;
  kinds: ItemGroup[];
  isPaused: boolean;
}

function Progress({ job, items, kinds, isPaused }: ProgressProps) {
  const ended = items.Total - items.Waiting - items.Running;
  // Finished work fills the bar from the left, and waiting items are its empty part.
  const filled = ['succeeded', 'failed', 'lost', 'cancelled', 'stopped', 'running'].flatMap(
    (name) => kinds.find((one) => one.name === name) ?? [],
  );
  const tone = ({ items: [first] }: ItemGroup) => (first ? toneOf(first) : 'off');
  return (
    <Section
      title={`${count(ended)} of ${count(items.Total)} items have ended`}
      aside={items.Reason || timeText(items, isPaused)}
      tools={opensOnItems(job) && <ArrayActions job={job} items={items} />}
    >
      <div class="bar items-bar" aria-hidden="true">
        {filled.map((one) => (
          <i key={one.name} class={tone(one)} style={{ width: `${(100 * countOf(one, items)) / items.Total}%` }} />
        ))}
      </div>
      <div class="items-counts">
        {kinds.map((one) => (
          <Action key={one.name} kind="quiet" pressed={param('only') === one.name} onClick={() => toggle(one.name)}>
            <StatusIcon tone={tone(one)} />
            {count(countOf(one, items))} {one.name}
          </Action>
        ))}
      </div>
    </Section>
  );
}

function Failures({ job, failures }: { job: Job; failures: ItemGroup[] }) {
  const rest = failures.length - REASONS_MAX;
  return (
    <Section title="Failures" aside={rest > 0 && `the ${REASONS_MAX} most frequent of ${failures.length} reasons`}>
      <ul class="items-failures">
        {failures.slice(0, REASONS_MAX).map(({ name, items }) => (
          <li key={name} aria-label={name}>
            <h3>
              <StatusIcon tone="bad" /> {name}{' '}
              <span class="dim">
                {count(items.length)} {items.length === 1 ? 'item' : 'items'}
              </span>
            </h3>
            <p class="items-inputs">
              {items.slice(0, INPUTS_MAX).map((one) => (
                <Input key={`${one.Group}[${one.Index}]`} job={job} item={one} />
              ))}
              {items.length > INPUTS_MAX && (
                <Action kind="quiet" pressed={param('only') === name} onClick={() => toggle(name)}>
                  List all {count(items.length)}
                </Action>
              )}
            </p>
            {items[0]?.AllocID && (
              <LastLines
                key={items[0].AllocID}
                namespace={job.Namespace}
                alloc={items[0].AllocID}
                task={taskOf(job, items[0])}
                count={2}
                link={`Full log of ${nameOf(items[0])}`}
              />
            )}
          </li>
        ))}
      </ul>
    </Section>
  );
}

export default function JobItems({ job, row, allocations }: JobTabProps) {
  const { data, error } = useRead<Items>(
    `/v1/job/${encodeURIComponent(job.ID)}/items`,
    { namespace: job.Namespace, sample: 'true' },
    { every: row?.job.Status === 'dead' ? READ_ENDED_MS : READ_MS },
  );
  const { list, failures, kinds } = useMemo(() => arrange(data?.Items ?? []), [data]);
  const isUnfinished = !!data && data.Waiting + data.Running > 0;
  const columns = useMemo(() => columnsOf(job, isUnfinished), [job, isUnfinished]);
  const [only, search] = [param('only'), param('search')];
  // biome-ignore lint/correctness/useExhaustiveDependencies: filterRows reads the search from the URL
  const rows = useMemo(() => {
    const chosen = only ? list.filter((one) => kindOf(one) === only || reasonOf(one) === only) : list;
    return filterRows(chosen, (one) => [nameOf(one), kindOf(one), reasonOf(one)]);
  }, [list, only, search]);
  if (!data) {
    return <Problem error={error} what="the items" />;
  }
  const verdict = row?.job.Verdict;
  const isPlot = param('view') === 'plot';
  return (
    <>
      {opensOnItems(job) && <Pairs values={commandFacts(job)} />}
      <Progress job={job} items={data} kinds={kinds} isPaused={verdict?.Word === 'paused'} />
      {row && verdict && (
        <Reasons
          job={job}
          // Cancelled items and a failure that its user has seen need no attention, but can still be resumed.
          verdict={{ ...verdict, Problem: verdict.Problem || (row.job.Status === 'dead' && !!verdict.Help) }}
          allocations={allocations}
          next={0}
          brief
        />
      )}
      {failures.length > 0 && <Failures job={job} failures={failures} />}
      <Section
        title={only ? `Items: ${only}` : list.length < data.Total ? 'The first items of each outcome' : 'All items'}
        aside={
          only && (
            <Action kind="quiet" onClick={() => toggle(only)}>
              Show all
            </Action>
          )
        }
        tools={
          <span class="switch">
            <Action kind="quiet" pressed={!isPlot} onClick={() => setParams({ view: '' })}>
              List
            </Action>
            <Action kind="quiet" pressed={isPlot} onClick={() => setParams({ view: 'plot' })}>
              Plot
            </Action>
          </span>
        }
      >
        {isPlot ? (
          (job.TaskGroups ?? [])
            .filter((group) => group.Count > 1 || !!group.Each)
            .map((group) => (
              <ItemsPlot key={group.Name} group={group} items={rows.filter((one) => one.Group === group.Name)} />
            ))
        ) : (
          <Table
            // Another choice of rows must not wait behind the frozen order of a hovered table.
            key={only}
            name="items"
            label="Items"
            columns={columns}
            rows={rows}
            keyOf={(one) => `${one.Group}[${one.Index}]`}
            linkOf={(one) => outputOf(job, one)}
            sort="outcome"
            tools={<Filter noun="item" placeholder="Input or outcome" shown={rows.length} all={list.length} />}
          />
        )}
      </Section>
    </>
  );
}
