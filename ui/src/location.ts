// Exposes the current URL as signals, and navigates without reloading.
import { computed, effect, signal } from '@preact/signals';
import { type Place, parsePath } from './router';
import { settings } from './settings';

const here = signal(new URL(location.href));

/** Called before leaving a page with unsaved input. Returning false cancels the navigation. */
export const guard = signal<(() => boolean) | undefined>(undefined);

export const path = computed(() => {
  const full = here.value.pathname;
  return full.startsWith(settings.path) ? full.slice(settings.path.length) || '/' : full;
});
export const place = computed<Place>(() => parsePath(path.value));
export const search = computed(() => here.value.searchParams);

/** Returns a URL parameter, or "" if it is absent. */
export const param = (name: string): string => search.value.get(name) ?? '';

/** The parameters that name a page's object. All others only choose how it is shown. */
const NAMING = ['namespace', 'edit', 'copy', 'version', 'like', 'allocation', 'action', 'path', 'policy', 'role'];
/** These pages stay mounted while the user switches between their tabs. */
const TABBED = ['job', 'task', 'node', 'server'];

/** Identifies the object in the URL. A page is mounted anew when this changes, so no state outlives its object. */
export const subject = computed(() => {
  const { tab, ...rest } = place.value;
  return JSON.stringify([rest, TABBED.includes(rest.page) || tab, NAMING.map(param)]);
});

export const href = (target: string): string => settings.path + target;

const RETURN = 'signInReturn';
function rememberReturn(target: string): void {
  try {
    sessionStorage.setItem(RETURN, target);
  } catch {}
}

/** Returns to the URL that was open before signing in. */
export function goBack(): void {
  let target = '/ui/';
  try {
    target = sessionStorage.getItem(RETURN) ?? target;
    sessionStorage.removeItem(RETURN);
  } catch {}
  go(target, 'replace');
}

/** Navigates to `target`, a path built with `to`. */
export function go(target: string, how: 'push' | 'replace' = 'push'): void {
  if (guard.value && !guard.value()) {
    return;
  }
  guard.value = undefined;
  const next = new URL(href(target), location.href);
  const region = search.value.get('region');
  if (region && !next.searchParams.has('region')) {
    next.searchParams.set('region', region);
  }
  const chosen = listNamespace.value;
  if (chosen && !next.searchParams.has('namespace') && !next.pathname.includes('@')) {
    next.searchParams.set('namespace', chosen);
  }
  if (target.startsWith('/ui/settings/tokens') && place.value.page !== 'settings') {
    rememberReturn(path.value + here.value.search);
  }
  const other = next.pathname !== here.value.pathname;
  history[how === 'push' ? 'pushState' : 'replaceState'](null, '', next);
  here.value = next;
  if (other) {
    scrollTo(0, 0);
  }
}

/** Sets URL parameters without adding a history entry. An empty value removes the parameter. */
export function setParams(values: Record<string, string>): void {
  const next = new URL(here.value);
  for (const [name, value] of Object.entries(values)) {
    if (value === '') {
      next.searchParams.delete(name);
    } else {
      next.searchParams.set(name, value);
    }
  }
  if (next.href !== here.value.href) {
    history.replaceState(null, '', next);
    here.value = next;
  }
}

export const SIGN_IN_FRAGMENT = '#sign-in=';

/** Removes the one-time code of a member's link from the URL and returns it, or returns "". */
export function takeSignInCode(): string {
  const next = new URL(here.value);
  if (!next.hash.startsWith(SIGN_IN_FRAGMENT)) {
    return '';
  }
  const code = next.hash.slice(SIGN_IN_FRAGMENT.length);
  next.hash = '';
  history.replaceState(null, '', next);
  here.value = next;
  return code;
}

/** The namespace that lists show: `*` for all. */
export const namespace = computed(() => search.value.get('namespace') || '*');

// Visiting these pages does not change the namespace selected for lists.
const WITH_OWN_NAMESPACE = new Set([
  'job',
  'allocation',
  'task',
  'files',
  'exec',
  'deployment',
  'variable',
  'node',
  'settings',
  'run',
]);
/** True if the page belongs to one namespace, regardless of the selection for lists. */
export const ownNamespace = computed(() => WITH_OWN_NAMESPACE.has(place.value.page) || !!place.value.namespace);
/** The namespace selected for lists, or "" for all. It persists on other pages. */
export const listNamespace = signal('');
effect(() => {
  if (!ownNamespace.value) {
    listNamespace.value = search.value.get('namespace') ?? '';
  }
});

addEventListener('popstate', () => {
  if (guard.value && !guard.value()) {
    history.pushState(null, '', here.value);
    return;
  }
  guard.value = undefined;
  here.value = new URL(location.href);
});

// One global handler lets links be plain anchors, which can be copied or opened in a tab.
addEventListener('click', (event) => {
  const link = (event.target as Element | null)?.closest?.('a');
  if (!link || event.defaultPrevented || event.button !== 0 || event.metaKey || event.ctrlKey || event.shiftKey) {
    return;
  }
  const url = new URL(link.href, location.href);
  const inside = url.origin === location.origin && url.pathname.startsWith(`${settings.path}/ui`);
  if (!inside || link.target || link.hasAttribute('download') || url.pathname.includes('/ui/assets/')) {
    return;
  }
  event.preventDefault();
  if (url.hash && url.pathname + url.search === location.pathname + location.search) {
    document.getElementById(url.hash.slice(1))?.focus();
    return;
  }
  go(url.pathname.slice(settings.path.length) + url.search + url.hash);
});
