/** The key broker's steps against a scripted state and clock, with real TDX appraisal. */
import { createHash, generateKeyPairSync } from 'node:crypto';
import { expect, it } from 'vitest';
import { hardwareOf, type Evidence, type ReferenceValues } from '@witan/attestation';
import { GpuVendor, SIMULATED_GPU_VALUES } from '@witan/attestation/testing';
import { clusterId, fromUtf8, inKeyOrder, Secret, toBase64, toHex, utf8 } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import { configIdOf } from '@witan/tee-sim';
import { attest, challenge, release, TICKET_MS } from '../src/key-broker/broker.ts';
import { BrokerCertificate } from '../src/key-broker/certificate.ts';
import { parseAttest, parseAuth } from '../src/key-broker/messages.ts';
import type { ServiceContext } from '../src/services/context.ts';
import {
  digestOf,
  initdataWith,
  manifestWith,
  rulesOf,
  selfOf,
  tdx,
  tdxValues,
  useHardware,
} from './support/rules.ts';

useHardware();

const NAME = 'default/registry/login';
const SESSION_INVALID = { code: 'KEY_BROKER_SESSION_INVALID' };
const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const KEY = { ...publicKey.export({ format: 'jwk' }), alg: 'ECDH-ES+A256KW' };

/** A replica whose manifest grants `NAME` to these workloads, which all match one guest. */
const brokerOf = (...names: readonly string[]) => brokerWith(names);

/** @param gpus the vendor of a GPU that the workloads need */
async function brokerWith(names: readonly string[], gpus?: GpuVendor) {
  const initdata = initdataWith();
  const guest = tdx(initdata);
  const values = [{ ...tdxValues(), mrConfigId: toHex(configIdOf(digestOf(initdata))) }];
  const plain = manifestWith(values, Object.fromEntries(names.map((n) => [n, values])));
  const withGpus = (one: ReferenceValues): ReferenceValues => ({
    ...hardwareOf(one),
    developmentRoots: [...(hardwareOf(one).developmentRoots ?? []), gpus?.rootFingerprint ?? ''],
    gpus: { count: 1, ...SIMULATED_GPU_VALUES },
  });
  const workloads = new Map(
    [...plain.workloads].map(([name, entry]) => {
      const referenceValues = gpus ? entry.referenceValues.map(withGpus) : entry.referenceValues;
      const application = name.startsWith('copy') ? 'blog' : undefined;
      return [name, { ...entry, application, referenceValues, brokerSecrets: [NAME] }];
    }),
  );
  const manifest: ValidatedManifest = { ...plain, workloads, keyBroker: { dnsName: 'a.svc' } };
  const rules = rulesOf(await selfOf(guest, initdata), initdata, manifest);
  const machine = {
    manifest,
    epoch: 1,
    head: '1'.repeat(64),
    rotations: { count: 0, seeds: { number: 1 } },
    secrets: { get: () => ({ version: 1, value: utf8('value') }) },
  };
  const host = { nowMs: Date.now(), onRead: (): unknown => undefined };
  const cluster = {
    clusterId: clusterId('c'.repeat(64)),
    seeds: { of: () => new Secret(new Uint8Array(32).fill(1)) },
    state: { machine },
    engine: { readBarrier: () => Promise.resolve(host.onRead()) },
  };
  // Guests send no collateral, so the replica fetches it.
  const { endorsements } = await guest.collect(new Uint8Array(64));
  const context = {
    clock: { now: () => host.nowMs },
    replica: { cluster },
    signing: { confirmed: () => undefined },
    rules: {
      complete: (evidence: Evidence) => Promise.resolve({ ...evidence, endorsements }),
      appraiseWorkload: rules.appraiseWorkload.bind(rules),
      gpus: rules.gpus,
    },
  } as unknown as ServiceContext;
  /** @param meanwhile runs while the attest request's body arrives */
  const begin = async (
    devicesFor = (_nonce: Uint8Array): string => 'gpu',
  ): Promise<(meanwhile?: () => unknown) => Promise<string>> => {
    const { nonce, ticket } = await challenge(context, utf8('{"version":"0.4.0","tee":"tdx"}'));
    const data = { nonce, 'tee-pubkey': KEY };
    const forDevices = createHash('sha384').update(JSON.stringify(data, inKeyOrder)).digest();
    const devices = devicesFor(forDevices.subarray(0, 32));
    const bound = JSON.stringify({ ...data, 'additional-evidence': devices }, inKeyOrder);
    const digest = createHash('sha384').update(bound).digest();
    const evidence = await guest.collect(Uint8Array.of(...digest, ...new Uint8Array(16)));
    const quote = evidence.kind === 'tdx' ? toBase64(evidence.quote) : '';
    const all = { primary_evidence: { quote }, additional_evidence: devices };
    const body = utf8(JSON.stringify({ 'runtime-data': data, 'tee-evidence': all }));
    return (meanwhile) =>
      attest(context, ticket, () => Promise.resolve(meanwhile?.()).then(() => body));
  };
  const get = (token: string) => release(context, token, NAME);
  return { machine, cluster, host, context, begin, get };
}

type Broker = Awaited<ReturnType<typeof brokerOf>>;

const CHANGES: readonly (readonly [string, (broker: Broker) => unknown])[] = [
  ['a manifest update', ({ machine }) => (machine.head = '2'.repeat(64))],
  ['a recovery', ({ machine }) => (machine.epoch = 2)],
  ['a rotation step', ({ machine }) => (machine.rotations.count += 1)],
];

it.each<(typeof CHANGES)[number]>([
  ...CHANGES,
  ['five minutes', ({ host }) => (host.nowMs += TICKET_MS)],
  ['a move to another cluster', ({ cluster }) => (cluster.clusterId = clusterId('d'.repeat(64)))],
])('ends nonces and tokens after %s, as a quorum reveals it (I5, I9)', async (_name, change) => {
  const broker = await brokerOf('web');
  const finish = await broker.begin();
  const token = await finish();
  expect(await broker.get(token)).toMatchObject({ workload: 'web', version: 1 });
  broker.host.onRead = () => change(broker);
  await expect(broker.get(token)).rejects.toMatchObject(SESSION_INVALID);
  await expect(finish()).rejects.toMatchObject(SESSION_INVALID);
});

it.each(CHANGES)('issues no token if %s overtakes the request', async (_name, change) => {
  const broker = await brokerOf('web');
  const finish = await broker.begin();
  await expect(finish(() => change(broker))).rejects.toMatchObject(SESSION_INVALID);
});

it('refuses evidence that matches two workloads with grants', async () => {
  const finish = await (await brokerOf('web', 'twin')).begin();
  await expect(finish()).rejects.toMatchObject({
    code: 'KEY_BROKER_EVIDENCE_REFUSED',
    cause: { message: 'it matches both web and twin' },
  });
});

it('serves a guest whose digest another application has copied', async () => {
  for (const copies of [['copy'], ['copy-a', 'copy-b']]) {
    const broker = await brokerOf(...copies, 'web');
    const finish = await broker.begin();
    expect(await broker.get(await finish())).toMatchObject({ version: 1 });
  }
});

it('refuses malformed evidence like any other (I10)', async () => {
  const { context } = await brokerOf('web');
  const { nonce, ticket } = await challenge(context, utf8('{"version":"0.4.0","tee":"tdx"}'));
  const evidence = { primary_evidence: { quote: 'AAAA' }, additional_evidence: '' };
  const body = { 'runtime-data': { nonce, 'tee-pubkey': KEY }, 'tee-evidence': evidence };
  const asked = attest(context, ticket, () => Promise.resolve(utf8(JSON.stringify(body))));
  await expect(asked).rejects.toMatchObject({
    code: 'KEY_BROKER_EVIDENCE_REFUSED',
    cause: { message: expect.stringContaining('TDX_QUOTE_MALFORMED') as unknown },
  });
});

it('refuses an RSA key with an even modulus, to which nothing can be encrypted (I10)', () => {
  const parse = (lastByte: number) => () => {
    const n = Buffer.alloc(256, 0xff).fill(lastByte, 255).toString('base64url');
    const key = { kty: 'RSA', alg: 'RSA-OAEP-256', n, e: 'AQAB' };
    const evidence = { primary_evidence: { quote: 'AAAA' }, additional_evidence: '' };
    const body = { 'runtime-data': { nonce: 'a', 'tee-pubkey': key }, 'tee-evidence': evidence };
    return parseAttest(utf8(JSON.stringify(body)), 'tdx').key.kty;
  };
  expect(parse(0xfd)()).toBe('RSA');
  expect(parse(0xfe)).toThrow(expect.objectContaining({ code: 'KEY_BROKER_REQUEST_INVALID' }));
});

it.each([
  ['nested lists', '['.repeat(1024) + ']'.repeat(1024)],
  ['objects', `[${'{},'.repeat(1024)}0]`],
  ['members', `{${'"a":0,'.repeat(1024)}"a":0}`],
  ['values', `[${'0,'.repeat(65_536)}0]`],
])('refuses too many %s, which would stall a replica in the parser (I10)', (_name, json) => {
  const parse = (more: string): string =>
    parseAuth(utf8(`{"version":"0.4.0","tee":"tdx","path":"\\\\","more":${more}}`));
  expect(() => parse(json)).toThrow(
    expect.objectContaining({ code: 'KEY_BROKER_REQUEST_INVALID' }),
  );
  expect(parse(JSON.stringify(`"${json}`))).toBe('tdx');
});

it('is disabled unless the manifest enables it', async () => {
  const { machine, begin } = await brokerOf('web');
  machine.manifest = { ...machine.manifest, keyBroker: undefined };
  await expect(begin()).rejects.toMatchObject({ code: 'KEY_BROKER_DISABLED' });
});

it.each([
  ['has not joined yet', { isMember: (): boolean => false }],
  ["lacks the root's seed", { isMember: (): boolean => true, seeds: { of: () => undefined } }],
])('offers no certificate while a replica %s (I10)', async (_name, state) => {
  const { cluster, machine } = await brokerOf('web');
  const rotations = { root: { active: 0 }, seedOfRoot: () => 1 };
  Object.assign(machine, { rootCertificate: new Uint8Array(1), rotations });
  const given = { ...cluster, ...state } as never;
  expect(new BrokerCertificate().contextFor(given, 'a.svc')).toBeUndefined();
});

it('opens a session for a workload with GPUs only if they answer its nonce', async () => {
  const vendor = new GpuVendor();
  const broker = await brokerWith(['llm'], vendor);
  const answering = async (devicesFor: (nonce: Uint8Array) => Uint8Array) =>
    (await broker.begin((nonce) => fromUtf8(devicesFor(nonce))))();
  await broker.get(await answering((nonce) => vendor.evidence(nonce, 1)));
  const refused = { code: 'KEY_BROKER_EVIDENCE_REFUSED' };
  await expect(answering((nonce) => vendor.evidence(nonce, 0))).rejects.toMatchObject(refused);
  const other = vendor.evidence(new Uint8Array(32), 1);
  await expect(answering(() => other)).rejects.toMatchObject(refused);
});
