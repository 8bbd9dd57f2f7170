import { useState } from 'preact/hooks';
import { write } from '../data/client';
import { type JobRow, useJobs } from '../data/jobs';
import { usePermissions } from '../data/permissions';
import { useRead } from '../data/read';
import type { NodePool, Use } from '../data/types';
import { useOverview, useUsage } from '../data/verdicts';
import { href, namespace, param, setParams } from '../location';
import { backupName, plural, time } from '../logic/format';
import { allOf, isFilter, searchFilter } from '../logic/order';
import { children, tally } from '../logic/status';
import { CountBar, type Share } from '../parts/bar';
import { ask } from '../parts/dialog';
import { Menu } from '../parts/menu';
import { notify } from '../parts/notice';
import { Page, Problem } from '../parts/page';
import { SearchField } from '../parts/search';
import { Action, Empty, StatusText, Time } from '../parts/small';
import { type Column, Table } from '../parts/table';
import { to } from '../router';
import { TruncationNote } from './shared/filter';
import { FirstJob } from './shared/first_job';
import { measured, usedColumns } from './shared/usage';

/** Matches input that is a server-side filter expression instead of search terms. */
const EXPRESSION = /==|!=| (in|contains|matches|is) |^not /;
const NEWEST = '-submitted';

const TYPES = ['batch', 'service', 'sysbatch', 'system'];

function shares({ job }: JobRow): Share[] {
  if (job.Counts?.Periodic || job.Counts?.Parameterized) {
    const { pending, running, dead } = children(job);
    return [
      { name: 'running', count: running, tone: 'good' },
      { name: 'pending', count: pending, tone: 'busy' },
      { name: 'ended', count: dead, tone: 'off' },
    ];
  }
  const t = tally(job);
  const over = job.Type === 'batch' || job.Type === 'sysbatch';
  return [
    { name: 'running', count: t.running, tone: 'good' },
    { name: 'starting', count: t.starting, tone: 'busy' },
    { name: 'waiting', count: t.queued, tone: 'wait' },
    { name: 'failed', count: job.Stop || (t.wanted > 0 && t.running >= t.wanted) ? 0 : t.failed, tone: 'bad' },
    { name: 'complete', count: over ? t.complete : 0, tone: 'off' },
  ];
}

function columnsOf(severalNamespaces: boolean, uses: Map<string, Use>): Column<JobRow>[] {
  return [
    {
      id: 'name',
      title: 'Name',
      width: '16%',
      cell: ({ job }) => <a href={href(to.job(job.ID, job.Namespace))}>{backupName(job.Name)}</a>,
      sort: ({ job }) => job.Name,
    },
    {
      id: 'status',
      title: 'Status',
      cell: ({ status }) => <StatusText status={status} />,
      sort: ({ job }) => job.Verdict?.Rank ?? 0,
    },
    {
      id: 'allocations',
      title: 'Allocations',
      width: '124px',
      cell: (row) => <CountBar shares={shares(row)} wanted={row.job.Stop ? 0 : tally(row.job).wanted} />,
    },
    ...usedColumns<JobRow>(
      (row) => {
        const use = uses.get(keyOf(row));
        return use && measured(use);
      },
      { extra: true },
    ).map((one) => (one.id === 'cpu-used' ? { ...one, wideOnly: true } : one)),
    {
      id: 'namespace',
      title: 'Namespace',
      cell: ({ job }) => job.Namespace,
      sort: ({ job }) => job.Namespace,
      width: '110px',
      wideOnly: true,
      extra: !severalNamespaces,
    },
    {
      id: 'type',
      title: 'Type',
      cell: ({ job }) => job.Type,
      sort: ({ job }) => job.Type,
      width: '80px',
      wideOnly: true,
      extra: true,
    },
    { id: 'pool', title: 'Pool', cell: ({ job }) => job.NodePool, sort: ({ job }) => job.NodePool, extra: true },
    {
      id: 'priority',
      title: 'Priority',
      cell: ({ job }) => job.Priority,
      sort: ({ job }) => job.Priority,
      descending: true,
      extra: true,
    },
    {
      id: 'version',
      title: 'Version',
      cell: ({ job }) => job.Version,
      sort: ({ job }) => job.Version,
      descending: true,
      width: '80px',
      wideOnly: true,
      extra: true,
    },
    {
      id: 'submitted',
      title: 'Submitted',
      width: '110px',
      align: 'right',
      cell: ({ job }) => <Time at={time(job.SubmitTime)} />,
      sort: ({ job }) => job.SubmitTime,
      descending: true,
    },
  ];
}

const keyOf = ({ job }: JobRow): string => `${job.ID}@${job.Namespace}`;

/** A filter menu whose selection is stored in the URL. */
function Choice({ name, title, words }: { name: string; title: string; words: string[] }) {
  const chosen = param(name);
  if (words.length < 2 && !chosen) {
    return null;
  }
  const items = ['', ...new Set(words)].map((one) => ({
    text: one || 'any',
    checked: one === chosen,
    onClick: () => setParams({ [name]: one }),
  }));
  return <Menu text={chosen ? `${title}: ${chosen}` : title} label={title} items={items} kind="quiet" />;
}

export default function Jobs() {
  const { missingCapability } = usePermissions();
  const search = param('search') || param('filter');
  const expression = EXPRESSION.test(search) ? search : '';
  // Accept Nomad's name for this status, for existing bookmarks.
  const status = param('status').replace('complete', 'finished');
  const [type, pool] = [param('type'), param('pool')];
  const filter = allOf(
    expression ? '' : searchFilter(search, ['Name', 'ID', 'Verdict.Word']),
    isFilter('Verdict.Word', status),
    isFilter('Type', type),
    isFilter('NodePool', pool),
  );
  const part = useJobs(namespace.value, expression, '', {
    sort: param('sort') || NEWEST,
    filter,
  });
  const { error, refresh, total, long } = part;
  const verdicts = useOverview(long ? namespace.value : '').data?.Jobs;
  const uses = new Map(useUsage(namespace.value)?.Jobs?.map((one) => [`${one.ID}@${one.Namespace}`, one]));
  const pools = useRead<NodePool[]>(long ? '/v1/node/pools' : '').data?.filter((one) => one.Name !== 'all');
  // Keep the field visible while the expression is incomplete.
  const rows = part.rows ?? (expression && error ? [] : undefined);
  const [selected, setSelected] = useState<Set<string>>(new Set());
  const words = expression ? [] : search.toLowerCase().split(/\s+/).filter(Boolean);
  const shown = (rows ?? []).filter(
    ({ job, status: its }) =>
      words.every((word) => `${job.Name} ${job.ID} ${its.word}`.toLowerCase().includes(word)) &&
      (!status || its.word === status) &&
      (!type || job.Type === type) &&
      (!pool || job.NodePool === pool),
  );
  const several = new Set((rows ?? []).map(({ job }) => job.Namespace)).size > 1;
  const chosen = shown.filter((row) => selected.has(keyOf(row)));
  const read = part.rows?.length ?? 0;
  // With server-side filtering, the total counts only matching jobs.
  const count = !long
    ? `${shown.length === total ? '' : `${shown.length} of `}${plural(total, 'job')}`
    : total > read
      ? plural(total, 'job')
      : plural(shown.length, 'job');

  const stop = async (purge: boolean) => {
    const running = chosen.reduce((sum, { job }) => sum + tally(job).running, 0);
    const reply = await ask({
      title: purge ? `Purge ${plural(chosen.length, 'job')}?` : `Stop ${plural(chosen.length, 'job')}?`,
      effect: `${purge ? 'Deletes the jobs and their versions, and stops' : 'Stops'} ${plural(running, 'allocation')} of ${chosen.map(({ job }) => job.Name).join(', ')}.`,
      action: purge ? 'Purge' : 'Stop',
      danger: true,
      ...(purge ? { typed: 'purge' } : {}),
    });
    if (!reply) {
      return;
    }
    const results = await Promise.allSettled(
      chosen.map(({ job }) =>
        write(`/v1/job/${encodeURIComponent(job.ID)}`, {
          method: 'DELETE',
          query: { namespace: job.Namespace, purge },
        }),
      ),
    );
    const failed = results.filter((one) => one.status === 'rejected');
    notify(
      failed.length
        ? {
            tone: 'bad',
            text: `${failed.length} of ${results.length} requests failed: ${(failed[0] as PromiseRejectedResult).reason.message}`,
          }
        : { tone: 'good', text: `${plural(results.length, 'job')} ${purge ? 'purged' : 'stopped'}` },
    );
    setSelected(new Set());
    refresh();
  };

  return (
    <Page title="Jobs">
      {rows === undefined ? (
        <Problem error={error} what="jobs" />
      ) : rows.length === 0 && !search && !filter && !status ? (
        <Empty title={namespace.value === '*' ? 'No jobs yet' : `No jobs in namespace ${namespace.value}`}>
          <FirstJob>A job specifies what to run, how many instances, and with which resources.</FirstJob>
        </Empty>
      ) : (
        <>
          <Table
            name="jobs"
            label="Jobs"
            columns={columnsOf(several, uses)}
            rows={shown}
            keyOf={keyOf}
            linkOf={({ job }) => to.job(job.ID, job.Namespace)}
            sort={NEWEST}
            total={total}
            {...(long && !param('sort').endsWith('-used') ? { onSort: () => undefined } : {})}
            selected={selected}
            onSelect={setSelected}
            tools={
              chosen.length > 0 ? (
                <>
                  <b>{chosen.length} selected</b>
                  <Action
                    icon="stop"
                    denied={missingCapability('submit-job', namespace.value)}
                    onClick={() => stop(false)}
                  >
                    Stop
                  </Action>
                  <Action
                    kind="danger"
                    denied={missingCapability('submit-job', namespace.value)}
                    onClick={() => stop(true)}
                  >
                    Purge
                  </Action>
                </>
              ) : (
                <>
                  <SearchField
                    value={search}
                    label="Filter jobs"
                    placeholder='Name, status, or Type == "batch"'
                    onInput={(text) => setParams({ search: text, filter: '' })}
                  />
                  <Choice
                    name="status"
                    title="Status"
                    words={verdicts ? Object.keys(verdicts) : rows.map((one) => one.status.word)}
                  />
                  <Choice name="type" title="Type" words={long ? TYPES : rows.map((one) => one.job.Type)} />
                  <Choice
                    name="pool"
                    title="Pool"
                    words={pools?.map((one) => one.Name) ?? rows.map((one) => one.job.NodePool)}
                  />
                  <span class="dim number">{count}</span>
                </>
              )
            }
          />
          {expression && error && <Problem error={error} what="jobs with this filter" />}
          {shown.length === 0 && !part.old && !error && <Empty title="No jobs match this filter" />}
          <TruncationNote list={part} noun="job" which="first" />
        </>
      )}
    </Page>
  );
}
