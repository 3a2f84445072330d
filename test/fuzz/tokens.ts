/** The readers of JWT-SVIDs and of transit requests, for `npm run fuzz`. */
import { generateKeyPairSync } from 'node:crypto';
import { signJwtSvid, spkiOf, tokenKeySet, validateJwtSvid } from '@witan/keys';
import { decrypt, encrypt } from '../../packages/initializer/src/renewer/transit/operations.ts';
import type { ImageTarget } from './images.ts';

const TRANSIT_KEY = new Uint8Array(32).fill(1);
const PLAINTEXT = btoa('the root key of a Vault');
const ID = 'spiffe://witan-1/workload/web';
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const TOKEN = await signJwtSvid(privateKey, {
  spiffeId: ID,
  audiences: ['db'],
  issuer: undefined,
  now: Date.now(),
  lifetimeSeconds: 365 * 86_400,
  simulated: false,
});
const keySet = tokenKeySet([spkiOf(privateKey)], 'jwt-svid');

async function validate(bytes: Uint8Array): Promise<string | undefined> {
  const token = Buffer.from(bytes).toString();
  await validateJwtSvid(token, { keySet, trustDomain: 'witan-1', audience: 'db' });
  const signed = TOKEN.slice(0, TOKEN.lastIndexOf('.') + 1);
  return token.startsWith(signed) ? undefined : 'a changed token is accepted';
}

function transit(bytes: Uint8Array): string | undefined {
  const opened = decrypt(TRANSIT_KEY, Buffer.from(bytes)).body;
  if ('data' in opened && opened.data['plaintext'] !== PLAINTEXT) return 'a forgery is decrypted';
  const sealed = encrypt(TRANSIT_KEY, Buffer.from(bytes)).body;
  if (!('data' in sealed)) return undefined;
  const again = decrypt(TRANSIT_KEY, Buffer.from(JSON.stringify(sealed.data))).body;
  const asked = JSON.stringify({ data: JSON.parse(Buffer.from(bytes).toString()) as unknown });
  return JSON.stringify(again) === asked ? undefined : 'a ciphertext has another plaintext';
}

export function tokenTargets(): readonly ImageTarget[] {
  const request = Buffer.from(JSON.stringify({ plaintext: PLAINTEXT }));
  const { body } = encrypt(TRANSIT_KEY, request);
  const seeds = [request, Buffer.from(JSON.stringify('data' in body && body.data))];
  return [
    { name: 'validateJwtSvid', seeds: [Buffer.from(TOKEN)], errors: ['KeysError'], run: validate },
    { name: 'encrypt and decrypt (transit)', seeds, errors: [], run: transit },
  ];
}
