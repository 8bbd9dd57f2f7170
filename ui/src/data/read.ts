// Cached reads. Pages get cached data immediately, and relevant events refresh it.
import { computed, effect, type Signal, signal } from '@preact/signals';
import { useEffect, useMemo, useRef } from 'preact/hooks';
import { guard } from '../location';
import { ApiError, type ApiResponse, api, type Query, sessionExpired, signOuts, token } from './client';
import { connection, followable, onChange, paused } from './live';
import type { Change } from './live_stream';

export interface CacheEntry<T> {
  /** The last successful response, which is retained if a refresh fails. */
  data: T | undefined;
  response: ApiResponse<T> | undefined;
  error: ApiError | undefined;
  /** When `data` was read (ms); 0 if never. */
  at: number;
}

export interface RefreshOptions {
  /** The event topics that trigger a refresh, such as `Job`. */
  topics?: string[];
  /** Restricts events to this object and its children. */
  owner?: string;
  /** The polling interval in milliseconds, for data without events, such as memory usage. */
  every?: number;
  /** Discards the previous data when the query changes, because the query then names a different object. */
  reset?: boolean;
  /** Ignores data cached before this time (ms), and never polls, for pages that do not update after loading. */
  since?: number;
}

const BETWEEN_MIN_MS = 1000;
/** The delay between refreshes is this multiple of the last response time. */
const SLOW_FACTOR = 3;
/** The delay is capped, because one response may have been slowed by an election. */
const BETWEEN_MAX_MS = 15_000;
/** The time at which the cluster lost its leader (ms), or 0. Reads may be stale while there is no leader. */
export const leaderless = signal(0);
/** Set while no server responds. `at` is the time of the last response. */
const outage = signal<{ at: number; error: Error } | undefined>(undefined);
/** The mounted reads that show older data, because their last refresh failed. */
const failing = signal<CachedRead<unknown>[]>([]);
/** The time and the cause, if a page shows data that is not current. */
export const staleness = computed(() => {
  const [oldest] = failing.value.map((one) => one.known.value).sort((a, b) => a.at - b.at);
  return outage.value ?? (oldest?.error && { at: oldest.at, error: oldest.error });
});
/** The time since which nothing is known about the cluster's health, or 0. */
export const blindSince = computed(() => leaderless.value || (outage.value?.at ?? 0));

// Together, these bound the time in which an outage goes unnoticed.
const CHECKED_MS = 3000;
const CHECK_TIMEOUT_MS = 5000;

let answeredAt = Date.now();
let asking: Promise<void> | undefined;
function findLeader(): Promise<void> {
  asking ??= api('/v1/namespaces', { query: { stale: true }, signal: AbortSignal.timeout(CHECK_TIMEOUT_MS) })
    .then(
      ({ hasLeader, lastContactMs }) => {
        leaderless.value = hasLeader ? 0 : leaderless.value || Date.now() - lastContactMs;
      },
      (error: ApiError) => {
        if (error.status !== 403) throw error;
      },
    )
    .then(
      () => {
        answeredAt = Date.now();
        if (outage.value) refreshAll();
        outage.value = undefined;
      },
      (error: Error) => {
        outage.value = { at: answeredAt, error: error instanceof ApiError ? error : new Error('no server responds') };
      },
    )
    .finally(() => {
      asking = undefined;
    });
  return asking;
}

/** Keeps checking for a leader and for the token's validity, because no event reports their loss. */
export function watchCluster(): void {
  const check = () => document.hidden || findLeader();
  setInterval(check, CHECKED_MS);
  document.addEventListener('visibilitychange', check);
}

/** The polling intervals of a read whose events do not arrive, and of one that has no events. */
const WITHOUT_STREAM_MS = 5000;
const WITHOUT_EVENTS_MS = 30_000;
const KEPT_MAX = 60;

const NOTHING = { data: undefined, response: undefined, error: undefined, at: 0 };
const isFinal = (error: ApiError | undefined): boolean => error?.status === 403 || error?.status === 404;

class CachedRead<T> {
  readonly known: Signal<CacheEntry<T>> = signal(NOTHING);
  readonly path: string;
  readonly query: Query;
  readonly follow: RefreshOptions;
  #readers = 0;
  #running: AbortController | undefined;
  #timer: ReturnType<typeof setTimeout> | undefined;
  #wanted = false;
  #earliest = 0;
  #unlisten: (() => void) | undefined;

  constructor(path: string, query: Query, follow: RefreshOptions) {
    this.path = path;
    this.query = query;
    this.follow = follow;
  }

  get used(): boolean {
    return this.#readers > 0;
  }

  enter(): void {
    if (++this.#readers === 1) {
      this.#unlisten = onChange((changes) => {
        // After a reconnection, refresh immediately regardless of the last response time.
        if (changes === 'everything') {
          this.refresh(true);
        } else if (changes.some((one) => this.#concerns(one))) {
          this.refresh();
        }
      });
      this.refresh(true);
    }
  }

  leave(): void {
    if (--this.#readers === 0) {
      this.#unlisten?.();
      clearTimeout(this.#timer);
      this.#timer = undefined;
      this.#running?.abort();
      this.#running = undefined;
      this.#wanted = false;
      this.#report();
    }
  }

  /** Refreshes the data. `now` skips the rate limit, and `reset` does not wait for the request in flight. */
  refresh(now = false, reset = false): void {
    if (!this.used) {
      return;
    }
    if (reset) {
      this.#running?.abort();
      this.#running = undefined;
    }
    if (this.#running) {
      this.#wanted = true;
      return;
    }
    clearTimeout(this.#timer);
    const wait = now ? 0 : Math.max(0, this.#earliest - Date.now());
    if (wait === 0) {
      void this.#read();
    } else {
      this.#timer = setTimeout(() => void this.#read(), wait);
    }
  }

  #concerns(change: Change): boolean {
    const { topics = [], owner } = this.follow;
    return topics.includes(change.topic) && (!owner || change.key === owner || change.owners.includes(owner));
  }

  async #read(): Promise<void> {
    if (paused.value && this.known.value.data !== undefined) {
      this.#later(BETWEEN_MIN_MS);
      return;
    }
    const running = new AbortController();
    this.#running = running;
    const begun = Date.now();
    const stale = leaderless.value > 0;
    try {
      const query = stale ? { ...this.query, stale } : this.query;
      const response = await api<T>(this.path, { query, signal: running.signal });
      if (response.hasLeader) {
        leaderless.value = 0;
      }
      this.known.value = { data: response.body, response, error: undefined, at: Date.now() };
    } catch (error) {
      if (running.signal.aborted) {
        return;
      }
      const reported = error instanceof ApiError ? error : new ApiError(0, String(error));
      // What is deleted or forbidden must disappear, but a form with unsaved input needs its object.
      const keeps = !isFinal(reported) || guard.peek();
      this.known.value = { ...(keeps ? this.known.value : NOTHING), error: reported };
    }
    this.#report();
    this.#running = undefined;
    const took = Date.now() - begun;
    this.#earliest = begun + took + Math.min(BETWEEN_MAX_MS, Math.max(BETWEEN_MIN_MS - took, took * SLOW_FACTOR));
    const { error } = this.known.value;
    if (this.#wanted) {
      this.#wanted = false;
      this.refresh();
    } else if (this.follow.every && !isFinal(error)) {
      this.#later(Math.max(this.follow.every, this.#earliest - Date.now()));
    } else if (stale || (error && !isFinal(error))) {
      this.#later(WITHOUT_STREAM_MS);
    } else if (this.follow.topics) {
      this.#pollUnlessFollowed(this.follow.topics);
    } else if (!this.follow.since) {
      this.#later(WITHOUT_EVENTS_MS);
    }
  }

  #pollUnlessFollowed(topics: string[]): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => {
      const follows = connection.value.state === 'live' && topics.every((one) => followable.value?.includes(one));
      if (follows) this.#pollUnlessFollowed(topics);
      else this.refresh();
    }, WITHOUT_STREAM_MS);
  }

  #report(): void {
    const { data, error } = this.known.value;
    const others = failing.peek().filter((one) => one !== this);
    const fails = this.used && data !== undefined && !!error;
    if (fails || others.length < failing.peek().length) failing.value = fails ? [...others, this] : others;
  }

  #later(ms: number): void {
    clearTimeout(this.#timer);
    this.#timer = setTimeout(() => void this.#read(), ms);
  }
}

// Entries outlive their page, so that navigating back is instant.
const readings = new Map<string, CachedRead<unknown>>();

function refreshAll(reset = false): void {
  for (const one of readings.values()) one.refresh(true, reset);
}
leaderless.subscribe((since) => refreshAll(since > 0));
effect(() => {
  if (signOuts.value + Number(sessionExpired.value) > 0) readings.clear();
});

function reading<T>(path: string, query: Query, follow: RefreshOptions): CachedRead<T> {
  const key = JSON.stringify([token.value, path, query, follow]);
  const found = readings.get(key) ?? new CachedRead<unknown>(path, query, follow);
  readings.delete(key);
  readings.set(key, found);
  for (const [old, one] of readings) {
    if (readings.size <= KEPT_MAX) {
      break;
    }
    if (!one.used) {
      readings.delete(old);
    }
  }
  return found as CachedRead<T>;
}

export interface Read<T> extends CacheEntry<T> {
  /** True if `data` belongs to the previous query. */
  old: boolean;
  refresh: () => void;
}

/** Reads `path` while the component is mounted. An empty `path` disables the request. */
export function useRead<T>(path: string, query: Query = {}, follow: RefreshOptions = {}): Read<T> {
  const key = JSON.stringify([token.value, path, query, follow]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: the key covers all dependencies
  const one = useMemo(() => reading<T>(path, query, follow), [key]);
  useEffect(() => {
    if (!one.path) {
      return;
    }
    one.enter();
    return () => one.leave();
  }, [one]);
  // Keep the previous data while a new query loads, so that typing a filter does not clear the list.
  const before = useRef<{ path: string; known: CacheEntry<T> } | undefined>(undefined);
  const known = one.known.value;
  if (known.data !== undefined) {
    before.current = { path, known };
  }
  const lacks = known.data === undefined && !known.error && !follow.reset;
  const kept = lacks && before.current?.path === path ? before.current.known : known;
  return { ...kept, old: kept !== known, refresh: () => one.refresh(true) };
}
