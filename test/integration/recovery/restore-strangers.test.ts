/** Restores while callers without an owner's key upload backups too. Two owners are needed. */
import assert from 'node:assert/strict';
import { generateKeyPairSync, hash, randomBytes, createPrivateKey, sign } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { beforeAll, expect, it, vi } from 'vitest';
import type * as Cli from '@witan/cli';
import type { Client } from '@witan/client';
import { clusterId, toHex, type ClusterId, type Secret } from '@witan/core';
import { clientOf, waitUntilServing } from '@witan/devcluster';
import {
  dealShares,
  encodeShare,
  nodeCrypto,
  openShare,
  seedFromBytes,
  spkiFingerprint,
  spkiOf,
} from '@witan/keys';
import {
  backupIdOf,
  backupPrefix,
  changesAfter,
  decodeRecoveryHeaderUnverified,
  encodeRecoveryHeader,
  readBackup,
} from '@witan/manifest';
import { PROGRAMS } from '@witan/tee-sim';
import { skipUnless } from '@witan/testkit/needs';
import { useDeployment } from '../../support/deployment.ts';
import { recoverySteps } from '../../support/recovery.ts';
import { hasCommit, unpackRelease } from '../../support/release.ts';

const RELEASE = '0da65d28';
const withRelease = skipUnless(
  process.env['WITAN_LONG_TESTS'] === '1' && (await hasCommit(RELEASE)),
  'needs WITAN_LONG_TESTS=1 and the release commit',
);
const NOT_EMPTY = { fields: { remoteCode: 'REPLICA_NOT_EMPTY' } };
const NOT_SIGNED = { fields: { remoteCode: 'BACKUP_NOT_SIGNED' } };

interface Manifest {
  readonly coordinators: readonly object[];
  readonly owners: readonly { readonly name: string; readonly publicKey: string }[];
}

const test = useDeployment({ recoveryOwners: { bob: 'p384', carol: 'p256' } });
const { path, key, witan, phase } = recoverySteps(test);
const read = (file: string): Manifest => JSON.parse(readFileSync(file, 'utf8')) as Manifest;
const file = (name: string): Buffer => readFileSync(path(`${name}.backup`));
const newest = () => readBackup(file('newest'), nodeCrypto);
const newestId = (): string => toHex(backupIdOf(newest().header, nodeCrypto));

beforeAll(async () => {
  const { layout } = test.current.cluster;
  assert.equal((await witan('config', 'backup', 'save', path('older.backup'))).code, 0);
  // The same Coordinators, as after install --owner. Only Alice has approved the first manifest.
  const manifest = read(test.current.manifestFile);
  const entries = ['alice', 'alice+carol'].map((names) => {
    const owners = manifest.owners.filter(({ name }) => names.includes(name));
    const firstOwners = { keys: owners.map((one) => one.publicKey), threshold: 1 };
    const owned = JSON.stringify({ ...read(layout.initdata), firstOwners });
    writeFileSync(path(`${names}.initdata`), owned);
    return { ...manifest.coordinators[0], hostData: hash('sha256', owned) };
  });
  const coordinators = [...manifest.coordinators, ...entries];
  for (const one of [test.current.manifestFile, layout.referenceValues])
    writeFileSync(one, JSON.stringify({ ...read(one), coordinators }));
  await test.current.set(test.current.manifestFile);
  // As the CronJob does: a first contact, with nothing but the manifest's Coordinators.
  writeFileSync(path('values.json'), JSON.stringify({ coordinators }));
  const job = ['--keep=16', `--reference-values=${path('values.json')}`];
  const saved = await witan('job', 'backup', 'save', path('newest.backup'), ...job);
  assert.equal(saved.code, 0, saved.stderr);
  assert.doesNotMatch(saved.stderr, /still ask for a backup/);
});

async function reinstall(isOwned: boolean, names = 'alice', allowed = ''): Promise<void> {
  const { cluster } = test.current;
  const program = PROGRAMS.find(({ name }) => name === 'coordinator') ?? assert.fail();
  const initdataFile = isOwned ? path(`${names}.initdata`) : cluster.layout.initdata;
  const slots = cluster.slots.map(({ slot }) => slot);
  for (const slot of slots) await cluster.killSlot(slot);
  for (const slot of slots) {
    rmSync(cluster.layout.data(slot), { recursive: true });
    const env = { WITAN_RESTORE_BACKUP: allowed };
    await cluster.startSlot(slot, { version: { program, initdataFile }, env });
  }
  await phase('founded');
}

async function withClient<Value>(
  use: (client: Client) => Promise<Value>,
  only?: number,
): Promise<Value> {
  const { cluster } = test.current;
  const endpoints = cluster.endpoints.filter((_, at) => (only ?? at) === at);
  const client = await clientOf(cluster, endpoints);
  return await use(client).finally(() => client.close());
}

const upload = (...args: Parameters<Client['restoreBackup']>): Promise<void> =>
  withClient((client) => client.restoreBackup(...args));

/** Submits a share for the newest backup. */
function submit(share: Secret, toAllEndpoints: boolean, only?: number): Promise<unknown> {
  const { floor } = newest().header;
  const acceptMissing = [changesAfter({ ...floor, index: floor.commitIndex })];
  const submission = { share, floor: undefined, acceptMissing, toAllEndpoints };
  return withClient((client) => client.submitShare(submission), only);
}

async function shareOf(name: string): Promise<Secret> {
  const own = createPrivateKey(readFileSync(key(name)[1] ?? ''));
  const { shares } = decodeRecoveryHeaderUnverified(newest().header.recoveryHeader);
  const found = shares.find(({ owner }) => owner === spkiFingerprint(spkiOf(own)));
  return encodeShare(await openShare(found?.jwe ?? '', own));
}

/** The newest backup with a stranger's own shares and signature. */
async function forge(cluster: ClusterId) {
  const { header, state } = newest();
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const historyPublicKey = spkiOf(privateKey);
  const set = { clusterId: cluster, resharing: 1, threshold: 1, owners: [historyPublicKey] };
  const dealt = await dealShares({ ...set, seed: seedFromBytes(randomBytes(32)) });
  const recoveryHeader = encodeRecoveryHeader(dealt);
  const floor = { ...header.floor, clusterId: cluster };
  const prefix = backupPrefix({ ...header, floor, historyPublicKey, recoveryHeader }, (bytes) =>
    sign('sha256', bytes, { key: privateKey, dsaEncoding: 'ieee-p1363' }),
  );
  const bytes = Buffer.concat([prefix, state]);
  const backupId = backupIdOf(readBackup(bytes, nodeCrypto).header, nodeCrypto);
  return { bytes, proof: { backupId } };
}

function restoreAs(name: string): readonly string[] {
  const trust = ['--manifest', test.current.manifestFile, '--no-floor'];
  return ['backup', 'restore', path('newest.backup'), '--accept-loss', ...trust, ...key(name)];
}

it('is not bound by a forged backup, with first owners (I12)', async () => {
  await reinstall(true, 'alice+carol');
  const forged = await forge(newest().header.floor.clusterId);
  await expect(upload(forged.bytes, forged.proof)).rejects.toMatchObject(NOT_SIGNED);
  await expect(upload(file('older'))).rejects.toMatchObject(NOT_SIGNED);
  const early = await witan('bob', ...restoreAs('bob'), '--wait=0');
  for (const text of ['BACKUP_NOT_SIGNED', newestId()]) expect(early.stderr).toContain(text);
  await phase('founded');
  expect((await witan('carol', ...restoreAs('carol'), '--wait=0')).code).toBe(6);
  await expect(upload(forged.bytes, forged.proof)).rejects.toMatchObject(NOT_EMPTY);
  const { stdout, stderr } = await witan('bob', ...restoreAs('bob'), '--json');
  expect(JSON.parse(stdout), stderr).toMatchObject({ epoch: 2, generation: 2 });
});

it('is restored without a first owner’s key, if the host allows it', async () => {
  const token = randomBytes(16).toString('hex');
  await reinstall(true, 'alice', `${newestId()}:${token}`);
  const first = [...restoreAs('bob'), '--wait=0', '--upload-token'];
  expect((await witan('later', ...first, 'wrong')).stderr).toContain('the token in WITAN_RESTORE');
  expect((await witan('later', ...first, token)).code).toBe(6);
  const { stdout, stderr } = await witan('later', ...restoreAs('carol'), '--json');
  expect(JSON.parse(stdout), stderr).toMatchObject({ epoch: 2, generation: 2 });
});

it('is restored without a proof, by shares that go to single replicas', async () => {
  await reinstall(false);
  await upload((await forge(clusterId('ab'.repeat(32)))).bytes);
  await upload(file('older'));
  await expect(submit(await shareOf('bob'), true)).rejects.toMatchObject(NOT_EMPTY);
  await upload(file('newest'));
  await submit(await shareOf('bob'), false);
  await phase('sealed');
  await submit(await shareOf('carol'), false);
  await waitUntilServing(test.current.cluster);
});

it('is restored by shares that go to different replicas, with first owners', async () => {
  await reinstall(true, 'alice', newestId());
  await upload(file('newest'));
  await submit(await shareOf('bob'), false, 0);
  await submit(await shareOf('carol'), false, 2);
  const statuses = await waitUntilServing(test.current.cluster);
  expect(statuses.map(({ epoch }) => epoch > 1)).toEqual([true, true, true]);
});

it('is restored by the CLI of 0.3.0 (I14)', { ...withRelease, timeout: 300_000 }, async () => {
  await unpackRelease(RELEASE, path('release'));
  const { run } = (await import(path('release/packages/cli/src/index.ts'))) as typeof Cli;
  for (const isOwned of [false, true]) {
    await reinstall(isOwned);
    const output = vi.fn<(text: string) => void>();
    const endpoints = test.current.cluster.endpoints.join();
    const place = ['--endpoint', endpoints, '--config-dir', path(`released-${isOwned}`)];
    const restore = (name: string) =>
      run({ argv: [...restoreAs(name), ...place], env: {}, stdout: output, stderr: output });
    if (isOwned) {
      await restore('bob');
      assert.match(output.mock.calls.join(''), RegExp(`WITAN_RESTORE_BACKUP[^]*${newestId()}`));
      await reinstall(true, 'alice', newestId());
    } else await upload((await forge(clusterId('ab'.repeat(32)))).bytes);
    const codes = [await restore('bob'), await restore('carol')];
    expect(codes, output.mock.calls.join('')).toEqual([6, 0]);
  }
});
