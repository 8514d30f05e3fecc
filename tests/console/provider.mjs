// SPDX-License-Identifier: GPL-2.0-or-later
// An OpenID provider for the tests: npm's oidc-provider, with a login page that asks for a name.
import { generateKeyPairSync, sign } from 'node:crypto';
import fs from 'node:fs';
import https from 'node:https';

const { PROVIDER_WORK, CONSOLE_DATA, CONSOLE_PROVIDER } = process.env;
const newKey = () => generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey;
const key = newKey();

export const SECRET = 'a secret: with+&%';
/** While `claims` is set, ID tokens are changed so, and signed with another key if `foreign`. */
export const fault = {};

function spoil(token) {
  const [header, payload] = token.split('.');
  const claims = { ...JSON.parse(Buffer.from(payload, 'base64url')), ...fault.claims };
  const text = `${header}.${Buffer.from(JSON.stringify(claims)).toString('base64url')}`;
  return `${text}.${sign('sha256', Buffer.from(text), fault.foreign ? newKey() : key).toString('base64url')}`;
}

async function interact(provider, context) {
  const accountId = context.query.name;
  context.body = '<form><label>Account<input name="name"></label><button>Continue</button></form>';
  if (!accountId) return;
  const grant = new provider.Grant({ accountId, clientId: 'botella' });
  grant.addOIDCScope('openid profile');
  context.redirect(
    await provider.interactionResult(context.req, context.res, {
      login: { accountId },
      consent: { grantId: await grant.save() },
    }),
  );
}

export async function startProvider(redirectUri) {
  const { default: Provider } = await import(
    `${PROVIDER_WORK}/node_modules/oidc-provider/lib/index.js`
  );
  const provider = new Provider(CONSOLE_PROVIDER, {
    clients: [{ client_id: 'botella', client_secret: SECRET, redirect_uris: [redirectUri] }],
    jwks: { keys: [key.export({ format: 'jwk' })] },
    cookies: { keys: ['test'] },
    pkce: { required: () => true },
    features: { devInteractions: { enabled: false } },
    claims: { profile: ['preferred_username', 'groups'] },
    findAccount: (_, sub) => ({
      accountId: sub,
      claims: () => ({ sub, preferred_username: sub, groups: ['Web-Team', 'user:admin'] }),
    }),
  });
  provider.use(async (context, next) => {
    await (context.path.startsWith('/interaction/') ? interact(provider, context) : next());
    if (fault.claims && context.body?.id_token)
      context.body.id_token = spoil(context.body.id_token);
  });
  const read = (name) => fs.readFileSync(`${CONSOLE_DATA}/provider.${name}`);
  const { hostname, port } = new URL(CONSOLE_PROVIDER);
  https
    .createServer({ key: read('key'), cert: read('pem') }, provider.callback())
    .listen(Number(port), hostname)
    .unref();
}
