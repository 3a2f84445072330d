/**
 * JWT-SVIDs and transit keys on a real cluster. Pods are attested clients in this process. The
 * tests build on each other; test/clients has the same with go-spiffe and Vault.
 */
import { createPublicKey, generateKeyPairSync, verify } from 'node:crypto';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createClient, type Client } from '@witan/client';
import { makeHardware, type Launch } from '@witan/client/testing';
import { refusalOf } from '@witan/coordinator/testing';
import { epoch, generation } from '@witan/core';
import {
  coordinatorValues,
  filesBelow,
  waitForStatuses,
  waitUntilServing,
} from '@witan/devcluster';
import { validateJwtSvid, type TokenKeySet } from '@witan/keys';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { rotate, setManifest, witan } from '../../clients/support.ts';
import { useDeployment } from '../../support/deployment.ts';

const test = useDeployment();
const hardware = makeHardware();
const LAUNCH: Launch = { measurement: 'd1'.repeat(48), hostData: '01'.repeat(32) };
const ORDERS = { referenceValues: [hardware.referenceValues(LAUNCH)], secrets: [] };
const ISSUER = 'https://id.example.com';
const REQUEST = { audiences: ['db'] };
/** One for each replica. */
const pods: Client[] = [];

const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
const jsonIn = async (file: string): Promise<unknown> => JSON.parse(await readFile(file, 'utf8'));
const tokens = (): Promise<string[]> => Promise.all(pods.map((pod) => pod.issueToken(REQUEST)));

/** Validates a token with freshly exported keys. */
async function claimsOf(token: string): Promise<object> {
  const { clusterId } = await witan(test, 'jwks', '--out', path('public'));
  const keySet = (await jsonIn(path('public', 'jwks.json'))) as TokenKeySet;
  const trustDomain = `witan-${String(clusterId).slice(0, 16)}`;
  return (await validateJwtSvid(token, { keySet, trustDomain, audience: 'db' })).claims;
}

/** An RS256 token from each replica. */
const rsaTokens = (): Promise<string[]> =>
  Promise.all(pods.map(async (pod) => (await pod.issueTokenPair(REQUEST)).rsaToken));

/** For each token, whether a freshly exported RSA key validates it. */
async function areValid(all: readonly string[]): Promise<readonly boolean[]> {
  await witan(test, 'jwks', '--out', path('public'));
  const { keys } = (await jsonIn(path('public', 'jwks.json'))) as TokenKeySet;
  const rsa = keys.filter(({ alg }) => alg === 'RS256');
  return all.map((token) => {
    const at = token.lastIndexOf('.');
    const [signed, signature] = [Buffer.from(token.slice(0, at)), token.slice(at + 1)];
    return rsa.some((key) => {
      const publicKey = createPublicKey({ key, format: 'jwk' });
      return verify('sha256', signed, publicKey, Buffer.from(signature, 'base64url'));
    });
  });
}

/** The transit keys as hex, after checking that all replicas give the same. */
async function transitKeys(): Promise<Readonly<Record<string, string>>> {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const all = await Promise.all(pods.map((pod) => pod.issueCredentials({ privateKey })));
  const [first = {}, ...others] = all.map((one) =>
    Object.fromEntries(
      [...one.transitKeys].map(([name, key]) => [name, Buffer.from(key.expose()).toString('hex')]),
    ),
  );
  expect(others).toEqual([first, first]);
  return first;
}

beforeAll(async () => {
  const { cluster } = test.current;
  await setManifest(test, { orders: ORDERS, receipts: null });
  const coordinators = await coordinatorValues(cluster);
  for (const endpoint of cluster.endpoints) {
    pods.push(
      createClient({ endpoints: [endpoint], coordinators, prover: hardware.prover(LAUNCH) }),
    );
  }
});
afterAll(() => {
  for (const pod of pods) pod.close();
});

it('exports only the keys while the manifest has no issuer', async () => {
  for (const token of await tokens()) expect(await claimsOf(token)).not.toHaveProperty('iss');
  expect(await readdir(path('public'))).toEqual(['jwks.json']);
});

it('takes issuer and lifetime from the manifest, and marks the simulation (I11)', async () => {
  const orders = { ...ORDERS, certificateLifetimeSeconds: 60 };
  await setManifest(test, { orders, receipts: null }, { tokenIssuer: ISSUER });
  const [token = ''] = await tokens();
  const claims = (await claimsOf(token)) as { iat: number };
  const marked = { 'dev.witan.simulated': true };
  expect(claims).toMatchObject({ iss: ISSUER, exp: claims.iat + 60, ...marked });
  expect(await jsonIn(path('public', '.well-known/openid-configuration'))).toMatchObject({
    issuer: ISSUER,
    jwks_uri: `${ISSUER}/jwks.json`,
    id_token_signing_alg_values_supported: ['ES256', 'RS256'],
    ...marked,
  });
});

it('refuses invalid requests, and a pod that would get no certificate (I10)', async () => {
  const codeOf = (change: object): Promise<string> =>
    refusalOf(Promise.resolve(pods[0]?.issueToken({ ...REQUEST, ...change })));
  expect(await codeOf({ audiences: [] })).toBe('REQUEST_INVALID');
  expect(await codeOf({ audiences: ['a'.repeat(513)] })).toBe('REQUEST_INVALID');
  expect(await codeOf({ workload: 'receipts' })).toBe('WORKLOAD_NOT_YOURS');
  await setManifest(test, { orders: { ...ORDERS, encryptedVolumes: ['data'] }, receipts: null });
  expect(await codeOf({ ordinal: 0, volumeToken: new Uint8Array(32) })).toBe('VOLUME_NOT_HOLDER');
});

it('refuses a token from a state below the floor of its client or its pod (I6)', async () => {
  await setManifest(test, { orders: ORDERS, receipts: null });
  const { cluster } = test.current;
  const options = {
    endpoints: cluster.endpoints,
    coordinators: await coordinatorValues(cluster),
    prover: hardware.prover(LAUNCH),
  };
  const pod = createClient(options);
  onTestFinished(() => pod.close());
  await pod.issueToken(REQUEST);
  const { floor } = pod.known;
  if (floor === undefined) throw new Error('the response set no floor');
  await claimsOf(await pod.issueToken({ ...REQUEST, floor }));

  const newer = { ...floor, generation: generation(floor.generation + 1) };
  const ahead = createClient({ ...options, expected: { ...pod.known, floor: newer } });
  onTestFinished(() => ahead.close());
  const refused = { code: 'CLIENT_BELOW_FLOOR' };
  await expect(ahead.issueToken(REQUEST)).rejects.toMatchObject(refused);
  await expect(pod.issueToken({ ...REQUEST, floor: newer })).rejects.toMatchObject(refused);

  const lossEpoch = epoch(floor.epoch + 1);
  const afterLoss = createClient({ ...options, expected: { ...pod.known, lossEpoch } });
  onTestFinished(() => afterLoss.close());
  await claimsOf(await afterLoss.issueToken({ ...REQUEST, floor: newer }));
});

it('rotates the token key with an overlap, and keeps a transit key beyond its seed', async () => {
  const list = (...names: readonly string[]): Promise<void> =>
    setManifest(test, { orders: { ...ORDERS, transitKeys: names }, receipts: null });
  await list('unseal');
  const { unseal = '' } = await transitKeys();
  const [old = ''] = await tokens();
  const oldRsa = await rsaTokens();
  await rotate(test, 'seed', 'prepare');
  await rotate(test, 'seed', 'activate');
  expect(await areValid(oldRsa)).toEqual([true, true, true]);
  await rotate(test, 'root', 'prepare');
  await rotate(test, 'root', 'activate', '--force');
  const [next = ''] = await tokens();
  for (const token of [old, next]) await claimsOf(token);
  const nextRsa = await rsaTokens();
  expect(await areValid([...oldRsa, ...nextRsa])).not.toContain(false);
  await rotate(test, 'root', 'retire', '--force');
  await expect(claimsOf(old)).rejects.toMatchObject({ code: 'KEYS_TOKEN_INVALID' });
  // The new manifest also replaces the mesh CA.
  await list('unseal', 'next');
  await rotate(test, 'seed', 'retire');
  await claimsOf(next);
  expect(await areValid([...oldRsa, ...nextRsa])).toEqual([false, false, false, true, true, true]);
  const keys = await transitKeys();
  expect(keys).toEqual({ unseal, next: expect.not.stringMatching(unseal) as unknown });

  const files = await filesBelow(join(test.current.cluster.layout.directory, 'slots'));
  const contents = await Promise.all(files.map((file) => readFile(file).catch(() => '')));
  const all = Buffer.concat(contents.map((one) => Buffer.from(one)));
  const forms = Object.values(keys).flatMap((hex) => [hex, Buffer.from(hex, 'hex')]);
  expect([files.length > 6, forms.filter((form) => all.includes(form))]).toEqual([true, []]);
});

it('keeps the RSA key through a full recovery (I8)', async () => {
  const before = await rsaTokens();
  const { cluster, ownerKeyFile } = test.current;
  await witan(test, 'share', 'get', '--all', '--out', path('shares'));
  for (const { slot } of cluster.slots) await cluster.killSlot(slot);
  for (const { slot } of cluster.slots) await cluster.startSlot(slot);
  const isSealed = ({ phase }: { phase: string }): boolean => phase === 'sealed';
  await waitForStatuses(cluster, 'sealed', (all) => all.filter(isSealed).length === pods.length);
  await witan(test, 'recover', '--share', path('shares', 'alice.share.jwe'), '--key', ownerKeyFile);
  await waitUntilServing(cluster);
  expect(await areValid([...before, ...(await rsaTokens())])).not.toContain(false);
});

it('issues no token at any replica once a removal is acknowledged (I5)', async () => {
  await tokens();
  await setManifest(test, { orders: null });
  const codes = await Promise.all(pods.map((pod) => refusalOf(pod.issueToken(REQUEST))));
  for (const code of codes) expect(code).toMatch(/EVIDENCE_REFUSED/);
});
