// Sign-in, permissions and appearance settings. Identity providers redirect to /ui/settings/tokens.
import { useEffect, useState } from 'preact/hooks';
import { setToken, signOut, write } from '../data/client';
import { type TokenPermissions, usePermissions } from '../data/permissions';
import { goBack, href, param, search } from '../location';
import { time } from '../logic/format';
import { notify } from '../parts/notice';
import { Page, Section } from '../parts/page';
import { Action, Time } from '../parts/small';
import { density, settings, shortcuts, theme, times } from '../settings';
import { pendingSignIn, redirectUri, SignIn } from './shared/sign_in';
import './settings.css';

async function completeProvider(): Promise<void> {
  const kept = pendingSignIn();
  const { body } = await write<{ SecretID: string }>('/v1/acl/oidc/complete-auth', {
    token: '',
    body: {
      AuthMethodName: kept.method,
      ClientNonce: kept.nonce,
      Code: param('code'),
      State: param('state'),
      RedirectURI: redirectUri(),
      Iss: param('iss'),
    },
  });
  setToken(body.SecretID, 'browser');
  // This is a popup, and the page that opened it adopts the token.
  if (kept.beside) {
    close();
  }
}

export default function SettingsPage() {
  const { permissions, unknown } = usePermissions();
  const returning = search.value.has('code') && search.value.has('state');
  const refusal = [param('error'), param('error_description')].filter(Boolean).join(': ');
  const [error, setError] = useState(refusal && `The identity provider refused the sign-in: ${refusal}`);
  // biome-ignore lint/correctness/useExhaustiveDependencies: an authorization code can be used only once
  useEffect(() => {
    if (returning) {
      completeProvider().then(goBack, (reason: Error) => setError(reason.message));
    }
  }, []);
  if (returning && !error) {
    return (
      <Page title="Signing in">
        <p class="dim">Verifying the identity provider's response.</p>
      </Page>
    );
  }
  const signedIn = permissions?.ACLEnabled && !permissions.Anonymous;
  return (
    <Page title="Settings">
      {error && (
        <p class="problem" role="alert">
          {error}
        </p>
      )}
      {signedIn && permissions ? (
        <Account permissions={permissions} />
      ) : (
        (unknown || permissions?.ACLEnabled) && (
          <Section title="Sign in">
            <SignIn done={goBack} />
          </Section>
        )
      )}
      <Section title="Appearance">
        <div class="choices">
          <Choice
            title="Theme"
            value={theme.value}
            options={{ system: 'System', light: 'Light', dark: 'Dark' }}
            onChange={theme.set}
          />
          <Choice
            title="Rows"
            value={density.value}
            options={{ normal: 'Normal', compact: 'Compact' }}
            onChange={density.set}
          />
          <Choice
            title="Times"
            value={times.value}
            options={{ relative: '3 h ago', local: 'Exact, local', utc: 'Exact, UTC' }}
            onChange={times.set}
          />
          <Choice
            title="Shortcuts"
            value={shortcuts.value}
            options={{ on: 'On', off: 'Off' }}
            onChange={shortcuts.set}
          />
        </div>
      </Section>
      <Section title="About">
        <p class="facts">
          <span>{settings.version}</span>
          <a href={href('/ui/assets/licenses.txt')} target="_blank" rel="noopener">
            Third-party licenses
          </a>
        </p>
      </Section>
    </Page>
  );
}

function Account({ permissions }: { permissions: TokenPermissions }) {
  const places = Object.entries(permissions.Namespaces ?? {});
  return (
    <Section
      title="Account"
      tools={
        <Action
          onClick={() =>
            signOut().then(
              () => notify({ tone: 'good', text: 'Signed out' }),
              (error: Error) => notify({ tone: 'bad', text: `Signed out only in this browser: ${error.message}` }),
            )
          }
        >
          Sign out
        </Action>
      }
    >
      <dl class="pairs">
        <div>
          <dt>Signed in as</dt>
          <dd>{permissions.Name || permissions.AccessorID}</dd>
        </div>
        {permissions.ExpirationTime > 0 && (
          <div>
            <dt>Expires</dt>
            <dd>
              <Time at={time(permissions.ExpirationTime)} />
            </dd>
          </div>
        )}
        {permissions.Management ? (
          <div>
            <dt>Permissions</dt>
            <dd>full access (management token)</dd>
          </div>
        ) : (
          <>
            {places.map(([name, one]) => (
              <div key={name}>
                <dt>Namespace {name}</dt>
                <dd>{one.Capabilities?.join(', ') || 'nothing'}</dd>
              </div>
            ))}
            <div>
              <dt>Nodes, agents, operator</dt>
              <dd>
                {[permissions.Node || 'none', permissions.Agent || 'none', permissions.Operator || 'none'].join(', ')}
              </dd>
            </div>
          </>
        )}
      </dl>
    </Section>
  );
}

interface ChoiceProps<T extends string> {
  title: string;
  value: T;
  options: Record<T, string>;
  onChange: (value: T) => void;
}

function Choice<T extends string>({ title, value, options, onChange }: ChoiceProps<T>) {
  return (
    <fieldset class="choice">
      <legend>{title}</legend>
      {(Object.entries(options) as [T, string][]).map(([name, text]) => (
        <label key={name}>
          <input type="radio" name={title} checked={name === value} onChange={() => onChange(name)} />
          <span>{text}</span>
        </label>
      ))}
    </fieldset>
  );
}
