// Shares one event stream among all tabs, because a browser allows only six connections per host.
import { LiveStream, type StreamMessage, type Subscription } from './live_stream';

interface Shared {
  stream: LiveStream;
  ports: Set<MessagePort>;
  /** The latest connection state, for tabs that subscribe later. */
  state: StreamMessage | undefined;
}

const streams = new Map<string, Shared>();
const subscriptions = new Map<MessagePort, string>();

function leave(port: MessagePort): void {
  const key = subscriptions.get(port);
  const shared = key === undefined ? undefined : streams.get(key);
  subscriptions.delete(port);
  shared?.ports.delete(port);
  if (key !== undefined && shared?.ports.size === 0) {
    shared.stream.close();
    streams.delete(key);
  }
}

function join(port: MessagePort, subscription: Subscription): void {
  const key = JSON.stringify(subscription);
  let shared = streams.get(key);
  if (!shared) {
    const ports = new Set<MessagePort>();
    const made: Shared = {
      ports,
      state: undefined,
      stream: new LiveStream(subscription, (update) => {
        if (update.kind === 'state') {
          made.state = { ...update, again: false };
        }
        for (const one of ports) {
          one.postMessage(update);
        }
      }),
    };
    shared = made;
    streams.set(key, shared);
  }
  shared.ports.add(port);
  subscriptions.set(port, key);
  if (shared.state) {
    port.postMessage(shared.state);
  }
}

addEventListener('connect', (event) => {
  const port = (event as MessageEvent).ports[0];
  if (port) {
    // A hidden or closed tab sends `undefined`.
    port.onmessage = (message: MessageEvent<Subscription | undefined>) => {
      leave(port);
      if (message.data) {
        join(port, message.data);
      }
    };
  }
});
