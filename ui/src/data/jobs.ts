// Jobs with their verdicts, and the allocations that changed last.
import { useEffect, useState } from 'preact/hooks';
import { allOf, type ServerColumns, serverOrder } from '../logic/order';
import { jobStatus, type Status } from '../logic/status';
import { type Read, useRead } from './read';
import type { AllocListStub, JobStatusesJob } from './types';
import { useAgainAt, VERDICT_TOPICS } from './verdicts';

/** Jobs beyond this many are found by searching; a table of more serves nobody. */
export const JOBS_MAX = 2000;
/** As many as fit into a window are read first, so that they stand there soon; the others follow. */
const FIRST_READ = 40;

export interface JobRow {
  job: JobStatusesJob;
  status: Status;
}

/** What a table shows of more jobs than are read: the servers sort and filter, as far as they know its columns. */
export interface Part {
  sort: string;
  /** What the page leaves out of jobs that are all here. */
  filter: string;
}

const COLUMNS: ServerColumns = {
  name: ['name', false],
  status: ['verdict', false],
  cpu: ['cpu', true],
  memory: ['memory', true],
  // The servers do not keep what is used: those that reserve most are read, and the page sorts them.
  'cpu-used': ['cpu', true],
  'memory-used': ['memory', true],
  namespace: ['namespace', false],
  type: ['type', false],
  pool: ['pool', false],
  priority: ['priority', true],
  version: ['version', true],
  submitted: ['submitted', true],
};

/** Reads jobs again when one of them is to be launched, or gets another verdict by waiting. */
export const useLaunches = (jobs: Read<JobStatusesJob[]>): void =>
  useAgainAt(
    jobs,
    jobs.data?.flatMap((one) => [one.Counts?.NextLaunch, one.Verdict?.Until]),
  );

/** Every job of a namespace (`*`: of all) with its verdict. `filter`: an expression for the servers; `id`: only this one, a child too. */
export function useJobs(namespace: string, filter = '', id = '', part?: Part) {
  const [long, setLong] = useState(false);
  // The first ones in the order that the table has at first: it sorts itself as long as it has all. They may be none of those that a filter
  // leaves.
  const [first, setFirst] = useState(() =>
    part && !part.filter ? { per_page: FIRST_READ, ...serverOrder(part.sort, COLUMNS) } : undefined,
  );
  const ask = long && part;
  const jobs = useRead<JobStatusesJob[]>(
    '/v1/jobs/statuses',
    {
      namespace,
      filter: allOf(filter, ask ? part.filter : ''),
      prefix: id,
      include_children: !!id,
      counts: true,
      ...(first ?? { per_page: JOBS_MAX, ...(ask ? serverOrder(part.sort, COLUMNS) : {}) }),
    },
    // Also of one job: its launches and its nodes have events of their own.
    { topics: VERDICT_TOPICS },
  );
  useLaunches(jobs);
  const total = jobs.answer?.total ?? 0;
  const more = !!jobs.answer?.next;
  useEffect(() => {
    if (total > FIRST_READ || more) setFirst(undefined);
    if (total > JOBS_MAX) setLong(true);
  }, [total, more]);
  const rows = jobs.data?.map((job): JobRow => ({ job, status: jobStatus(job) }));
  return { ...jobs, rows, total: Math.max(total, rows?.length ?? 0), long };
}

const CHANGES_READ = 100;
/** Of one job: there may be 50,000, and each takes a kilobyte. */
export const ALLOCATIONS_MAX = 2000;

/** The allocations that changed last, of one job or of all. */
export const useChanges = (namespace: string, job = '') =>
  useRead<AllocListStub[]>(
    job ? `/v1/job/${encodeURIComponent(job)}/allocations` : '/v1/allocations',
    job
      ? { namespace, per_page: ALLOCATIONS_MAX, sort: 'modified' }
      : { namespace, per_page: CHANGES_READ, sort: 'modified' },
    { topics: ['Allocation'], ...(job ? { owner: job } : {}) },
  );

/** One job with its status; undefined until it is known. */
export function useJob(id: string, namespace: string): JobRow | undefined {
  const { rows } = useJobs(namespace, `ID == ${JSON.stringify(id)}`, id);
  return rows?.find(({ job }) => job.ID === id);
}
