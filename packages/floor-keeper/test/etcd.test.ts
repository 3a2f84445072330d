/** The keeper against a real etcd. Skipped, visibly, where `etcd` is not installed. */
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { clusterId, unixMillis, utf8 } from '@witan/core';
import {
  certificatePem,
  createFloorKeeperCa,
  createSeed,
  deriveFloorKeeperCaKey,
  issueFloorKeeperClient,
  loadCertificateAuthority,
  privateKeyPemOf,
  randomSerial,
  spkiOf,
} from '@witan/keys';
import {
  etcdKeeper,
  KEY_PREFIX,
  type FloorKeeper,
  type KeeperClientIdentity,
  type KeeperEntry,
} from '@witan/floor-keeper';
import { EtcdCluster, isEtcdInstalled } from '@witan/devcluster/servers';
import { skipUnless } from '@witan/testkit/needs';

const CLUSTER = clusterId('c1'.repeat(32));
const seed = createSeed();
const when = {
  notBefore: unixMillis(Date.now() - 3_600_000),
  notAfter: unixMillis(Date.now() + 3_600_000),
};

/** As a replica makes it: each call has another key, and another certificate of the same CA. */
function identity(rotation = 0): { readonly client: KeeperClientIdentity; readonly ca: string } {
  const caKey = deriveFloorKeeperCaKey(seed, CLUSTER, rotation);
  const common = { ...when, simulated: false };
  const ca = createFloorKeeperCa({
    ...common,
    caKey,
    clusterId: CLUSTER,
    rotation,
    serial: randomSerial(),
  });
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const authority = loadCertificateAuthority(caKey, ca);
  const serial = randomSerial();
  const leaf = issueFloorKeeperClient(authority, CLUSTER, spkiOf(privateKey), {
    ...common,
    serial,
  });
  const client = {
    certificatesPem: certificatePem(leaf),
    privateKeyPem: privateKeyPemOf(privateKey),
  };
  return { client, ca: certificatePem(ca) };
}

const needsEtcd = skipUnless(isEtcdInstalled, 'etcd is not installed');

describe('an etcd cluster as the keeper', needsEtcd, () => {
  let etcd: EtcdCluster;
  let keeper: FloorKeeper;

  beforeAll(async () => {
    etcd = await EtcdCluster.start({ size: 3 });
    await etcd.trust(identity().ca);
    keeper = await etcdKeeper(etcd.settings, identity().client);
  }, 120_000);

  afterAll(async () => {
    keeper.close();
    await etcd.stop();
  });

  it('replaces an entry only while nobody else has written', async () => {
    const empty = await keeper.read(CLUSTER);
    expect(empty).toEqual({ revision: '0', value: undefined });
    const first = await keeper.replace(CLUSTER, empty.revision, utf8('first'));
    expect(first.kind).toBe('kept');
    const late = await keeper.replace(CLUSTER, empty.revision, utf8('late'));
    expect(late).toMatchObject({ kind: 'changed', entry: { value: utf8('first') } });
    const { revision } = await keeper.read(CLUSTER);
    expect(await keeper.replace(CLUSTER, revision, utf8('second'))).toMatchObject({ kind: 'kept' });
    expect((await keeper.read(CLUSTER)).value).toEqual(utf8('second'));
  });

  it('takes its own write for kept when only the answer was lost', async () => {
    const { revision } = await keeper.read(CLUSTER);
    const first = await keeper.replace(CLUSTER, revision, utf8('once'));
    expect(await keeper.replace(CLUSTER, revision, utf8('once'))).toEqual(first);
  });

  it('goes on with two of three members, whichever is gone', async () => {
    for (const index of [0, 1, 2]) {
      await etcd.kill(index);
      const value = utf8(`without ${index}`);
      // Where it led, the others elect another leader first.
      await vi.waitFor(async () => {
        const { revision } = await keeper.read(CLUSTER);
        expect(await keeper.replace(CLUSTER, revision, value)).toMatchObject({ kind: 'kept' });
      }, 30_000);
      etcd.startMember(index);
      await etcd.ready();
    }
  }, 120_000);

  it('says that no quorum answers, and goes on when one does', async () => {
    await Promise.all([etcd.kill(0), etcd.kill(1)]);
    await expect(keeper.read(CLUSTER)).rejects.toMatchObject({ code: 'FLOOR_KEEPER_UNREACHABLE' });
    await etcd.startAll();
    await vi.waitFor(async () => {
      expect((await keeper.read(CLUSTER)).value).toEqual(utf8('without 2'));
    }, 20_000);
  }, 60_000);

  it('is not held up by members that have stopped answering', async () => {
    await Promise.all([0, 1, 2].map((index) => etcd.kill(index, 'SIGSTOP')));
    await expect(keeper.read(CLUSTER)).rejects.toMatchObject({ code: 'FLOOR_KEEPER_UNREACHABLE' });
    await Promise.all([0, 1, 2].map((index) => etcd.kill(index, 'SIGCONT')));
    await vi.waitFor(async () => {
      expect((await keeper.read(CLUSTER)).value).toEqual(utf8('without 2'));
    }, 20_000);
  }, 60_000);

  it('reads and replaces after etcd has compacted its history', async () => {
    const { revision } = await keeper.read(CLUSTER);
    await etcd.ctl('put', 'other', 'newer');
    await etcd.ctl('compact', String(Number(revision) + 1));
    expect((await keeper.read(CLUSTER)).revision).toBe(revision);
    const value = utf8('without 2');
    expect(await keeper.replace(CLUSTER, revision, value)).toMatchObject({ kind: 'kept' });
  });

  it('shows what a backup held once that is restored', async () => {
    const backup = await etcd.backup();
    const { revision } = await keeper.read(CLUSTER);
    const later = await keeper.replace(CLUSTER, revision, utf8('later'));
    expect(later.kind).toBe('kept');
    await etcd.restore(backup);
    await vi.waitFor(async () => {
      expect(await keeper.read(CLUSTER)).toEqual({ revision, value: utf8('without 2') });
    }, 20_000);
    // A writer that knows the later revision finds out that it is gone.
    const known = later.kind === 'kept' ? later.revision : '';
    expect(await keeper.replace(CLUSTER, known, utf8('next'))).toMatchObject({ kind: 'changed' });
  }, 60_000);

  it('tells a watcher of each entry, of what is there at the start first', async () => {
    const seen: KeeperEntry[] = [];
    const stop = new AbortController();
    const watching = keeper.watch(CLUSTER, (entry) => seen.push(entry), stop.signal);
    await vi.waitFor(() => {
      expect(seen.map(({ value }) => value)).toEqual([utf8('without 2')]);
    }, 10_000);
    const { revision } = await keeper.read(CLUSTER);
    await keeper.replace(CLUSTER, revision, utf8('next'));
    await vi.waitFor(() => {
      expect(seen.at(-1)?.value).toEqual(utf8('next'));
    }, 10_000);
    await etcd.ctl('del', '--prefix', KEY_PREFIX);
    await vi.waitFor(() => {
      expect(seen.at(-1)).toEqual({ revision: '0', value: undefined });
    }, 10_000);
    stop.abort();
    await watching;
  }, 60_000);

  it('refuses a value that is no kept mark by its size', async () => {
    await etcd.ctl('put', `${KEY_PREFIX}${CLUSTER}`, 'x'.repeat(2_000));
    const refusal = { code: 'FLOOR_KEEPER_ANSWER_UNUSABLE', fields: { found: 2_000 } };
    await expect(keeper.read(CLUSTER)).rejects.toMatchObject(refusal);
  });

  it('says that etcd refuses a missing or unknown client certificate', async () => {
    for (const client of [undefined, identity(1).client]) {
      const stranger = await etcdKeeper(etcd.settings, client);
      await expect(stranger.read(CLUSTER)).rejects.toMatchObject({
        code: 'FLOOR_KEEPER_REFUSED',
        fields: { reason: expect.stringContaining('witan floor identity') as unknown },
      });
      stranger.close();
    }
  }, 60_000);

  it('tries all of nine members, and then stays with the one that answers', async () => {
    let asked = 0;
    const broken = Array.from({ length: 8 }, () =>
      createServer((socket) => {
        asked += 1;
        socket.destroy();
      }).listen(0, '127.0.0.1'),
    );
    await Promise.all(broken.map((server) => once(server, 'listening')));
    const ports = broken.map((server) => (server.address() as AddressInfo).port);
    const endpoints = [
      ...ports.map((port) => `https://127.0.0.1:${port}`),
      etcd.endpoints[0] ?? '',
    ];
    const patient = await etcdKeeper({ ...etcd.settings, endpoints }, identity().client);
    const other = clusterId('c2'.repeat(32));
    await patient.read(other);
    const before = asked;
    for (let count = 0; count < 20; count += 1) await patient.read(other);
    expect(asked).toBe(before);
    patient.close();
    for (const server of broken) server.close();
  }, 60_000);

  it('talks to no server of another authority', async () => {
    const other = await EtcdCluster.start();
    const { certificateAuthorities } = other;
    await other.stop();
    const misled = await etcdKeeper(
      { ...etcd.settings, certificateAuthorities },
      identity().client,
    );
    await expect(misled.read(CLUSTER)).rejects.toMatchObject({ code: 'FLOOR_KEEPER_UNREACHABLE' });
    misled.close();
  }, 60_000);
});

it(
  "is refused by etcd's access control until its user may use the key",
  { ...needsEtcd, timeout: 60_000 },
  async () => {
    const etcd = await EtcdCluster.start();
    try {
      await etcd.trust(identity().ca);
      // The administrator's certificate has the name of this user.
      for (const user of ['root', 'admin']) await etcd.ctl('user', 'add', user, '--no-password');
      await etcd.ctl('user', 'grant-role', 'admin', 'root');
      await etcd.ctl('user', 'grant-role', 'root', 'root');
      await etcd.ctl('auth', 'enable');
      const keeper = await etcdKeeper(etcd.settings, identity().client);
      await expect(keeper.read(CLUSTER)).rejects.toMatchObject({ code: 'FLOOR_KEEPER_REFUSED' });
      // etcd also cancels a watch, which must then be started again.
      const [seen, stop] = [vi.fn<(entry: KeeperEntry) => void>(), new AbortController()];
      const watching = keeper.watch(CLUSTER, seen, stop.signal);
      const user = `witan-${CLUSTER.slice(0, 16)}`;
      await etcd.ctl('role', 'add', 'floor');
      await etcd.ctl('role', 'grant-permission', 'floor', 'readwrite', `${KEY_PREFIX}${CLUSTER}`);
      await etcd.ctl('user', 'add', user, '--no-password');
      await etcd.ctl('user', 'grant-role', user, 'floor');
      expect(await keeper.replace(CLUSTER, '0', utf8('kept'))).toMatchObject({ kind: 'kept' });
      await expect.poll(() => seen.mock.lastCall?.[0].value).toEqual(utf8('kept'));
      stop.abort();
      await watching;
      keeper.close();
    } finally {
      await etcd.stop();
    }
  },
);

it(
  'says that etcd has no room, and reads all the same',
  { ...needsEtcd, timeout: 120_000 },
  async () => {
    const etcd = await EtcdCluster.start({ quotaBytes: 1_000_000 });
    try {
      await etcd.trust(identity().ca);
      const keeper = await etcdKeeper(etcd.settings, identity().client);
      await keeper.replace(CLUSTER, '0', utf8('kept'));
      const fill = async (): Promise<void> => {
        for (let round = 0; round < 100; round += 1) {
          await etcd.ctl('put', `other/${round}`, 'x'.repeat(100_000));
        }
      };
      await expect(fill()).rejects.toThrow('database space exceeded');
      const { revision, value } = await keeper.read(CLUSTER);
      expect(value).toEqual(utf8('kept'));
      await expect(keeper.replace(CLUSTER, revision, utf8('next'))).rejects.toMatchObject({
        code: 'FLOOR_KEEPER_FULL',
      });
      keeper.close();
    } finally {
      await etcd.stop();
    }
  },
);
