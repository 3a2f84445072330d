/**
 * Encrypted volumes on one cluster of real Coordinator processes. Pods are attested clients in this
 * process, and their disks hold only labels. The tests build on each other.
 */
import { createCipheriv, createHmac, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { cp, open, readFile, rm } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createClient, type Client, type Expectations } from '@witan/client';
import { makeHardware, type Launch } from '@witan/client/testing';
import { refusalOf, VolumePod, type Disk } from '@witan/coordinator/testing';
import { clusterId } from '@witan/core';
import {
  coordinatorValues,
  filesBelow,
  waitForStatuses,
  waitUntilServing,
} from '@witan/devcluster';
import {
  createSeed,
  createVolumeKey,
  dealShares,
  decodeVolumeLabelUnverified,
  deriveVolumeDataKey,
  encodeRecoveryHeader,
  encodeVolumeSlot,
  issueVolumeLabel,
  loadShareOwnerPublicKey,
  spkiOf,
  VOLUME_LAYOUT,
  volumeBlockAt,
  type VolumeLabel,
} from '@witan/keys';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { witanAt, writeManifest, type Answer } from '../../support/owners.ts';
import { openShareOf } from '../../support/shares.ts';

const test = useDeployment({ recoveryOwners: { bob: 'p256' } });
const LONG = skipUnless(
  process.env['WITAN_LONG_TESTS'] === '1',
  'run npm run test:volume-recovery',
);
const hardware = makeHardware();
const FIRST_IMAGE: Launch = { measurement: 'd1'.repeat(48), hostData: '01'.repeat(32) };
const NEXT_IMAGE: Launch = { ...FIRST_IMAGE, hostData: '02'.repeat(32) };
const PLAINTEXT = Buffer.alloc(4096, 'a row of the database ');

const clients: Client[] = [];
/** Every data key and token, as hex. */
const secrets = new Set<string>();
/** Everything that `witan` printed. */
let printed = '';
let launch = FIRST_IMAGE;
/** The volume of ordinal 0, which all tests keep. */
let disk: Disk = { labels: [] };
let dataKey = '';

const path = (...parts: readonly string[]): string => join(test.directory, ...parts);
const ownerFile = (name: string): string => join(dirname(test.current.ownerKeyFile), name);
const keysOf = (flag: string, ...owners: readonly string[]): readonly string[] =>
  owners.flatMap((owner) => [flag, ownerFile(`${owner}.key.pem`)]);
const both = (): readonly string[] => keysOf('--owner-key', 'alice', 'bob');
const copyOf = ({ labels }: Disk): Disk => ({ labels });
const labelOf = ({ labels }: Disk): VolumeLabel =>
  decodeVolumeLabelUnverified(labels.at(-1) ?? new Uint8Array());

class Pod extends VolumePod {
  readonly #client: Client;

  constructor(client: Client, own: Disk, ordinal: number) {
    super(client, own, ordinal);
    this.#client = client;
    secrets.add(Buffer.from(this.token).toString('hex'));
  }

  override async mount(): Promise<string> {
    const key = await super.mount();
    secrets.add(key);
    return key;
  }

  async certificate(change: object = {}): Promise<X509Certificate> {
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const request = { privateKey, ordinal: this.ordinal, volumeToken: this.token, ...change };
    return new X509Certificate((await this.#client.issueCredentials(request)).certificate);
  }
}

/** Each pod uses the next replica, so that followers forward some of the requests. */
async function podWith(own: Disk, ordinal = 0, expected: Expectations = {}): Promise<Pod> {
  const { cluster } = test.current;
  const client = createClient({
    endpoints: [cluster.endpoints[clients.length % 3] ?? ''],
    coordinators: await coordinatorValues(cluster),
    prover: hardware.prover(launch),
    expected,
  });
  clients.push(client);
  return new Pod(client, own, ordinal);
}

const mount = async (own: Disk, ordinal = 0): Promise<string> =>
  await (await podWith(own, ordinal)).mount();

async function witan(...argv: readonly string[]): Promise<Answer> {
  const answer = await witanAt(test, 1, ...argv);
  printed += `${JSON.stringify(answer.json)}${answer.stderr}`;
  return answer;
}

async function succeed(...argv: readonly string[]): Promise<Answer['json']> {
  const { code, json, stderr } = await witan(...argv);
  expect(code, stderr).toBe(0);
  return json;
}

/** Sets a manifest with the workload `db`, in which both owners must approve every change. */
async function setManifest(count: number, signers: readonly string[]): Promise<void> {
  const file = await writeManifest(test, 'volumes', (document) => ({
    ...document,
    owners: (document['owners'] as object[]).map((one) => ({
      ...one,
      roles: ['update', 'recovery'],
    })),
    updateThreshold: 2,
    membershipThreshold: undefined,
    workloads: {
      db: {
        referenceValues: [hardware.referenceValues(launch)],
        dnsNames: ['db.svc'],
        encryptedVolumes: ['data'],
        ordinals: { count, dnsNames: ['db-{ordinal}.db.svc'] },
      },
    },
  }));
  await succeed('set', '--manifest', file, ...signers);
}

async function revoked(...certificates: readonly X509Certificate[]): Promise<readonly boolean[]> {
  const list = JSON.stringify((await succeed('revocations'))['revoked']);
  return certificates.map(({ serialNumber }) => list.includes(serialNumber.toLowerCase()));
}

/** Stops all replicas, and recovers the cluster with both owners' shares. */
async function recover(between: (data: string, slot: string) => Promise<void>, ...flags: string[]) {
  const { cluster, options } = test.current;
  for (const { slot } of cluster.slots) await cluster.killSlot(slot);
  for (const { slot } of cluster.slots) await between(cluster.layout.data(slot), slot);
  await Promise.all(cluster.slots.map(({ slot }) => cluster.startSlot(slot)));
  await waitForStatuses(
    cluster,
    'sealed replicas',
    (all) => all.filter(({ recovery }) => (recovery?.shares.threshold ?? 0) > 0).length === 3,
  );
  const shares = ['alice', 'bob'].flatMap((name) => [
    '--share',
    path('shares', `${name}.share.jwe`),
  ]);
  const keys = keysOf('--key', 'alice', 'bob');
  const ran = await runWitan('recover', ...shares, ...keys, ...flags, ...options);
  expect(ran.code, ran.stderr).toBe(0);
  await waitUntilServing(cluster);
}

/** dm-integrity's journal without entries: every sector ends with the mark of the first pass. */
function emptyJournal(): Buffer {
  const { journalSections, sectionBytes } = VOLUME_LAYOUT;
  const journal = Buffer.alloc(journalSections * sectionBytes, 0xff);
  for (let at = 0; at < journal.length; at += 512) {
    const [section, sector] = [Math.floor(at / sectionBytes), (at % sectionBytes) / 512];
    journal.writeUInt32LE(0x1111_1111 ^ sector, at + 504);
    journal.writeUInt32LE(0x1111_1111 ^ section, at + 508);
  }
  return journal;
}

/** Writes a disk image whose first block is `PLAINTEXT`, encrypted as dm-crypt does it. */
async function writeImage(name: string, label: Uint8Array, key: Buffer): Promise<string> {
  const iv = Buffer.alloc(16, 7);
  const ciphertext = createCipheriv('aes-256-xts', key.subarray(0, 64), iv).update(PLAINTEXT);
  const hmac = createHmac('sha256', key.subarray(64)).update(Buffer.alloc(8));
  const tag = Buffer.concat([hmac.update(iv).update(ciphertext).digest(), iv]);
  const at = volumeBlockAt(0);
  await using file = await open(path(name), 'wx');
  await file.truncate(VOLUME_LAYOUT.diskBytesMin);
  await file.writev([encodeVolumeSlot(label)], 0);
  await file.writev([emptyJournal()], VOLUME_LAYOUT.headBytes);
  await file.writev([ciphertext], at.data);
  await file.writev([tag], at.tag);
  return path(name);
}

beforeAll(() => setManifest(3, keysOf('--owner-key', 'alice')));
afterAll(() => {
  for (const client of clients) client.close();
});

describe('pods', () => {
  it('race to create a volume, and only the later one goes on', async () => {
    const [early, late] = [await podWith({ labels: [] }), await podWith(disk)];
    const abandoned = await early.open();
    expect(await refusalOf(late.certificate())).toBe('VOLUME_NOT_HOLDER');
    dataKey = await late.mount();
    early.disk.labels = [abandoned.label];
    expect(await refusalOf(early.mount())).toBe('VOLUME_DISK_FOREIGN');
    expect(await refusalOf(early.certificate())).toBe('VOLUME_NOT_HOLDER');
    expect(await refusalOf(mount({ labels: [] }))).toBe('VOLUME_DISK_BLANK');
    expect((await late.certificate()).subjectAltName).toMatch(/\/db, DNS:db.svc, DNS:db-0.db.svc$/);
    for (const change of [{ volumeToken: undefined }, { ordinal: undefined }, { ordinal: 1 }]) {
      expect(await refusalOf(late.certificate(change))).toBe('VOLUME_NOT_HOLDER');
    }
    expect(await refusalOf(late.certificate({ ordinal: 3 }))).toBe('ORDINAL_NOT_LISTED');
  });

  it('race to open copies of a disk, and only one keeps its identity (I5)', async () => {
    const holder = await podWith(disk);
    await holder.mount();
    const certificate = await holder.certificate();
    const rivals = [await podWith(copyOf(disk)), await podWith(copyOf(disk))];
    const outcomes = await Promise.all(rivals.map((rival) => refusalOf(rival.mount())));
    const winners = rivals.filter((_, at) => outcomes[at] === 'none');
    const [winner] = winners;
    if (winner === undefined || winners.length > 1) throw new Error(outcomes.join());
    for (const loser of [holder, ...rivals.filter((rival) => rival !== winner)]) {
      expect(await refusalOf(loser.advance())).toBe('VOLUME_NOT_HOLDER');
      expect(await refusalOf(loser.certificate())).toBe('VOLUME_NOT_HOLDER');
      expect(await refusalOf(loser.mount())).toBe('VOLUME_DISK_STALE');
    }
    expect(await revoked(certificate, await winner.certificate())).toEqual([true, false]);
    disk = winner.disk;
  });

  it("are refused with a sibling's disk, an unlisted ordinal or another cluster", async () => {
    expect(await refusalOf(mount(disk, 1))).toBe('VOLUME_DISK_FOREIGN');
    expect(await refusalOf(mount({ labels: [] }, 3))).toBe('VOLUME_NOT_LISTED');
    const pinned = await podWith({ labels: [] }, 1, { clusterId: clusterId('ab'.repeat(32)) });
    await expect(pinned.open()).rejects.toMatchObject({ code: 'CLIENT_OTHER_CLUSTER' });
  });

  it("are refused for invalid requests, and for another workload's volume (I10)", async () => {
    const { ref } = await podWith(disk);
    const client = clients.at(-1);
    const changes = [
      { token: new Uint8Array(31) },
      { volume: 'data/0' },
      { ordinal: 2 ** 31 },
      { labels: [...disk.labels, ...disk.labels] },
      { workload: 'orders' },
    ];
    const calls = [
      ...changes.map((change) => client?.openVolume({ ...ref, labels: [], ...change })),
      client?.advanceVolume({ ...ref, sizeBytes: 2 ** 60 }),
    ];
    const codes = await Promise.all(calls.map((call) => refusalOf(Promise.resolve(call))));
    expect(codes.filter((code) => code !== 'REQUEST_INVALID')).toEqual(['WORKLOAD_NOT_YOURS']);
  });

  it('lose their certificate only when the manifest drops their own ordinal', async () => {
    const pods = [await podWith(disk), await podWith({ labels: [] }, 2)];
    for (const pod of pods) await pod.mount();
    const certificates = await Promise.all(pods.map((pod) => pod.certificate()));
    await setManifest(2, both());
    expect(await revoked(...certificates)).toEqual([false, true]);
    expect((await succeed('volume', 'list'))['volumes']).toMatchObject([
      { name: 'db/data/0', state: 'ready', listed: true, counter: labelOf(disk).counter },
      { name: 'db/data/2', state: 'ready', listed: false },
    ]);
  });
});

describe('owners', () => {
  it('accept a snapshot one by one, and it opens once', async () => {
    const snapshot = copyOf(disk);
    await mount(disk);
    const { id, counter } = labelOf(snapshot);
    await expect(mount(snapshot)).rejects.toMatchObject({
      fields: { remoteCode: 'VOLUME_DISK_STALE', found: `id ${id} counter ${counter}` },
    });
    const accept = ['volume', 'accept', 'db/data/0', '--counter', String(counter)];
    const alone = await witan(...accept, ...keysOf('--owner-key', 'alice'));
    expect(alone.json).toMatchObject({ error: { code: 'CLI_THRESHOLD_NOT_MET' } });
    const proposed = await succeed(...accept, ...keysOf('--owner-key', 'alice'), '--propose');
    expect(proposed).toMatchObject({ inEffect: false, count: 1, needed: 2 });
    expect(await refusalOf(mount(snapshot))).toBe('VOLUME_DISK_STALE');
    const change = `accept db/data/0 id ${id} counter ${counter}`;
    expect((await succeed('approvals'))['changes']).toMatchObject([{ change, missing: ['bob'] }]);
    const proposal = ['--proposal', String(proposed['proposal'])];
    const approved = await succeed('approve', ...proposal, ...keysOf('--key', 'bob'));
    expect(approved).toMatchObject({ inEffect: true, count: 2, change });
    expect(await refusalOf(mount(disk))).toBe('VOLUME_DISK_STALE');
    disk = copyOf(snapshot);
    expect(await mount(disk)).toBe(dataKey);
    expect(await refusalOf(mount(snapshot))).toBe('VOLUME_DISK_STALE');
  });

  it('erase a volume, which never opens again, and reset its name', async () => {
    const erased: Disk = { labels: [] };
    const key = await mount(erased, 1);
    const { id, counter } = labelOf(erased);
    await succeed('volume', 'erase', 'db/data/1', ...both());
    expect(await refusalOf(mount(erased, 1))).toBe('VOLUME_ERASED');
    await succeed('volume', 'reset', 'db/data/1', ...both());
    const label = ['--id', id, '--counter', String(counter)];
    expect(await witan('volume', 'accept', 'db/data/1', ...label, ...both())).toMatchObject({
      code: 3,
      json: { error: { fields: { remoteCode: 'VOLUME_ERASED' } } },
    });
    expect(await mount({ labels: [] }, 1)).not.toBe(key);
    // The manifest no longer lists this one.
    await succeed('volume', 'erase', 'db/data/2', ...both());
  });

  it.each([
    ['CLI_VOLUME_UNKNOWN', ['erase', 'db/date/0']],
    ['CLI_USAGE', ['erase', 'db']],
    ['CLI_USAGE', ['accept', 'db/data/0', '--counter', '0']],
    ['CLI_USAGE', ['accept', 'db/data/2', '--counter', '1']],
  ])('get %s for volume %j', async (code, argv) => {
    const answer = await witan('volume', ...argv, ...both());
    expect(answer).toMatchObject({ code: 2, json: { error: { code } } });
  });

  it('list and change volumes beyond the first page of 1,000', LONG, async () => {
    const names = Array.from({ length: 1010 }, (_, ordinal) => `db/data/${ordinal}`);
    await setManifest(names.length, both());
    const { ref } = await podWith({ labels: [] });
    const client = clients.at(-1);
    // In descending order, so that the list has to be sorted across its pages.
    for (let end = names.length; end > 0; end -= 10) {
      const ordinals = Array.from({ length: 10 }, (_, at) => end - 1 - at);
      const opening = ordinals.map(async (ordinal) => {
        await client?.openVolume({ ...ref, ordinal, labels: [] });
      });
      await Promise.all(opening.map(refusalOf));
    }
    // The second change is signed with a number from the second page.
    for (const action of ['erase', 'reset'])
      await succeed('volume', action, 'db/data/5', ...both());
    const volumes = (await succeed('volume', 'list'))['volumes'] as { name: string }[];
    expect(volumes.map(({ name }) => name)).toEqual(names);
    expect(volumes[5]).toMatchObject({ state: 'reset', changes: 2 });
  });
});

describe('the data', () => {
  it('opens for a new image, and no longer for the old one', async () => {
    const old = await podWith(disk);
    await old.mount();
    launch = NEXT_IMAGE;
    await setManifest(2, both());
    expect(await refusalOf(old.open())).toMatch(/EVIDENCE_REFUSED/);
    expect(await mount(disk)).toBe(dataKey);
  });

  it('opens after the seed was rotated and retired, and gets a new escrow', LONG, async () => {
    const rotate = (...words: readonly string[]) =>
      vi.waitFor(() => succeed('rotate', ...words, ...both()), { timeout: 60_000, interval: 200 });
    const { seedNumber } = labelOf(disk);
    await rotate('seed', 'prepare');
    await rotate('seed', 'activate');
    for (const ca of ['mesh-ca', 'root']) {
      await rotate(ca, 'prepare');
      for (const step of ['activate', 'retire']) await rotate(ca, step, '--force');
    }
    const { seed } = await succeed('rotate', 'status');
    for (const words of (seed as { neededBy: string[] }).neededBy)
      await rotate(...words.split(' '));
    await rotate('seed', 'retire');
    expect(await mount(disk)).toBe(dataKey);
    expect(labelOf(disk).seedNumber).toBe(seedNumber + 1);
  });

  it('opens after a full recovery (I8)', LONG, async () => {
    await succeed('share', 'get', '--all', '--out', path('shares'));
    await recover((data, slot) => cp(data, path('old', slot), { recursive: true }));
    expect(await mount(disk)).toBe(dataKey);
    await succeed('verify');
  });

  it('opens after a recovery from old disks only once owners accept it (I7)', LONG, async () => {
    // The owners' floor is above the old state, so they start again from the manifest.
    await rm(path('config'), { recursive: true });
    await recover(
      async (data, slot) => {
        await rm(data, { recursive: true });
        await cp(path('old', slot), data, { recursive: true });
      },
      '--no-floor',
      '--manifest',
      path('volumes.json'),
    );
    await succeed('verify', '--manifest', path('volumes.json'));
    expect(await refusalOf(mount(disk))).toBe('VOLUME_RECORD_BEHIND');
    const counter = String(labelOf(disk).counter);
    await succeed('volume', 'accept', 'db/data/0', '--counter', counter, ...both());
    expect(await mount(disk)).toBe(dataKey);
  });
});

it('leaves no key or token in a log, on a disk or in the output of witan', LONG, async () => {
  const verified = await runWitan('verify', '--verbose', ...test.current.options);
  expect(verified.stdout).toMatch(/volume +accept db\/data\/0/);
  const files = await filesBelow(join(test.current.cluster.layout.directory, 'slots'));
  const contents = await Promise.all(files.map((file) => readFile(file).catch(() => '')));
  const all = Buffer.concat([...contents, printed, verified.stdout].map((one) => Buffer.from(one)));
  expect([files.length > 6, secrets.size > 20]).toEqual([true, true]);
  for (const hex of secrets) {
    const start = Buffer.from(hex, 'hex').subarray(0, 15);
    const forms = [start, start.toString('hex'), start.toString('base64')];
    expect(forms.filter((form) => all.includes(form))).toEqual([]);
  }
});

describe('witan volume restore, without a cluster', () => {
  let count = 0;
  let image = '';

  async function restore(from: string, ...flags: readonly string[]) {
    count += 1;
    const out = path(`restored-${count}`);
    const files = ['--image', from, '--out', out, '--config-dir', path('config')];
    const { code, stdout, stderr } = await runWitan(
      'volume',
      'restore',
      ...files,
      ...flags,
      '--json',
    );
    await using file = await open(out).catch(() => undefined);
    const block = (await file?.read(Buffer.alloc(4096), 0, 4096, 0))?.buffer;
    return {
      code,
      stderr,
      json: JSON.parse(stdout) as unknown,
      isRestored: block?.equals(PLAINTEXT),
    };
  }

  beforeAll(async () => {
    const { cluster } = test.current;
    await succeed('share', 'get', '--owner', 'bob', '--out', path('own'));
    for (const { slot } of cluster.slots) await cluster.killSlot(slot);
    image = await writeImage('disk.img', labelOf(disk).bytes, Buffer.from(dataKey, 'hex'));
  });

  it('needs a threshold of keys or decrypted shares', async () => {
    expect(await restore(image, ...keysOf('--key', 'alice'))).toMatchObject({
      json: { error: { code: 'KEYS_SHARES_TOO_FEW' } },
      isRestored: undefined,
    });
    const share = ['--share', await openShareOf(test.current, 'bob', path('own'))];
    for (const other of [keysOf('--key', 'bob'), share]) {
      expect(await restore(image, ...keysOf('--key', 'alice'), ...other)).toMatchObject({
        code: 0,
        json: { name: 'db/data/0', verified: true },
        isRestored: true,
      });
    }
  });

  it("refuses an image that somebody made with the owners' public keys (I12)", async () => {
    const [seed, { id, key }] = [createSeed(), createVolumeKey()];
    const volume = { ...labelOf(disk), id };
    const owners = [
      spkiOf(loadShareOwnerPublicKey(await readFile(ownerFile('alice.pub.pem'), 'utf8'))),
    ];
    const header = await dealShares({ ...volume, seed, resharing: 1, threshold: 1, owners });
    const escrow = { seed, seedNumber: 1, recoveryHeader: encodeRecoveryHeader(header) };
    const ownKey = Buffer.from(deriveVolumeDataKey(key, volume).expose());
    const forged = await writeImage('forged.img', issueVolumeLabel(volume, key, escrow), ownKey);
    expect(await restore(forged, ...keysOf('--key', 'alice'))).toMatchObject({
      code: 3,
      json: { error: { code: 'CLI_VOLUME_UNVERIFIED' } },
      isRestored: undefined,
    });
    expect(await restore(forged, ...keysOf('--key', 'alice'), '--unverified')).toMatchObject({
      json: { verified: false },
      isRestored: true,
    });
  });

  it('reports damaged sectors, and an image without a label', async () => {
    const keys = keysOf('--key', 'alice', 'bob');
    await using file = await open(image, 'r+');
    await file.writev([Buffer.alloc(48, 1)], volumeBlockAt(1).tag);
    expect(await restore(image, ...keys)).toMatchObject({
      code: 3,
      stderr: expect.stringContaining('CLI_VOLUME_DAMAGED') as unknown,
      json: { ok: false, unreadableSectors: 1 },
      isRestored: true,
    });
    await file.writev([Buffer.alloc(4096)], 0);
    const { json } = await restore(image, ...keys);
    expect(json).toMatchObject({ error: { code: 'CLI_VOLUME_NO_LABEL' } });
  });
});
