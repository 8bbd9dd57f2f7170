// Requests to the agent's API.
import { batch, computed, signal } from '@preact/signals';
import { param } from '../location';
import { settings } from '../settings';

/** The storage key of Nomad's web interface, so that users stay signed in after a migration. */
const KEY = 'nomadTokenSecret';

function storedToken(): string {
  try {
    return sessionStorage.getItem(KEY) || localStorage.getItem(KEY) || '';
  } catch {
    return '';
  }
}
export const token = signal(storedToken());
/** True if a team's member has signed in with the link of `nomad-lite ui -authenticate`. */
export const isMember = computed(() => token.value.startsWith('browser:'));
/** True if the token has expired or was revoked. */
export const sessionExpired = signal(false);

/** Stores the token for this tab only, or for the browser until the user signs out. */
export function setToken(secret: string, where: 'tab' | 'browser'): void {
  try {
    sessionStorage.removeItem(KEY);
    localStorage.removeItem(KEY);
    if (secret) {
      (where === 'tab' ? sessionStorage : localStorage).setItem(KEY, secret);
    }
  } catch {}
  token.value = secret;
  sessionExpired.value = false;
}

/** Counts the sign-outs in any tab. Each discards what the page has shown. */
export const signOuts = signal(0);
const otherTabs = new BroadcastChannel('sign-out');
/** The start of the keys under which the editor stores unsubmitted job files. */
export const DRAFT_PREFIX = 'draft:';
function forgetToken(): void {
  try {
    for (const key of Object.keys(localStorage)) if (key.startsWith(DRAFT_PREFIX)) localStorage.removeItem(key);
  } catch {}
  batch(() => {
    setToken('', 'browser');
    ++signOuts.value;
  });
}
otherTabs.onmessage = forgetToken;

/** Adopts another tab's token. Returns true if it differs from the current one. */
function adoptToken(secret: string): boolean {
  if (!secret || secret === token.value) {
    return false;
  }
  token.value = secret;
  sessionExpired.value = false;
  return true;
}

/** Handles a storage event, which reports a sign-in from another tab. */
export function onStorageChange({ key, newValue }: StorageEvent): void {
  if (key === KEY && newValue && adoptToken(newValue)) {
    sessionStorage.removeItem(KEY);
  }
}

/** An error with the server's message. `status` is 0 if no server was reached. */
export class ApiError extends Error {
  readonly status: number;
  /** In a conflict, the index of the stored object. */
  readonly index: number;
  constructor(status: number, text: string, index = 0) {
    super(text.trim() || `the agent returned HTTP ${status} with an empty body`);
    this.status = status;
    this.index = index;
  }
}

export interface ApiResponse<T> {
  body: T;
  /** The state index of the response. */
  index: number;
  /** The number of rows across all pages, if the route reports it. */
  total?: number;
  /** The token for the next page, or "" on the last page. */
  next: string;
  /** True if the response confirms that the cluster has a leader. */
  hasLeader: boolean;
  /** The time since this server's last contact with the leader, in milliseconds. */
  lastContactMs: number;
}

export type Query = Record<string, string | number | boolean | undefined>;

export interface Options {
  query?: Query;
  /** A read with a body, such as a plan or a search, is sent with PUT. */
  body?: unknown;
  signal?: AbortSignal;
  /** Overrides the signed-in user's token. */
  token?: string;
}

export interface WriteOptions extends Options {
  method?: 'PUT' | 'DELETE';
  /** The modify index that the object must still have, or 0 if it must not exist. Otherwise the status is 409. */
  cas?: number;
}

export function apiUrl(path: string, query: Query = {}): string {
  const given = Object.entries(query).filter(([, value]) => value !== undefined && value !== '');
  const region = param('region');
  if (region && !query.region) {
    given.push(['region', region]);
  }
  const text = new URLSearchParams(given.map(([name, value]): [string, string] => [name, String(value)])).toString();
  return `${settings.path}${path}${text ? `?${text}` : ''}`;
}

const CHECKED_MS = 3000;
let checkedAt = 0;
let waits = false;
/** The token check that is in flight, if any. */
let checking: Promise<Response | 'none'> | '' = '';

/**
 * Checks whether the token is still valid by reading it, because an invalid token and a missing capability produce the
 * same error. Every denied request triggers a check, but checks are at least three seconds apart.
 */
export async function checkSignIn(): Promise<void> {
  if (sessionExpired.value || waits) {
    return;
  }
  const wait = checkedAt + CHECKED_MS - Date.now();
  if (wait > 0) {
    waits = true;
    await new Promise((done) => setTimeout(done, wait));
    waits = false;
    if (sessionExpired.value) return;
  }
  checkedAt = Date.now();
  const secret = token.value;
  const headers = { 'X-Nomad-Token': secret };
  // A member has no ACL token.
  const own = isMember.value ? '/v1/acl/rights' : '/v1/acl/token/self';
  checking = secret && fetch(apiUrl(own), { headers }).catch((): 'none' => 'none');
  const response = await checking;
  if (!response || secret !== token.value) {
    return;
  }
  if (typeof response === 'string' || response.status >= 500) {
    // The check was inconclusive because no server or leader was available.
    void checkSignIn();
  } else if (response.status === 403 && !adoptToken(storedToken())) {
    sessionExpired.value = true;
  }
}

/** The requests that first.js sent before this code loaded. */
const asked = (globalThis as { asked?: Map<string, { token: string; response: Promise<Response> }> }).asked;

/** Prefetched responses are stale this long after the page loaded. */
const PREFETCH_MAX_AGE_MS = 10_000;

/** Returns the prefetched response for this URL and token, if any. Each can be used once. */
function takePrefetched(url: string, secret: string): Promise<Response> | undefined {
  const found = asked?.get(url);
  asked?.delete(url);
  return found?.token === secret && performance.now() < PREFETCH_MAX_AGE_MS ? found.response : undefined;
}

/** Sends a request and returns the raw response, for files, logs and streams. */
export async function open(path: string, options: WriteOptions = {}): Promise<Response> {
  if (options.token === undefined) {
    // If the token is invalid, every request would be denied.
    await checking;
    if (sessionExpired.value) throw new ApiError(403, 'your session has expired');
  }
  const headers: Record<string, string> = {};
  const secret = options.token ?? token.value;
  if (secret) {
    headers['X-Nomad-Token'] = secret;
  }
  let response: Response;
  try {
    const url = apiUrl(path, options.query);
    const method = options.method ?? (options.body === undefined ? 'GET' : 'PUT');
    response = await ((method === 'GET' && takePrefetched(url, secret)) ||
      fetch(url, {
        method,
        headers,
        // The browser's cache serializes requests for one URL, so a second reader of a log would wait 20 s.
        cache: 'no-store',
        signal: options.signal ?? null,
        body: options.body === undefined ? null : JSON.stringify(options.body),
      }));
  } catch (error) {
    if (options.signal?.aborted) {
      throw error;
    }
    throw new ApiError(0, 'the agent cannot be reached');
  }
  // The health route responds with 429 and a regular body if the servers are unhealthy.
  const hasHealthBody = response.status === 429 && response.headers.get('Content-Type')?.includes('json');
  if (!response.ok && !hasHealthBody) {
    if (response.status === 403 && secret && secret === token.value) {
      void checkSignIn();
    }
    throw new ApiError(response.status, await response.text(), Number(response.headers.get('X-Nomad-Index')));
  }
  return response;
}

export async function api<T>(path: string, options: Options = {}): Promise<ApiResponse<T>> {
  const response = await open(path, options);
  const text = await response.text();
  const total = response.headers.get('X-Nomad-Total');
  return {
    body: (text && response.headers.get('Content-Type')?.includes('json') ? JSON.parse(text) : text) as T,
    index: Number(response.headers.get('X-Nomad-Index') ?? 0),
    next: response.headers.get('X-Nomad-NextToken') ?? '',
    hasLeader: response.headers.get('X-Nomad-KnownLeader') === 'true',
    lastContactMs: Number(response.headers.get('X-Nomad-LastContact') ?? 0),
    ...(total === null ? {} : { total: Number(total) }),
  };
}

/** Sends every change. Return its promise from the handler of an `Action` or a `Form`, which then blocks repeats. */
export function write<T>(path: string, { cas, ...options }: WriteOptions = {}): Promise<ApiResponse<T>> {
  const whole: WriteOptions = { method: 'PUT', ...options, query: { ...options.query, cas } };
  return api<T>(path, whole);
}

export const randomText = (): string =>
  Array.from(crypto.getRandomValues(new Uint8Array(20)), (one) => one.toString(16).padStart(2, '0')).join('');

export async function exchangeOneTimeToken(once: string): Promise<void> {
  const { body } = await write<{ Token: { SecretID: string } }>('/v1/acl/token/onetime/exchange', {
    body: { OneTimeSecretID: once },
  });
  setToken(body.Token.SecretID, 'browser');
}

const MEMBER_SESSION = '/v1/submitter/session';

export async function signInAsMember(code: string): Promise<void> {
  const { body } = await write<{ Token: string }>(MEMBER_SESSION, { token: '', body: { Code: code } });
  setToken(body.Token, 'browser');
}

/** Forgets the token in all tabs. A member's session also ends on the agent, and this fails if the agent cannot be reached. */
export async function signOut(): Promise<void> {
  const session = isMember.value ? token.value : '';
  forgetToken();
  otherTabs.postMessage('');
  if (session) await write(MEMBER_SESSION, { method: 'DELETE', token: session });
}
