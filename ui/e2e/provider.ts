// A minimal OIDC provider. Its page has a link that signs in as the user "ada" in the group "shop".
// Like Keycloak, it names itself in its responses (RFC 9207). Its other link refuses.
import { generateKeyPairSync, randomBytes, sign } from 'node:crypto';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

export const CLIENT = 'nomad-lite';

export interface Provider {
  url: string;
  close(): void;
}

const base64 = (value: object): string => Buffer.from(JSON.stringify(value)).toString('base64url');

export async function startProvider(): Promise<Provider> {
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const key = { ...publicKey.export({ format: 'jwk' }), kid: 'one', use: 'sig', alg: 'RS256' };
  /** Maps each single-use code to the nonce of its request. */
  const codes = new Map<string, string>();
  let url = '';
  const server = createServer((from, response) => {
    const asked = new URL(from.url ?? '/', url);
    const json = (value: object) => {
      response.setHeader('Content-Type', 'application/json');
      response.end(JSON.stringify(value));
    };
    switch (asked.pathname) {
      case '/.well-known/openid-configuration':
        json({
          issuer: url,
          authorization_endpoint: `${url}/authorize`,
          token_endpoint: `${url}/token`,
          jwks_uri: `${url}/keys`,
          authorization_response_iss_parameter_supported: true,
          response_types_supported: ['code'],
          subject_types_supported: ['public'],
          id_token_signing_alg_values_supported: ['RS256'],
        });
        return;
      case '/keys':
        json({ keys: [key] });
        return;
      case '/authorize': {
        const code = randomBytes(12).toString('hex');
        codes.set(code, asked.searchParams.get('nonce') ?? '');
        const back = new URL(asked.searchParams.get('redirect_uri') ?? '');
        back.searchParams.set('code', code);
        back.searchParams.set('state', asked.searchParams.get('state') ?? '');
        back.searchParams.set('iss', url);
        const refusal = `${back.origin}${back.pathname}?error=access_denied&amp;error_description=not+an+employee`;
        response.setHeader('Content-Type', 'text/html');
        response.end(
          `<!doctype html><title>Provider</title><a href="${back.href.replaceAll('&', '&amp;')}">I am ada</a> <a href="${refusal}">Refuse</a>`,
        );
        return;
      }
      case '/token': {
        let body = '';
        from.on('data', (piece) => {
          body += piece;
        });
        from.on('end', () => {
          const code = new URLSearchParams(body).get('code') ?? '';
          const nonce = codes.get(code);
          if (nonce === undefined) {
            response.statusCode = 400;
            json({ error: 'invalid_grant' });
            return;
          }
          codes.delete(code);
          const now = Math.floor(Date.now() / 1000);
          const claims = { iss: url, aud: CLIENT, sub: 'ada', iat: now, exp: now + 600, nonce, groups: ['shop'] };
          const text = `${base64({ alg: 'RS256', kid: key.kid, typ: 'JWT' })}.${base64(claims)}`;
          const signature = sign('sha256', Buffer.from(text), privateKey).toString('base64url');
          json({
            access_token: randomBytes(8).toString('hex'),
            token_type: 'Bearer',
            expires_in: 600,
            id_token: `${text}.${signature}`,
          });
        });
        return;
      }
      default:
        response.statusCode = 404;
        response.end();
    }
  });
  await new Promise<void>((done) => server.listen(0, '127.0.0.1', done));
  url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  return {
    url,
    close() {
      server.close();
      server.closeAllConnections();
    },
  };
}
