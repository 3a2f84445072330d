/** Restores of a backup that is older than the owners, the keys or the installation. */
import assert from 'node:assert/strict';
import { createHash, X509Certificate } from 'node:crypto';
import { globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { inflateRawSync } from 'node:zlib';
import { beforeAll, expect, it } from 'vitest';
import { waitForStatuses, type DevCluster } from '@witan/devcluster';
import { nodeCrypto } from '@witan/keys';
import { readBackup } from '@witan/manifest';
import { PROGRAMS } from '@witan/tee-sim';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { recoverySteps } from '../../support/recovery.ts';

interface Manifest {
  readonly coordinators: readonly object[];
  readonly owners: readonly { name: string; publicKey: string; roles: readonly string[] }[];
}

const test = useDeployment({ slotCount: 1, recoveryOwners: { bob: 'p256' } });
const { path, key, witan, pod } = recoverySteps(test);
const ownerKey = (name: string): string[] => ['--owner-key', key(name)[1] ?? ''];
const read = (file: string): Manifest => JSON.parse(readFileSync(file, 'utf8')) as Manifest;

function write(name: string, value: object): string {
  writeFileSync(path(name), JSON.stringify(value));
  return path(name);
}

async function must(...argv: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await witan('config', ...argv);
  assert.equal(code, 0, stderr);
  return stdout;
}

function restore(...argv: readonly string[]): ReturnType<typeof witan> {
  const keys = [...key('alice'), ...key('bob')];
  return witan('config', 'backup', 'restore', path('old.backup'), ...keys, ...argv);
}

function phase(name: string): Promise<unknown> {
  return waitForStatuses(test.current.cluster, name, (all) => all[0]?.phase === name);
}

/** Another measured configuration, and its entry for a manifest. */
function configured(change: object) {
  const { layout } = test.current.cluster;
  const program = PROGRAMS.find(({ name }) => name === 'coordinator');
  assert.ok(program !== undefined);
  const initdataFile = write('other.initdata', { ...read(layout.initdata), ...change });
  const hostData = createHash('sha256').update(readFileSync(initdataFile)).digest('hex');
  const entry = { ...read(layout.referenceValues).coordinators[0], hostData };
  return { entry, version: { program, initdataFile } };
}

/** Starts the replica on an empty disk. */
async function reinstall(change?: Parameters<DevCluster['startSlot']>[1]): Promise<void> {
  const { cluster } = test.current;
  await cluster.killSlot('witan-0');
  rmSync(cluster.layout.data('witan-0'), { recursive: true });
  await cluster.startSlot('witan-0', change);
}

/** Rotates whatever derives from a number. @returns the new values */
async function rotateAll(owner: string, name: string): Promise<readonly string[]> {
  const rotate = (...step: readonly string[]) => must('rotate', ...step, ...ownerKey(owner));
  await rotate('secret', 'database');
  await rotate('root', 'prepare');
  const { code } = await pod(name);
  assert.equal(code, 0);
  const roots = readFileSync(path('pod', 'ca.pem'), 'utf8').match(/-+BEGIN[^]+?END[^\n]+/g) ?? [];
  const next = roots.map((pem) => new X509Certificate(pem)).find((one) => / r1/.test(one.subject));
  assert.ok(next !== undefined);
  const root = next.publicKey.export({ type: 'spki', format: 'der' }).toString('hex');
  await must('jwks', '--out', path(name));
  const [file = ''] = globSync(path(name, '**', '*.json'));
  const { keys } = JSON.parse(readFileSync(file, 'utf8')) as { keys: readonly { x: string }[] };
  return [readFileSync(path('pod', 'secrets', 'database'), 'hex'), root, keys[1]?.x ?? ''];
}

let latest = '';
let lost: readonly string[] = [];
let first: readonly string[] = [];

beforeAll(async () => {
  writeFileSync(path('value'), 'imported value');
  await must('secret', 'set', 'api-key', '--from-file', path('value'), ...ownerKey('alice'));
  ({ files: first } = await pod('first'));
  await must('backup', 'save', path('old.backup'));
  lost = await rotateAll('alice', 'lost');
  // Bob replaces Alice.
  const manifest = read(test.current.manifestFile);
  const bob = {
    ...manifest.owners.find(({ name }) => name === 'bob'),
    roles: ['update', 'recovery'],
  };
  latest = write('latest.json', { ...manifest, owners: [bob], recoveryThreshold: 1 });
  await must('set', '--manifest', latest, ...ownerKey('alice'));
});

it('names what comes back, from a description that holds no secret (I13)', async () => {
  const verified = await runWitan(
    'backup',
    'verify',
    path('old.backup'),
    '--config-dir',
    path('config'),
  );
  for (const text of [verified.stdout, (await restore()).stderr]) {
    expect(text).toContain('the imported secrets api-key (version 1)');
    expect(text).toContain('Removed owners that return: alice');
    expect(text).toMatch(/erased[^]*revoked[^]*pods/);
  }
  const { description = new Uint8Array() } = readBackup(
    readFileSync(path('old.backup')),
    nodeCrypto,
  ).header;
  expect(inflateRawSync(description).includes('imported value')).toBe(false);
});

it('is refused before the upload by Coordinators that its manifest does not list', async () => {
  const { entry, version } = configured({ peers: [] });
  await reinstall({ version });
  const other = write('other.json', { ...read(latest), coordinators: [entry] });
  await expect
    .poll(async () => (await restore('--accept-loss', '--manifest', other)).stderr, {
      timeout: 60_000,
    })
    .toMatch(/pods will not follow[^]*CLI_RESTORE_OTHER_INSTALLATION/);
  expect((await restore('--accept-loss')).stderr).toContain('last verified manifest does not list');
});

it('is not opened by an installation for other first owners (I12)', async () => {
  const keys = read(latest).owners.map(({ publicKey }) => publicKey);
  const { entry, version } = configured({ firstOwners: { keys, threshold: 1 } });
  await reinstall({ version });
  const manifest = write('other.json', { ...read(latest), coordinators: [entry] });
  const approved = ['--accept-loss', '--manifest', manifest, ...ownerKey('alice')];
  await expect
    .poll(async () => (await restore(...approved)).stderr, { timeout: 60_000 })
    .toContain('CLI_OTHER_FIRST_OWNERS');
  // On the same disk, which must still be empty.
  await test.current.cluster.killSlot('witan-0');
  await test.current.cluster.startSlot('witan-0');
  await phase('founded');
});

it('takes the approval of the next manifest from the owners of its time (I13)', async () => {
  const approved = (owner: string) =>
    restore('--accept-loss', '--manifest', latest, ...ownerKey(owner));
  expect((await approved('bob')).stderr).toMatch(/CLI_KEY_NOT_AN_OWNER[^]*alice/);
  await phase('founded');
  const { code, stderr } = await approved('alice');
  expect(code, stderr).toBe(0);
  expect(JSON.parse(await must('manifest'))).toEqual(read(latest));
  const share = path(
    'config',
    'shares',
    readBackup(readFileSync(path('old.backup')), nodeCrypto).header.floor.clusterId,
    'bob.share.jwe',
  );
  const late = ['--manifest', test.current.manifestFile, ...ownerKey('bob')];
  const dropped = await witan('config', 'recover', '--share', share, ...key('bob'), ...late);
  expect([dropped.code, dropped.stderr]).toEqual([
    4,
    expect.stringContaining('CLI_MANIFEST_NOT_ACTIVE'),
  ]);
});

it('keeps the values of its time, and repeats none that it lost (I8, I9)', async () => {
  expect((await pod('restored')).files).toEqual(first);
  const again = await rotateAll('bob', 'again');
  expect(again.filter((value) => lost.includes(value))).toEqual([]);
  // Each of these signs with a salted key, which must match its certificate.
  const rotate = (...step: readonly string[]) => must('rotate', ...step, ...ownerKey('bob'));
  await rotate('root', 'activate', '--force');
  await rotate('root', 'retire', '--force');
  await rotate('mesh-ca', 'prepare');
  await rotate('mesh-ca', 'activate', '--force');
  expect((await pod('rotated')).code).toBe(0);
  await must('verify');
});

it('is refused once the root CA has been rotated', async () => {
  const verified = await runWitan(
    'backup',
    'verify',
    path('old.backup'),
    '--config-dir',
    path('config'),
  );
  for (const { code, stderr } of [verified, await restore('--accept-loss')]) {
    expect([code, stderr]).toEqual([3, expect.stringContaining('CLI_BACKUP_ROOT_OUTDATED')]);
  }
});
