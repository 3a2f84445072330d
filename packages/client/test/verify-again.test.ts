/**
 * A client that keeps what it has verified is not sent it again, and is shown no less (I6): a
 * history that does not go on from there is refused, whatever a hostile Coordinator leaves out or
 * repeats.
 */
import { epoch, generation, sha256Hex, unixMillis } from '@witan/core';
import { COORDINATOR, TestCluster, type Faults, type TestReplica } from '@witan/client/testing';
import { deriveHistorySigningKey, createSeed, nodeCrypto, signP256 } from '@witan/keys';
import {
  HistoryKeys,
  transitionBytes,
  transitionHash,
  TRANSITIONS_HELD_MAX,
  type SignedTransition,
  type Transition,
} from '@witan/manifest';
import { beforeEach, describe, expect, it } from 'vitest';
import { HistoryChain } from '../src/connection/history-chain.ts';
import { memoryFloorStore, type FloorStore, type VerifyReport } from '../src/index.ts';
import { Harness } from './support/harness.ts';

const harness = new Harness();
let store: FloorStore;

type History = Parameters<NonNullable<Faults['history']>>[0];
type Records = NonNullable<History['records']>;

async function setManifests(count: number): Promise<void> {
  const client = harness.fixture.client();
  for (let at = 0; at < count; at += 1) {
    const workloads = at % 2 === 0 ? {} : harness.fixture.manifestJson()['workloads'];
    await harness.fixture.set(client, harness.fixture.manifest({ workloads }));
  }
}

const verify = (): Promise<VerifyReport> => harness.fixture.client({ store }).verify();

/** Changes the answers with the history, behind which nothing more comes; manifests stay. */
function lie(change: (records: Records) => Records, replicas = harness.fixture.replicas): void {
  for (const { faults } of replicas) {
    faults.history = (answer, { withManifests, toGeneration }) => {
      if (withManifests) return answer;
      return { ...answer, records: toGeneration === 0n ? change(answer.records ?? []) : [] };
    };
  }
}

/** How many transitions each replica sends for its history during a run. */
async function sentDuring(run: () => Promise<unknown>): Promise<readonly number[]> {
  const sent = harness.fixture.replicas.map(() => 0);
  for (const [at, replica] of harness.fixture.replicas.entries()) {
    const count = (records: Records): Records => {
      sent[at] = (sent[at] ?? 0) + records.length;
      return records;
    };
    lie(count, [replica]);
  }
  await run();
  for (const { faults } of harness.fixture.replicas) delete faults.history;
  return sent;
}

/** The same cluster with another history from a generation on, under the true key. */
function forkFrom(first: number): TestCluster {
  const { cluster } = harness.fixture;
  const transitions: SignedTransition[] = [];
  for (const signed of cluster.transitions) {
    const before = transitions.at(-1)?.transition;
    const isForked = signed.transition.generation >= first;
    const timeMs = isForked ? unixMillis(7) : signed.transition.timeMs;
    const previous =
      before === undefined ? signed.transition.previous : transitionHash(before, nodeCrypto);
    const transition = { ...signed.transition, previous, timeMs };
    const signature = signP256(cluster.historyKey, transitionBytes(transition));
    transitions.push({ transition, signature });
  }
  return Object.assign(new TestCluster(), cluster, { transitions });
}

describe('a client that has verified a cluster', () => {
  beforeEach(async () => {
    await harness.settled(3);
    await setManifests(4);
    store = memoryFloorStore();
  });

  it('is sent the whole history once, and from then on the newest part (I6)', async () => {
    expect(await sentDuring(verify)).toEqual([5, 0, 0]);
    expect(await sentDuring(verify)).toEqual([1, 0, 0]);
    await setManifests(3);
    expect(await sentDuring(verify)).toEqual([4, 0, 0]);
    expect(await sentDuring(verify)).toEqual([1, 0, 0]);
    const { checks } = await verify();
    expect(checks.find(({ name }) => name === 'history')?.detail).toMatch(/^8 transitions, newest/);
  });

  it('verifies all again where another client kept a floor without it', async () => {
    await verify();
    const [{ verified, ...record } = expect.fail('nothing was kept')] = await store.list();
    expect(verified?.recordedUpTo).toBe(0);
    store = memoryFloorStore([record]);
    expect(await sentDuring(verify)).toEqual([5, 0, 0]);
    expect((await store.list())[0]?.verified).toEqual(verified);
  });

  it('reports the same as one that verifies everything', async () => {
    const { cluster } = harness.fixture;
    cluster.recover();
    await verify();
    await setManifests(2);
    cluster.recover();
    await setManifests(1);
    const records = await store.list();
    const again = await verify();
    store = memoryFloorStore(records.map(({ verified: _dropped, ...record }) => record));
    const whole = await verify();
    expect(again).toEqual(whole);
    expect(again.ok).toBe(true);
    expect(again.recoveries).toHaveLength(2);
    // And once more, from where both recoveries are behind what is sent.
    await setManifests(2);
    await verify();
    expect(await verify()).toMatchObject({ ok: true, recoveries: again.recoveries });
  });

  it('verifies all again, once, where the history key came from another seed', async () => {
    await verify();
    const { cluster, alice } = harness.fixture;
    cluster.rotateSeed((data) => [
      { ownerFingerprint: alice.pair.fingerprint, signature: signP256(alice.privateKey, data) },
    ]);
    await setManifests(1);
    // All of it twice, to follow the key and to verify; and two behind the known part, in between.
    expect(await sentDuring(verify)).toEqual([14, 0, 0]);
    const { ok, checks } = await verify();
    expect({ ok, detail: checks.find(({ name }) => name === 'approvals')?.detail }).toEqual({
      ok: true,
      detail: 'all 6, the newest by alice; and 1 rotation of the seed',
    });
    expect(await sentDuring(verify)).toEqual([1, 0, 0]);
  });

  it('remembers which approvals it could not judge', async () => {
    harness.fixture.cluster.manifestsKept = 3;
    const approvals = async () =>
      (await verify()).checks.find(({ name }) => name === 'approvals')?.detail;
    const first = 'all 5, the newest by alice; up to generation 3 as recorded by the replicas';
    expect(await approvals()).toContain(first);
    // What it judges from then on counts, also when the cluster keeps those manifests no longer.
    for (const number of [6, 7, 8]) {
      await setManifests(1);
      const detail = `all ${number}, the newest by alice; up to generation 3 as recorded`;
      expect(await approvals()).toContain(detail);
    }
  });

  it.each<[string, (records: Records) => Records, string]>([
    ['only what was known', (all) => all.slice(0, 1), 'CLIENT_HISTORY_INVALID'],
    ['nothing', () => [], 'CLIENT_HISTORY_INVALID'],
    ['all but the newest', (all) => all.slice(0, -1), 'CLIENT_HISTORY_INVALID'],
    ['what comes behind the floor alone', (all) => all.slice(1), 'HISTORY_GENERATION_GAP'],
    ['a gap', (all) => all.toSpliced(2, 1), 'HISTORY_GENERATION_GAP'],
    [
      'one twice',
      (all) => all.flatMap((one, at) => (at === 2 ? [one, one] : [one])),
      'HISTORY_GENERATION_GAP',
    ],
    ['another order', (all) => all.toReversed(), 'HISTORY_GENERATION_GAP'],
  ])('refuses a replica that sends %s', async (_what, change, check) => {
    await verify();
    await setManifests(3);
    lie(change);
    const report = await verify();
    expect(report.ok).toBe(false);
    for (const replica of report.replicas) {
      expect(replica).toMatchObject({ kind: 'refused', code: 'CLIENT_HISTORY_INVALID' });
      expect(`${replica.code} ${replica.detail}`).toContain(check);
      expect(replica.detail).toMatch(/expected .+found /);
    }
  });

  it('refuses a fork behind its floor that has grown past it', async () => {
    await verify();
    await setManifests(3);
    await startOn(forkFrom(3));
    const report = await verify();
    expect(report.checks.find(({ name }) => name === 'floor')).toMatchObject({
      kind: 'failed',
      code: 'CLIENT_HISTORY_FORKED',
      detail: expect.stringContaining('forked: a different transition than seen before') as string,
    });
  });

  it('refuses a fork at the very floor', async () => {
    await verify();
    await setManifests(3);
    await startOn(forkFrom(5));
    expect((await verify()).replicas[0]?.code).toBe('CLIENT_HISTORY_FORKED');
  });

  it('refuses a fork that another client let in by a mark alone', async () => {
    await verify();
    await setManifests(3);
    await startOn(forkFrom(3));
    // Two marks do not show it, so this raises the floor onto the other branch.
    await harness.fixture.client({ store }).getDeployment();
    expect((await verify()).replicas[0]?.code).toBe('CLIENT_HISTORY_FORKED');
  });

  it.each<[string, Partial<Transition>, string]>([
    ['of a lower epoch', { epoch: epoch(1) }, 'HISTORY_EPOCH_DECREASES'],
    ['behind another one', { previous: sha256Hex('a'.repeat(64)) }, 'HISTORY_LINK_BROKEN'],
    ['under another key', {}, 'HISTORY_SIGNATURE_INVALID'],
  ])('refuses a transition %s', async (_what, changes, check) => {
    const { cluster } = harness.fixture;
    cluster.recover();
    await setManifests(1);
    await verify();
    await setManifests(2);
    const newest = cluster.transitions.pop() ?? expect.fail('none');
    const isForeign = Object.keys(changes).length === 0;
    const key = isForeign
      ? deriveHistorySigningKey(createSeed(), cluster.clusterId)
      : cluster.historyKey;
    const transition = { ...newest.transition, ...changes };
    const signature = signP256(key, transitionBytes(transition));
    cluster.transitions.push({ transition, signature });
    const [replica] = (await verify()).replicas;
    expect(replica).toMatchObject({ kind: 'refused', code: 'CLIENT_HISTORY_INVALID' });
    expect(replica?.detail).toContain(check);
  });

  it('refuses a history longer than any can be, when it comes to that', () => {
    const { cluster } = harness.fixture;
    const [first = expect.fail('none')] = cluster.transitions;
    const head = sha256Hex('a'.repeat(64));
    const transitions = Array.from({ length: TRANSITIONS_HELD_MAX }, () => first.transition);
    const known = { history: { transitions, hashes: [head], head }, epoch: 1, keys: head };
    const keys = HistoryKeys.single(cluster.historyPublicKey);
    const chain = new HistoryChain(cluster.clusterId, keys, nodeCrypto, known);
    expect(() => {
      chain.add(first);
    }).toThrow(expect.objectContaining({ code: 'HISTORY_TOO_LONG' }));
  });

  it('verifies all again for a caller whose floor is older than what is kept', async () => {
    const { cluster } = harness.fixture;
    const { transition } = cluster.transitions[1] ?? expect.fail('there are more');
    await verify();
    const floor = {
      clusterId: cluster.clusterId,
      epoch: epoch(1),
      commitIndex: 1,
      generation: generation(2),
      transitionHash: transitionHash(transition, nodeCrypto),
    };
    const expected = { clusterId: cluster.clusterId, floor };
    const older = async () => {
      const report = await harness.fixture.client({ store, expected }).verify();
      expect(report.checks.filter(({ kind }) => kind === 'failed')).toEqual([]);
    };
    expect(await sentDuring(older)).toEqual([6, 0, 0]);
  });

  it('refuses a replica that calls the floor the newest state and shows a later one', async () => {
    await verify();
    const highWaterMark = harness.fixture.cluster.mark();
    await setManifests(2);
    for (const { faults } of harness.fixture.replicas) {
      faults.history = (answer) => {
        return { ...answer, highWaterMark, records: (answer.records ?? []).slice(0, 1) };
      };
    }
    const report = await verify();
    expect(report.ok).toBe(false);
    expect(report.checks.find(({ name }) => name === 'history')).toMatchObject({
      kind: 'failed',
      detail: expect.stringContaining('not in the history') as string,
    });
  });

  it('keeps nothing of a report that failed', async () => {
    await verify();
    const before = await store.list();
    await setManifests(2);
    lie((all) => all.slice(0, -1), harness.fixture.replicas.slice(0, 1));
    expect((await verify()).ok).toBe(false);
    expect(await store.list()).toEqual(before);
  });

  /** Has all replicas, at new addresses, serve another cluster. */
  async function startOn(cluster: TestCluster): Promise<void> {
    const former: readonly TestReplica[] = harness.fixture.replicas.splice(0);
    await Promise.all(former.map((replica) => replica.close()));
    for (const _ of former) await harness.fixture.start(COORDINATOR, cluster);
  }
});

describe('replicas at first contact', () => {
  it('are compared where one shows another history', async () => {
    await harness.settled(2);
    await setManifests(3);
    await harness.fixture.start(COORDINATOR, forkFrom(2));
    store = memoryFloorStore();
    const report = await verify();
    expect(report.replicas.map(({ kind }) => kind)).toEqual(['verified', 'verified', 'verified']);
    const failed = report.checks.find(({ kind }) => kind === 'failed');
    expect(failed?.name).toBe('agreement');
    expect(failed?.detail).toContain('have different histories');
  });

  it('may be a manifest apart', async () => {
    await harness.settled(2);
    await setManifests(3);
    const { cluster } = harness.fixture;
    const behind = Object.assign(new TestCluster(), cluster, {
      transitions: cluster.transitions.slice(0, -1),
      manifests: cluster.manifests.slice(0, -1),
    });
    await harness.fixture.start(COORDINATOR, behind);
    store = memoryFloorStore();
    const sent = await sentDuring(async () => {
      const { ok, checks } = await verify();
      expect(checks.filter(({ kind }) => kind === 'failed')).toEqual([]);
      expect(ok).toBe(true);
    });
    expect(sent).toEqual([4, 0, 0]);
  });
});
