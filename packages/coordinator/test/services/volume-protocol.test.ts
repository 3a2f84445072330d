/** The volume protocol on the real state machine and labels, without channels or consensus. */
import { inspect } from 'node:util';
import { toHex } from '@witan/core';
import { createVolumeKey, decodeVolumeLabelUnverified, type VolumeLabel } from '@witan/keys';
import { decodeLeaf, NEWER_STATE_GIVEN_UP } from '@witan/manifest';
import type { CommandResult } from '@witan/state-machine';
import { reopened, reopenedWithout, restored, type State } from '@witan/state-machine/testing';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { VolumeRate } from '../../src/services/workload/volume-rate.ts';
import { tokenDigest } from '../../src/services/workload/volume-steps.ts';
import { VolumeAuthority } from '../../testing/index.ts';
import { refusalOf, SIZE, VolumePod, type Disk } from '../../testing/volume-pod.ts';

const NAME = { workload: 'web', volume: 'data', ordinal: 0 };

const copyOf = ({ labels }: Disk): Disk => ({ labels });
const labelOf = ({ labels }: Disk): VolumeLabel =>
  decodeVolumeLabelUnverified(labels.at(-1) ?? new Uint8Array());
const codeOf = (result: CommandResult): string =>
  result.kind === 'refused' ? result.code : result.kind;

function accept(cluster: VolumeAuthority, disk: Disk): string {
  const { id, counter } = labelOf(disk);
  return codeOf(cluster.change({ ...NAME, action: 'accept', id, counter }));
}

async function mounted() {
  const cluster = new VolumeAuthority();
  const pod = new VolumePod(cluster);
  const dataKey = await pod.mount();
  const open = (disk: Disk, ordinal = 0) => new VolumePod(cluster, disk, ordinal).mount();
  return { cluster, pod, dataKey, open };
}

describe('first use', () => {
  it('gives each attempt a new ID and key, and only the last attempt becomes ready', async () => {
    const cluster = new VolumeAuthority();
    const [one, other] = [new VolumePod(cluster), new VolumePod(cluster)];
    const first = await one.open();
    other.disk.labels = [first.label];
    const second = await other.open();
    expect([first.kind, second.kind]).toEqual(['format', 'format']);
    expect(second.id).not.toBe(first.id);
    expect(second.dataKey.equals(first.dataKey)).toBe(false);
    const ready = ({ id }: { id: string }) =>
      refusalOf(cluster.markVolumeReady({ ...one.ref, id, sizeBytes: SIZE }));
    expect([await ready(first), await ready(second), await ready(second)]).toEqual([
      'VOLUME_CREATION_SUPERSEDED',
      'none',
      'none',
    ]);
    one.disk.labels = [second.label, first.label];
    expect(await one.open()).toMatchObject({ kind: 'opened', found: 0, sizeBytes: SIZE });
  });

  it('gives each ordinal its own key, and the same key to every later pod', async () => {
    const { pod, dataKey, open } = await mounted();
    expect(await open({ labels: [] }, 1)).not.toBe(dataKey);
    expect(await open(pod.disk)).toBe(dataKey);
  });
});

it('refuses every wrong disk without changing the state', async () => {
  const { cluster, pod, open } = await mounted();
  const snapshot = copyOf(pod.disk);
  await pod.advance();
  const sibling = new VolumePod(cluster, undefined, 1);
  await sibling.mount();
  const otherVolume = (await mounted()).pod.disk;
  const edited = (at: number): Disk => {
    const label = labelOf(pod.disk).bytes.map((byte, index) => (index === at ? byte ^ 1 : byte));
    return { labels: [label] };
  };
  const before = toHex(cluster.state.encodeSnapshot().subarray(49));
  const cases: readonly (readonly [string, Disk, number?])[] = [
    ['VOLUME_DISK_BLANK', { labels: [] }],
    ['VOLUME_DISK_STALE', snapshot],
    ['VOLUME_DISK_STALE', { labels: snapshot.labels.slice(0, 1) }],
    ['VOLUME_DISK_FOREIGN', sibling.disk],
    ['VOLUME_DISK_FOREIGN', pod.disk, 1],
    ['VOLUME_DISK_FOREIGN', otherVolume],
    // A byte of the cluster ID, and the last byte of the MAC.
    ['VOLUME_DISK_FOREIGN', edited(30)],
    ['VOLUME_LABEL_INVALID', edited(labelOf(pod.disk).bytes.byteLength - 1)],
    ['VOLUME_LABEL_INVALID', { labels: [new Uint8Array(100)] }],
    ['VOLUME_NOT_LISTED', { labels: [] }, 2],
  ];
  for (const [code, disk, ordinal] of cases)
    expect(await refusalOf(open(disk, ordinal))).toBe(code);
  const unlisted = cluster.openVolume({ ...pod.ref, volume: 'logs', labels: [] });
  expect(await refusalOf(unlisted)).toBe('VOLUME_NOT_LISTED');
  // The first 49 bytes end with the applied index.
  expect(toHex(cluster.state.encodeSnapshot().subarray(49))).toBe(before);
});

it('accepts no label with a flipped bit', async () => {
  const { pod, open } = await mounted();
  const { bytes } = labelOf(pod.disk);
  for (let at = 0; at < bytes.byteLength; at += 1) {
    const label = bytes.map((byte, index) => (index === at ? byte ^ 1 : byte));
    expect(await refusalOf(open({ labels: [label] }))).toMatch(/^VOLUME_/);
  }
});

describe('the holder', () => {
  it('gets a certificate only after it has confirmed all its volumes', async () => {
    const cluster = new VolumeAuthority({ volumes: ['data', 'wal'] });
    const pod = new VolumePod(cluster);
    await pod.mount();
    const wal = { ...pod.ref, volume: 'wal' };
    const { id, label } = await cluster.openVolume({ ...wal, labels: [] });
    await cluster.markVolumeReady({ ...wal, id, sizeBytes: SIZE });
    const { counter } = await cluster.openVolume({ ...wal, labels: [label] });
    expect(codeOf(cluster.issue(pod))).toBe('VOLUME_NOT_HOLDER');
    expect(await refusalOf(cluster.confirmVolume({ ...wal, counter: 0 }))).toBe(
      'VOLUME_COUNTER_UNKNOWN',
    );
    await cluster.confirmVolume({ ...wal, counter });
    const { token } = pod;
    const others = [undefined, { ordinal: 0 }, { ordinal: 1, token }, { ordinal: 2, token }];
    expect([pod, ...others].map((one) => codeOf(cluster.issue(one)))).toEqual([
      'issued',
      'VOLUME_NOT_HOLDER',
      'VOLUME_NOT_HOLDER',
      'VOLUME_NOT_HOLDER',
      'ORDINAL_NOT_LISTED',
    ]);
  });

  it('is displaced by a later pod, and loses its certificates and nothing else (I5)', async () => {
    const { cluster, pod } = await mounted();
    const sibling = new VolumePod(cluster, undefined, 1);
    await sibling.mount();
    for (const one of [pod, sibling, pod]) cluster.issue(one);
    await pod.mount();
    expect(cluster.state.revocationNumber).toBe(0);
    cluster.state = restored(cluster.state);
    const clone = new VolumePod(cluster, copyOf(pod.disk));
    await clone.mount();
    cluster.issue(clone);
    for (const state of [cluster.state, restored(cluster.state)]) {
      const revoked = [...state.issued()].map((one) => state.revocationOf(one) !== undefined);
      expect([revoked, state.revocationNumber]).toEqual([[true, false, true, false], 1]);
    }
    expect(codeOf(cluster.issue(pod))).toBe('VOLUME_NOT_HOLDER');
    expect(await refusalOf(pod.advance())).toBe('VOLUME_NOT_HOLDER');
    expect(await refusalOf(pod.open())).toBe('VOLUME_DISK_STALE');
  });
});

describe('a displaced pod', () => {
  it('cannot confirm, and gets no response to a step that was committed before', async () => {
    const { cluster, pod } = await mounted();
    const tokenSha256 = tokenDigest(pod.token);
    const step = { kind: 'advance', tokenSha256, sizeBytes: SIZE } as const;
    const used = cluster.apply(NAME, step);
    if (used.kind !== 'volume-used') throw new Error(used.kind);
    expect(cluster.grant(NAME, step, used).byteLength).toBeGreaterThan(0);
    const { counter } = await new VolumePod(cluster, pod.disk).open();
    expect(() => cluster.grant(NAME, step, used)).toThrow(
      expect.objectContaining({ code: 'VOLUME_NOT_HOLDER' }),
    );
    const confirming = cluster.confirmVolume({ ...pod.ref, counter });
    expect(await refusalOf(confirming)).toBe('VOLUME_NOT_HOLDER');
  });

  it('no longer blocks a rotation', async () => {
    const { cluster, pod, open } = await mounted();
    cluster.issue(pod);
    const left = (): number => cluster.state.unrenewed.holdersLeft(1000, 0).count;
    expect(left()).toBe(1);
    await open(pod.disk);
    expect(left()).toBe(0);
  });
});

describe('owners', () => {
  it('accept one disk, and not the labels that were pending', async () => {
    const { cluster, pod, open } = await mounted();
    const { label } = await cluster.advanceVolume({ ...pod.ref, sizeBytes: SIZE });
    accept(cluster, pod.disk);
    await new VolumePod(cluster, pod.disk).open();
    expect(await refusalOf(open({ labels: [label] }))).toBe('VOLUME_DISK_STALE');
  });

  it('accept a snapshot once, with its own size, and then no other copy opens', async () => {
    const { cluster, pod, dataKey, open } = await mounted();
    const snapshot = copyOf(pod.disk);
    await pod.advance(2 * SIZE);
    await pod.advance(2 * SIZE);
    expect(accept(cluster, snapshot)).toBe('volume-changed');
    expect(await refusalOf(pod.advance())).toBe('VOLUME_NOT_HOLDER');
    expect(await refusalOf(open(pod.disk))).toBe('VOLUME_DISK_STALE');
    expect(await refusalOf(open({ labels: [] }))).toBe('VOLUME_DISK_BLANK');
    // A pod that crashes before it writes the label does not use up the acceptance.
    expect((await new VolumePod(cluster, snapshot).open()).sizeBytes).toBe(SIZE);
    expect(await refusalOf(open(pod.disk))).toBe('VOLUME_DISK_STALE');
    expect(await open(copyOf(snapshot))).toBe(dataKey);
    expect(await refusalOf(open(snapshot))).toBe('VOLUME_DISK_STALE');
  });

  it('reset a volume to a blank disk only, and can accept the old disk again', async () => {
    const { cluster, pod, dataKey, open } = await mounted();
    const reset = (): string => codeOf(cluster.change({ ...NAME, action: 'reset' }));
    expect([reset(), reset()]).toEqual(['volume-changed', 'VOLUME_UNCHANGED']);
    expect(await refusalOf(open(pod.disk))).toBe('VOLUME_DISK_FOREIGN');
    expect(await open({ labels: [] })).not.toBe(dataKey);
    accept(cluster, pod.disk);
    expect(await open(pod.disk)).toBe(dataKey);
  });

  it('erase a volume and its predecessors for good', async () => {
    const { cluster, pod, open } = await mounted();
    cluster.change({ ...NAME, action: 'reset' });
    const second: Disk = { labels: [] };
    await open(second);
    const key = toHex(cluster.state.volumes.get(NAME).current?.key.expose() ?? new Uint8Array());
    expect(toHex(cluster.state.encodeSnapshot())).toContain(key);
    cluster.change({ ...NAME, action: 'erase' });
    expect(toHex(cluster.state.encodeSnapshot())).not.toContain(key);
    expect(await refusalOf(open({ labels: [] }))).toBe('VOLUME_ERASED');
    for (const isReset of [false, true]) {
      if (isReset) cluster.change({ ...NAME, action: 'reset' });
      for (const disk of [pod.disk, second]) {
        expect([accept(cluster, disk), await refusalOf(open(disk))]).toEqual([
          'VOLUME_ERASED',
          'VOLUME_ERASED',
        ]);
      }
    }
    expect(await refusalOf(open({ labels: [] }))).toBe('none');
  });

  it('keep the key of a volume that the manifest drops and lists again', async () => {
    const { cluster, pod, dataKey, open } = await mounted();
    cluster.setManifest({});
    expect(await refusalOf(pod.advance())).toBe('VOLUME_NOT_LISTED');
    cluster.setManifest({ 'workloads/web/encryptedVolumes': ['data'] });
    expect(await open(pod.disk)).toBe(dataKey);
  });
});

it('keeps an unconfirmed label valid across a full recovery (I8)', async () => {
  const { cluster, pod, dataKey, open } = await mounted();
  const advance = () => cluster.advanceVolume({ ...pod.ref, sizeBytes: SIZE });
  // The cluster stops before the confirmation, and the pod before it writes its next label.
  pod.disk.labels = [(await advance()).label];
  cluster.state = reopened(cluster.state);
  await advance();
  expect(await open(pod.disk)).toBe(dataKey);
});

describe('a recovery in which owners accept a loss (I7, I13)', () => {
  const withLoss = (state: State): State =>
    restored(reopenedWithout(state, [NEWER_STATE_GIVEN_UP]));

  it.each(['unused', 'creating', 'reset'])(
    'formats no disk for a volume that was %s, until owners decide',
    async (how) => {
      const cluster = new VolumeAuthority();
      const unformatted: Disk = { labels: [] };
      if (how === 'creating') unformatted.labels = [(await new VolumePod(cluster).open()).label];
      if (how === 'reset') {
        await new VolumePod(cluster).mount();
        cluster.change({ ...NAME, action: 'reset' });
      }
      const old = restored(cluster.state);
      const pod = new VolumePod(cluster);
      const dataKey = await pod.mount();
      const open = (disk: Disk) => new VolumePod(cluster, disk).mount();
      cluster.state = withLoss(old);
      expect(await refusalOf(open(unformatted))).toBe('VOLUME_STATE_UNKNOWN');
      expect(await refusalOf(open(pod.disk))).toBe('VOLUME_RECORD_BEHIND');
      accept(cluster, pod.disk);
      expect(await open(pod.disk)).toBe(dataKey);
      cluster.state = withLoss(old);
      cluster.change({ ...NAME, action: 'reset' });
      expect(await open(unformatted)).not.toBe(dataKey);
    },
  );

  it('leaves the volumes that it knows alone, as a recovery without loss does all', async () => {
    const { cluster, pod, open } = await mounted();
    const { state } = cluster;
    cluster.state = withLoss(state);
    expect(await refusalOf(pod.advance())).toBe('none');
    cluster.state = reopened(state);
    expect(await refusalOf(open({ labels: [] }, 1))).toBe('none');
  });
});

describe('a recovery that loses state (I7)', () => {
  it.each(['missing', 'behind'])(
    'refuses a disk whose record is %s until accepted',
    async (how) => {
      const cluster = new VolumeAuthority();
      const pod = new VolumePod(cluster);
      if (how === 'behind') await pod.mount();
      const old = restored(cluster.state);
      const dataKey = await pod.mount();
      cluster.state = reopened(old);
      const next = new VolumePod(cluster, pod.disk);
      expect(await refusalOf(next.open())).toBe('VOLUME_RECORD_BEHIND');
      accept(cluster, pod.disk);
      expect(await next.mount()).toBe(dataKey);
    },
  );

  it('never issues a lost counter again, and keeps the size of a running holder', async () => {
    const { cluster, pod, open } = await mounted();
    const old = restored(cluster.state);
    await pod.advance(2 * SIZE);
    const lost = copyOf(pod.disk);
    cluster.state = reopened(old);
    const issued = await cluster.advanceVolume({ ...pod.ref, sizeBytes: 2 * SIZE });
    expect(issued.sizeBytes).toBe(2 * SIZE);
    expect(await refusalOf(open(lost))).toBe('VOLUME_DISK_STALE');
  });

  it('erases the labels that it has lost, too', async () => {
    const { cluster, pod } = await mounted();
    const old = restored(cluster.state);
    await pod.advance();
    cluster.state = reopened(old);
    for (const action of ['erase', 'reset'] as const) cluster.change({ ...NAME, action });
    expect(accept(cluster, pod.disk)).toBe('VOLUME_ERASED');
  });

  it('cannot use an escrow under a seed that it does not have', async () => {
    const { pod } = await mounted();
    const other = new VolumeAuthority();
    accept(other, pod.disk);
    expect(await refusalOf(new VolumePod(other, pod.disk).open())).toBe('VOLUME_LABEL_INVALID');
    const { id, counter } = labelOf(pod.disk);
    const tokenSha256 = other.state.head;
    const step = {
      kind: 'open',
      id,
      counter,
      tokenSha256,
      sizeBytes: SIZE,
      key: undefined,
    } as const;
    expect(codeOf(other.apply(NAME, step))).toBe('VOLUME_ESCROW_UNAVAILABLE');
  });
});

it('logs each key release, and no key or token', async () => {
  const { cluster, pod, dataKey } = await mounted();
  await pod.advance();
  await pod.advance(2 * SIZE);
  const key = cluster.state.volumes.get(NAME).current?.key.expose() ?? new Uint8Array();
  const printed = inspect([cluster.proposed, cluster.state.volumes.get(NAME)], { depth: 9 });
  expect(printed).toContain('key: [secret]');
  cluster.change({ ...NAME, action: 'erase' });
  const { log } = cluster.state;
  const leaves = Array.from(
    { length: log.head().size },
    (_, at) => log.leafBytes(at) ?? new Uint8Array(),
  );
  const actions = leaves
    .map(decodeLeaf)
    .flatMap((one) => (one.kind === 'volume' ? one.action : []));
  expect(actions).toEqual(['create', 'ready', 'open', 'grow', 'erase']);
  // The snapshot includes the audit log and all stored results.
  const remaining = toHex(cluster.state.encodeSnapshot());
  for (const secret of [toHex(key), dataKey, toHex(pod.token)]) {
    expect(remaining).not.toContain(secret);
  }
});

it('keeps the size when a late duplicate of the open request follows a growth', async () => {
  const { cluster, pod: first } = await mounted();
  const pod = new VolumePod(cluster, first.disk);
  await pod.open();
  await cluster.advanceVolume({ ...pod.ref, sizeBytes: 2 * SIZE });
  expect((await pod.open()).sizeBytes).toBe(2 * SIZE);
});

it('limits the steps that add to the audit log, for each volume (I10)', async () => {
  const { cluster, pod } = await mounted();
  const rate = new VolumeRate();
  const record = cluster.state.volumes.get(NAME);
  const advance = {
    kind: 'advance',
    tokenSha256: tokenDigest(pod.token),
    sizeBytes: SIZE,
  } as const;
  const limited = [
    ...cluster.proposed.map(({ step }) => step).filter(({ kind }) => /create|open/.test(kind)),
    { ...advance, sizeBytes: 2 * SIZE },
  ];
  const create = { kind: 'create', ...createVolumeKey() } as const;
  for (let at = 0; at < 256; at += 1) rate.take(record, create, 0);
  const exceeded = expect.objectContaining({ code: 'VOLUME_RATE_EXCEEDED' }) as Error;
  for (const step of limited) expect(() => rate.take(record, step, 9_999)).toThrow(exceeded);
  rate.take(record, advance, 0);
  rate.take(cluster.state.volumes.get({ ...NAME, ordinal: 1 }), create, 0);
  rate.take(record, create, 10_000);
  expect(() => rate.take(record, create, 10_000)).toThrow(exceeded);
});

describe('under crashes, late duplicates and restored snapshots', () => {
  const action = fc.record({
    kind: fc.constantFrom('restart', 'advance', 'grow', 'duplicate', 'snapshot'),
    /** How far the pod gets: the response, the label on the disk, or the confirmation. */
    reach: fc.constantFrom('issued', 'written', 'confirmed'),
    pick: fc.nat(),
  });

  it('the true disk always opens with its key and size, and no older copy does', async () => {
    const run = fc.asyncProperty(fc.array(action, { maxLength: 25, size: 'max' }), async (all) => {
      const { cluster, dataKey, open, pod: first } = await mounted();
      const { disk } = first;
      let [pod, usedSize] = [first, SIZE];
      const copies: Disk[] = [];
      let outdated: readonly Disk[] = [];
      for (const { kind, reach, pick } of all) {
        if (kind === 'snapshot') cluster.state = restored(cluster.state);
        const late = cluster.proposed[pick % cluster.proposed.length];
        if (kind === 'duplicate' && late !== undefined) cluster.apply(late.name, late.step);
        if (kind === 'snapshot' || kind === 'duplicate') continue;
        if (kind === 'restart') pod = new VolumePod(cluster, disk);
        const sizeBytes = usedSize + (kind === 'grow' ? SIZE : 0);
        const issued = await (kind === 'restart'
          ? pod.open()
          : cluster.advanceVolume({ ...pod.ref, sizeBytes }).catch(() => undefined));
        if (issued === undefined || reach === 'issued') continue;
        expect(issued.sizeBytes).toBeGreaterThanOrEqual(usedSize);
        copies.push(copyOf(disk));
        if (reach === 'written') disk.labels = [issued.label];
        else {
          await pod.store(issued);
          [usedSize, outdated] = [issued.sizeBytes, [...copies]];
        }
      }
      for (const copy of outdated) expect(await refusalOf(open(copy))).toBe('VOLUME_DISK_STALE');
      expect(await open(disk)).toBe(dataKey);
      expect(labelOf(disk).sizeBytes).toBeGreaterThanOrEqual(usedSize);
    });
    await fc.assert(run, { numRuns: 60 });
  });
});
