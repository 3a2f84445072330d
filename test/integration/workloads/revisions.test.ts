/** Revisions and their held values with real Coordinators and initializers, and two owners. */
import { hash, randomBytes } from 'node:crypto';
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { parseReferenceValues } from '@witan/attestation';
import type { Client } from '@witan/client';
import { fromUtf8, utf8 } from '@witan/core';
import {
  clientOf,
  runInitializer,
  statusesOf,
  waitForStatuses,
  waitUntilServing,
} from '@witan/devcluster';
import { nodeCrypto as crypto } from '@witan/keys';
import { approvalBytes, parseManifest } from '@witan/manifest';
import {
  applicationsOf,
  attachmentsOf,
  heldValue,
  revisionOf,
  type TestRevision,
} from '@witan/state-machine/testing';
import type { ProgramSpec } from '@witan/tee-sim';
import { skipUnless } from '@witan/testkit/needs';
import { approveWith, ownersOf } from '../../../packages/cli/src/checks/owner-keys.ts';
import type { CommandContext } from '../../../packages/cli/src/context.ts';
import { openSigners } from '../../../packages/cli/src/owner-keys/signer.ts';
import {
  compareValues,
  fetchDocuments,
  readValues,
  type Reader,
} from '../../../packages/cli/src/approvals/read-values.ts';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { hasCommit, releasedProgram } from '../../support/release.ts';

const RELEASE = '0da65d28';
const needsHistory = skipUnless(await hasCommit(RELEASE), 'this clone lacks the release commit');
const test = useDeployment({ recoveryOwners: { bob: 'p384' } });
const MIB = 1024 * 1024;
const LONG = { timeout: 240_000 };
const WAIT = { timeout: 60_000, interval: 100 };
const [OLD = '', NEW = ''] = [0, 1].map(() => randomBytes(12).toString('hex'));
const LARGE = Array.from({ length: 8 }, () => randomBytes(MIB));
const BOTH = ['alice', 'bob'];

let client: Client;
let base: {
  workloads: Record<string, { referenceValues: { measurement: string[] }[] }>;
  owners: { roles: string[] }[];
};
let first: TestRevision;
let second: TestRevision;
let podCount = 0;

const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
const keyOf = (name: string): string =>
  name === 'bob'
    ? join(dirname(test.current.ownerKeyFile), 'bob.key.pem')
    : test.current.ownerKeyFile;
const as = (names: readonly string[], flag = '--owner-key'): string[] =>
  names.flatMap((name) => [flag, keyOf(name)]);
const witan = (...argv: readonly string[]) => runWitan(...argv, ...test.current.options);

async function must(...argv: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await witan(...argv);
  if (code !== 0) throw new Error(`${argv.join(' ')}: ${stdout}${stderr}`);
  return stdout;
}

async function readerOf(...names: readonly string[]): Promise<Reader> {
  const deployment = await client.getDeployment();
  if (deployment.kind !== 'settled') throw new Error('the cluster has a manifest');
  const context = { env: {}, pinned: {} } as CommandContext;
  return { context, client, deployment, signers: await openSigners(context, names.map(keyOf)) };
}

async function signed(applications: object, ...names: readonly string[]) {
  const { deployment, signers } = await readerOf(...names);
  const bytes = utf8(JSON.stringify({ ...base, updateThreshold: 2, applications }));
  const manifest = parseManifest(bytes, { parseReferenceValues, crypto });
  const place = { clusterId: deployment.clusterId, previousTransition: deployment.transitionHash };
  const keys = ownersOf(signers, deployment.manifest, { othersFollow: true });
  const content = approvalBytes({ ...place, manifestDigest: manifest.digest });
  return { ...place, manifest, approvals: await approveWith(keys, content) };
}

async function initdataOf(revision: 0 | 1): Promise<Uint8Array> {
  return Buffer.concat([await test.current.initdata('orders'), utf8('\n'.repeat(revision))]);
}

/** The imported secrets that a new pod of the first or second revision gets. */
async function delivered(
  revision: 0 | 1,
  program: ProgramSpec | string = 'initializer',
): Promise<readonly (string | undefined)[]> {
  const { cluster } = test.current;
  const name = `pod-${(podCount += 1)}`;
  const initdata = await initdataOf(revision);
  const options = { name, initdata, endpoints: cluster.endpoints, output: path(name) };
  const { exit, log } = await runInitializer(cluster, { ...options, program, args: ['--once'] });
  expect(exit.exitCode, log).toBe(0);
  const read = (one: string) => readFile(path(name, 'secrets', one), 'utf8').catch(() => undefined);
  return await Promise.all(['password', 'added'].map(read));
}

async function restartAll(phase: string): Promise<void> {
  const { cluster } = test.current;
  for (const { slot } of cluster.slots) await cluster.killSlot(slot);
  for (const { slot } of cluster.slots) {
    if (phase === 'founded') await rm(path('cluster', 'slots', slot, 'data'), { recursive: true });
    await cluster.startSlot(slot);
  }
  await waitForStatuses(
    cluster,
    phase,
    (all) => all.filter((one) => one.phase === phase).length === 3,
  );
}

async function expectDocuments(): Promise<void> {
  const found = await fetchDocuments(await readerOf('bob'), second.record.documents);
  expect(Buffer.concat([...found.values()]).equals(Buffer.concat(LARGE.slice(4)))).toBe(true);
}

async function expectIntact(): Promise<void> {
  await waitUntilServing(test.current.cluster);
  client.close();
  client = await clientOf(test.current.cluster, undefined, 60_000);
  await expectDocuments();
  expect([await delivered(0), await delivered(1)]).toEqual([
    [OLD, undefined],
    [NEW, ''],
  ]);
}

beforeAll(async () => {
  const { cluster, manifestFile } = test.current;
  base = JSON.parse(await readFile(manifestFile, 'utf8')) as typeof base;
  for (const owner of base.owners) owner.roles = ['update', 'recovery'];
  const [values = { measurement: [] }] = base.workloads['orders']?.referenceValues ?? [];
  const [one, two] = [hash('sha256', await initdataOf(0)), hash('sha256', await initdataOf(1))];
  const orders = {
    referenceValues: [one, two].map((hostData) => ({ ...structuredClone(values), hostData })),
    application: 'shop',
    importedSecrets: ['password', 'added'],
  };
  base.workloads = { orders };
  first = revisionOf('shop', { secrets: { password: [1, OLD] }, pods: { [one]: ['password'] } });
  const large = LARGE.slice(0, 4).map((value, at) => [`large-${at}`, [1, value]] as const);
  second = revisionOf('shop', {
    secrets: { password: [2, NEW], added: [1, ''], ...Object.fromEntries(large) },
    documents: LARGE.slice(4),
    pods: { [two]: ['password', 'added'] },
  });
  // Only followers, so that every request is forwarded.
  const followers = (await statusesOf(cluster)).filter(({ role }) => role !== 'leader');
  client = await clientOf(
    cluster,
    followers.map(({ endpoint }) => endpoint),
    60_000,
  );
});

afterAll(() => client.close());

it('stores the content with the manifest, and refuses a manifest without it', async () => {
  const request = await signed(applicationsOf([first]), 'alice');
  const fields = { remoteCode: 'REVISION_CONTENT_MISSING' };
  await expect(client.setManifest(request)).rejects.toMatchObject({ fields });
  await client.setManifest({ ...request, attachments: attachmentsOf([first]) });
  const { secrets } = await client.listSecrets();
  expect(secrets).toMatchObject([{ name: 'password', version: 1, application: 'shop' }]);
  expect(await must('secret', 'get', 'password', ...as(BOTH))).toBe(OLD);
});

it('gives one of two owners a value only after the other has approved', async () => {
  const get = ['secret', 'get', 'password'];
  const asked = await witan(...get, ...as(['alice']));
  expect([asked.code, asked.stdout]).toEqual([6, '']);
  const [, proposal = ''] = /--proposal ([0-9a-f]{64})/.exec(asked.stderr) ?? [];
  expect((await witan(...get, ...as(['alice']))).stderr).toContain(proposal);
  expect(await must('approvals')).toContain('secret read password');
  const approved = await witan('approve', '--proposal', proposal, ...as(['bob']));
  expect(approved.stderr).toMatch(/read +password, current value\n.*alice can read/);
  expect(JSON.parse(await must(...get, ...as(['alice']), '--json'))).toMatchObject({
    valueBase64: btoa(OLD),
  });
  expect(
    await readValues(await readerOf('bob'), [{ name: 'password' }], { propose: false }),
  ).toBeUndefined();
  expect(await must('audit', 'approvals')).toMatch(/secret read password/);
  expect((await witan('secret', 'get', 'pasword', ...as(BOTH))).stderr).toContain(
    'CLI_SECRET_UNKNOWN',
  );
});

it('keeps a proposal with 8 MiB through the loss of the leader', LONG, async () => {
  const { cluster } = test.current;
  const approve = async (name: string, sent: readonly TestRevision[]) => {
    const {
      approvals: [approval],
      manifest,
      ...place
    } = await signed(applicationsOf([first], [second]), name);
    const action = { kind: 'manifest', manifest, attachments: attachmentsOf(sent) } as const;
    return approval && (await client.approve({ ...place, action, approval })).inEffect;
  };
  expect(await approve('alice', [second])).toBe(false);
  const { slot = '' } = (await statusesOf(cluster)).find(({ role }) => role === 'leader') ?? {};
  await cluster.killSlot(slot);
  await cluster.startSlot(slot);
  await waitUntilServing(cluster);
  await expectDocuments();
  const candidates = [heldValue('password', NEW), { name: 'password', value: utf8(NEW) }];
  expect(await compareValues(await readerOf('alice'), candidates)).toEqual([true, false]);
  expect(await approve('bob', [])).toBe(true);
  await expectIntact();
});

it(
  'serves the initializer of 0.3.0 the values of its revision',
  { ...LONG, ...needsHistory },
  async () => {
    const program = await releasedProgram(RELEASE, path('release'), 'initializer');
    const released = await test.current.cluster.tee.measure(program);
    for (const one of base.workloads['orders']?.referenceValues ?? [])
      one.measurement.push(released);
    await client.setManifest(await signed(applicationsOf([first], [second]), ...BOTH));
    expect(await delivered(1, program)).toEqual([NEW, '']);
    await rm(path('release'), { recursive: true });
  },
);

it('keeps an approved read across updates, but only for the approved value', async () => {
  const read = async (value: string) =>
    (
      await readValues(await readerOf('alice'), [heldValue('password', value)], { propose: false })
    )?.map(fromUtf8);
  expect([await read(OLD), await read(NEW)]).toEqual([[OLD], undefined]);
});

it('reads more values than fit into one message', async () => {
  const refs = LARGE.slice(0, 4).map((value, at) => heldValue(`large-${at}`, value));
  const values = await readValues(await readerOf(...BOTH), refs, { propose: false });
  expect(Buffer.concat(values ?? []).equals(Buffer.concat(LARGE.slice(0, 4)))).toBe(true);
});

it('keeps everything through a seed rotation and a recovery from the journals', LONG, async () => {
  for (const step of ['prepare', 'activate'])
    await vi.waitFor(() => must('rotate', 'seed', step, ...as(BOTH)), WAIT);
  await restartAll('sealed');
  const [cluster = ''] = await readdir(path('config', 'shares'));
  const files = BOTH.flatMap((one) => [
    '--share',
    path('config', 'shares', cluster, `${one}.share.jwe`),
  ]);
  await must('recover', ...files, ...as(BOTH, '--key'));
  await expectIntact();
});

it('keeps everything through a backup, and no value in plaintext', LONG, async () => {
  const backup = path('cluster', 'all.backup');
  await must('backup', 'save', backup);
  const leaking: string[] = [];
  for (const entry of await readdir(path(), { recursive: true, withFileTypes: true })) {
    if (!entry.isFile()) continue;
    const bytes = await readFile(join(entry.parentPath, entry.name)).catch(() => Buffer.of());
    if (bytes.includes(OLD) || bytes.includes(NEW)) leaking.push(entry.name);
  }
  // Only the pods' own files.
  expect(leaking).toEqual(Array.from({ length: podCount }, () => 'password'));
  await restartAll('founded');
  await must('backup', 'restore', backup, '--accept-loss', '--wait', '120', ...as(BOTH, '--key'));
  await expectIntact();
});

it('leaves the values of a removed application, which secret set replaces', async () => {
  await client.setManifest(await signed({}, ...BOTH));
  expect((await fetchDocuments(await readerOf('bob'), [first.digest])).size).toBe(0);
  expect(await must('secret', 'list', '--json')).toContain('"leftOver":true');
  expect(await must('secret', 'get', 'password', ...as(BOTH))).toBe(OLD);
  await writeFile(path('empty'), '');
  const set = ['secret', 'set', 'password', '--from-file', path('empty'), ...as(BOTH)];
  expect((await witan(...set)).stderr).toContain('--allow-empty');
  await must(...set, '--allow-empty');
  expect(await must('secret', 'get', 'password', ...as(BOTH))).toBe('');
});
