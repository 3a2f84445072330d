/** The transit API. test/clients/vault.test.ts runs a real Vault against it. */
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Secret } from '@witan/core';
import { beforeAll, expect, it } from 'vitest';
import { freePorts } from '@witan/devcluster/servers';
import { writeOutput } from '../../src/shared/files/files.ts';
import { parseSettings } from '../../src/settings.ts';
import { transitFiles } from '../../src/shared/files/transit.ts';
import { serveTransit } from '../../src/renewer/transit/server.ts';

/** "hello" under the key of 32 ones. Vaults have stored such values, so it must always decrypt. */
const STORED = 'vault:v1:BwcHBwcHBwcHBwcH5ZaGyGDFcQZxfV+0ANhgh/pSnGmj';
let [directory, token, port] = ['', '', 0];

beforeAll(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-transit-'));
  const keys = new Map([
    ['unseal', new Secret(new Uint8Array(32).fill(1))],
    ['other', new Secret(randomBytes(32))],
  ]);
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  await writeOutput({ directory, group: undefined }, transitFiles(keys, privateKey));
  token = await readFile(join(directory, 'transit/token'), 'utf8');
  [port = 0] = await freePorts(1);
  const close = await serveTransit(port, directory);
  return async () => {
    close();
    await rm(directory, { recursive: true });
  };
});

async function put(path: string, body: unknown, change: RequestInit = {}) {
  const response = await fetch(`http://127.0.0.1:${port}/v1/transit/${path}`, {
    method: 'PUT',
    headers: { 'x-vault-token': token },
    body: typeof body === 'string' ? body : JSON.stringify(body),
    ...change,
  });
  const answer = (await response.json()) as { data?: Record<string, string>; errors?: string[] };
  return { status: response.status, ...answer };
}

it('decrypts what it encrypts, with a new nonce each time (I9)', async () => {
  const plain = { plaintext: btoa('hello') };
  const [first, second] = [await put('encrypt/unseal', plain), await put('encrypt/unseal', plain)];
  expect(first.data).not.toEqual(second.data);
  for (const data of [first.data, { ciphertext: STORED }]) {
    expect(await put('decrypt/unseal', data)).toEqual({ status: 200, data: plain });
  }
});

const VALID = { plaintext: 'YQ==' };

it.each<[string, number, string, unknown, RequestInit?]>([
  ['no token', 403, 'encrypt/unseal', VALID, { headers: {} }],
  ['another token', 403, 'encrypt/unseal', VALID, { headers: { 'x-vault-token': '0'.repeat(64) } }],
  ['an unknown key', 404, 'encrypt/missing', VALID],
  ['a path as key', 404, 'encrypt/..%2Fkey', VALID],
  ['another operation', 404, 'export/unseal', VALID],
  ['another method', 405, 'encrypt/unseal', VALID, { method: 'DELETE' }],
  ['a large body', 413, 'encrypt/unseal', { plaintext: 'YWFh'.repeat(4096) }],
  ['invalid JSON', 400, 'encrypt/unseal', '{'],
  ['invalid base64', 400, 'encrypt/unseal', { plaintext: 'a!' }],
  ['a context', 400, 'encrypt/unseal', { ...VALID, context: 'YQ==' }],
  ['a short ciphertext', 400, 'decrypt/unseal', { ciphertext: 'vault:v1:YQ==' }],
  ['another version', 400, 'decrypt/unseal', { ciphertext: STORED.replace('v1', 'v2') }],
  ["another key's ciphertext", 400, 'decrypt/other', { ciphertext: STORED }],
])('rejects a request with %s (I10)', async (_what, status, path, body, change) => {
  expect(await put(path, body, change)).toEqual({ status, errors: [expect.any(String)] });
});

it('fails if its port is in use', async () => {
  const serving = serveTransit(port, directory);
  await expect(serving).rejects.toMatchObject({ code: 'INITIALIZER_TRANSIT_FAILED' });
});

it.each(['--renew --transit-port 65536', '--transit-port 8209'])('rejects %s', (line) => {
  expect(() => parseSettings(line.split(' '), { WITAN_INITDATA: 'file' })).toThrow(
    expect.objectContaining({ code: 'INITIALIZER_USAGE' }),
  );
});
