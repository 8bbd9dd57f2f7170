// A bounded buffer of log lines that grows at both ends.
import { signal } from '@preact/signals';
import type { LogLine } from './log_lines';

/** Browsers limit the scroll height to about a million rows, and wrapped lines take several. */
export const LINES_MAX = 500_000;
export const TEXT_MAX = 50_000_000;
/** The factor by which appended lines and search matches may exceed the limit. */
const OVER = 1.2;
/** The minimum time between renders. It grows for long logs, because each render scans all lines. */
const DRAW_MS = 80;
const LINES_PER_MS = 1000;

export class LogStore {
  lines: LogLine[] = [];
  /** The total number of appended lines, used to count new ones. */
  appended = 0;
  /** True if lines were evicted from the start. */
  cut = false;
  /** Which earlier lines are missing: all of them, or only those that do not match the search. */
  readonly short = signal<'' | 'all' | 'others'>('');
  /** True while the user has scrolled up, which prevents eviction. */
  held = false;
  readonly version = signal(0);
  #size = 0;
  #open = new Map<number, LogLine>();
  #timer: ReturnType<typeof setTimeout> | undefined;

  #max: number;

  constructor(max = LINES_MAX) {
    this.#max = max;
  }

  get full(): boolean {
    return this.lines.length >= this.#max || this.#size >= TEXT_MAX;
  }

  get over(): boolean {
    return this.lines.length >= this.#max * OVER || this.#size >= TEXT_MAX * OVER;
  }

  /** Waits for free capacity. With `reset`, it also waits while new lines could replace those being read. */
  async waitForCapacity(stop: AbortSignal, reset = false): Promise<void> {
    while (this.held && (reset || this.over) && !stop.aborted) {
      await new Promise((done) => setTimeout(done, DRAW_MS));
    }
  }

  append(lines: LogLine[]): void {
    if (lines.length === 0) {
      return;
    }
    for (const line of lines) {
      this.lines.push(line);
      this.#size += line.text.length;
    }
    this.appended += lines.length;
    if (this.over && !this.held) {
      let gone = 0;
      while (this.lines.length - gone > this.#max || this.#size > TEXT_MAX) {
        this.#size -= (this.lines[gone++] as LogLine).text.length;
      }
      this.lines.splice(0, gone);
      this.cut = true;
      this.short.value = 'all';
    }
    this.#changed();
  }

  /** Sets a source's unterminated last line, which is replaced until it is complete. */
  setLast(source: number, line?: LogLine): void {
    const old = this.#open.get(source);
    if (!old && !line) return;
    const at = old ? this.lines.lastIndexOf(old) : -1;
    if (at >= 0) this.lines.splice(at, 1);
    this.#open.delete(source);
    if (line) {
      this.#open.set(source, line);
      this.lines.push(line);
    }
    this.#changed();
  }

  /** Inserts lines before all others of the same source. */
  prepend(lines: LogLine[]): void {
    const at = this.lines.findIndex((one) => one.source === lines[0]?.source);
    this.#insert(lines, Math.max(0, at));
  }

  /** Inserts lines before all lines of the sources in `before`. */
  insert(lines: LogLine[], before: Set<number>): void {
    const at = before.size > 0 ? this.lines.findIndex((one) => before.has(one.source)) : -1;
    if (at < 0) this.append(lines);
    else this.#insert(lines, at);
  }

  #insert(lines: LogLine[], at: number): void {
    if (lines.length === 0) {
      return;
    }
    this.lines = this.lines.slice(0, at).concat(lines, this.lines.slice(at));
    this.#size += lines.reduce((sum, line) => sum + line.text.length, 0);
    this.#changed();
  }

  /** Removes a source's lines, or only those before a position. */
  drop(source: number, before = Number.POSITIVE_INFINITY): void {
    this.lines = this.lines.filter((one) => one.source !== source || one.at >= before);
    this.#size = this.lines.reduce((sum, line) => sum + line.text.length, 0);
    this.#changed();
  }

  /** Notifies subscribers immediately. */
  draw(): void {
    if (this.#timer !== undefined) {
      clearTimeout(this.#timer);
      this.#timer = undefined;
      this.version.value += 1;
    }
  }

  #changed(): void {
    this.#timer ??= setTimeout(
      () => {
        this.#timer = undefined;
        this.version.value += 1;
      },
      DRAW_MS + this.lines.length / LINES_PER_MS,
    );
  }
}
