// Loads task logs into a log view: the newest lines first, then new lines, and earlier lines on demand.
import { signal } from '@preact/signals';
import { plural, time } from '../logic/format';
import { HistoryLoader, type LoadedRange } from '../logic/logs/earlier';
import {
  type Frame,
  FrameReader,
  fromBase64,
  LineReader,
  type LogLine,
  logProblem,
  restOfLine,
} from '../logic/logs/log_lines';
import { LogStore } from '../logic/logs/log_store';
import { ApiError, api, isMember, open, type Query } from './client';
import type { AllocFileInfo } from './types';
import { untilVisible, whileVisible } from './visibility';

export interface LogRequest {
  job: string;
  namespace: string;
  /** Without an allocation and task, the logs of the entire job are read. */
  alloc?: string;
  task?: string;
  /** `stdout`, `stderr`, or "" for both. */
  type: string;
  /** Returns the sort key for a source's existing output, in ascending order. */
  orderOf?: (source: LogSource) => number;
  /** Returns a value that changes when a job that has ended may run again. */
  revision?: () => string;
  /** A regular expression. The servers then search all logs once, and send only the matching lines. */
  search?: string;
}

export interface LogSource {
  alloc: string;
  task: string;
  type: string;
}

/** A log position is the file number times this value plus the offset, so it survives rotation. */
const FILE = 2 ** 36;

interface Stream extends LogSource, LoadedRange {
  reader: LineReader;
  /** The position up to which data was received. Data that a new connection repeats is skipped. */
  seen: number;
  /** The connection that last delivered data. */
  connection: number;
  /** The task's sort key. With the modification time, it determines the initial order of streams. */
  order: number;
  written: number;
}

/** Returns true if bytes are missing between two positions. The start of the next file is not a gap. */
const isGap = (seen: number, begin: number): boolean => begin > seen && begin !== (Math.floor(seen / FILE) + 1) * FILE;

/** The amount to load initially from each stream. */
const TAIL_BYTES = 128 * 1024;
const TAIL_BYTES_OF_MANY = 24 * 1024;
const EARLIER_BYTES = 2 * 1024 * 1024;
const RETRY_MS = 1000;
const REASONS_MAX = 2;
/** A log that returns nothing within this time is considered empty. */
const FIRST_LINES_MS = 1000;
/** The maximum number of streams whose modification time is requested. */
const TIMED_MAX = 32;

const pause = () => new Promise((done) => setTimeout(done, RETRY_MS));
const fileNumber = (name: string): number => Number(/\.(\d+)$/.exec(name)?.[1] ?? 0);

/** Opens the logs, and returns their frames as they arrive. */
export async function readFrames(
  request: LogRequest,
  more: Query,
  signal: AbortSignal,
): Promise<AsyncIterable<Frame[]>> {
  const { job, namespace, alloc, task, type } = request;
  const isOne = alloc && task && type;
  const path = isOne ? `/v1/client/fs/logs/${alloc}` : `/v1/job/${encodeURIComponent(job)}/logs`;
  const response = await open(path, { query: { namespace, alloc, task, type, ...more }, signal });
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  const of = isOne ? { AllocID: alloc, Task: task, Type: type } : {};
  return (async function* () {
    const frames = new FrameReader();
    for (let piece = await reader?.read(); piece && !piece.done; piece = await reader?.read()) {
      yield frames.feed(piece.value).map((frame) => ({ ...of, ...frame }));
    }
  })();
}

export function describeUnread(unread: Map<string, string>): string {
  const reasons = [...new Set([...unread.values()].map(logProblem))].slice(0, REASONS_MAX).join('; ');
  return reasons && `The output of ${plural(unread.size, 'instance')} is missing: ${reasons}.`;
}

export class LogFeed {
  readonly store = new LogStore();
  readonly sources = signal<LogSource[]>([]);
  readonly state = signal<'reading' | 'following' | 'ended' | 'lost'>('reading');
  readonly error = signal('');
  /** True if the job has more streams than can be followed at once. */
  readonly isPartial = signal(false);
  /** The allocations whose output could not be read, with the reason. */
  readonly unread = signal(new Map<string, string>());
  /** The indexes of hidden sources, whose earlier lines are not loaded. */
  hidden = new Set<number>();
  #request: LogRequest;
  #streams = new Map<string, Stream>();
  #stop = new AbortController();
  #earlier = new HistoryLoader<Stream>(
    this.store,
    () => [...this.#streams.values()].filter((one) => !this.hidden.has(one.number)),
    (one) => this.#readBefore(one),
    this.#stop.signal,
  );
  #begin: () => void = () => undefined;
  /** Resolves when the first lines have arrived or timed out. Earlier lines can be loaded only after that. */
  #begun = new Promise<void>((done) => {
    this.#begin = done;
  });
  #connections = 0;
  /** True while existing output is being loaded. */
  #opening = true;
  #opened = Date.now();

  constructor(request: LogRequest) {
    this.#request = request;
    void this.#run().finally(this.#begin);
  }

  stop(): void {
    this.#stop.abort();
  }

  /** Says which output is missing, or returns "". */
  get missing(): string {
    return this.error.value || describeUnread(this.unread.value);
  }

  /** Appends an event marker to the log. */
  mark(text: string): void {
    this.store.append([{ source: -1, at: -1, text, event: true }]);
  }

  async #run(): Promise<void> {
    const stop = this.#stop.signal;
    while (!stop.aborted) {
      // A reconnection may find a gap, which discards the earlier lines.
      await this.store.waitForCapacity(stop, this.#connections > 0);
      const lease = await whileVisible(stop);
      const { revision } = this.#request;
      const before = revision?.();
      try {
        await this.#follow(lease.signal);
        this.state.value = 'ended';
        if (!revision) return;
        lease.end();
        while (revision() === before && !stop.aborted) await pause();
      } catch (error) {
        if (lease.signal.aborted) {
          lease.end();
          await untilVisible(stop);
          continue;
        }
        this.error.value = logProblem((error as Error).message);
        this.state.value = error instanceof ApiError && error.status >= 400 && error.status < 500 ? 'ended' : 'lost';
        if (this.state.value === 'ended') {
          return;
        }
      } finally {
        lease.end();
      }
      await pause();
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { alloc, search } = this.#request;
    // A search that was interrupted starts again.
    if (search) for (const one of this.#streams.values()) this.store.drop(one.number);
    if (search) this.#streams.clear();
    ++this.#connections;
    const tail = { follow: true, origin: 'end', offset: alloc ? TAIL_BYTES : TAIL_BYTES_OF_MANY };
    const pieces = await readFrames(this.#request, search ? { search } : tail, signal);
    this.state.value = 'following';
    this.error.value = '';
    this.unread.value = new Map();
    setTimeout(() => {
      if (!search) this.#begin();
      this.#opening = false;
    }, FIRST_LINES_MS);
    for await (const frames of pieces) {
      const lines: LogLine[] = [];
      const touched = new Set<Stream>();
      for (const frame of frames) this.#take(frame, lines, touched);
      this.store.append(lines);
      for (const one of touched) this.store.setLast(one.number, one.reader.unfinished());
      if (this.sources.value.length !== this.#streams.size) this.sources.value = [...this.#streams.values()];
      await this.store.waitForCapacity(signal);
    }
  }

  #take(frame: Frame, lines: LogLine[], touched: Set<Stream>): void {
    const { AllocID: alloc = '', Task: task = '', Type: type = '' } = frame;
    if (frame.StreamLimit) this.isPartial.value = true;
    if (frame.Error || (frame.Data && this.unread.value.has(alloc))) {
      const unread = new Map(this.unread.value).set(alloc, frame.Error ?? '');
      if (!frame.Error) unread.delete(alloc);
      this.unread.value = unread;
    }
    if (!frame.Data || (this.#request.alloc && alloc !== this.#request.alloc)) {
      return;
    }
    let data = fromBase64(frame.Data);
    const key = `${alloc}/${task}/${type}`;
    let stream = this.#streams.get(key);
    // Matching lines have no position in their files.
    const end = this.#request.search
      ? (stream?.seen ?? 0) + data.length
      : fileNumber(frame.File ?? '') * FILE + (frame.Offset ?? 0);
    const begin = end - data.length;
    // If more was written during an outage than the new connection returns, earlier lines are reloaded on demand.
    const reset = stream && stream.connection !== this.#connections && isGap(stream.seen, begin);
    const live = !!stream && !reset && !this.#opening;
    if (!stream || reset) {
      let from = begin;
      if (begin % FILE > 0) {
        // The data starts in the middle of a line, which is loaded later with the preceding chunk.
        const skipped = data.indexOf(10) + 1;
        data = data.subarray(skipped);
        from += skipped;
      }
      const number = stream?.number ?? this.#streams.size;
      if (stream) this.store.drop(number);
      const reader = new LineReader(number, from);
      const order = this.#request.orderOf?.({ alloc, task, type }) ?? 0;
      const connection = this.#connections;
      // If the times are equal, stderr comes last, because it usually explains a failure.
      const written = type === 'stderr' ? 1 : 0;
      stream = { alloc, task, type, number, reader, begin: from, seen: from, connection, order, written };
      this.#streams.set(key, stream);
      const other = this.#streams.get(`${alloc}/${task}/${type === 'stdout' ? 'stderr' : 'stdout'}`);
      if (other && this.#opening && !this.#request.search && this.#streams.size <= TIMED_MAX)
        void this.#sort([other, stream]);
      if (!this.#request.search) this.#begin();
      if (from > 0) this.#earlier.more();
    } else if (begin < stream.seen) {
      data = data.subarray(Math.min(data.length, stream.seen - begin));
    }
    stream.reader.at(end - data.length);
    stream.seen = Math.max(stream.seen, end);
    stream.connection = this.#connections;
    this.store.setLast(stream.number);
    const found = stream.reader.feed(data);
    if (live) for (const line of found) line.live = true;
    // The output of a terminated instance may arrive late.
    if (this.#opening || (stream.order > 0 && stream.order < this.#opened))
      this.store.insert(found, this.#below(stream));
    else for (const line of found) lines.push(line);
    touched.add(stream);
  }

  /** Returns the streams that sort after this one. */
  #below({ order, written }: Stream): Set<number> {
    const below = [...this.#streams.values()].filter(
      (one) => one.order > order || (one.order === order && one.written > written),
    );
    return new Set(below.map((one) => one.number));
  }

  /** Sorts a task's streams by the modification times of their files. */
  async #sort(streams: Stream[]): Promise<void> {
    const files = await Promise.all(streams.map(logFiles)).catch(() => []);
    for (const [at, stream] of streams.entries()) stream.written += files[at]?.at(-1)?.written ?? 0;
    for (const stream of streams) {
      const below = this.#below(stream);
      const first = this.store.lines.find((one) => one.source === stream.number || below.has(one.source));
      if (first && first.source !== stream.number) {
        const own = this.store.lines.filter((one) => one.source === stream.number);
        this.store.drop(stream.number);
        this.store.insert(own, below);
      }
    }
  }

  /**
   * Loads earlier lines. With `everything`, it loads until the store is full, and then only lines that match `search`.
   */
  async earlier(everything: boolean, search?: RegExp): Promise<void> {
    await this.#begun;
    if (!this.#request.search) await this.#earlier.read(everything, search);
  }

  async #readBefore(stream: Stream): Promise<LogLine[]> {
    const before = await filesBefore(stream).catch((error: ApiError) => {
      if (![403, 404].includes(error.status)) throw error;
      // A reader who may not list files needs no listing within the first file.
      const inFirstFile = { file: 0, inFile: stream.begin, all: stream.begin };
      return error.status === 403 && stream.begin < FILE ? inFirstFile : ('gone' as const);
    });
    if (before === 'gone') {
      return this.#readRetained(stream);
    }
    if (!before) {
      stream.begin = 0;
      return [];
    }
    const take = Math.min(EARLIER_BYTES, before.inFile);
    const response = await open(`/v1/client/fs/logs/${stream.alloc}`, {
      signal: this.#stop.signal,
      query: { task: stream.task, type: stream.type, origin: 'start', offset: before.all - take, plain: true },
    });
    const bytes = await firstBytes(response, take);
    const from = before.file * FILE + before.inFile - take;
    const skipped = from % FILE > 0 ? restOfLine(bytes) : 0;
    stream.begin = from + skipped;
    return new LineReader(stream.number, stream.begin).feed(bytes.subarray(skipped));
  }

  /** Reads a log without a file listing, such as a retained one, in one request. */
  async #readRetained(stream: Stream): Promise<LogLine[]> {
    const bytes = new Uint8Array(await (await readFullLog(stream)).arrayBuffer());
    const reader = new LineReader(stream.number, 0);
    const lines = reader.feed(bytes).concat(reader.unfinished() ?? []);
    const here = this.store.lines.filter((one) => one.source === stream.number).length;
    stream.begin = 0;
    return lines.slice(0, Math.max(0, lines.length - here));
  }
}

/** Returns the number of bytes before a stream's first line, in the nearest file and in all remaining files. */
async function filesBefore(stream: Stream): Promise<{ file: number; inFile: number; all: number } | undefined> {
  const file = Math.floor(stream.begin / FILE);
  const before = (await logFiles(stream))
    .map((one) => (one.number === file ? { ...one, size: Math.min(one.size, stream.begin % FILE) } : one))
    .filter((one) => one.number <= file && one.size > 0);
  const last = before.at(-1);
  return last && { file: last.number, inFile: last.size, all: before.reduce((sum, one) => sum + one.size, 0) };
}

/** Returns a stream's rotated files, oldest first. */
async function logFiles({
  alloc,
  task,
  type,
}: LogSource): Promise<{ number: number; size: number; written: number }[]> {
  if (isMember.value) throw new ApiError(403, 'members cannot list files');
  const { body } = await api<AllocFileInfo[]>(`/v1/client/fs/ls/${alloc}`, { query: { path: 'alloc/logs' } });
  return body
    .filter((one) => one.Name.startsWith(`${task}.${type}.`))
    .map((one) => ({ number: fileNumber(one.Name), size: one.Size, written: time(one.ModTime) }))
    .sort((a, b) => a.number - b.number);
}

async function firstBytes(response: Response, count: number): Promise<Uint8Array> {
  const out = new Uint8Array(count);
  const reader = response.body?.getReader();
  let at = 0;
  while (at < count) {
    const piece = await reader?.read();
    if (!piece || piece.done) {
      break;
    }
    out.set(piece.value.subarray(0, count - at), at);
    at += piece.value.length;
  }
  void reader?.cancel();
  return out.subarray(0, Math.min(at, count));
}

async function readFullLog(source: LogSource): Promise<Blob> {
  const query = { task: source.task, type: source.type, origin: 'start', plain: true };
  return (await open(`/v1/client/fs/logs/${source.alloc}`, { query })).blob();
}
