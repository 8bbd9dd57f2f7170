// Shows the results of user actions at the bottom of the window, and announces them to screen readers.
import { signal } from '@preact/signals';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { href, path } from '../location';
import type { Tone } from '../logic/status';
import { Icon } from './icon';
import './notice.css';
import { StatusIcon } from './icon';

export interface Notice {
  tone: Tone;
  text: string;
  /** A follow-up link, which is hidden while its page is open. */
  link?: { text: string; href: string };
  /** The subject, such as a job. A newer notice with the same subject replaces this one. */
  about?: string;
  /** Watches a condition and calls `over` to close the notice. Returns a function that stops watching. */
  until?: (over: () => void) => () => void;
}

const SHOWN_MS = 6000;
const MAX = 4;
interface Shown extends Notice {
  id: number;
  forget?: (() => void) | undefined;
}
const notices = signal<Shown[]>([]);
let last = 0;

function remove(which: (one: Shown) => boolean): void {
  const gone = notices.value.filter(which);
  if (gone.length > 0) {
    notices.value = notices.value.filter((one) => !gone.includes(one));
    for (const one of gone) one.forget?.();
  }
}

/** The latest notice for each subject, including closed ones. */
const newest = new Map<string, number>();

function show(notice: Notice): number {
  const id = ++last;
  const end = () => remove((one) => one.id === id);
  if (notice.about) {
    newest.set(notice.about, id);
    remove((one) => one.about === notice.about);
  }
  const shown: Shown = { ...notice, id };
  notices.value = [...notices.value, shown];
  const oldest = notices.value.at(-MAX)?.id ?? 0;
  remove((one) => one.id < oldest);
  if (notice.until) {
    shown.forget = notice.until(end);
  } else if (notice.tone !== 'bad' && notice.tone !== 'busy') {
    setTimeout(end, SHOWN_MS);
  }
  return id;
}

/**
 * Shows a notice. Errors stay until they are closed or replaced. Returns a function that updates or removes the notice;
 * an update is ignored if a newer notice has the same subject.
 */
export function notify(notice: Notice): (next?: Notice) => void {
  const { about } = notice;
  let id = show(notice);
  return (next) => {
    if (about && newest.get(about) !== id) {
      return;
    }
    remove((one) => one.id === id);
    if (next) {
      id = show(about ? { about, ...next } : next);
    }
  };
}

/** Reserves space for the notices, and keeps the end of the page visible if it was. */
function reserveSpace(strip: HTMLElement): () => void {
  const root = document.documentElement;
  const watching = new ResizeObserver(() => {
    const atEnd = scrollY + innerHeight >= root.scrollHeight - 1;
    root.style.setProperty('--notices', `${strip.offsetHeight}px`);
    if (atEnd) scrollTo(scrollX, root.scrollHeight);
  });
  watching.observe(strip);
  return () => watching.disconnect();
}

export function Notices() {
  const strip = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => (strip.current ? reserveSpace(strip.current) : undefined), []);
  return (
    <div class="notices" role="status" aria-live="polite" ref={strip}>
      {notices.value.map((one) => (
        <div key={one.id} class={`notice ${one.tone}`}>
          <StatusIcon tone={one.tone} />
          <span class="grow">{one.text}</span>
          {one.link && one.link.href !== href(path.value) && (
            <a href={one.link.href} onClick={() => remove((other) => other.id === one.id)}>
              {one.link.text}
            </a>
          )}
          <button
            type="button"
            class="button quiet"
            aria-label="Close"
            onClick={() => remove((other) => other.id === one.id)}
          >
            <Icon name="close" />
          </button>
        </div>
      ))}
    </div>
  );
}

/** Shows an error's message. Pass it to `catch`. */
export const showError = (error: Error): void => void notify({ tone: 'bad', text: error.message });
