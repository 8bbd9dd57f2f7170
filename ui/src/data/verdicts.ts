// The servers' verdicts, kept fresh, and what runs use.
import { useEffect } from 'preact/hooks';
import { time } from '../logic/format';
import { type Read, useRead } from './read';
import type { ClusterUsage, Overview } from './types';

/** All that a verdict is made of. */
export const VERDICT_TOPICS = ['Job', 'Allocation', 'Deployment', 'Evaluation', 'Service', 'Node', 'Run'];

const DAY_MS = 86_400_000;
/** Of many jobs one may be due at any time. */
const BETWEEN_MS = 2000;
/** Each answer asks all nodes. */
const USAGE_MS = 10_000;

/** Reads again at the first of these times of the API: no event tells that a job has been calm for long enough, or that a launch is left out. */
export function useAgainAt({ at, refresh }: Read<unknown>, times: (number | undefined)[] = []): void {
  const next = times.reduce((first: number, one) => Math.min(first, time(one) || first), Date.now() + DAY_MS);
  // biome-ignore lint/correctness/useExhaustiveDependencies: each answer is waited for anew
  useEffect(() => {
    const timer = setTimeout(refresh, Math.max(BETWEEN_MS, next - Date.now()));
    return () => clearTimeout(timer);
  }, [at]);
}

/** `namespace` "" reads nothing. */
export function useOverview(namespace: string): Read<Overview> {
  const read = useRead<Overview>(namespace && '/v1/overview', { namespace }, { topics: VERDICT_TOPICS, anew: true });
  useAgainAt(read, [read.data?.Until]);
  return read;
}

export const useUsage = (namespace: string): ClusterUsage | undefined =>
  useRead<ClusterUsage>('/v1/usage', { namespace }, { every: USAGE_MS }).data;
