// Delivers cluster events to pages. A hidden tab disconnects after a delay, and catches up when it is visible.
import { computed, effect, signal } from '@preact/signals';
import { param } from '../location';
import { settings } from '../settings';
import { trustedScript } from '../trusted';
import { sessionExpired, token } from './client';
import { type Change, LiveStream, type StreamMessage, type Subscription } from './live_stream';
import workerUrl from './live_worker?sharedworker&url';
import { HIDDEN_MAX_MS } from './visibility';

export const connection = signal<Extract<StreamMessage, { kind: 'state' }>>({
  kind: 'state',
  state: 'connecting',
  again: false,
  retryAt: 0,
});
/** The topics that the token may follow, or undefined until that is known. */
export const followable = signal<string[] | undefined>(undefined);
/** True while the user has paused live updates. */
export const paused = signal(false);

type Listener = (changes: Change[] | 'everything') => void;
const listeners = new Set<Listener>();
export function onChange(listener: Listener): () => void {
  listeners.add(listener);
  return () => listeners.delete(listener);
}

function notifyListeners(what: Change[] | 'everything'): void {
  for (const listener of [...listeners]) {
    listener(what);
  }
}

function onMessage(update: StreamMessage): void {
  if (update.kind === 'changes') {
    notifyListeners(update.changes);
    return;
  }
  connection.value = update;
  if (update.again) {
    notifyListeners('everything');
  }
}

let port: MessagePort | undefined;
let own: LiveStream | undefined;
function subscribe(next: Subscription | undefined): void {
  if (port) {
    port.postMessage(next);
    return;
  }
  own?.close();
  own = next && new LiveStream(next, onMessage);
}

export function startLive(): void {
  if (typeof SharedWorker === 'function') {
    const worker = new SharedWorker(trustedScript(workerUrl), { type: 'module', name: 'nomad-lite live' });
    port = worker.port;
    port.onmessage = (message: MessageEvent<StreamMessage>) => onMessage(message.data);
    port.start();
  }
  const awake = signal(true);
  let timer = 0;
  document.addEventListener('visibilitychange', () => {
    clearTimeout(timer);
    if (document.hidden) {
      timer = window.setTimeout(() => {
        awake.value = false;
      }, HIDDEN_MAX_MS);
    } else if (!awake.value) {
      awake.value = true;
      notifyListeners('everything');
    }
  });
  // A closed tab must release the stream. A tab restored from the back/forward cache subscribes again.
  addEventListener('pagehide', () => {
    awake.value = false;
  });
  addEventListener('pageshow', () => {
    awake.value = true;
  });
  const region = computed(() => param('region'));
  effect(() => {
    const topics = sessionExpired.value ? [] : followable.value;
    if (topics?.length === 0) onMessage({ kind: 'state', state: 'refused', again: false, retryAt: 0 });
    const base = location.origin + settings.path;
    subscribe(awake.value && topics?.length ? { base, token: token.value, region: region.value, topics } : undefined);
  });
}
