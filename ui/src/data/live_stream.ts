// Maintains one event stream. It runs in the shared worker, or in the page if workers are unavailable.

export interface Change {
  topic: string;
  key: string;
  namespace: string;
  /** The IDs of the object's parents, such as an allocation's job. */
  owners: string[];
}

export type LiveState = 'connecting' | 'live' | 'lost' | 'refused';

export type StreamMessage =
  | { kind: 'changes'; changes: Change[] }
  /**
   * `again` means that events may have been missed, so all data must be refreshed. `retryAt` is the time of the next
   * attempt.
   */
  | { kind: 'state'; state: LiveState; again: boolean; retryAt: number };

/** The agent writes a line at least every 30 s. */
const SILENCE_MAX_MS = 45_000;
/**
 * The number of indexes to replay, to cover reads made just before connecting. Without a start index, servers replay
 * their entire buffer, which can be megabytes.
 */
const REPLAY_INDEXES = 200;
const PAUSE_MIN_MS = 500;
const PAUSE_MAX_MS = 15_000;

export interface Subscription {
  base: string;
  token: string;
  region: string;
  /** The servers reject the whole stream if the token may not read one of these. */
  topics: string[];
}

interface Line {
  Events?: { Topic: string; Key: string; Namespace: string; FilterKeys: string[] | null }[];
}

export class LiveStream {
  #stop = new AbortController();
  #of: Subscription;
  #emit: (update: StreamMessage) => void;

  constructor(of: Subscription, emit: (update: StreamMessage) => void) {
    this.#of = of;
    this.#emit = emit;
    void this.#run();
  }

  close(): void {
    this.#stop.abort();
  }

  #request(path: string, query: URLSearchParams, signal: AbortSignal): Promise<Response> {
    const { base, token, region } = this.#of;
    if (region) query.set('region', region);
    return fetch(`${base}/v1/${path}?${query}`, {
      headers: token ? { 'X-Nomad-Token': token } : {},
      cache: 'no-store',
      signal,
    });
  }

  /** Returns the server's latest index, 0 if it reports none, or undefined if there is no leader. */
  async #latest(signal: AbortSignal): Promise<number | undefined> {
    const query = new URLSearchParams({ namespace: '*', per_page: '1', counts: 'true', stale: 'true' });
    const response = await this.#request('jobs/statuses', query, signal);
    await response.body?.cancel();
    if (response.headers.get('X-Nomad-KnownLeader') === 'false') return undefined;
    return response.ok ? Number(response.headers.get('X-Nomad-Index') ?? 0) : 0;
  }

  async #run(): Promise<void> {
    let pause = PAUSE_MIN_MS;
    let missed = false;
    while (!this.#stop.signal.aborted) {
      const silence = new AbortController();
      const signal = AbortSignal.any([this.#stop.signal, silence.signal]);
      let timer = setTimeout(() => silence.abort(), SILENCE_MAX_MS);
      try {
        const query = new URLSearchParams([
          ['namespace', '*'],
          ['payload', 'false'],
          ...this.#of.topics.map((one) => ['topic', one]),
        ]);
        const from = await this.#latest(signal);
        if (from && from > REPLAY_INDEXES) query.set('index', String(from - REPLAY_INDEXES));
        // Skip the request if there is no leader, because it would block.
        const response = from === undefined ? undefined : await this.#request('event/stream', query, signal);
        if (!response?.ok || !response.body) {
          // The stream is denied, disabled or has no leader, so pages poll instead. Retry later, because permissions
          // can change.
          this.#emit({ kind: 'state', state: 'refused', again: false, retryAt: 0 });
          if (response && response.status < 500) pause = PAUSE_MAX_MS;
          else missed = true;
        } else {
          this.#emit({ kind: 'state', state: 'live', again: missed, retryAt: 0 });
          pause = PAUSE_MIN_MS;
          missed = true;
          const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
          let rest = '';
          for (;;) {
            const { done, value } = await reader.read();
            if (done) {
              break;
            }
            clearTimeout(timer);
            timer = setTimeout(() => silence.abort(), SILENCE_MAX_MS);
            const lines = (rest + value).split('\n');
            rest = lines.pop() ?? '';
            this.#report(lines);
          }
        }
      } catch {
        if (this.#stop.signal.aborted) {
          return;
        }
        this.#emit({ kind: 'state', state: 'lost', again: false, retryAt: Date.now() + pause });
        missed = true;
      } finally {
        clearTimeout(timer);
      }
      await new Promise((done) => setTimeout(done, pause));
      pause = Math.min(pause * 2, PAUSE_MAX_MS);
    }
  }

  #report(lines: string[]): void {
    const changes: Change[] = [];
    for (const line of lines) {
      if (line.length < 3) {
        continue;
      }
      for (const event of (JSON.parse(line) as Line).Events ?? []) {
        changes.push({
          topic: event.Topic,
          key: event.Key,
          namespace: event.Namespace,
          owners: event.FilterKeys ?? [],
        });
      }
    }
    if (changes.length) {
      this.#emit({ kind: 'changes', changes });
    }
  }
}
