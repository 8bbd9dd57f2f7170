// Small parts of every page: a status, a time, an id, a button that may be refused.
import { signal } from '@preact/signals';
import type { ComponentChildren } from 'preact';
import { dayAndTime, exact, launchOf, relative, short } from '../logic/format';
import type { Status, Tone } from '../logic/status';
import { times } from '../settings';
import { copyText } from './copy';
import { Icon, type IconName } from './icon';
import { notify } from './notice';
import './small.css';

/** Moves every second: only texts that show a time are drawn again. */
export const now = signal(Date.now());
setInterval(() => {
  if (!document.hidden) {
    now.value = Date.now();
  }
}, 1000);

export function Sign({ tone }: { tone: Tone }) {
  return <Icon name={tone} class={`sign ${tone}`} />;
}

/** A sign and a word; the reason stands beside it, or below it where there is room for one line only. */
export function StatusText({ status, reason = true }: { status: Status; reason?: boolean }) {
  const { at = 0 } = status;
  const why = status.reason && at ? `${status.reason} ${relative(Math.max(at, now.value), now.value)}` : status.reason;
  return (
    <span class="status" title={why}>
      <Sign tone={status.tone} />
      <span class={`${status.tone}-word`}>{status.word}</span>
      {reason && why && <span class="reason">{why}</span>}
    </span>
  );
}

/** `at` in milliseconds; 0 is never. */
export function Time({ at, never = '' }: { at: number; never?: string }) {
  if (!at) {
    return <span class="dim">{never}</span>;
  }
  const zone = times.value === 'utc' ? 'utc' : 'local';
  return (
    <time dateTime={new Date(at).toISOString()} title={exact(at, zone)}>
      {times.value === 'relative' ? relative(at, now.value) : exact(at, zone)}
    </time>
  );
}

/** A time as people name a run: "Tue 22 Dec, 02:30". */
export const runTime = (at: number): string => dayAndTime(at, times.value === 'utc' ? 'utc' : 'local');

/** A launch is called by its job and its time, any other job by its id. */
export function jobName(id: string): string {
  const launch = launchOf(id);
  return launch ? `${launch.parent}, ${runTime(launch.at)}` : id;
}

/** Eight characters of an id; a click copies all of it. */
export function Id({ id }: { id: string }) {
  return (
    <button type="button" class="id mono" title={`Copy ${id}`} onClick={() => copyText(id)}>
      {short(id)}
    </button>
  );
}

interface ActionProps {
  /** The verb; an icon alone needs a `label`. */
  children?: ComponentChildren;
  icon?: IconName;
  kind?: 'main' | 'danger' | 'main danger' | 'quiet' | '';
  /** Why it cannot be used, as `needs submit-job`; "" if it can. The button stays, so that people learn it exists. */
  refused?: string;
  onClick?: (event: MouseEvent) => void;
  href?: string;
  label?: string;
  pressed?: boolean;
  type?: 'button' | 'submit';
  disabled?: boolean;
  /** A key that does the same anywhere on the page. */
  shortcut?: string;
}

export function Action(props: ActionProps) {
  const { children, icon, kind = '', refused, onClick, href, label, pressed, type, disabled, shortcut } = props;
  const lacks = refused && `Your token lacks ${refused}`;
  const look = {
    class: `button ${kind}`,
    title: lacks ? lacks : shortcut ? `${label ?? children} (${shortcut})` : label,
    'data-key': refused ? undefined : shortcut,
    ...(label ? { 'aria-label': label } : {}),
  };
  const inside = (
    <>
      {icon && <Icon name={icon} />}
      {children}
    </>
  );
  if (href && !refused) {
    return (
      <a {...look} href={href}>
        {inside}
      </a>
    );
  }
  return (
    <button
      {...look}
      type={type ?? 'button'}
      disabled={disabled}
      aria-disabled={refused ? 'true' : undefined}
      aria-pressed={pressed}
      onClick={
        lacks
          ? (event) => {
              event.preventDefault();
              // A finger never sees the title.
              notify({ tone: 'off', text: lacks });
            }
          : onClick
      }
    >
      {inside}
    </button>
  );
}

/** What stands where a list would: why it is empty and what to do. */
export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <b>{title}</b>
      {children}
    </div>
  );
}

/** In place of what the caller's token does not open. */
export function Lacks({ capability, what }: { capability: string; what: string }) {
  return (
    <Empty title={`Your token may not read ${what} here`}>
      <p>
        It lacks <code>{capability}</code>, which a policy can give.
      </p>
    </Empty>
  );
}
