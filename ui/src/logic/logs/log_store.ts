// The lines of a log view: bounded, and changed at both ends.
import { signal } from '@preact/signals';
import type { LogLine } from './log_lines';

/** Browsers bound the height of what scrolls: about a million rows, with long lines in several. */
export const LINES_MAX = 500_000;
export const TEXT_MAX = 50_000_000;
/** What comes beyond that at the end, or is found before the beginning, may take so much more. */
const OVER = 1.2;
/** Changes are drawn this often at most, those of long logs less often: each time all lines are looked at. */
const DRAW_MS = 80;
const LINES_PER_MS = 1000;

export class LogStore {
  lines: LogLine[] = [];
  /** Lines that came at the end, ever: what is new is counted by it. */
  appended = 0;
  /** Lines at the beginning had to go. */
  cut = false;
  /** What stands before these lines found no room or could not be read: all of it, or others than those that a search finds. */
  readonly short = signal<'' | 'all' | 'others'>('');
  /** Somebody reads further up: what is there has to stay. */
  held = false;
  readonly version = signal(0);
  #size = 0;
  #open: LogLine | undefined;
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

  /** Waits while there is none for more lines; `anew`, also while those that come might replace what somebody reads. */
  async room(stop: AbortSignal, anew = false): Promise<void> {
    while (this.held && (anew || this.over) && !stop.aborted) {
      await new Promise((done) => setTimeout(done, DRAW_MS));
    }
  }

  append(lines: LogLine[]): void {
    if (lines.length === 0) {
      return;
    }
    this.setLast(undefined);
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

  /** What stands after the last line break: replaced until the line is complete. */
  setLast(line: LogLine | undefined): void {
    if (this.#open && this.lines.at(-1) === this.#open) {
      this.lines.pop();
    }
    this.#open = line;
    if (line) {
      this.lines.push(line);
    }
    this.#changed();
  }

  /** Lines that stand before all others of their source. */
  prepend(lines: LogLine[]): void {
    const at = this.lines.findIndex((one) => one.source === lines[0]?.source);
    this.#insert(lines, Math.max(0, at));
  }

  /** Lines that stand before all of these sources. */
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

  /** Forgets the lines of a source, or those that begin before a place. */
  drop(source: number, before = Number.POSITIVE_INFINITY): void {
    this.lines = this.lines.filter((one) => one.source !== source || one.at >= before);
    this.#size = this.lines.reduce((sum, line) => sum + line.text.length, 0);
    this.#changed();
  }

  /** Tells at once what has changed. */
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
