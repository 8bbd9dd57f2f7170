// What stands before the first lines of a log view: read in parts when somebody asks for it. All of it stays as long as there is room;
// beyond that only what a search finds.
import { type LogLine, withContext } from './log_lines';
import type { LogStore } from './log_store';

/** Of one source: how far back it is read. */
export interface Reach {
  number: number;
  /** 0 when nothing is left. */
  begin: number;
  /** From here on every line is kept; undefined where that is so from `begin` on. */
  whole?: number | undefined;
  /** Up to which it was followed. */
  seen?: number;
}

const CONTEXT = 3;

export class Earlier<T extends Reach> {
  #store: LogStore;
  #reaches: () => T[];
  #read: (one: T) => Promise<LogLine[]>;
  #stop: AbortSignal;
  /** Somebody wants all that there is, also of sources that come later. */
  #whole = false;
  #search: RegExp | undefined;
  /** What the lines without all their neighbours were found with. */
  #found: RegExp | undefined;
  #reading: Promise<void> | undefined;

  /** `read` gives the lines before `begin` and moves that. */
  constructor(store: LogStore, reaches: () => T[], read: (one: T) => Promise<LogLine[]>, stop: AbortSignal) {
    this.#store = store;
    this.#reaches = reaches;
    this.#read = read;
    this.#stop = stop;
  }

  /** One more part of each source; `everything`, all parts. */
  read(everything: boolean, search?: RegExp): Promise<void> {
    this.#whole ||= everything;
    if (everything) this.#search = search;
    this.#reading ??= this.#readParts().finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  /** A source has come, or has lost its first lines. */
  more(): void {
    if (!this.#whole) return;
    void Promise.resolve(this.#reading).then(() => this.read(true, this.#search));
  }

  async #readParts(): Promise<void> {
    /** A node may be away: the others are read all the same. */
    const failed = new Set<T>();
    const left = () => this.#reaches().filter((one) => one.begin > 0);
    do {
      this.#look();
      const next = this.#hasRoom ? left().filter((one) => !failed.has(one)) : [];
      if (next.length === 0) {
        break;
      }
      for (const one of next) {
        if (this.#hasRoom) await this.#readPart(one).catch(() => failed.add(one));
      }
    } while (this.#whole && !this.#stop.aborted);
    const some = (this.#whole || this.#store.full) && left().length > 0;
    this.#store.short.value = some ? 'all' : this.#reaches().some((one) => one.whole) ? 'others' : '';
  }

  get #hasRoom(): boolean {
    return this.#search ? !this.#store.over : !this.#store.full;
  }

  async #readPart(one: T): Promise<void> {
    const { begin } = one;
    const lines = await this.#read(one);
    if (this.#search && (one.whole || this.#store.full)) {
      one.whole ??= begin;
      this.#store.prepend(withContext(lines, this.#search, CONTEXT, true));
    } else {
      this.#store.prepend(lines);
    }
  }

  /** Whether what is here is still what was read. */
  #look(): void {
    if (this.#store.cut) {
      this.#store.cut = false;
      const first = new Map<number, number>();
      for (const { source, at } of this.#store.lines) {
        if (at >= 0 && !first.has(source)) first.set(source, at);
      }
      for (const one of this.#reaches()) {
        one.begin = first.get(one.number) ?? one.seen ?? one.begin;
        if (one.whole && one.begin >= one.whole) one.whole = undefined;
      }
    }
    if (this.#search !== this.#found) {
      this.#found = this.#search;
      for (const one of this.#reaches()) {
        if (one.whole) {
          this.#store.drop(one.number, one.whole);
          one.begin = one.whole;
          one.whole = undefined;
        }
      }
    }
  }
}
