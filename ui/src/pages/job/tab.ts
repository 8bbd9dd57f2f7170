// What the job page and its tabs share.
import type { JobRow } from '../../data/jobs';
import type { AllocListStub, Job } from '../../data/types';
import type { Place } from '../../router';

export interface JobTabProps {
  job: Job;
  row: JobRow | undefined;
  /** The most recently changed allocations. */
  allocations: AllocListStub[];
  /** The total number of allocations. */
  allocationsTotal: number;
  /** False until the allocations have loaded. */
  allocationsKnown: boolean;
  place: Place;
}

/** Returns true for a job that only launches child jobs. */
export const isParent = (job: Job): boolean => !!job.Periodic || (!!job.ParameterizedJob && !job.Dispatched);
