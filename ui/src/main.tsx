import { effect, signal } from '@preact/signals';
import { type ComponentType, render } from 'preact';
import './style/variables.css';
import './style/base.css';
// Nearly every page uses these, so they are bundled with the frame to save requests.
import './data/jobs';
import './parts/bar';
import './parts/search';
import './parts/table';
import { reloadWhenReachable } from './code';
import { exchangeOneTimeToken, isMember, sessionExpired, signInAsMember, signOuts } from './data/client';
import { startLive } from './data/live';
import { usePermissions } from './data/permissions';
import { watchCluster } from './data/read';
import { Finder } from './finder';
import { Frame } from './frame';
import { startKeys } from './keys';
import { guard, param, place, SIGN_IN_FRAGMENT, setParams, subject, takeSignInCode } from './location';
import { entryOf } from './navigation';
import { loadPage } from './pages';
import { Questions } from './parts/dialog';
import { Notices, notify } from './parts/notice';
import { AccessDenied, Page } from './parts/page';
import { Empty } from './parts/small';
import type { Place } from './router';
import { applyTheme } from './settings';

interface Shown {
  place: Place;
  subject: string;
  Page: ComponentType<{ place: Place }>;
}

// The previous page stays visible until the next page's code has loaded.
const shown = signal<Shown | undefined>(undefined);

/** A placeholder for a page whose code could not be loaded. */
function AgentUnreachable({ place: its }: { place: Place }) {
  return (
    <Page title={entryOf(its)?.text ?? 'Not loaded yet'}>
      <Empty title="The agent cannot be reached">
        <p>
          This page will load when the agent is reachable again. Pages that you have visited still show their cached
          data.
        </p>
      </Empty>
    </Page>
  );
}

effect(() => {
  const next = { place: place.value, subject: subject.value };
  const show = (Body: Shown['Page']) => {
    if (place.value === next.place && subject.value === next.subject) {
      shown.value = { ...next, Page: Body };
    }
  };
  loadPage(next.place).then(
    (code) => show(code.default),
    async (error: unknown) => {
      show(AgentUnreachable);
      await reloadWhenReachable();
      notify({ tone: 'bad', text: `The page could not be loaded: ${error}` });
    },
  );
});

/** Renders a page only if the token can read its data. */
function Guarded({ place: its, Page: Body }: Shown) {
  const { permissions, unknown, missingCapability } = usePermissions();
  const entry = entryOf(its);
  if (isMember.value && ['run', 'templates', 'exec'].includes(its.page)) {
    return (
      <Page title="Not available to members">
        <Empty title="The browser cannot run new commands">
          <p>
            Submit a command in your shell with <code>nomad-lite job submit -here</code>.
          </p>
        </Empty>
      </Page>
    );
  }
  // A token may be able to submit jobs without reading any.
  const writes = ['run', 'templates'].includes(its.page) && !param('edit') && !param('copy');
  if (!entry?.needs || unknown || writes) {
    return <Body place={its} />;
  }
  if (!permissions) {
    return null;
  }
  const lacks = permissions.ACLEnabled && missingCapability(entry.needs);
  return lacks ? <AccessDenied title={entry.text} capability={lacks} /> : <Body place={its} />;
}

function App() {
  const current = shown.value;
  // Without a valid token, the page and its data are discarded. One with unsaved input is only hidden.
  // The settings stay, because an identity provider returns to them.
  const ended = sessionExpired.value && current?.place.page !== 'settings';
  const page = current && (!ended || guard.value) && (
    <div key={`${signOuts.value} ${current.subject}`} class="subject" hidden={ended}>
      <Guarded {...current} />
    </div>
  );
  return (
    <>
      <Frame>{page}</Frame>
      <Finder />
      <Questions />
      <Notices />
    </>
  );
}

effect(applyTheme);
startKeys();

const LIVE_AFTER_MS = 500;

async function begin(): Promise<void> {
  const failed = (error: Error) => notify({ tone: 'bad', text: `Failed to sign in with this link: ${error.message}` });
  // Remove the one-time token of `nomad-lite ui -authenticate` from the URL.
  const once = param('ott');
  if (once) {
    setParams({ ott: '' });
    await exchangeOneTimeToken(once).catch(failed);
  }
  const code = takeSignInCode();
  if (code) {
    await signInAsMember(code).catch(failed);
  }
  // A link that is pasted into an open tab changes only the fragment, which loads nothing.
  addEventListener('hashchange', () => {
    if (location.hash.startsWith(SIGN_IN_FRAGMENT)) location.reload();
  });
  render(<App />, document.getElementById('app') as HTMLElement);
  // Starting the worker would delay the first render. The stream replays the events from the meantime.
  setTimeout(startLive, LIVE_AFTER_MS);
  watchCluster();
}
void begin();
