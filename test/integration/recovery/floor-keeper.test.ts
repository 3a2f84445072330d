/**
 * A cluster with a sealing provider and a real etcd as its floor keeper, which loses every process
 * again and again: it opens by itself, at its newest state or not at all (I4, I6, I7). Skipped,
 * visibly, where `etcd` is not installed.
 */
import { cp, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import type { ReplicaStatus } from '@witan/client';
import { startTransitServer, type TransitServer } from '@witan/coordinator/testing';
import { fromBase64 } from '@witan/core';
import { allServe, clientOf, freePorts, waitForStatuses, type Deployment } from '@witan/devcluster';
import { KEY_PREFIX } from '@witan/floor-keeper';
import { EtcdCluster, isEtcdInstalled } from '@witan/devcluster/servers';
import { decodeFloorCheckpoint, type FloorCheckpoint } from '@witan/manifest';
import { skipUnless } from '@witan/testkit/needs';
import { until } from '@witan/suite/until';
import { deploy, runWitan } from '../../support/deployment.ts';
import { waitForJournal } from '../../support/recovery.ts';

let directory = '';
let service: TransitServer;
let etcd: EtcdCluster;
let current: Deployment;

beforeAll(async () => {
  if (!isEtcdInstalled) return;
  directory = await mkdtemp(join(tmpdir(), 'witan-floor-'));
  [service, etcd] = await Promise.all([startTransitServer(), EtcdCluster.start()]);
  service.createKey('witan');
  const tokenFile = join(directory, 'token');
  await writeFile(tokenFile, service.token);
  const { address, certificateAuthorities } = service;
  const transit = { provider: 'vault-transit', address, certificateAuthorities, tokenFile };
  current = await deploy(directory, {
    sealing: { ...transit, key: 'witan' },
    floorKeeper: { ...etcd.settings, intervalSeconds: 1 },
  });
}, 180_000);

afterAll(async () => {
  if (!isEtcdInstalled) return;
  await current.cluster.shutdown();
  await Promise.all([service.close(), etcd.stop()]);
  await rm(directory, { recursive: true, force: true });
});

const slots = (): readonly string[] => current.cluster.slots.map(({ slot }) => slot);

function keptIn({ floorKeeper }: ReplicaStatus): FloorCheckpoint | undefined {
  const value = floorKeeper?.keptMark ?? '';
  return value === '' ? undefined : decodeFloorCheckpoint(fromBase64(value)).kept;
}

async function killAll(): Promise<void> {
  await Promise.all(slots().map((slot) => current.cluster.killSlot(slot)));
}

async function startAll(): Promise<void> {
  for (const slot of slots()) await current.cluster.startSlot(slot);
}

/** A recovered replica serves before its journal is written, and the next recovery needs that. */
async function served(epoch: number): Promise<readonly ReplicaStatus[]> {
  const statuses = await waitForStatuses(
    current.cluster,
    `all slots vote in epoch ${epoch}`,
    (all) => allServe(current.cluster, all) && all.every((one) => one.epoch === epoch),
  );
  for (const slot of slots()) await waitForJournal(current.cluster, slot);
  return statuses;
}

/** Waits until every replica is shut for this reason. */
function shutBy(code: string): Promise<readonly ReplicaStatus[]> {
  return waitForStatuses(
    current.cluster,
    `shut by ${code}`,
    (all) =>
      all.length === slots().length &&
      all.every(({ phase }) => phase === 'sealed') &&
      all.some(({ recovery }) => recovery?.obstacle?.code === code),
  );
}

/** Starts the same code for a slot once more, on a copy of its disk. @returns the guest's id */
async function startTwin(slot: string, at: number, endpoints: readonly string[]): Promise<string> {
  const { cluster } = current;
  const log = join(directory, `twin-${slot}.log`);
  const { guestId } = await cluster.launchReplica({
    chip: `chip-twin-${slot}`,
    slot,
    listen: endpoints[at] ?? '',
    peers: slots()
      .map((name, index) => `${name}=${endpoints[index] ?? ''}`)
      .join(),
    data: join(directory, 'apart', slot),
    log,
  });
  return guestId;
}

/** Copies the disks of all slots, or puts the copies back. */
async function copyDisks(to: string, isBack = false): Promise<void> {
  for (const slot of slots()) {
    const [disk, copy] = [current.cluster.layout.data(slot), join(directory, to, slot)];
    const [source, target] = isBack ? [copy, disk] : [disk, copy];
    await rm(target, { recursive: true, force: true });
    const filter = (path: string): boolean => !/lock/i.test(basename(path));
    await cp(source, target, { recursive: true, filter });
  }
}

async function update(seconds: number, deployment = current): Promise<void> {
  const done = await tryUpdate(seconds, deployment);
  expect(done.code, done.stderr).toBe(0);
}

async function tryUpdate(
  seconds: number,
  { manifestFile, options, ownerKeyFile }: Deployment,
): ReturnType<typeof runWitan> {
  const manifest = JSON.parse(await readFile(manifestFile, 'utf8')) as {
    workloads: Record<string, object>;
  };
  const workloads = Object.entries(manifest.workloads).map(([name, workload]) => [
    name,
    { ...workload, certificateLifetimeSeconds: seconds },
  ]);
  await writeFile(
    manifestFile,
    JSON.stringify({ ...manifest, workloads: Object.fromEntries(workloads) as object }),
  );
  const key = ['--owner-key', ownerKeyFile];
  return await runWitan('set', '--manifest', manifestFile, ...key, ...options);
}

const needsEtcd = skipUnless(isEtcdInstalled, 'etcd is not installed');

describe('a floor keeper', needsEtcd, () => {
  it('takes marks once it was told of the cluster, and says before what it lacks', async () => {
    const { options } = current;
    await waitForStatuses(current.cluster, 'the keeper was asked in vain', (all) =>
      all.every(({ floorKeeper }) => (floorKeeper?.failure ?? '') !== ''),
    );
    // On a busy machine, the first request can time out before etcd refuses it.
    await expect
      .poll(async () => (await runWitan('floor', 'get', ...options)).stdout, { timeout: 60_000 })
      .toContain('FLOOR_KEEPER_REFUSED');
    const identity = await runWitan('floor', 'identity', ...options);
    expect(identity.code, identity.stderr).toBe(0);
    await etcd.trust(identity.stdout);
    await waitForStatuses(current.cluster, 'all see the mark', (all) =>
      all.every((status) => keptIn(status)?.mark.generation === status.generation),
    );
    const after = await runWitan('floor', 'get', ...options);
    expect(after.stdout).toMatch(/epoch 1, generation 1, index .*\nSigned by the cluster/);
  });

  it('has each update at once, and shows it to an auditor without any replica', async () => {
    await update(7200);
    const { options } = current;
    const config = options.slice(options.indexOf('--config-dir'));
    const [endpoint = ''] = etcd.endpoints;
    const keeper = ['--keeper', endpoint, '--keeper-ca', etcd.file('trusted.pem')];
    const [cert, key] = [etcd.file('admin.pem'), etcd.file('admin.key')];
    const access = [`--keeper-cert=${cert}`, `--keeper-key=${key}`, '--json'];
    const got = await runWitan('floor', 'get', ...keeper, ...access, ...config);
    expect(got.code, got.stderr).toBe(0);
    expect(JSON.parse(got.stdout)).toMatchObject({ verified: true, kept: { generation: 2 } });
  });

  it('lets the cluster open by itself when all processes are lost at once (I8)', async () => {
    const { manifestFile, options } = current;
    await copyDisks('old');
    await update(3600);
    await killAll();
    await startAll();
    const all = await served(2);
    expect(all.map(({ generation }) => generation)).toEqual([3, 3, 3]);
    const verified = await runWitan('verify', '--manifest', manifestFile, ...options);
    expect(verified.code, verified.stderr).toBe(0);
  });

  it('keeps the cluster shut on disks that were put back, and says why', async () => {
    await killAll();
    await copyDisks('newest');
    await copyDisks('old', true);
    await startAll();
    const shut = await shutBy('BELOW_KEPT_MARK');
    const said = shut.map(({ explanation }) => explanation).join('\n');
    expect(said).toMatch(/disks end at epoch 1, generation 2, .*has seen epoch 2, generation 3/);
    await killAll();
    await copyDisks('newest', true);
    await startAll();
    await served(3);
  });

  it('lets one of two groups go on that the host keeps apart, and ends the other', async () => {
    const { cluster } = current;
    for (const { slot } of cluster.slots) await cluster.signalSlot(slot, 'SIGSTOP');
    await copyDisks('apart');
    const ports = await freePorts(slots().length);
    const endpoints = ports.map((port) => `127.0.0.1:${port}`);
    const twins = await Promise.all(slots().map((slot, at) => startTwin(slot, at, endpoints)));
    const twinClient = await clientOf(cluster, endpoints, 5_000);
    await until('the twins serve', 90_000, async () => {
      const answers = await twinClient.getStatus();
      return answers.every(
        (answer) => answer.kind === 'ok' && keptIn(answer.status)?.mark.epoch === 4,
      );
    });
    twinClient.close();
    const ended = cluster.slots.map(({ guestId }) => cluster.tee.wait(guestId));
    for (const { slot } of cluster.slots) await cluster.signalSlot(slot, 'SIGCONT');
    const exits = await Promise.all(ended);
    expect(exits.map(({ exitCode }) => exitCode)).toEqual([1, 1, 1]);
    const log = await readFile(cluster.layout.log('witan-0'), 'utf8');
    expect(log).toContain('COORDINATOR_SUPERSEDED');

    for (const guestId of twins) await cluster.tee.signal(guestId, 'SIGKILL');
    await Promise.all(twins.map((guestId) => cluster.tee.wait(guestId)));
    await copyDisks('apart', true);
    await startAll();
    await served(5);
  });

  it('opens nothing while the keeper is away, emptied or holds what nobody signed', async () => {
    await killAll();
    await etcd.kill(0);
    await startAll();
    await shutBy('KEEPER_UNREACHABLE');
    await etcd.startAll();
    await served(6);

    await killAll();
    const [key = '', value = ''] = (await etcd.ctl('get', '--prefix', KEY_PREFIX)).split('\n');
    await etcd.ctl('put', key, 'nonsense');
    await startAll();
    await shutBy('KEEPER_MARK_UNKNOWN');
    await etcd.ctl('del', key);
    await shutBy('KEEPER_EMPTY');
    expect(value).not.toBe('');
  });

  it('is overruled by owners, who say so in the history (I7)', async () => {
    const { options, manifestFile, ownerKeyFile } = current;
    // Longer than this test may take: the shares are on the disks, and no answer is waited for.
    const patient = ['--timeout', '3000', '--all', '--out', directory];
    const fetched = await runWitan('share', 'get', ...patient, ...options);
    expect(fetched.code, fetched.stderr).toBe(0);
    const recovered = await runWitan(
      'recover',
      `--share=${join(directory, 'alice.share.jwe')}`,
      `--key=${ownerKeyFile}`,
      '--wait=60',
      '--accept-missing=floor-keeper',
      ...options,
    );
    expect(recovered.code, recovered.stderr).toBe(0);
    await served(7);
    const verified = await runWitan('verify', '--manifest', manifestFile, ...options);
    expect(verified.code, verified.stderr).toBe(0);
    expect(verified.stdout).toContain('floor-keeper');
    await waitForStatuses(current.cluster, 'the mark of the new epoch', (all) =>
      all.every((status) => keptIn(status)?.mark.epoch === 7),
    );
  });

  it('tells owners of each change that the host can still undo (I13)', async () => {
    const floorKeeper = { ...etcd.settings, intervalSeconds: 3600 };
    const own = await deploy(join(directory, 'cut'), { floorKeeper });
    const signed = ['--owner-key', own.ownerKeyFile, ...own.options];
    const again = (): ReturnType<typeof runWitan> =>
      runWitan('set', '--manifest', own.manifestFile, ...signed);
    try {
      const first = await again();
      expect(first.code, first.stderr).toBe(0);
      expect(first.stderr).toContain('the floor keeper has no checkpoint of this cluster yet');
      await etcd.trust((await runWitan('floor', 'identity', ...own.options)).stdout);
      await update(7200, own);
      await etcd.kill(0);
      const changed = await tryUpdate(3600, own);
      expect(changed.stdout).toContain('Generation 3 is active');
      const later = await Promise.all([
        again(),
        runWitan('rotate', 'mesh-ca', 'prepare', ...signed),
      ]);
      for (const { code, stderr } of [changed, ...later]) {
        expect(code, stderr).toBe(7);
        expect(stderr).toMatch(/CLI_NOT_KEPT.*FLOOR_KEEPER_UNREACHABLE/s);
      }
      await etcd.startAll();
      expect((await again()).code).toBe(0);
    } finally {
      await own.cluster.shutdown();
      await etcd.startAll();
    }
  });

  it('holds writes back where the settings say so, and tells that the keeper is away', async () => {
    const waiting = await deploy(join(directory, 'waiting'), {
      floorKeeper: { ...etcd.settings, acknowledge: 'kept' },
      prepare: async ({ endpoints, layout }) => {
        // Anybody can still take this cluster, and with it the key of that authority.
        const config = ['--config-dir', join(directory, 'waiting', 'config')];
        const values = ['--reference-values', layout.referenceValues];
        const endpoint = ['--endpoint', endpoints.join()];
        const early = await runWitan('floor', 'identity', ...values, ...endpoint, ...config);
        expect(early).toMatchObject({ code: 2, stdout: '' });
      },
    });
    await etcd.trust((await runWitan('floor', 'identity', ...waiting.options)).stdout);
    await update(7200, waiting);
    await etcd.kill(0);
    const refused = await tryUpdate(3600, waiting);
    expect(refused.code).not.toBe(0);
    expect(refused.stderr).toContain('REPLICA_NOT_KEPT');
    expect(refused.stderr).toContain('the floor keeper has not stored it yet');
    await etcd.startAll();
    await update(3600, waiting);
    await waiting.cluster.shutdown();
  });
});
