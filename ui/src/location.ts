// Where the reader is: the address as signals, and moving without loading the page again.
import { computed, effect, signal } from '@preact/signals';
import { type Place, parsePath } from './router';
import { settings } from './settings';

const here = signal(new URL(location.href));

/** Asked before the reader leaves a page with unsaved text; false keeps them here. */
export const guard = signal<(() => boolean) | undefined>(undefined);

export const path = computed(() => {
  const full = here.value.pathname;
  return full.startsWith(settings.path) ? full.slice(settings.path.length) || '/' : full;
});
export const place = computed<Place>(() => parsePath(path.value));
export const search = computed(() => here.value.searchParams);

/** A parameter of the address, "" if it is not there. */
export const param = (name: string): string => search.value.get(name) ?? '';

export const href = (target: string): string => settings.path + target;

const RETURN = 'signInReturn';
function rememberReturn(target: string): void {
  try {
    sessionStorage.setItem(RETURN, target);
  } catch {}
}

/** After signing in: back to where one came from, with the address as it was. */
export function goBack(): void {
  let target = '/ui/';
  try {
    target = sessionStorage.getItem(RETURN) ?? target;
    sessionStorage.removeItem(RETURN);
  } catch {}
  go(target, 'replace');
}

/** `target` as the functions of `to` give it. */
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

/** Sets parameters of the address ("" removes one), without a new step in the history. */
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

/** The namespace that lists show: `*` for all. */
export const namespace = computed(() => search.value.get('namespace') || '*');

// The choice outlives a visit to pages that name a namespace of their own, or none.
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
/** Whether the page shows things of one namespace, whatever is chosen for lists. */
export const ownNamespace = computed(() => WITH_OWN_NAMESPACE.has(place.value.page) || !!place.value.namespace);
/** That of the lists, also while another page is shown; "" for all. */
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

// Links are plain links: they open in a tab, can be copied, and work without any code of their own.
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
