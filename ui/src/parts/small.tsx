// Small components for statuses, times, IDs and buttons.
import { signal } from '@preact/signals';
import { type ComponentChildren, createContext } from 'preact';
import { useContext, useState } from 'preact/hooks';
import { isMember } from '../data/client';
import { backupName, dayAndTime, exact, launchOf, relative, short } from '../logic/format';
import type { Status } from '../logic/status';
import { times } from '../settings';
import { copyText } from './copy';
import { Icon, type IconName, StatusIcon } from './icon';
import { notify, showError } from './notice';
import './small.css';

/** The current time, updated every second. Only components that read it render again. */
export const now = signal(Date.now());
setInterval(() => {
  if (!document.hidden) {
    now.value = Date.now();
  }
}, 1000);

/** Shows a status icon and label, followed by the reason. */
export function StatusText({ status, reason = true }: { status: Status; reason?: boolean }) {
  const { at = 0 } = status;
  const why = status.reason && at ? `${status.reason} ${relative(Math.max(at, now.value), now.value)}` : status.reason;
  return (
    <span class="status" title={why}>
      <StatusIcon tone={status.tone} />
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

/** Formats a run's time as "Tue 22 Dec, 02:30". */
export const runTime = (at: number): string => dayAndTime(at, times.value === 'utc' ? 'utc' : 'local');

/** Returns a child job's parent and launch time, or any other job's ID. */
export function jobName(id: string): string {
  const launch = launchOf(id);
  return launch ? `${backupName(launch.parent)}, ${runTime(launch.at)}` : backupName(id);
}

/** Shows the first eight characters of an ID. A click copies the full ID. */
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
  /** The missing capability, or "" if the action is allowed. The button stays visible so that users can discover it. */
  denied?: string;
  /** If it returns a promise, the button is disabled until that settles, and a rejection is shown. */
  onClick?: (event: MouseEvent) => unknown;
  href?: string;
  label?: string;
  pressed?: boolean;
  type?: 'button' | 'submit';
  disabled?: boolean;
  /** A page-wide keyboard shortcut for this action. */
  shortcut?: string;
}

/** Explains a missing capability. No policy could give it to a team's member. */
export const deniedText = (capability: string): string =>
  isMember.value
    ? 'In a browser, members can only read, cancel and rerun their jobs'
    : `Your token lacks ${capability}`;

/** True inside a form whose submission is running. */
export const Submitting = createContext(false);
/** Whether the last click on any button started a request. Another button may have taken that one's place since. */
let hasStarted = false;

export function Action(props: ActionProps) {
  const { children, icon, kind = '', denied, onClick, href, label, pressed, type, disabled, shortcut } = props;
  const lacks = denied && deniedText(denied);
  const [running, setRunning] = useState(false);
  const busy = (useContext(Submitting) && type === 'submit') || running;
  const click = (event: MouseEvent) => {
    // A fast request ends before the second click of a double click.
    if (lacks || busy || (event.detail > 1 && hasStarted)) {
      event.preventDefault();
      event.stopPropagation();
      // Touch devices do not show tooltips.
      if (lacks) notify({ tone: 'off', text: lacks });
      return;
    }
    const result = onClick?.(event);
    hasStarted = type === 'submit' || result instanceof Promise;
    if (result instanceof Promise) {
      setRunning(true);
      void result.catch(showError).finally(() => setRunning(false));
    }
  };
  const look = {
    class: `button ${kind}`,
    title: lacks ? lacks : shortcut ? `${label ?? children} (${shortcut})` : label,
    'data-key': denied ? undefined : shortcut,
    ...(label ? { 'aria-label': label } : {}),
  };
  const inside = (
    <>
      {icon && <Icon name={icon} />}
      {children}
    </>
  );
  if (href && !denied) {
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
      // Unlike `disabled`, this keeps the focus.
      aria-disabled={denied || busy ? 'true' : undefined}
      aria-pressed={pressed}
      onClick={click}
    >
      {inside}
    </button>
  );
}

/** A placeholder that explains why a list is empty and what to do. */
export function Empty({ title, children }: { title: string; children?: ComponentChildren }) {
  return (
    <div class="empty">
      <b>{title}</b>
      {children}
    </div>
  );
}

/** A placeholder for data that the token cannot read. */
export function MissingCapability({ capability, what }: { capability: string; what: string }) {
  if (isMember.value) {
    return (
      <Empty title={`You cannot see ${what}`}>
        <p>Members see their own jobs and logs. The queue shows what the others are running.</p>
      </Empty>
    );
  }
  return (
    <Empty title={`Your token cannot read ${what}`}>
      <p>
        It needs a policy that grants <code>{capability}</code>.
      </p>
    </Empty>
  );
}
