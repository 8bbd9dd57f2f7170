// Reads an allocation's file like a log: it loads the end, and then follows new data.
import { signal } from '@preact/signals';
import { HistoryLoader, type LoadedRange } from '../logic/logs/earlier';
import { FrameReader, fromBase64, LineReader, type LogLine, restOfLine } from '../logic/logs/log_lines';
import { LogStore } from '../logic/logs/log_store';
import { ApiError, open } from './client';
import { untilVisible, whileVisible } from './visibility';

const TAIL_BYTES = 256 * 1024;
const EARLIER_BYTES = 2 * 1024 * 1024;
const OVERLAP_BYTES = 4096;
const RETRY_MS = 1000;

export class FileFeed {
  readonly store = new LogStore();
  readonly error = signal('');
  #alloc: string;
  #path: string;
  #reach: LoadedRange;
  #replaced: () => void;
  #last = new Uint8Array();
  #stop = new AbortController();
  #earlier = new HistoryLoader<LoadedRange>(
    this.store,
    () => [this.#reach],
    () => this.#readBefore(),
    this.#stop.signal,
  );
  #first: () => void = () => undefined;
  /** Resolves when the first lines have arrived and their offset is known. */
  #begun = new Promise<void>((done) => {
    this.#first = done;
  });

  /** `size` is the file's current size. `replaced` is called when the lines may no longer be those of the file. */
  constructor(alloc: string, path: string, size: number, replaced: () => void) {
    this.#replaced = replaced;
    this.#alloc = alloc;
    this.#path = path;
    this.#reach = { number: 0, begin: Math.max(0, size - TAIL_BYTES) };
    if (this.#reach.begin === 0) this.#first();
    void this.#run();
  }

  stop(): void {
    this.#stop.abort();
  }

  async #run(): Promise<void> {
    const stop = this.#stop.signal;
    const lines = new LineReader(0, this.#reach.begin);
    while (!stop.aborted) {
      const lease = await whileVisible(stop);
      try {
        await this.#follow(lines, lease.signal);
        return;
      } catch (error) {
        if (!lease.signal.aborted) {
          this.error.value = (error as Error).message;
          if (error instanceof ApiError && error.status >= 400 && error.status < 500) return;
          await new Promise((done) => setTimeout(done, RETRY_MS));
        }
      } finally {
        lease.end();
      }
      await untilVisible(stop);
    }
  }

  /** Streams the file from the offset that `lines` has reached. */
  async #follow(lines: LineReader, signal: AbortSignal): Promise<void> {
    // After a break, the last bytes are read again, because the file may have been rewritten meanwhile.
    let repeated = this.#last;
    const query = { path: this.#path, origin: 'start', offset: lines.end - repeated.length, follow: true };
    const response = await open(`/v1/client/fs/stream/${this.#alloc}`, { query, signal });
    this.error.value = '';
    const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
    const frames = new FrameReader();
    let first = this.#reach.begin > 0 && this.store.lines.length === 0;
    for (;;) {
      await this.store.waitForCapacity(signal);
      const piece = await reader?.read();
      if (!piece || piece.done) {
        return;
      }
      this.store.setLast(0);
      for (const frame of frames.feed(piece.value)) {
        const data = fromBase64(frame.Data ?? '');
        if (frame.FileEvent || (frame.Data && repeated.some((byte, at) => byte !== data[at]))) {
          this.#replaced();
          return;
        }
        if (frame.Data) {
          const found = lines.feed(data.subarray(repeated.length));
          repeated = new Uint8Array();
          this.#last = data.slice(-OVERLAP_BYTES);
          // The data starts in the middle of a line, which is loaded later with the preceding chunk.
          if (first && found.length) {
            found.shift();
            this.#reach.begin = found[0]?.at ?? this.#reach.begin;
            first = false;
            this.#first();
          }
          this.store.append(found);
        }
      }
      this.store.setLast(0, lines.unfinished());
    }
  }

  /**
   * Loads earlier lines. With `everything`, it loads until the store is full, and then only lines that match `search`.
   */
  async earlier(everything: boolean, search?: RegExp): Promise<void> {
    await this.#begun;
    await this.#earlier.read(everything, search);
  }

  async #readBefore(): Promise<LogLine[]> {
    const { begin } = this.#reach;
    const from = Math.max(0, begin - EARLIER_BYTES);
    const query = { path: this.#path, offset: from, limit: begin - from };
    const response = await open(`/v1/client/fs/readat/${this.#alloc}`, { query, signal: this.#stop.signal });
    const bytes = new Uint8Array(await response.arrayBuffer());
    const skipped = from > 0 ? restOfLine(bytes) : 0;
    this.#reach.begin = from + skipped;
    return new LineReader(0, from + skipped).feed(bytes.subarray(skipped));
  }
}
