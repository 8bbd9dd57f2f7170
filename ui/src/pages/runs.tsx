// All launches, dispatches and plain batch jobs in one list.

import { useState } from 'preact/hooks';
import { useLaunches } from '../data/jobs';
import { useRead } from '../data/read';
import type { JobRun, JobStatusesJob } from '../data/types';
import { href, namespace, param, setParams } from '../location';
import { time } from '../logic/format';
import { searchFilter } from '../logic/order';
import { runStatus } from '../logic/status';
import { Page, Problem } from '../parts/page';
import { Action, Empty, Time } from '../parts/small';
import { Table } from '../parts/table';
import { to } from '../router';
import { Filter, filterRows, TruncationNote, usePartialList } from './shared/filter';
import { runColumns } from './shared/runs/runs';

const RUNS_MAX = 1000;
const DAY_MS = 86_400_000;
const NEXT_READ = 500;
const NEXT_SHOWN = 5;

export default function RunsPage() {
  const search = param('search');
  const failed = param('failed') === 'yesterday';
  const [since] = useState(() => new Date(Date.now() - DAY_MS).toISOString());
  const list = usePartialList<JobRun>(
    '/v1/jobs/runs',
    { namespace: namespace.value, per_page: RUNS_MAX, ...(failed && { failed, history: true, since }) },
    { topics: ['Job', 'Allocation'] },
    () => ({ filter: searchFilter(search, ['ID', 'Verdict.Word']) }),
  );
  const { data, error, response } = list;
  const shown = filterRows(data ?? [], (one) => [one.ID, runStatus(one).word]);
  return (
    <Page title="Runs" below={<NextLaunches />}>
      {!data ? (
        <Problem error={error} what="runs" />
      ) : data.length === 0 && !search && !failed ? (
        <Empty title="No batch job has run yet">
          <p>Runs of periodic, parameterized and plain batch jobs appear here with their results.</p>
        </Empty>
      ) : (
        <>
          <Table
            name="runs"
            label="Runs"
            columns={runColumns(data, true).filter((one) => one.id !== 'by' || data.some((run) => run.Submitter))}
            rows={shown}
            keyOf={(one) => `${one.ID}@${one.Namespace} ${one.JobVersion}`}
            linkOf={(one) => to.job(one.ID, one.Namespace)}
            total={response?.total}
            tools={
              <>
                <Filter
                  noun="run"
                  placeholder="Job name, result"
                  shown={shown.length}
                  all={response?.total ?? data.length}
                />
                <Action kind="quiet" pressed={failed} onClick={() => setParams({ failed: failed ? '' : 'yesterday' })}>
                  Failed since yesterday
                </Action>
              </>
            }
          />
          <TruncationNote list={list} noun="run" />
        </>
      )}
    </Page>
  );
}

/** Shows the next periodic launches. */
function NextLaunches() {
  const jobs = useRead<JobStatusesJob[]>(
    '/v1/jobs/statuses',
    { namespace: namespace.value, counts: true, filter: 'Periodic is not nil and Stop == false', per_page: NEXT_READ },
    { topics: ['Job'] },
  );
  useLaunches(jobs);
  const next = (jobs.data ?? [])
    .map((job) => ({ job, at: job.Stop ? 0 : time(job.Counts?.NextLaunch) }))
    .filter(({ at }) => at > 0)
    .sort((a, b) => a.at - b.at)
    .slice(0, NEXT_SHOWN);
  return next.length === 0 ? null : (
    <>
      <span>Next:</span>
      {next.map(({ job, at }) => (
        <span key={`${job.Namespace}/${job.ID}`}>
          <a href={href(to.job(job.ID, job.Namespace))}>{job.Name}</a> <Time at={at} />
        </span>
      ))}
    </>
  );
}
