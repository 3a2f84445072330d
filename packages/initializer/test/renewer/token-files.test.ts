/** Token files, with the identity of a real pod and tokens that this test signs. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { writeFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ClientError } from '@witan/client';
import { signJwtSvid, spkiOf, tokenKeySet } from '@witan/keys';
import { expect, it, vi } from 'vitest';
import { readIdentity } from '../../src/shared/identity.ts';
import { TokenFiles } from '../../src/shared/tokens/files.ts';
import { bind, directory, initialize, output, setManifest, written } from '../support/pod.ts';

const FILES = [
  { name: 'aws', audience: 'sts', algorithm: 'ES256' },
  { name: 'azure', audience: 'entra', algorithm: 'RS256' },
] as const;
const newKey = (): KeyObject => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;

/** A source whose key is in the pod's bundle until a test changes it. */
async function start() {
  await setManifest();
  await initialize();
  const place = { directory: join(directory, 'witan'), group: undefined };
  const { spiffeId = '' } = (await readIdentity(place.directory)) ?? {};
  const state = { key: newKey(), error: undefined as Error | undefined };
  const jwks = join(place.directory, 'jwks.json');
  await rm(jwks, { force: true });
  await writeFile(jwks, JSON.stringify(tokenKeySet([spkiOf(state.key)], 'jwt-svid')));
  const issue = async (audiences: readonly string[]): Promise<string> => {
    if (state.error !== undefined) throw state.error;
    const claims = { spiffeId, audiences, issuer: undefined, simulated: true };
    return await signJwtSvid(state.key, { ...claims, now: Date.now(), lifetimeSeconds: 300 });
  };
  const issueRsa = async (audiences: readonly string[]) => {
    const token = await issue(audiences);
    return { token, rsaToken: `rsa of ${token}` };
  };
  return { state, create: () => new TokenFiles(FILES, place, { issue, issueRsa }) };
}

/** Runs the refresh loop until it has logged a line. */
async function refreshOnce(files: TokenFiles): Promise<void> {
  const stop = new AbortController();
  await files.keepFresh(stop.signal, () => stop.abort());
}

it('writes no token that another cluster has signed (I12)', async () => {
  const { state, create } = await start();
  await create().write();
  const [aws, azure] = [await output('tokens/aws'), await output('tokens/azure')];
  expect([String(aws), String(azure)]).toEqual([
    expect.stringMatching(/^[\w-]+\.[\w-]+\.[\w-]+$/),
    expect.stringMatching(/^rsa of /),
  ]);
  state.key = newKey();
  await expect(create().write()).rejects.toMatchObject({ code: 'KEYS_TOKEN_INVALID' });
  expect(await output('tokens/aws')).toEqual(aws);
});

it('replaces the files, keeps them in an outage, and removes them after a refusal', async () => {
  const { state, create } = await start();
  await create().write();
  const first = await output('tokens/azure');
  const stop = new AbortController();
  const loop = create().keepFresh(stop.signal, () => undefined);
  await vi.waitFor(async () => expect(await output('tokens/azure')).not.toEqual(first), 30_000);
  stop.abort();
  await loop;
  state.error = new ClientError('CLIENT_NOT_SERVED', {});
  await refreshOnce(create());
  expect(await output('tokens/azure')).not.toHaveLength(0);
  state.error = new ClientError('CLIENT_EVIDENCE_REFUSED', {});
  await refreshOnce(create());
  await expect(output('tokens/azure')).rejects.toThrow('ENOENT');
});

it('starts no application without its token files', async () => {
  // The replicas of this fixture have no token service.
  await bind({ unused: 0 }, { tokenFiles: FILES });
  await setManifest();
  expect((await initialize(['--once', '--timeout', '1'])).code).toBe(1);
  expect(await written()).toContain('cert.pem');
  expect(await written()).not.toContain('.started');
});
