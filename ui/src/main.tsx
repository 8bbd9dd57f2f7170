import { effect, signal } from '@preact/signals';
import { type ComponentType, render } from 'preact';
import './style/variables.css';
import './style/base.css';
// Nearly every page has them: in one file with the frame they come sooner than in four of their own.
import './data/jobs';
import './parts/bar';
import './parts/search';
import './parts/table';
import { loadAnew } from './code';
import { exchangeOneTimeToken } from './data/client';
import { startLive } from './data/live';
import { useRights } from './data/rights';
import { Finder } from './finder';
import { Frame } from './frame';
import { startKeys } from './keys';
import { param, place, setParams } from './location';
import { entryOf } from './navigation';
import { loadPage } from './pages';
import { Questions } from './parts/dialog';
import { Notices, notify } from './parts/notice';
import { Page, Refused } from './parts/page';
import { Empty } from './parts/small';
import type { Place } from './router';
import { applyLook } from './settings';

interface Shown {
  place: Place;
  Page: ComponentType<{ place: Place }>;
}

// The page before stays until the next one's code is there: nothing flashes, nothing is empty.
const shown = signal<Shown | undefined>(undefined);

/** In place of a page whose code has not come. */
function Away({ place: its }: { place: Place }) {
  return (
    <Page title={entryOf(its)?.text ?? 'Not loaded yet'}>
      <Empty title="The agent cannot be reached">
        <p>This page opens by itself when the agent is back. Pages that you have seen still show what they knew.</p>
      </Empty>
    </Page>
  );
}

effect(() => {
  const next = place.value;
  const show = (Body: Shown['Page']) => {
    if (place.value === next) {
      shown.value = { place: next, Page: Body };
    }
  };
  loadPage(next).then(
    (code) => show(code.default),
    async (error: unknown) => {
      show(Away);
      await loadAnew();
      notify({ tone: 'bad', text: `The page could not be loaded: ${error}` });
    },
  );
});

/** What the caller may not read is not asked for, whatever link led here. */
function Guarded({ place: its, Page: Body }: Shown) {
  const { rights, unknown, may } = useRights();
  const entry = entryOf(its);
  // Who may submit jobs need not be able to read any.
  const writes = ['run', 'templates'].includes(its.page) && !param('edit') && !param('copy');
  if (!entry?.needs || unknown || writes) {
    return <Body place={its} />;
  }
  if (!rights) {
    return null;
  }
  const lacks = rights.ACLEnabled && may(entry.needs);
  return lacks ? <Refused title={entry.text} capability={lacks} /> : <Body place={its} />;
}

function App() {
  const current = shown.value;
  return (
    <>
      <Frame>{current && <Guarded {...current} />}</Frame>
      <Finder />
      <Questions />
      <Notices />
    </>
  );
}

effect(applyLook);
startKeys();

const LIVE_AFTER_MS = 500;

async function begin(): Promise<void> {
  // `nomad-lite ui -authenticate` gives a token that is good once: it must not stay in the address.
  const once = param('ott');
  if (once) {
    setParams({ ott: '' });
    await exchangeOneTimeToken(once).catch((error: Error) =>
      notify({ tone: 'bad', text: `Signing in by this link failed: ${error.message}` }),
    );
  }
  render(<App />, document.getElementById('app') as HTMLElement);
  // Starting the worker takes as long as drawing a page. What changes meanwhile is told by the stream, which begins further back.
  setTimeout(startLive, LIVE_AFTER_MS);
}
void begin();
