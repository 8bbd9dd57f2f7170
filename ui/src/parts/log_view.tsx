// A virtualized, searchable log view. It follows new lines, and holds its position when the user scrolls up.
import { useSignal } from '@preact/signals';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { param, setParams } from '../location';
import { plural } from '../logic/format';
import { ansiSpans, type LogLine, levelOf, matcher, placeOf, plainText, withContext } from '../logic/logs/log_lines';
import type { LogStore } from '../logic/logs/log_store';
import { byTime, carriesTimes, lineAtTime } from '../logic/logs/log_times';
import { copyText } from './copy';
import { Icon } from './icon';
import './log_view.css';
import { notify } from './notice';
import { SearchField } from './search';
import { Action } from './small';

export interface LogViewProps {
  store: LogStore;
  /** Short source names by index, or none if the lines need no label. */
  names: string[];
  /** Sources whose lines are not shown. */
  hidden?: Set<number>;
  /** The stderr sources, whose lines are marked. */
  errors: Set<number>;
  /** The message for an empty log. */
  empty: string;
  /** Says what the lines lack. */
  missing?: string;
  /** Loads earlier lines, or the entire log. Once the store is full, it loads only matches of `search`. */
  earlier?: ((everything: boolean, search?: RegExp) => Promise<void>) | undefined;
  tools?: preact.ComponentChildren;
  /** Disables log level highlighting, for ordinary files. */
  plain?: boolean;
}

const ROW = 18;
const BEYOND = 20;
const CONTEXT = 3;
const AT_END = 6;
/** The number of `source-N` classes in log_view.css. */
const COLOURS = 8;

/** Returns the number of characters per row, measured in the actual font. */
function useColumns(box: { current: HTMLDivElement | null }): number {
  const [columns, setColumns] = useState(120);
  useEffect(() => {
    const node = box.current;
    if (!node) {
      return;
    }
    const probe = document.createElement('span');
    probe.className = 'log-probe';
    probe.textContent = '0'.repeat(100);
    node.append(probe);
    const width = probe.getBoundingClientRect().width / 100;
    probe.remove();
    const watch = new ResizeObserver(() => {
      const gutter = parseFloat(getComputedStyle(node).getPropertyValue('--gutter')) * width + 24;
      setColumns(Math.max(20, Math.floor((node.clientWidth - gutter) / width)));
    });
    watch.observe(node);
    return () => watch.disconnect();
  }, [box]);
  return columns;
}

/** Exposes the view's top offset to CSS, because the content above it varies in height. */
function useTop(box: { current: HTMLDivElement | null }): void {
  const classes = () => {
    const view = box.current?.parentElement;
    view?.style.setProperty('--top', `${Math.ceil(view.getBoundingClientRect().top + scrollY)}px`);
  };
  useLayoutEffect(classes);
  // biome-ignore lint/correctness/useExhaustiveDependencies: the callback has no changing dependencies
  useEffect(() => {
    const watch = new ResizeObserver(classes);
    watch.observe(document.body);
    return () => watch.disconnect();
  }, []);
}

function jsonOf(text: string): string[] | undefined {
  const start = text.indexOf('{');
  if (start < 0 || !text.trimEnd().endsWith('}')) {
    return undefined;
  }
  try {
    return JSON.stringify(JSON.parse(text.slice(start)), null, 2).split('\n');
  } catch {
    return undefined;
  }
}

export function LogView({ store, names, hidden, errors, empty, missing, earlier, tools, plain = false }: LogViewProps) {
  const version = store.version.value;
  const box = useRef<HTMLDivElement>(null);
  const columns = useColumns(box);
  useTop(box);
  const wrap = param('wrap') !== 'off';
  const only = param('only') === 'matches';
  const search = param('find');
  const { test, error } = useMemo(() => matcher(search), [search]);
  const [following, setFollowing] = useState(true);
  store.held = !following;
  const [leftAt, setLeftAt] = useState(0);
  const [current, setCurrent] = useState<LogLine | undefined>();
  const [unfolded, setUnfolded] = useState<Set<LogLine>>(new Set());
  const [range, setRange] = useState<[number, number]>([0, 0]);
  /** The direction of a pending jump to a match that has not loaded yet, or 0. */
  const awaited = useRef(0);

  // biome-ignore lint/correctness/useExhaustiveDependencies: `version` changes with the lines
  const shown = useMemo(() => {
    // Copy the lines, so that indexes stay valid until the next render while the store changes.
    const kept = hidden?.size ? store.lines.filter((one) => !hidden.has(one.source)) : store.lines.slice();
    const ordered = byTime(kept, Date.now());
    return only && test ? withContext(ordered, test, CONTEXT, true) : ordered;
  }, [version, hidden, only, test]);
  // biome-ignore lint/correctness/useExhaustiveDependencies: `version` changes with the lines
  const matches = useMemo(() => {
    const found: number[] = [];
    if (test) {
      shown.forEach((one, at) => {
        test.lastIndex = 0;
        if (test.test(plainText(one.text))) found.push(at);
      });
    }
    return found;
  }, [version, shown, test]);
  // The first row of each line.
  // biome-ignore lint/correctness/useExhaustiveDependencies: `version` changes with the lines
  const tops = useMemo(() => {
    const out = new Float64Array(shown.length + 1);
    shown.forEach((one, at) => {
      const rows = wrap ? Math.max(1, Math.ceil(one.text.length / columns)) : 1;
      const more = unfolded.size > 0 && unfolded.has(one) ? (jsonOf(one.text)?.length ?? 0) : 0;
      out[at + 1] = (out[at] as number) + rows + more;
    });
    return out;
  }, [version, shown, wrap, columns, unfolded]);
  const height = (tops[shown.length] ?? 0) * ROW;

  const indexAt = (pixels: number): number => {
    const row = pixels / ROW;
    let low = 0;
    let high = shown.length;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      if ((tops[middle] as number) <= row) low = middle;
      else high = middle - 1;
    }
    return low;
  };
  const classes = () => {
    const node = box.current;
    if (node) {
      const from = Math.max(0, indexAt(node.scrollTop) - BEYOND);
      const until = Math.min(shown.length, indexAt(node.scrollTop + node.clientHeight) + BEYOND);
      setRange((old) => (old[0] === from && old[1] === until ? old : [from, until]));
    }
  };

  // Anchor the visible line, so that changes above it do not move it.
  const anchor = useRef<{ line: LogLine; offset: number } | undefined>(undefined);
  /** True if the user jumped to the first line, which may not have loaded yet. */
  const atTop = useRef(false);
  const remember = () => {
    const node = box.current;
    const at = node ? indexAt(node.scrollTop) : 0;
    const line = shown[at];
    anchor.current = node && line ? { line, offset: node.scrollTop - (tops[at] as number) * ROW } : undefined;
  };
  // biome-ignore lint/correctness/useExhaustiveDependencies: runs when the lines or their heights have changed
  useLayoutEffect(() => {
    const node = box.current;
    if (!node) {
      return;
    }
    if (following) {
      node.scrollTop = node.scrollHeight;
    } else if (atTop.current) {
      node.scrollTop = 0;
    } else if (anchor.current) {
      const at = shown.indexOf(anchor.current.line);
      if (at >= 0) {
        node.scrollTop = (tops[at] as number) * ROW + anchor.current.offset;
      }
    }
    classes();
  }, [tops, following]);

  const leave = () => {
    if (following) {
      remember();
      setLeftAt(store.appended);
      setFollowing(false);
    }
  };
  const scrolled = () => {
    const node = box.current;
    if (!node) {
      return;
    }
    atTop.current &&= node.scrollTop === 0;
    const atEnd = node.scrollTop + node.clientHeight >= node.scrollHeight - AT_END;
    // In a short log, the top is also the end, but jumping there must not resume following.
    if (atEnd && !following && !atTop.current) {
      setFollowing(true);
    } else if (!atEnd && following) {
      leave();
    }
    remember();
    classes();
    if (node.scrollTop < ROW * 5 && earlier && !following) {
      void earlier(false);
    }
  };

  const goToTop = () => {
    leave();
    atTop.current = true;
    box.current?.scrollTo(0, 0);
    void earlier?.(true, test);
  };

  const goTo = (at: number) => {
    const node = box.current;
    const line = shown[at];
    if (node && line) {
      leave();
      atTop.current = false;
      setCurrent(line);
      node.scrollTop = (tops[at] as number) * ROW - node.clientHeight / 2;
      remember();
    }
  };
  const step = (by: number) => {
    if (param('find') !== search) {
      awaited.current = by;
      return;
    }
    const at = current ? shown.indexOf(current) : by > 0 ? -1 : shown.length;
    const next = by > 0 ? matches.find((one) => one > at) : matches.findLast((one) => one < at);
    const target = next ?? (by > 0 ? matches[0] : matches.at(-1));
    awaited.current = target === undefined ? by : 0;
    if (target !== undefined) {
      goTo(target);
    }
  };
  // A search covers the entire log, not only the loaded lines.
  const searched = useRef('');
  /** The search for which loading has finished. */
  const complete = useSignal('');
  const reading = !!earlier && complete.value !== search;
  // This must run before the next effect, which may jump to a match.
  // biome-ignore lint/correctness/useExhaustiveDependencies: sources that are shown later are searched then
  useLayoutEffect(() => {
    if (search !== searched.current) {
      searched.current = search;
      setCurrent(undefined);
    }
    complete.value = '';
    if (!search) {
      return;
    }
    void earlier?.(true, test)
      .catch(() => undefined)
      .then(() => {
        store.draw();
        complete.value = searched.current;
      });
  }, [search, test, hidden, earlier, store, complete]);
  useEffect(() => {
    if (awaited.current && matches.length > 0) step(awaited.current);
    else if (!reading && param('find') === search) awaited.current = 0;
  });
  // For a link to a line, load earlier lines until it is found.
  const wanted = param('line');
  const sought = useRef('');
  useEffect(() => {
    if (!wanted || sought.current === wanted || shown.length === 0) {
      return;
    }
    const begin = Number.parseInt(wanted, 10);
    const at = shown.findIndex((one) => one.at === begin && placeOf(one) === wanted);
    if (at >= 0) {
      sought.current = wanted;
      goTo(at);
    } else if (sought.current === '') {
      sought.current = 'reading';
      void earlier?.(true, test);
    }
  });
  // A time can be anywhere in the log, so load all of it first.
  const [clock, setClock] = useState('');
  useEffect(() => {
    if (!clock) return;
    const at = lineAtTime(shown, clock);
    if (at >= 0) goTo(at);
    else notify({ tone: 'off', text: `The log ends before ${clock}` });
    setClock('');
  });
  const jump = async (wanted: string) => {
    await earlier?.(true, test).catch(() => undefined);
    store.draw();
    setClock(wanted);
  };
  // Derive colors from names, so that an instance has the same color across streams and visits.
  const colours = useMemo(() => {
    const ranks = new Map([...new Set(names)].sort().map((one, at) => [one, at % COLOURS]));
    return names.map((one) => ranks.get(one) ?? 0);
  }, [names]);
  const position = current ? matches.indexOf(shown.indexOf(current)) + 1 : 0;
  const fresh = following ? 0 : store.appended - leftAt;

  return (
    <div class="log">
      <div class="log-tools">
        <SearchField
          value={search}
          label="Find in the log"
          placeholder="Find text or /regex/"
          onInput={(text) => {
            awaited.current = 0;
            setParams({ find: text });
          }}
          onEnter={(back) => step(back ? -1 : 1)}
        />
        {search && (
          <>
            <span class="dim number" role="status">
              {error ||
                (position
                  ? `${position} of ${matches.length}`
                  : reading && matches.length === 0
                    ? 'searching'
                    : `${matches.length} found${hidden?.size && matches.length === 0 ? ' in these instances' : ''}`)}
            </span>
            <Action kind="quiet" icon="up" label="Previous match" onClick={() => step(-1)} />
            <Action kind="quiet" icon="down" label="Next match" onClick={() => step(1)} />
            <Action
              kind="quiet"
              pressed={only}
              onClick={() => {
                if (only) {
                  // Stay at the current match.
                  leave();
                  remember();
                }
                setParams({ only: only ? '' : 'matches' });
              }}
            >
              Only matches
            </Action>
          </>
        )}
        {carriesTimes(shown) && <JumpField jump={jump} />}
        {store.short.value && (search || !following) && (
          <span class="dim">
            {store.short.value === 'all'
              ? `Only the last ${store.lines.length.toLocaleString('en')} lines are loaded. `
              : 'Older lines are loaded only if they match. '}
            Use Save to download the full log.
          </span>
        )}
        <span class="grow" />
        {tools}
        <Action kind="quiet" icon="wrap" pressed={wrap} onClick={() => setParams({ wrap: wrap ? 'off' : '' })}>
          Wrap
        </Action>
        {missing && (
          <p class="log-missing wait-word" role="status">
            {missing}
          </p>
        )}
      </div>
      <section
        ref={box}
        class={`log-box ${wrap ? 'wraps' : ''}`}
        style={{ '--gutter': names.reduce((most, one) => Math.max(most, one ? one.length + 1 : 0), 0) }}
        aria-label="Log"
        tabIndex={0}
        onScroll={scrolled}
        onWheel={(event) => event.deltaY < 0 && leave()}
        onKeyDown={(event) => {
          if (event.key === 'PageUp' || event.key === 'ArrowUp') leave();
          if (event.key === 'Home') {
            event.preventDefault();
            goToTop();
          }
        }}
      >
        {shown.length === 0 && <p class="dim log-empty">{search && only ? 'No matching lines' : empty}</p>}
        <div style={{ height: `${height}px` }} class="log-lines">
          {shown.slice(range[0], range[1]).map((line, place) => {
            const at = range[0] + place;
            return (
              <Line
                // Stable keys preserve the text selection while earlier lines load.
                key={line.at >= 0 && !line.event ? `${line.source}:${line.at}` : `event ${at}`}
                line={line}
                top={(tops[at] as number) * ROW}
                name={names[line.source]}
                colour={colours[line.source] ?? 0}
                failed={errors.has(line.source)}
                plain={plain}
                current={line === current}
                test={test}
                unfolded={unfolded.has(line)}
                toggle={() => {
                  const next = new Set(unfolded);
                  if (!next.delete(line)) next.add(line);
                  leave();
                  remember();
                  setUnfolded(next);
                }}
              />
            );
          })}
        </div>
      </section>
      {!following && (
        <button
          type="button"
          class="button log-fresh"
          onClick={() => {
            setFollowing(true);
            // The button disappears, so move the focus to the log.
            box.current?.focus({ preventScroll: true });
          }}
        >
          {fresh > 0 ? plural(fresh, 'new line') : 'Follow'} ↓
        </button>
      )}
    </div>
  );
}

function JumpField({ jump }: { jump: (clock: string) => void }) {
  return (
    <input
      class="input log-jump"
      aria-label="Jump to a time"
      title="A time of day as written in the log, such as 02:14"
      placeholder="Jump to 02:14"
      pattern="([01]?\d|2[0-3])(:[0-5]\d){1,2}"
      onKeyDown={({ key, currentTarget: field }) => {
        if (key === 'Enter' && field.value && field.reportValidity()) jump(field.value);
      }}
    />
  );
}

interface LineProps {
  line: LogLine;
  top: number;
  name: string | undefined;
  colour: number;
  failed: boolean;
  plain: boolean;
  current: boolean;
  test: RegExp | undefined;
  unfolded: boolean;
  toggle: () => void;
}

function Line({ line, top, name, colour, failed, plain, current, test, unfolded, toggle }: LineProps) {
  const json = line.event ? undefined : line.text.includes('{') ? jsonOf(line.text) : undefined;
  const classes = [
    'log-line',
    line.event ? 'event' : plain ? '' : levelOf(line.text),
    failed ? 'stderr' : '',
    current ? 'current' : '',
  ].join(' ');
  return (
    <div class={classes} style={{ top: `${top}px` }} title={failed ? 'standard error' : undefined}>
      {name && <span class={`log-name source-${colour}`}>{name}</span>}
      {json && (
        <button
          type="button"
          class="log-fold"
          aria-expanded={unfolded}
          aria-label="Expand"
          tabIndex={-1}
          onClick={toggle}
        >
          {unfolded ? '▾' : '▸'}
        </button>
      )}
      <span class="log-text">
        {ansiSpans(line.text).map((piece, at) => (
          // biome-ignore lint/suspicious/noArrayIndexKey: pieces of a line never change
          <span key={at} class={piece.style}>
            {test ? marked(piece.text, test) : piece.text}
          </span>
        ))}
        {unfolded && json && <span class="log-json">{json.join('\n')}</span>}
      </span>
      {line.at >= 0 && !line.event && (
        <button
          type="button"
          class="log-link"
          aria-label="Copy a link to this line"
          title="Copy a link to this line"
          tabIndex={-1}
          onClick={() => copyText(linkTo(line), 'Copied a link to this line')}
        >
          <Icon name="copy" />
        </button>
      )}
    </div>
  );
}

function linkTo(line: LogLine): string {
  const url = new URL(location.href);
  url.searchParams.set('line', placeOf(line));
  return url.href;
}

function marked(text: string, test: RegExp) {
  const out: preact.ComponentChildren[] = [];
  let from = 0;
  for (const found of text.matchAll(test)) {
    if (found[0] === '') {
      break;
    }
    out.push(text.slice(from, found.index), <mark key={found.index}>{found[0]}</mark>);
    from = found.index + found[0].length;
  }
  out.push(text.slice(from));
  return out;
}
