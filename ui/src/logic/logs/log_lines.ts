// Lines of logs out of bytes that arrive in pieces, and what is recognised in them.

export interface LogLine {
  /** Number of its source: an allocation's task and stream. */
  source: number;
  /** Where it begins: bytes since the log's beginning; -1 where nobody knows. */
  at: number;
  text: string;
  /** Something that happened to the task, between the lines it wrote. */
  event?: boolean;
  /** It arrived while somebody looked: its place is known without a time. */
  live?: boolean;
  /** What log_times.ts has read in it. */
  time?: number;
}

/** Finds a line again whatever stands before it, and in whichever order its sources have answered. */
export function placeOf(line: LogLine): string {
  let sum = 0;
  for (let at = 0; at < line.text.length; ++at) sum = (sum * 31 + line.text.charCodeAt(at)) | 0;
  return `${line.at}.${(sum >>> 0).toString(36)}`;
}

const NEWLINE = 10;
/** A "line" without an end is cut here, so that a binary file does no harm. */
const LINE_MAX = 64 * 1024;

/** How many bytes belong to a line that began before them. One that fills them all is shown in pieces. */
export function restOfLine(bytes: Uint8Array): number {
  const end = bytes.indexOf(NEWLINE) + 1;
  return end < bytes.length ? end : 0;
}

/** Of one source. Decodes whole lines, so that characters which arrive in two pieces stay whole. */
export class LineReader {
  #rest = new Uint8Array(0);
  #decoder = new TextDecoder();
  #source: number;
  /** Of the first byte of #rest. */
  #at: number;

  constructor(source: number, at: number) {
    this.#source = source;
    this.#at = at;
  }

  /** Where the next bytes are expected. */
  get end(): number {
    return this.#at < 0 ? -1 : this.#at + this.#rest.length;
  }

  /** Where the next bytes stand: a new file may have begun. */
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

  /** What stands after the last line break, as a prompt does; nothing is taken away. */
  unfinished(): LogLine | undefined {
    return this.#rest.length > 0 ? this.#line(this.#rest) : undefined;
  }

  #line(bytes: Uint8Array): LogLine {
    return { source: this.#source, at: this.#at, text: shownText(this.#decoder.decode(bytes)) };
  }
}

/** Of the time that an agent's lines begin with. */
const TIME_LENGTH = '2026-01-01T00:00:00.000Z'.length;

/** Leaves out what a connection repeats of the one before: lines that begin with their time. */
export class NewLines {
  #newest = '';
  #ofNewest = new Set<string>();
  #repeated = 0;

  /** The next lines come from a new connection, which repeats up to `lines`. */
  again(lines: number): void {
    this.#repeated = this.#newest ? lines : 0;
  }

  /** Whether the line is new. */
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

/** Progress bars write over their line again and again: the last state counts. */
function shownText(text: string): string {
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
  /** In the file, after the data. */
  Offset?: number;
  FileEvent?: string;
  Error?: string;
}

/** JSON objects without objects inside, one after another, cut anywhere. */
export class FrameReader {
  #rest = '';

  feed(text: string): Frame[] {
    const frames: Frame[] = [];
    this.#rest += text;
    let from = 0;
    let end = this.#rest.indexOf('}');
    while (end >= 0) {
      // A brace inside of a name ends no object: then the next one is tried.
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
/** Levels stand near the beginning; further on the words are just words. */
const LEVEL_WITHIN = 80;

export function levelOf(text: string): Level {
  const found = LEVEL.exec(text.slice(0, LEVEL_WITHIN));
  return found ? (found[1] ? 'error' : found[2] ? 'warn' : 'debug') : '';
}

export interface Piece {
  text: string;
  /** "31 bold": classes of styles. */
  style: string;
}

// biome-ignore lint/suspicious/noControlCharactersInRegex: escape sequences begin with one
const ESCAPE = /\x1b(?:\[([\d;]*)([A-Za-z])|\][^\x07\x1b]*(?:\x07|\x1b\\)|[()][A-Z0-9]|[=>])/g;

/** Text with the colours that terminals would show; other sequences are left out. */
export function ansiPieces(text: string): Piece[] {
  if (!text.includes('\x1b')) {
    return [{ text, style: '' }];
  }
  const pieces: Piece[] = [];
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

/** What is searched for: plain text without regard to case, or `/a regular expression/`. */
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

/** Which lines stay when only matches are shown, each with `context` lines around it; `gaps` marks where others are left out. */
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
