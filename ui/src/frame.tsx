// The layout around every page: navigation, search, connection status and account.
import { useEffect, useRef, useState } from 'preact/hooks';
import { checkSignIn, isMember, onStorageChange, sessionExpired, token } from './data/client';
import { connection, followable, paused } from './data/live';
import { topicsFor, usePermissions } from './data/permissions';
import { blindSince, leaderless, staleness, useRead } from './data/read';
import type { Namespace } from './data/types';
import './frame.css';
import { openFinder } from './keys';
import { go, href, listNamespace, ownNamespace, param, path, place, setParams } from './location';
import { duration, exact, plural, time } from './logic/format';
import { leadsTo, NAVIGATION } from './navigation';
import { Icon } from './parts/icon';
import { lazyPart } from './parts/lazy';
import { Menu } from './parts/menu';
import { Action, now, Time } from './parts/small';
import { settings } from './settings';

function Connection() {
  const { retryAt } = connection.value;
  // A stream may stay open although the servers behind the agent are gone.
  const state = blindSince.value && !leaderless.value ? 'lost' : connection.value.state;
  const wait = Math.ceil((retryAt - now.value) / 1000);
  const words = {
    live: 'live',
    connecting: 'connecting',
    refused: 'updated every 5 s',
    lost: wait > 0 ? `disconnected, retrying in ${wait} s` : 'disconnected, retrying',
  };
  const text = paused.value ? 'paused' : words[state];
  return (
    <button
      type="button"
      class={`connection ${paused.value ? 'paused' : state}`}
      title={paused.value ? 'Resume live updates' : 'Pause live updates'}
      aria-pressed={paused.value}
      onClick={() => {
        paused.value = !paused.value;
      }}
    >
      <i aria-hidden="true" />
      <span>{text}</span>
    </button>
  );
}

function NamespaceMenu() {
  const { data = [] } = useRead<Namespace[]>('/v1/namespaces');
  const chosen = listNamespace.value || '*';
  if (data.length < 2 && chosen === '*') {
    return null;
  }
  // On a page that belongs to one namespace, switching opens the other namespace's job list.
  const choose = (name: string) => {
    listNamespace.value = name;
    if (ownNamespace.value) go('/ui/jobs');
    else setParams({ namespace: name });
  };
  const items = [{ Name: '*', Description: '' }, ...data].map((one) => ({
    text: one.Name === '*' ? 'All namespaces' : one.Name,
    checked: one.Name === chosen,
    onClick: () => choose(one.Name === '*' ? '' : one.Name),
  }));
  const all = (
    <span>
      All<span class="wide-words"> namespaces</span>
    </span>
  );
  return <Menu text={chosen === '*' ? all : chosen} label="Namespace" items={items} kind="quiet namespace" />;
}

/** Switches the region by reloading the page, which discards all cached data. */
function RegionMenu({ kind }: { kind: string }) {
  const { data = [] } = useRead<string[]>('/v1/regions');
  const chosen = param('region') || settings.region;
  if (data.length < 2 && chosen === settings.region) {
    return null;
  }
  const items = [...new Set([...data, chosen])].sort().map((one) => ({
    text: one,
    checked: one === chosen,
    onClick: () => {
      const query = one === settings.region ? '' : `?region=${encodeURIComponent(one)}`;
      location.assign(href((ownNamespace.value ? '/ui/jobs' : path.value) + query));
    },
  }));
  return <Menu text={chosen} label="Region" items={items} kind={`quiet region ${kind}`} />;
}

function Account() {
  const { permissions } = usePermissions();
  if (!permissions?.ACLEnabled) {
    return null;
  }
  const expires = permissions.ExpirationTime ? `, until ${exact(permissions.ExpirationTime / 1e6, 'local')}` : '';
  return (
    <a
      class="button quiet account"
      href={href('/ui/settings/tokens')}
      title={permissions.Anonymous ? 'Sign in' : `Signed in as ${permissions.Name}${expires}`}
    >
      <Icon name="user" />
      <span>{permissions.Anonymous ? 'Sign in' : permissions.Name || 'signed in'}</span>
    </a>
  );
}

function Navigation({ close }: { close: () => void }) {
  const { missingCapability, unknown } = usePermissions();
  const here = place.value;
  const chosen = listNamespace.value && `?namespace=${encodeURIComponent(listNamespace.value)}`;
  const groups = NAVIGATION.map(({ title, entries }) => ({
    title,
    entries: entries.filter((one) => !one.needs || unknown || !missingCapability(one.needs)),
  })).filter(({ entries }) => entries.length > 0);
  return (
    <nav class="navigation" aria-label="Pages">
      <RegionMenu kind="narrow" />
      {groups.map(({ title, entries }) => (
        <div key={title} class="group">
          {title && <h2>{title}</h2>}
          <ul>
            {entries.map((one) => (
              <li key={one.target}>
                <a
                  href={href(one.target) + chosen}
                  aria-current={leadsTo(one, here) ? 'page' : undefined}
                  title={one.text}
                  onClick={close}
                >
                  <Icon name={one.icon} />
                  <span>{one.text}</span>
                </a>
              </li>
            ))}
          </ul>
        </div>
      ))}
      <div class="foot dim">
        {[
          ['Consul', settings.consul],
          ['Vault', settings.vault],
        ].map(
          ([name, address]) =>
            address && (
              <a key={name} href={address} target="_blank" rel="noopener">
                <Icon name="external" />
                <span>{name}</span>
              </a>
            ),
        )}
        {settings.version}
      </div>
    </nav>
  );
}

export function Frame({ children }: { children: preact.ComponentChildren }) {
  const [open, setOpen] = useState(false);
  // biome-ignore lint/correctness/useExhaustiveDependencies: a drawer closes when the page changes
  useEffect(() => setOpen(false), [path.value]);
  const main = useRef<HTMLElement>(null);
  // After navigation, move the focus to the content. On the first page, it starts at the top.
  const before = useRef(children);
  useEffect(() => {
    if (before.current && !main.current?.contains(document.activeElement)) main.current?.focus({ preventScroll: true });
    before.current = children;
  }, [children]);
  const { label } = settings;
  const { permissions, unknown, missingCapability } = usePermissions();
  const topics = permissions || unknown ? topicsFor(missingCapability).join() : undefined;
  useEffect(() => {
    followable.value = topics?.split(',').filter(Boolean);
  }, [topics]);
  return (
    <div class={`frame ${open ? 'open' : ''}`}>
      <a class="skip" href="#main">
        Skip to content
      </a>
      <header class="top">
        <button
          type="button"
          class="button quiet drawer"
          aria-label="Navigation"
          aria-expanded={open}
          onClick={() => setOpen(!open)}
        >
          <Icon name={open ? 'close' : 'menu'} />
        </button>
        <a class="home" href={href('/ui/')}>
          nomad<b>-lite</b>
        </a>
        {label && (
          <span class="environment" style={{ background: label.background, color: label.color }}>
            {label.text}
          </span>
        )}
        <NamespaceMenu />
        <RegionMenu kind="wide" />
        <button type="button" class="find" onClick={() => openFinder()}>
          <Icon name="search" />
          <span>Search or command</span>
          <kbd>Ctrl K</kbd>
        </button>
        <span class="grow" />
        <Connection />
        <Account />
        {!isMember.value && (
          <Action icon="plus" href={href('/ui/jobs/run')} denied={missingCapability('submit-job')}>
            <span>Run job</span>
          </Action>
        )}
      </header>
      <Navigation close={() => setOpen(false)} />
      {open && <button type="button" class="veil" aria-label="Close the navigation" onClick={() => setOpen(false)} />}
      <main id="main" tabIndex={-1} ref={main}>
        <SessionExpiry />
        <Staleness />
        {children}
      </main>
    </div>
  );
}

const SignIn = lazyPart(() => import('./pages/shared/sign_in'));

/** The user is asked to sign in again this long before the token expires. */
const EXPIRY_WARNING_MS = 10 * 60_000;

/** Offers to sign in again above the current page, so that unsaved input is preserved. */
function SessionExpiry() {
  const { permissions } = usePermissions();
  const [asks, setAsks] = useState(false);
  const ended = sessionExpired.value;
  const end = time(permissions?.ExpirationTime);
  const left = end - now.value;
  const soon = end > 0 && left < EXPIRY_WARNING_MS;
  const over = soon && left <= 0;
  useEffect(() => {
    // Expiry depends on the servers' clock.
    if (over) void checkSignIn();
  }, [over]);
  const due = ended || soon;
  const secret = token.value;
  // biome-ignore lint/correctness/useExhaustiveDependencies: a sign-in from another tab closes the form
  useEffect(() => setAsks(false), [secret, due]);
  // An anonymous tab also adopts a token from another tab.
  const adoptsToken = due || !secret;
  useEffect(() => {
    if (!adoptsToken) {
      return;
    }
    addEventListener('storage', onStorageChange);
    return () => removeEventListener('storage', onStorageChange);
  }, [adoptsToken]);
  if (!due) {
    return null;
  }
  return (
    <div class={`sign-in-ends ${ended ? 'ended' : ''}`} role={ended ? 'alert' : undefined}>
      <span>
        {ended
          ? `Your session has expired${isMember.value ? '' : ': your token is no longer valid. Unsaved input is preserved'}.`
          : `Your session expires ${over ? 'now' : `in ${duration(Math.ceil(left / 60_000) * 60_000)}`}.`}
      </span>
      {isMember.value ? (
        <span>
          For a new link, run <code>nomad-lite ui -authenticate</code>.
        </span>
      ) : asks ? (
        <SignIn beside done={() => setAsks(false)} />
      ) : (
        <Action icon="user" onClick={() => setAsks(true)}>
          Sign in again
        </Action>
      )}
    </div>
  );
}

/** Says on every page if its data is not current. The pages keep that data, instead of replacing it with an error. */
function Staleness() {
  const stale = staleness.value;
  if (sessionExpired.value || !(stale || leaderless.value)) {
    return null;
  }
  return (
    <p class="stale" role="status">
      {stale && !(leaderless.value && stale.error.message.includes('leader')) ? (
        `As of ${plural(Math.max(0, Math.round((now.value - stale.at) / 1000)), 'second')} ago: ${stale.error.message}`
      ) : (
        <span>
          The cluster has no leader (lost <Time at={leaderless.value} />
          ). The data shown may be stale, and changes are not possible until a leader is elected.
        </span>
      )}
    </p>
  );
}
