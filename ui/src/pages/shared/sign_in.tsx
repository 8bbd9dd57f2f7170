// The sign-in form for tokens, JWTs and identity providers.
import { useEffect, useRef, useState } from 'preact/hooks';
import { api, randomText, setToken, write } from '../../data/client';
import { href } from '../../location';
import { Form } from '../../parts/field';
import { notify } from '../../parts/notice';
import { Action } from '../../parts/small';
import './sign_in.css';

interface AuthMethod {
  Name: string;
  Type: string;
  Default: boolean;
}

const KEPT = 'signInNonce';

/** The state needed to complete an OIDC sign-in. */
interface PendingSignIn {
  nonce?: string;
  method?: string;
  /** True if the sign-in uses a popup, to preserve unsaved input. */
  beside?: boolean;
}

export function pendingSignIn(): PendingSignIn {
  const kept = JSON.parse(sessionStorage.getItem(KEPT) ?? '{}') as PendingSignIn;
  sessionStorage.removeItem(KEPT);
  return kept;
}

export const redirectUri = (): string => `${location.origin}${href('/ui/settings/tokens')}`;

/** Redirects to the provider, which returns with an authorization code. */
async function beginProvider(method: string, beside: boolean): Promise<void> {
  const nonce = randomText();
  sessionStorage.setItem(KEPT, JSON.stringify({ nonce, method, beside }));
  // The popup inherits a copy of the session storage. Browsers allow popups only during the click.
  const other = beside ? open('') : window;
  if (beside) {
    sessionStorage.removeItem(KEPT);
  }
  try {
    const { body } = await write<{ AuthURL: string }>('/v1/acl/oidc/auth-url', {
      token: '',
      body: { AuthMethodName: method, RedirectURI: redirectUri(), ClientNonce: nonce },
    });
    const url = new URL(body.AuthURL);
    if (url.protocol !== 'https:' && url.protocol !== 'http:') {
      throw new Error(`the provider's authorization URL is not an HTTP or HTTPS URL: ${body.AuthURL}`);
    }
    if (!other) {
      throw new Error('the browser blocked the sign-in window; allow pop-ups for this site');
    }
    other.location.assign(url);
  } catch (error) {
    if (beside) other?.close();
    throw error;
  }
}

interface SignInProps {
  done?: () => void;
  /** Signs in without leaving the current page. */
  beside?: boolean;
}

export function SignIn({ done, beside = false }: SignInProps) {
  const [methods, setMethods] = useState<AuthMethod[]>([]);
  const [secret, setSecret] = useState('');
  const [tabOnly, setTabOnly] = useState(false);
  const [error, setError] = useState('');
  const field = useRef<HTMLInputElement>(null);
  useEffect(() => {
    field.current?.focus();
    // Read anonymously, because an expired token would be denied. On failure, token sign-in still works.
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
    setError('');
    const given = secret.trim();
    const where = tabOnly ? 'tab' : 'browser';
    try {
      // A JWT has three parts with dots between them; tokens are UUIDs.
      const method = jwt.find((one) => one.Default) ?? jwt[0];
      if (given.split('.').length === 3 && method) {
        const { body } = await write<{ SecretID: string }>('/v1/acl/login', {
          token: '',
          body: { AuthMethodName: method.Name, LoginToken: given },
        });
        setToken(body.SecretID, where);
      } else {
        // Validate the token before storing it.
        await api('/v1/acl/token/self', { token: given });
        setToken(given, where);
      }
      notify({ tone: 'good', text: 'Signed in' });
      done?.();
    } catch (reason) {
      setError(`The token was rejected: ${(reason as Error).message}`);
    }
  };

  return (
    <Form class="sign-in" onSubmit={signIn}>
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
        Enter the secret ID from your administrator, or the one that <code>nomad-lite acl bootstrap</code> printed.
        Members of a team need none: run <code>nomad-lite ui -authenticate</code> and open its link.
      </p>
      <label class="check">
        <input type="checkbox" checked={tabOnly} onChange={(event) => setTabOnly(event.currentTarget.checked)} />
        For this tab only
      </label>
      <Action type="submit" kind={providers.length ? '' : 'main'}>
        Sign in
      </Action>
      <p id="sign-in-error" class="problem" role="alert">
        {error}
      </p>
    </Form>
  );
}

export default SignIn;
