// The queue's records, and the conversion of its samples into chart series.
import { megabytes, megahertz, plural } from './format';

/** An entry in the response of `queue/jobs`. Times are in nanoseconds. */
export interface QueuedJob {
  Position: number;
  Namespace: string;
  JobID: string;
  NodePool: string;
  Priority: number;
  SubmitTime: number;
  Allocations: number;
  WaitsFor: string;
  Reserved: boolean;
  ExpectedStart: number;
  CountedAmong: string;
  Standing: string;
  HeldBy: string;
  SubmitterName: string;
  CPU: number;
  MemoryMB: number;
  Millicores?: number;
  GPUs?: number;
}

/** Describes what one allocation of a waiting job requests, such as "2 cores, 4 GB, 1 GPU". */
export function requestText(job: Pick<QueuedJob, 'CPU' | 'MemoryMB' | 'Millicores' | 'GPUs'>): string {
  const cpu = job.Millicores ? plural(job.Millicores / 1000, 'core') : megahertz(job.CPU);
  return [cpu, megabytes(job.MemoryMB), ...(job.GPUs ? [plural(job.GPUs, 'GPU')] : [])].join(', ');
}

/** An entry in the response of `queue/running`. */
export interface RunningJob {
  Namespace: string;
  JobID: string;
  SubmitterName: string;
  Allocations: number;
  CPU: number;
  MemoryMB: number;
  StartTime: number;
}

export interface Sample {
  Time: number;
  Waiting: number;
  Running: number;
}

/** An entry in the response of `queue/tenants`. */
export interface Tenant {
  Namespace: string;
  WaitingJobs: number;
  Waiting: number;
  Running: number;
  Share: number;
  RecentShare: number;
  History: Sample[] | null;
}

const POINTS = 180;
const SPAN_MIN_MS = 60_000;
const SPAN_MAX_MS = 24 * 3_600_000;

/** Returns evenly spaced times that end at `now` and cover the samples of all namespaces. */
export function chartTimes(tenants: Tenant[], now: number): number[] {
  const first = Math.min(now, ...tenants.map((one) => (one.History?.[0]?.Time ?? Number.POSITIVE_INFINITY) / 1e6));
  const span = Math.min(Math.max(now - first, SPAN_MIN_MS), SPAN_MAX_MS);
  return Array.from({ length: POINTS }, (_, at) => now - span + (span * at) / (POINTS - 1));
}

/** Returns the value at each time. A sample holds until the next one, and the last value is the current one. */
export function series(tenant: Tenant, field: 'Waiting' | 'Running', times: number[]): number[] {
  const samples = tenant.History ?? [];
  let next = 0;
  let value = 0;
  const values = times.map((time) => {
    for (let one = samples[next]; one && one.Time / 1e6 <= time; one = samples[++next]) value = one[field];
    return value;
  });
  return [...values.slice(0, -1), tenant[field]];
}
