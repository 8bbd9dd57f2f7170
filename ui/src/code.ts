// What happens when code of a page cannot be loaded: the agent is away, or it is one of another version now.
import { guard } from './location';

const AGAIN_MS = 1000;
/** A page that has been loaded anew so lately is not helped by doing it again. */
const ANEW_MIN_MS = 10_000;
const KEY = 'loadedAnew';

const agentAnswers = (): Promise<boolean> =>
  fetch(location.href, { cache: 'no-store' }).then(
    (answer) => answer.ok,
    () => false,
  );

async function waitAndLoad(): Promise<void> {
  // Without an agent the browser would show its own error page, and stay there. Text that is not saved goes first.
  while (guard.peek() || !(await agentAnswers())) {
    await new Promise((done) => setTimeout(done, AGAIN_MS));
  }
  try {
    const before = Number(sessionStorage.getItem(KEY) ?? 0);
    sessionStorage.setItem(KEY, String(Date.now()));
    if (Date.now() - before > ANEW_MIN_MS) {
      location.reload();
      await new Promise((done) => setTimeout(done, ANEW_MIN_MS));
    }
  } catch {}
}

let waiting: Promise<void> | undefined;

/** Loads the page anew as soon as that can work: browsers do not ask twice for a file that failed. Returns only if that is no help. */
export function loadAnew(): Promise<void> {
  waiting ??= waitAndLoad().finally(() => {
    waiting = undefined;
  });
  return waiting;
}
