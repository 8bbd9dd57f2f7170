// Loads task logs into a log view: the newest lines first, then new lines, and earlier lines on demand.
import { signal } from '@preact/signals';
import { time } from '../logic/format';
import { HistoryLoader, type LoadedRange } from '../logic/logs/earlier';
import { type Frame, FrameReader, fromBase64, LineReader, type LogLine, restOfLine } from '../logic/logs/log_lines';
import { LogStore } from '../logic/logs/log_store';
import { ApiError, api, isMember, open } from './client';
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
/** A log that returns nothing within this time is considered empty. */
const FIRST_LINES_MS = 1000;
/** The maximum number of streams whose modification time is requested. */
const TIMED_MAX = 32;
/** Larger logs must be downloaded with the CLI. */
export const SAVE_MAX = 256 * 1024 * 1024;

const fileNumber = (name: string): number => Number(/\.(\d+)$/.exec(name)?.[1] ?? 0);

export class LogFeed {
  readonly store = new LogStore();
  readonly sources = signal<LogSource[]>([]);
  readonly state = signal<'reading' | 'following' | 'ended' | 'lost'>('reading');
  readonly error = signal('');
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
    void this.#run();
  }

  stop(): void {
    this.#stop.abort();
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
      try {
        await this.#follow(lease.signal);
        this.state.value = 'ended';
        return;
      } catch (error) {
        if (lease.signal.aborted) {
          lease.end();
          await untilVisible(stop);
          continue;
        }
        this.error.value = (error as Error).message;
        this.state.value = error instanceof ApiError && error.status >= 400 && error.status < 500 ? 'ended' : 'lost';
        if (this.state.value === 'ended') {
          return;
        }
      } finally {
        lease.end();
      }
      await new Promise((done) => setTimeout(done, RETRY_MS));
    }
  }

  async #follow(signal: AbortSignal): Promise<void> {
    const { job, namespace, alloc, task, type } = this.#request;
    ++this.#connections;
    const offset = alloc ? TAIL_BYTES : TAIL_BYTES_OF_MANY;
    const query = { namespace, alloc, task, type, follow: true, origin: 'end', offset };
    let answers: [Response, Partial<Frame>][];
    if (alloc && task && type) {
      answers = [
        [await open(`/v1/client/fs/logs/${alloc}`, { query, signal }), { AllocID: alloc, Task: task, Type: type }],
      ];
    } else {
      answers = [[await open(`/v1/job/${encodeURIComponent(job)}/logs`, { query, signal }), {}]];
    }
    this.state.value = 'following';
    this.error.value = '';
    setTimeout(() => {
      this.#begin();
      this.#opening = false;
    }, FIRST_LINES_MS);
    await Promise.all(answers.map(([response, of]) => this.#read(response, of, signal)));
  }

  async #read(response: Response, of: Partial<Frame>, signal: AbortSignal): Promise<void> {
    const frames = new FrameReader();
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    for (;;) {
      await this.store.waitForCapacity(signal);
      const piece = await reader?.read();
      if (!piece || piece.done) {
        return;
      }
      const lines: LogLine[] = [];
      for (const frame of frames.feed(piece.value)) {
        this.#take({ ...of, ...frame }, lines);
      }
      this.store.append(lines);
    }
  }

  #take(frame: Frame, lines: LogLine[]): void {
    const { AllocID: alloc = '', Task: task = '', Type: type = '' } = frame;
    if (frame.Error) {
      lines.push({ source: -1, at: -1, text: `${task} ${type}: ${frame.Error}`, event: true });
    }
    if (!frame.Data || (this.#request.alloc && alloc !== this.#request.alloc)) {
      return;
    }
    let data = fromBase64(frame.Data);
    const key = `${alloc}/${task}/${type}`;
    const end = fileNumber(frame.File ?? '') * FILE + (frame.Offset ?? 0);
    const begin = end - data.length;
    let stream = this.#streams.get(key);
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
      if (other && this.#opening && this.#streams.size <= TIMED_MAX) void this.#sort([other, stream]);
      this.sources.value = [...this.#streams.values()];
      this.#begin();
      if (from > 0) this.#earlier.more();
    } else if (begin < stream.seen) {
      data = data.subarray(Math.min(data.length, stream.seen - begin));
    }
    stream.reader.at(end - data.length);
    stream.seen = Math.max(stream.seen, end);
    stream.connection = this.#connections;
    const found = stream.reader.feed(data);
    if (live) for (const line of found) line.live = true;
    // The output of a terminated instance may arrive late.
    if (this.#opening || (stream.order > 0 && stream.order < this.#opened))
      this.store.insert(found, this.#below(stream));
    else lines.push(...found);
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
    await this.#earlier.read(everything, search);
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
    const lines = new LineReader(stream.number, 0).feed(bytes);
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

/** Returns the total size of a log, or undefined if the token cannot list files. */
export async function logSize(source: LogSource): Promise<number | undefined> {
  try {
    return (await logFiles(source)).reduce((sum, one) => sum + one.size, 0);
  } catch {
    return undefined;
  }
}

export async function readFullLog(source: LogSource): Promise<Blob> {
  const query = { task: source.task, type: source.type, origin: 'start', plain: true };
  return (await open(`/v1/client/fs/logs/${source.alloc}`, { query })).blob();
}
