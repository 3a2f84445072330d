/**
 * Imported secrets with real Coordinators and initializers: separate approvals, delivery to a
 * running pod, limits, and survival of a seed rotation, a full recovery and a restore.
 */
import { createHash, randomBytes } from 'node:crypto';
import { mkdir, readdir, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { beforeAll, describe, expect, it, vi } from 'vitest';
import { clientOf, runInitializer, waitForStatuses, waitUntilServing } from '@witan/devcluster';
import { sha256Hex } from '@witan/core';
import { IMPORTED_BYTES_MAX } from '@witan/manifest';
import { runWitan, useDeployment } from '../../support/deployment.ts';

const test = useDeployment({ recoveryOwners: { bob: 'p384' } });
const MIB = 1024 * 1024;
const LONG = { timeout: 240_000 };
const WAIT = { timeout: 60_000, interval: 100 };
const VALUES = ['first', 'second'].map((word) => `${word}-${randomBytes(8).toString('hex')}`);
const [FIRST = '', SECOND = ''] = VALUES;
/** With `api-key`, just within the limit of one workload. */
const LARGE = [MIB, MIB, MIB, MIB - 64].map((size) => randomBytes(size));
/** Everything that the commands have printed. */
let printed = '';

const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
const keyOf = (name: string): string => join(dirname(test.current.ownerKeyFile), `${name}.key.pem`);
const as = (...names: readonly string[]): string[] =>
  names.flatMap((name) => [
    '--owner-key',
    name === 'bob' ? keyOf(name) : test.current.ownerKeyFile,
  ]);
const shares = (): string[] => ['--key', test.current.ownerKeyFile, '--key', keyOf('bob')];

async function witan(...argv: readonly string[]): ReturnType<typeof runWitan> {
  const result = await runWitan(...argv, ...test.current.options);
  printed += result.stdout + result.stderr;
  return result;
}

async function must(...argv: readonly string[]): Promise<Record<string, unknown>> {
  const { code, stdout, stderr } = await witan(...argv, '--json');
  if (code !== 0) throw new Error(`${argv.join(' ')}: ${stdout}${stderr}`);
  return JSON.parse(stdout) as Record<string, unknown>;
}

/** Writes a value where the scan for leaks does not look. */
async function from(value: string | Uint8Array): Promise<string[]> {
  const file = path(`value-${randomBytes(4).toString('hex')}`);
  await writeFile(file, value);
  return ['--from-file', file];
}

async function pod(name: string): ReturnType<typeof runInitializer> {
  const { cluster } = test.current;
  const initdata = await test.current.initdata('orders');
  const options = { name, initdata, endpoints: cluster.endpoints, output: path(name) };
  return await runInitializer(cluster, { ...options, args: ['--once'] });
}

async function expectDelivered(name: string): Promise<void> {
  const { exit, log } = await pod(name);
  expect(exit.exitCode, log).toBe(0);
  expect(await readFile(path(name, 'secrets', 'api-key'), 'utf8')).toBe(SECOND);
  for (const [at, value] of LARGE.entries()) {
    expect(value.equals(await readFile(path(name, 'secrets', `large-${at}`)))).toBe(true);
  }
}

async function restartAll(phase: string): Promise<void> {
  const { cluster } = test.current;
  const slots = cluster.slots.map(({ slot }) => slot);
  for (const slot of slots) await cluster.killSlot(slot);
  for (const slot of slots) {
    if (phase === 'founded') await rm(path('cluster', 'slots', slot, 'data'), { recursive: true });
    await cluster.startSlot(slot);
  }
  await waitForStatuses(
    cluster,
    phase,
    (all) => all.filter((one) => one.phase === phase).length === 3,
  );
}

async function serving(): Promise<void> {
  const { cluster } = test.current;
  await waitUntilServing(cluster);
}

beforeAll(async () => {
  const { manifestFile } = test.current;
  const manifest = JSON.parse(await readFile(manifestFile, 'utf8')) as {
    workloads: Record<string, object>;
    owners: { roles: string[] }[];
  };
  for (const owner of manifest.owners) owner.roles = ['update', 'recovery'];
  manifest.workloads['orders'] = {
    ...manifest.workloads['orders'],
    secrets: [{ name: 'password', format: 'text', keep: 0 }],
    importedSecrets: ['api-key', ...LARGE.map((_, at) => `large-${at}`)],
  };
  await writeFile(manifestFile, JSON.stringify({ ...manifest, updateThreshold: 2 }));
  await must('set', '--manifest', manifestFile, ...as('alice'));
});

describe('imported secrets', () => {
  it('keep a pod from starting, without a certificate, until they are set', async () => {
    const { exit, log } = await pod('early');
    expect([exit.exitCode, await readdir(path('early'))]).toEqual([
      3,
      expect.not.arrayContaining(['cert.pem']),
    ]);
    expect(log).toMatch(/SECRET_NOT_SET[^]*witan secret set api-key/);
    expect((await witan('secret', 'list')).stdout).toMatch(/api-key +missing +- +- +orders/);
  });

  it('are approved separately, each owner with their own copy of the value', async () => {
    const salt = ['--salt-file', path('salt')];
    const set = ['secret', 'set', 'api-key', '--propose'];
    const unsalted = await witan(...set, ...(await from(FIRST)), ...as('alice'));
    expect(unsalted.stderr).toContain('--salt-file');
    const { proposal } = await must(...set, ...(await from(FIRST)), ...salt, ...as('alice'));
    expect((await stat(path('salt'))).mode & 0o077).toBe(0);
    expect((await witan('approvals')).stdout).toContain('secret set api-key v1');
    const approve = ['approve', '--proposal', String(proposal), '--key', keyOf('bob'), ...salt];
    for (const argv of [approve, [...set, ...salt, ...as('bob')]]) {
      expect((await witan(...argv, ...(await from(SECOND)))).stderr).toContain(
        'CLI_SECRET_DIFFERS',
      );
    }
    await must('approvals');
    expect(await must(...approve, ...(await from(FIRST)))).toMatchObject({ inEffect: true });
  });

  it('are imported from a Kubernetes Secret in one change', async () => {
    const metadata = { name: 'db', annotations: { 'witan.dev/held': 'true' } };
    const secret = { apiVersion: 'v1', kind: 'Secret', metadata, stringData: { a: FIRST, b: '' } };
    const [, file = ''] = await from(JSON.stringify(secret));
    const values = ['-f', file, '--namespace', 'shop', '--salt-file', path('db.salt')];
    const { proposal } = await must('secret', 'set', ...values, '--propose', ...as('alice'));
    const approve = ['approve', '--proposal', String(proposal), '--key', keyOf('bob')];
    const secrets = ['shop/db/a', 'shop/db/b'].map((name) => ({ name, version: 1 }));
    expect(await must(...approve, ...values)).toMatchObject({ inEffect: true, secrets });
    await must('secret', 'delete', 'shop/db/b', 'shop/db/a', ...as('alice', 'bob'));
  });

  it('are sent only to a verified cluster, and never as an argument (I12)', async () => {
    const { cluster } = test.current;
    const argv = ['secret', 'set', 'api-key', ...(await from(SECOND)), ...as('alice', 'bob')];
    const stranger = ['--endpoint', cluster.endpoints.join(), '--config-dir', path('empty')];
    expect((await runWitan(...argv, ...stranger)).stderr).toContain('run witan verify first');
    for (const words of [[`api-key=${FIRST}`], ['api-key', FIRST]]) {
      expect((await witan('secret', 'set', ...words, ...as('alice', 'bob'))).code).toBe(2);
    }
    const [client, unpinned] = [await clientOf(cluster), await clientOf(cluster)];
    const { mark } = await client.listSecrets();
    const secrets = [{ name: 'big', version: 1 }];
    const request = {
      clusterId: mark.clusterId,
      previousTransition: mark.transitionHash,
      change: { action: 'set', secrets, commitment: sha256Hex('0'.repeat(64)) } as const,
      content: { salt: new Uint8Array(32), values: [new Uint8Array(MIB + 1)] },
      approvals: [],
    };
    await expect(unpinned.changeSecrets(request)).rejects.toMatchObject({
      code: 'CLIENT_NOT_PINNED',
    });
    await client.getDeployment();
    const malformed = { ...request, content: { salt: new Uint8Array(3), values: [] } };
    for (const [bad, remoteCode] of [
      [request, 'SECRET_TOO_LARGE'],
      [malformed, 'REQUEST_INVALID'],
    ] as const) {
      await expect(client.changeSecrets(bad)).rejects.toMatchObject({ fields: { remoteCode } });
    }
    expect((await client.listSecrets()).secrets.map(({ name }) => name)).not.toContain('big');
    for (const one of [client, unpinned]) one.close();
  });

  it('reach a running pod when they are replaced or deleted', LONG, async () => {
    const { cluster } = test.current;
    const set = async (name: string, value: string | Uint8Array): ReturnType<typeof witan> =>
      await witan('secret', 'set', name, ...(await from(value)), ...as('alice', 'bob'));
    for (const [at, value] of LARGE.entries()) await set(`large-${at}`, value);
    expect((await set('large-3', randomBytes(MIB + 1))).stderr).toContain('too large');
    expect((await set('large-3', randomBytes(MIB))).stderr).toContain('OF_WORKLOAD_TOO_LARGE');
    await mkdir(path('running'));
    const log = path('cluster', 'running.log');
    const guest = await cluster.tee.launch({
      tee: 'snp',
      program: 'initializer',
      initdata: await test.current.initdata('orders'),
      chip: 'chip-running',
      args: ['--renew'],
      env: { WITAN_ENDPOINTS: cluster.endpoints.join(), WITAN_OUTPUT: path('running') },
      stdoutPath: log,
      stderrPath: log,
    });
    const read = (name: string): Promise<string | undefined> =>
      readFile(path('running', 'secrets', name), 'utf8').catch(() => undefined);
    await vi.waitFor(async () => expect(await read('password')).toMatch(/^[A-Za-z0-9]{32}$/), WAIT);
    expect(await read('api-key')).toBe(FIRST);
    await must('secret', 'delete', 'api-key', ...as('alice', 'bob'));
    await vi.waitFor(async () => expect(await read('api-key')).toBeUndefined(), WAIT);
    await set('api-key', SECOND);
    await vi.waitFor(async () => expect(await read('api-key')).toBe(SECOND), WAIT);
    await cluster.tee.signal(guest.guestId, 'SIGTERM');
    expect(JSON.stringify(await must('audit', 'secret', 'api-key'))).toContain('"versions":[2]');
  });

  it('survive a seed rotation with retirement, and then a full recovery (I8)', LONG, async () => {
    const rotate = (...words: readonly string[]) =>
      vi.waitFor(() => must('rotate', ...words, ...as('alice', 'bob')), WAIT);
    for (const step of ['prepare', 'activate']) await rotate('seed', step);
    for (const ca of ['mesh-ca', 'root']) {
      await rotate(ca, 'prepare');
      for (const step of ['activate', 'retire']) await rotate(ca, step, '--force');
    }
    const { seed } = await must('rotate', 'status');
    const { neededBy } = seed as { neededBy: string[] };
    expect(neededBy.join()).not.toContain('api-key');
    for (const words of neededBy) await rotate(...words.split(' '));
    await rotate('seed', 'retire');
    await restartAll('sealed');
    const [cluster = ''] = await readdir(path('config', 'shares'));
    const files = ['alice', 'bob'].map((one) =>
      path('config', 'shares', cluster, `${one}.share.jwe`),
    );
    await must('recover', ...files.flatMap((file) => ['--share', file]), ...shares());
    await serving();
    await expectDelivered('recovered');
  });

  it('survive a backup and restore with the table full', LONG, async () => {
    const filler = ['--from-file', (await from(randomBytes(MIB)))[1] ?? '', ...as('alice', 'bob')];
    const room = IMPORTED_BYTES_MAX / MIB - LARGE.length;
    for (let at = 0; at < room; at += 1) await must('secret', 'set', `filler-${at}`, ...filler);
    expect((await witan('secret', 'set', 'over', ...filler)).stderr).toContain('SECRETS_FULL');
    await must('backup', 'save', path('cluster', 'all.backup'));
    await expectNoLeak();
    await restartAll('founded');
    const restore = ['backup', 'restore', path('cluster', 'all.backup'), '--accept-loss'];
    await must(...restore, '--wait', '120', ...shares());
    await serving();
    await expectDelivered('restored');
    await must('verify');
  });
});

/** Searches disks, logs, the backup, the client's files and all output for values and hashes. */
async function expectNoLeak(): Promise<void> {
  for (const argv of [['history'], ['status'], ['secret', 'list'], ['audit', 'approvals']])
    await must(...argv);
  const plain = VALUES.map((value) => Buffer.from(value));
  const hashes = plain.map((value) => createHash('sha256').update(value).digest());
  const needles = [...plain, ...hashes, ...LARGE.map((value) => value.subarray(0, 24))].flatMap(
    (bytes) => [bytes, Buffer.from(bytes.toString('hex')), Buffer.from(bytes.toString('base64'))],
  );
  const leaking = needles.some((needle) => Buffer.from(printed).includes(needle)) ? ['output'] : [];
  await writeFile(path('cluster', 'planted'), hashes[0]?.toString('hex') ?? '');
  for (const top of ['cluster', 'config']) {
    for (const entry of await readdir(path(top), { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const bytes = await readFile(join(entry.parentPath, entry.name)).catch(() => Buffer.of());
      if (needles.some((needle) => bytes.includes(needle))) leaking.push(entry.name);
    }
  }
  expect(leaking).toEqual(['planted']);
}
