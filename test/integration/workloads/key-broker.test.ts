/**
 * The key broker of three Coordinators, driven by the recorded requests of guest-components' KBS
 * client. Only the nonce, the evidence over it and the tickets are replaced.
 */
import { createHash, createPrivateKey } from 'node:crypto';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { flattenedDecrypt, type FlattenedJWE } from 'jose';
import { beforeAll, describe, expect, it } from 'vitest';
import { inKeyOrder } from '@witan/core';
import { runInitializer } from '@witan/devcluster';
import { useDeployment } from '../../support/deployment.ts';
import {
  deployPrivateImages,
  DOCKER_CONFIG,
  IMAGE_KEY,
  LOGIN,
  type PrivateImages,
} from '../../support/key-broker-deployment.ts';
import {
  attesterOf,
  send,
  type BrokerRequest,
  type BrokerResponse,
  type BrokerTarget,
} from '../../support/key-broker-guest.ts';
import { RECORDINGS, type Recording } from '../../support/key-broker-recording.ts';

const NAME = 'broker.witan.svc';
const P256 = RECORDINGS['ECDH-ES+A256KW-P256'];
const test = useDeployment({ keyBroker: true });
let images: PrivateImages;

beforeAll(async () => {
  images = await deployPrivateImages(test.current, test.directory, `${NAME}:7072`);
});

interface AttestBody {
  'runtime-data': { nonce: string; 'tee-pubkey': object };
  'tee-evidence': { primary_evidence: unknown; additional_evidence: string };
}

const replica = (index: number): BrokerTarget => ({
  address: test.current.cluster.slot(`witan-${index}`).keyBroker ?? '',
  servername: NAME,
  ca: images.ca,
});
const fieldOf = ({ body }: BrokerResponse, name: string): string =>
  (JSON.parse(body) as Record<string, string>)[name] ?? '';
const outcome = (response: BrokerResponse): string =>
  `${response.status} ${fieldOf(response, 'type')}`.trim();
const cookieOf = ({ headers }: BrokerResponse): string =>
  headers['set-cookie']?.[0]?.split(';')[0] ?? '';
const withHeaders = (request: BrokerRequest, headers: object): BrokerRequest => ({
  ...request,
  headers: { ...request.headers, ...headers },
});

function reportDataOf({ 'runtime-data': data, 'tee-evidence': evidence }: AttestBody): Buffer {
  const bound = { ...data, 'additional-evidence': evidence.additional_evidence };
  return createHash('sha384').update(JSON.stringify(bound, inKeyOrder)).digest();
}

/** Gets a nonce from witan-0, and returns the attest request for it. */
async function prepare(recording = P256, workload = 'private'): Promise<BrokerRequest> {
  const challenge = await send(replica(0), recording.auth.request);
  expect(outcome(challenge)).toBe('200');
  const body = JSON.parse(recording.attest.request.body) as AttestBody;
  body['runtime-data'].nonce = fieldOf(challenge, 'nonce');
  const attester = await attesterOf(test.current.cluster, images.initdataFile(workload));
  body['tee-evidence'].primary_evidence = await attester(reportDataOf(body));
  const request = withHeaders(recording.attest.request, { cookie: cookieOf(challenge) });
  return { ...request, body: JSON.stringify(body) };
}

async function tokenOf(recording = P256): Promise<string> {
  const response = await send(replica(1), await prepare(recording));
  expect(outcome(response)).toBe('200');
  return fieldOf(response, 'token');
}

function download(token: string, name = LOGIN, at = 2): Promise<BrokerResponse> {
  const request = withHeaders(P256.resource.request, { authorization: `Bearer ${token}` });
  return send(replica(at), { ...request, path: request.path.replace(LOGIN, name) });
}

/** Decrypts as the client does: it authenticates the header with its keys sorted. */
async function decrypt(body: string, { guestKey }: Recording = P256): Promise<string> {
  const jwe = JSON.parse(body) as FlattenedJWE;
  const header: unknown = JSON.parse(Buffer.from(jwe.protected ?? '', 'base64url').toString());
  const sorted = Buffer.from(JSON.stringify(header, inKeyOrder)).toString('base64url');
  const key = createPrivateKey({ key: guestKey, format: 'jwk' });
  const { plaintext } = await flattenedDecrypt({ ...jwe, protected: sorted }, key);
  return Buffer.from(plaintext).toString();
}

const fetchLogin = async (): Promise<string> => decrypt((await download(await tokenOf())).body);

describe.each(Object.entries(RECORDINGS))('a client with a %s key', (_name, recording) => {
  it('computes report data and decrypts as this test does', async () => {
    const body = JSON.parse(recording.attest.request.body) as AttestBody;
    expect(body['tee-evidence'].primary_evidence).toMatchObject({
      attestation_report: { report_data: [...reportDataOf(body), ...new Uint8Array(16)] },
    });
    expect(await decrypt(recording.resource.response, recording)).toBe(DOCKER_CONFIG);
  });

  it('gets its secret with one request to each of three replicas (I1)', async () => {
    const { body } = await download(await tokenOf(recording));
    expect(await decrypt(body, recording)).toBe(DOCKER_CONFIG);
    const membersOf = (text: string): string[] => Object.keys(JSON.parse(text) as object);
    expect(membersOf(body)).toEqual(membersOf(recording.resource.response));
  });
});

it('accepts the cookie of a client that attests by itself', async () => {
  const cookie = cookieOf(await send(replica(1), await prepare()));
  const { body } = await send(replica(2), { ...P256.resource.request, headers: { cookie } });
  expect(await decrypt(body)).toBe(DOCKER_CONFIG);
});

it('releases only the current value of a granted secret', async () => {
  const token = await tokenOf();
  await images.setSecret('default/registry/other', 'not granted');
  for (const name of ['default/registry/other', 'a/b/c', `${LOGIN}?a=b`, '']) {
    expect(outcome(await download(token, name))).toBe('403 KEY_BROKER_NOT_GRANTED');
  }
  expect(outcome(await download(token, IMAGE_KEY))).toBe('404 KEY_BROKER_SECRET_UNSET');
  await images.setSecret(IMAGE_KEY, 'key');
  expect(await decrypt((await download(token, IMAGE_KEY)).body)).toBe('key');
});

it('refuses evidence of another workload, or for another key or nonce (I1)', async () => {
  const attest = async (request: BrokerRequest): Promise<string> =>
    outcome(await send(replica(1), request));
  const refused = '401 KEY_BROKER_EVIDENCE_REFUSED';
  expect(await attest(await prepare(P256, 'public'))).toBe(refused);
  const [one, other] = [await prepare(), await prepare(RECORDINGS['RSA-OAEP-256'])];
  const changed = (change: Partial<AttestBody['runtime-data']>): string => {
    const body = JSON.parse(one.body) as AttestBody;
    return JSON.stringify({ ...body, 'runtime-data': { ...body['runtime-data'], ...change } });
  };
  const { nonce, 'tee-pubkey': key } = (JSON.parse(other.body) as AttestBody)['runtime-data'];
  expect(await attest({ ...one, body: changed({ 'tee-pubkey': key }) })).toBe(refused);
  expect(await attest({ ...other, body: changed({ nonce }) })).toBe(refused);
  expect(await attest({ ...other, body: one.body })).toBe('401 KEY_BROKER_SESSION_INVALID');
  expect(await attest(one)).toBe('200');
});

it("refuses a missing token, a nonce's cookie, and another cluster's tickets (I12)", async () => {
  const cookie = String((await prepare()).headers.cookie);
  const responses = [
    await download(''),
    await download(cookie.replace('kbs-session-id=', '')),
    await send(replica(0), P256.attest.request),
    await send(replica(0), P256.resource.request),
  ];
  expect(new Set(responses.map(outcome))).toEqual(new Set(['401 KEY_BROKER_SESSION_INVALID']));
});

it('answers malformed and oversized requests with an error (I10)', async () => {
  const [auth, attest] = [P256.auth.request, await prepare()];
  const [invalid, tooLarge] = ['400 KEY_BROKER_REQUEST_INVALID', '413 KEY_BROKER_BODY_TOO_LARGE'];
  const cases: readonly (readonly [BrokerRequest, string, string])[] = [
    [{ ...auth, body: '{' }, invalid, 'JSON'],
    [{ ...auth, body: auth.body.replace('0.4.0', '0.1.0') }, invalid, 'version 0.4'],
    [{ ...auth, body: auth.body.replace('"snp"', '"sample"') }, invalid, 'snp or tdx'],
    [{ ...attest, body: attest.body.replace('P-256', 'P-521') }, invalid, 'on the curve'],
    [{ ...attest, body: attest.body.replace('"chip_id"', '"id"') }, invalid, 'chip_id'],
    [{ ...auth, body: ' '.repeat(4097) }, tooLarge, '4096'],
    [{ ...attest, body: ' '.repeat(4 << 20) }, tooLarge, '1572864'],
    [withHeaders(auth, { 'transfer-encoding': 'chunked' }), tooLarge, 'Content-Length'],
    [{ ...auth, path: P256.resource.request.path }, '404 KEY_BROKER_ROUTE_UNKNOWN', 'GET'],
  ];
  for (const [request, expected, detail] of cases) {
    const response = await send(replica(0), request);
    expect(outcome(response)).toBe(expected);
    expect(fieldOf(response, 'detail')).toContain(detail);
  }
  expect(outcome(await send(replica(0), attest))).toBe('200');
});

it('has a certificate only for the name in the manifest', async () => {
  const other = { ...replica(0), servername: 'orders.shop.svc' };
  await expect(send(other, P256.auth.request)).rejects.toThrow('alert');
});

it("keeps the broker's secrets out of the pod's files", async () => {
  const { cluster } = test.current;
  const output = join(test.directory, 'output');
  const initdata = await readFile(images.initdataFile('private'));
  const { endpoints } = cluster;
  const run = await runInitializer(cluster, { name: 'private', initdata, endpoints, output });
  expect(run.exit.exitCode, run.log).toBe(0);
  const entries = await readdir(output, { recursive: true, withFileTypes: true });
  for (const { parentPath, name } of entries.filter((entry) => entry.isFile())) {
    expect(await readFile(join(parentPath, name), 'latin1')).not.toContain(DOCKER_CONFIG);
  }
});

it('ends sessions at a rotation, and serves guests that measured the previous root', async () => {
  const [token, attest] = [await tokenOf(), await prepare()];
  await images.asOwner('rotate', 'seed', 'prepare');
  expect(outcome(await download(token))).toBe('401 KEY_BROKER_SESSION_INVALID');
  expect(outcome(await send(replica(1), attest))).toBe('401 KEY_BROKER_SESSION_INVALID');
  await expect
    .poll(() => images.asOwner('rotate', 'seed', 'activate').then(Boolean), { timeout: 60_000 })
    .toBe(true);
  expect(await fetchLogin()).toBe(DOCKER_CONFIG);
  for (const ca of ['mesh-ca', 'root']) {
    await images.asOwner('rotate', ca, 'prepare');
    for (const step of ['activate', 'retire']) await images.asOwner('rotate', ca, step, '--force');
  }
  await images.asOwner('rotate', 'seed', 'retire');
  expect(await fetchLogin()).toBe(DOCKER_CONFIG);
});

it('revokes at once, also at a replica that was paused during the update (I5)', async () => {
  const { cluster, witan, options, ownerKeyFile } = test.current;
  const token = await tokenOf();
  const manifest = JSON.parse(await readFile(images.manifestFile, 'utf8')) as {
    workloads: Record<string, unknown>;
  };
  delete manifest.workloads['private'];
  const update = async (document: object): Promise<void> => {
    await writeFile(images.manifestFile, JSON.stringify(document));
    const others = ['--endpoint', cluster.endpoints.slice(0, 2).join(), ...options.slice(2)];
    await witan(['set', '--manifest', images.manifestFile, '--owner-key', ownerKeyFile, ...others]);
  };
  await cluster.signalSlot('witan-2', 'SIGSTOP');
  await update(manifest);
  const late = download(token);
  await cluster.signalSlot('witan-2', 'SIGCONT');
  // A paused leader may first have to find its successor.
  expect(outcome(await late)).toMatch(/^(401 KEY_BROKER_SESSION_INVALID|503 )/);
  expect(outcome(await send(replica(1), await prepare()))).toBe('401 KEY_BROKER_EVIDENCE_REFUSED');
  await update({ ...manifest, keyBroker: undefined });
  const status = (): Promise<string> => send(replica(0), P256.auth.request).then(outcome, String);
  expect(await status()).toMatch(/alert|503 KEY_BROKER_DISABLED/);
});

it('logs releases and refusals, but no value', async () => {
  const { layout, slots } = test.current.cluster;
  const logs = await Promise.all(slots.map(({ slot }) => readFile(layout.log(slot), 'utf8')));
  expect(logs[2]).toContain(`"secret":"${LOGIN}@1"`);
  expect(logs[1]).toContain('the workload has no brokerSecrets');
  expect(logs.join()).not.toContain('dXNlcjpwYXNzd29yZA');
});
