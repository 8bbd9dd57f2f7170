// Asks who somebody is: by a token, a JWT or an identity provider.
import { useEffect, useRef, useState } from 'preact/hooks';
import { api, setToken } from '../../data/client';
import { href } from '../../location';
import { notify } from '../../parts/notice';
import { Action } from '../../parts/small';
import './sign_in.css';

interface AuthMethod {
  Name: string;
  Type: string;
  Default: boolean;
}

const KEPT = 'signInNonce';

/** What a sign-in with a provider needs again when its answer comes. */
interface Kept {
  nonce?: string;
  method?: string;
  /** In a window of its own, because the page before has text that is not saved. */
  beside?: boolean;
}

export function keptSignIn(): Kept {
  const kept = JSON.parse(sessionStorage.getItem(KEPT) ?? '{}') as Kept;
  sessionStorage.removeItem(KEPT);
  return kept;
}

export const providerAnswersAt = (): string => `${location.origin}${href('/ui/settings/tokens')}`;

function randomText(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(20)), (one) => one.toString(16).padStart(2, '0')).join('');
}

/** With a provider: its page asks who one is, and comes back with a code. */
async function beginProvider(method: string, beside: boolean): Promise<void> {
  const nonce = randomText();
  sessionStorage.setItem(KEPT, JSON.stringify({ nonce, method, beside }));
  // The new window gets a copy of what is kept; browsers open it only during the click.
  const other = beside ? open('') : window;
  if (beside) {
    sessionStorage.removeItem(KEPT);
  }
  try {
    const { body } = await api<{ AuthURL: string }>('/v1/acl/oidc/auth-url', {
      method: 'PUT',
      token: '',
      body: { AuthMethodName: method, RedirectURI: providerAnswersAt(), ClientNonce: nonce },
    });
    const url = new URL(body.AuthURL);
    if (url.protocol !== 'https:' && url.protocol !== 'http:') {
      throw new Error(`the provider's address is no web page: ${body.AuthURL}`);
    }
    if (!other) {
      throw new Error('the browser did not allow a new window for the provider');
    }
    other.location.assign(url);
  } catch (error) {
    if (beside) other?.close();
    throw error;
  }
}

interface SignInProps {
  done?: () => void;
  /** The page stays as it is meanwhile. */
  beside?: boolean;
}

export function SignIn({ done, beside = false }: SignInProps) {
  const [methods, setMethods] = useState<AuthMethod[]>([]);
  const [secret, setSecret] = useState('');
  const [tabOnly, setTabOnly] = useState(false);
  const [error, setError] = useState('');
  const [busy, setBusy] = useState(false);
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    field.current?.focus();
    // As nobody: a token that has ended may not read them. Without them a token still helps.
    api<AuthMethod[]>('/v1/acl/auth-methods', { token: '' }).then(
      ({ body }) => setMethods(body),
      () => {},
    );
  }, []);
  const providers = methods
    .filter((one) => one.Type.toUpperCase() === 'OIDC')
    .sort((a, b) => Number(b.Default) - Number(a.Default));
  const jwt = methods.filter((one) => one.Type.toUpperCase() === 'JWT');

  const signIn = async () => {
    setBusy(true);
    setError('');
    const given = secret.trim();
    const where = tabOnly ? 'tab' : 'browser';
    try {
      // A JWT has three parts with dots between them; tokens are UUIDs.
      const method = jwt.find((one) => one.Default) ?? jwt[0];
      if (given.split('.').length === 3 && method) {
        const { body } = await api<{ SecretID: string }>('/v1/acl/login', {
          method: 'PUT',
          token: '',
          body: { AuthMethodName: method.Name, LoginToken: given },
        });
        setToken(body.SecretID, where);
      } else {
        // Asked before it is kept: a wrong one changes nothing.
        await api('/v1/acl/token/self', { token: given });
        setToken(given, where);
      }
      notify({ tone: 'good', text: 'Signed in' });
      done?.();
    } catch (reason) {
      setError(`The servers do not accept this token: ${(reason as Error).message}`);
    } finally {
      setBusy(false);
    }
  };

  return (
    <form
      class="sign-in"
      onSubmit={(event) => {
        event.preventDefault();
        void signIn();
      }}
    >
      {providers.length > 0 && (
        <div class="row">
          {providers.map((one, at) => (
            <Action
              key={one.Name}
              kind={at === 0 ? 'main' : ''}
              onClick={() => beginProvider(one.Name, beside).catch((reason: Error) => setError(reason.message))}
            >
              Sign in with {one.Name}
            </Action>
          ))}
        </div>
      )}
      {providers.length > 0 && <p class="dim">or with a token:</p>}
      <input
        class="hidden-label"
        type="text"
        name="username"
        autocomplete="username"
        value="nomad-lite"
        readOnly
        tabIndex={-1}
        aria-hidden="true"
      />
      <label class="field">
        <span>{jwt.length ? 'Token or JWT' : 'Token'}</span>
        <input
          class="input mono"
          ref={field}
          type="password"
          name="password"
          autocomplete="current-password"
          required
          value={secret}
          aria-invalid={!!error}
          aria-describedby="sign-in-error"
          onInput={(event) => setSecret(event.currentTarget.value)}
        />
      </label>
      <p class="dim sign-in-hint">
        The secret id that somebody gave you, or that <code>nomad-lite acl bootstrap</code> has printed.
      </p>
      <label class="check">
        <input type="checkbox" checked={tabOnly} onChange={(event) => setTabOnly(event.currentTarget.checked)} />
        For this tab only
      </label>
      <Action type="submit" kind={providers.length ? '' : 'main'} disabled={busy}>
        Sign in
      </Action>
      <p id="sign-in-error" class="problem" role="alert">
        {error}
      </p>
    </form>
  );
}

export default SignIn;
