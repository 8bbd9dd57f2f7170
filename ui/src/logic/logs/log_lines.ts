// Splits byte chunks into log lines, and parses their levels and colors.

export interface LogLine {
  /** The index of the source, which is one stream of a task. */
  source: number;
  /** The byte position in the log, or -1 if unknown. */
  at: number;
  text: string;
  /** True for a task event that is shown between output lines. */
  event?: boolean;
  /** True if the line was streamed live, so its order is known without a timestamp. */
  live?: boolean;
  /** The timestamp cached by log_times.ts. */
  time?: number;
}

/** Returns a stable key for a line, independent of what is loaded and in which order. */
export function placeOf(line: LogLine): string {
  let sum = 0;
  for (let at = 0; at < line.text.length; ++at) sum = (sum * 31 + line.text.charCodeAt(at)) | 0;
  return `${line.at}.${(sum >>> 0).toString(36)}`;
}

const NEWLINE = 10;
/** Longer lines are split, to bound the cost of binary files. */
const LINE_MAX = 64 * 1024;

/** Returns the number of leading bytes that continue an earlier line. A line that fills the chunk is shown in parts. */
export function restOfLine(bytes: Uint8Array): number {
  const end = bytes.indexOf(NEWLINE) + 1;
  return end < bytes.length ? end : 0;
}

/** Splits one source into lines. It decodes complete lines, because a character may span two chunks. */
export class LineReader {
  #rest = new Uint8Array(0);
  #decoder = new TextDecoder();
  #source: number;
  /** The position of the first byte of #rest. */
  #at: number;

  constructor(source: number, at: number) {
    this.#source = source;
    this.#at = at;
  }

  /** The expected position of the next chunk. */
  get end(): number {
    return this.#at < 0 ? -1 : this.#at + this.#rest.length;
  }

  /** Sets the position of the next chunk, which may start a new file. */
  at(place: number): void {
    this.#at = place - this.#rest.length;
  }

  feed(piece: Uint8Array): LogLine[] {
    const bytes = new Uint8Array(this.#rest.length + piece.length);
    bytes.set(this.#rest);
    bytes.set(piece, this.#rest.length);
    const lines: LogLine[] = [];
    let from = 0;
    for (;;) {
      let end = bytes.indexOf(NEWLINE, from);
      const long = (end < 0 ? bytes.length : end) - from > LINE_MAX;
      if (end < 0 && !long) {
        break;
      }
      if (long) {
        end = from + LINE_MAX;
      }
      lines.push(this.#line(bytes.subarray(from, end)));
      const next = long ? end : end + 1;
      this.#at += this.#at < 0 ? 0 : next - from;
      from = next;
    }
    this.#rest = bytes.slice(from);
    return lines;
  }

  /** Returns the text after the last newline, such as a prompt, without consuming it. */
  unfinished(): LogLine | undefined {
    return this.#rest.length > 0 ? this.#line(this.#rest) : undefined;
  }

  #line(bytes: Uint8Array): LogLine {
    return { source: this.#source, at: this.#at, text: displayText(this.#decoder.decode(bytes)) };
  }
}

/** The length of the timestamp that starts each agent log line. */
const TIME_LENGTH = '2026-01-01T00:00:00.000Z'.length;

/** Skips the timestamped lines that a new connection repeats. */
export class NewLines {
  #newest = '';
  #ofNewest = new Set<string>();
  #repeated = 0;

  /** Starts a new connection, which repeats up to `lines` lines. */
  again(lines: number): void {
    this.#repeated = this.#newest ? lines : 0;
  }

  /** Returns true if the line is new. */
  take(text: string): boolean {
    const time = text.slice(0, TIME_LENGTH);
    if (this.#repeated > 0) {
      --this.#repeated;
      if (time < this.#newest || this.#ofNewest.has(text)) return false;
    }
    if (time !== this.#newest) this.#ofNewest.clear();
    this.#newest = time;
    this.#ofNewest.add(text);
    return true;
  }
}

/** Returns the final state of a line that a progress bar has overwritten. */
function displayText(text: string): string {
  const whole = text.endsWith('\r') ? text.slice(0, -1) : text;
  const last = whole.lastIndexOf('\r');
  return last < 0 ? whole : whole.slice(last + 1);
}

export interface Frame {
  AllocID?: string;
  Task?: string;
  Type?: string;
  /** Base64. */
  Data?: string;
  File?: string;
  /** The file offset after the data. */
  Offset?: number;
  FileEvent?: string;
  Error?: string;
  /** Set if the job has more streams than the servers send. */
  StreamLimit?: number;
}

/** Parses a stream of flat JSON objects from arbitrary chunks. */
export class FrameReader {
  #rest = '';

  feed(text: string): Frame[] {
    const frames: Frame[] = [];
    this.#rest += text;
    let from = 0;
    let end = this.#rest.indexOf('}');
    while (end >= 0) {
      // A brace inside a string does not close the object, so try the next one.
      const frame = parsed(this.#rest.slice(from, end + 1));
      if (frame) {
        frames.push(frame);
        from = end + 1;
      }
      end = this.#rest.indexOf('}', end + 1);
    }
    this.#rest = this.#rest.slice(from);
    return frames;
  }
}

function parsed(text: string): Frame | undefined {
  try {
    return JSON.parse(text) as Frame;
  } catch {
    return undefined;
  }
}

/** A node keeps no record of a removed allocation that has printed nothing, so it reports it as unknown. */
export const logProblem = (message: string): string =>
  message.startsWith('Unknown allocation') ? 'nothing was printed, or the log was deleted' : message;

export function fromBase64(text: string): Uint8Array {
  const binary = atob(text);
  const bytes = new Uint8Array(binary.length);
  for (let i = 0; i < binary.length; ++i) {
    bytes[i] = binary.charCodeAt(i);
  }
  return bytes;
}

export type Level = '' | 'error' | 'warn' | 'debug';

const LEVEL =
  /\b(?:(fatal|panic|error|err|critical|crit|emerg|alert|severe|exception)|(warn|warning)|(debug|trace))\b/i;
/** A log level is recognized only within this many characters. */
const LEVEL_WITHIN = 80;

export function levelOf(text: string): Level {
  const found = LEVEL.exec(text.slice(0, LEVEL_WITHIN));
  return found ? (found[1] ? 'error' : found[2] ? 'warn' : 'debug') : '';
}

export interface StyledSpan {
  text: string;
  /** The style classes, such as "31 bold". */
  style: string;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: escape sequences begin with one
const ESCAPE = /\x1b(?:\[([\d;]*)([A-Za-z])|\][^\x07\x1b]*(?:\x07|\x1b\\)|[()][A-Z0-9]|[=>])/g;

/** Splits text by ANSI color, and drops other escape sequences. */
export function ansiSpans(text: string): StyledSpan[] {
  if (!text.includes('\x1b')) {
    return [{ text, style: '' }];
  }
  const pieces: StyledSpan[] = [];
  let colour = '';
  let bold = false;
  let from = 0;
  const add = (until: number) => {
    if (until > from) {
      pieces.push({ text: text.slice(from, until), style: [colour, bold ? 'bold' : ''].filter(Boolean).join(' ') });
    }
  };
  for (const found of text.matchAll(ESCAPE)) {
    add(found.index);
    from = found.index + found[0].length;
    if (found[2] !== 'm') {
      continue;
    }
    for (const code of (found[1] || '0').split(';').map(Number)) {
      if (code === 0) {
        colour = '';
        bold = false;
      } else if (code === 1) bold = true;
      else if (code === 22) bold = false;
      else if (code === 39) colour = '';
      else if (code >= 30 && code <= 37) colour = `ansi-${code - 30}`;
      else if (code >= 90 && code <= 97) colour = `ansi-${code - 90}`;
    }
  }
  add(text.length);
  return pieces;
}

export const plainText = (text: string): string => (text.includes('\x1b') ? text.replace(ESCAPE, '') : text);

/** Compiles a search: case-insensitive text, or `/a regular expression/`. */
export function matcher(search: string): { test: RegExp | undefined; error: string } {
  if (!search) {
    return { test: undefined, error: '' };
  }
  const expression = /^\/(.+)\/([is]*)$/.exec(search);
  try {
    const source = expression ? (expression[1] as string) : search.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
    return { test: new RegExp(source, `g${expression ? expression[2] : 'i'}`), error: '' };
  } catch (error) {
    return { test: undefined, error: (error as Error).message };
  }
}

/** Returns the matching lines with `context` lines around each. `gaps` adds markers for omitted lines. */
export function withContext(lines: LogLine[], test: RegExp, context: number, gaps = false): LogLine[] {
  const kept: LogLine[] = [];
  let until = -1;
  const gap = () => {
    const source = kept.at(-1)?.source;
    if (gaps && source !== undefined) kept.push({ source, at: -1, text: '\u2026', event: true });
  };
  for (let at = 0; at < lines.length; ++at) {
    const line = lines[at] as LogLine;
    test.lastIndex = 0;
    if (test.test(plainText(line.text))) {
      if (at - context > until + 1) gap();
      kept.push(...lines.slice(Math.max(until + 1, at - context), at), line);
      until = at + context;
    } else if (at <= until) {
      kept.push(line);
    }
  }
  if (until < lines.length - 1) gap();
  return kept;
}
