import { epoch, generation, unixMillis } from '@witan/core';
import { COORDINATOR, TestCluster, makeOwner } from '@witan/client/testing';
import { signP256 } from '@witan/keys';
import { nextTransition, transitionBytes } from '@witan/manifest';
import { describe, expect, it } from 'vitest';
import { memoryFloorStore } from '../src/index.ts';
import { DEAD, IMPOSTER, Harness } from './support/harness.ts';

const harness = new Harness();

describe('verify', () => {
  it('passes for three replicas of one cluster and pins them', async () => {
    await harness.settled(3);
    const store = memoryFloorStore();
    const report = await harness.fixture.client({ store }).verify(harness.fixture.manifest());
    expect(report.checks.map(({ name, kind }) => `${name} ${kind}`)).toEqual([
      'replicas passed',
      'manifest passed',
      'anchors passed',
      'history passed',
      'approvals passed',
      'changes passed',
      'floor passed',
      'agreement passed',
      'log passed',
      'epoch passed',
    ]);
    expect(report).toMatchObject({ ok: true, simulated: true, generation: 1 });
    expect(await store.list()).toHaveLength(1);
  });

  it('fails by name when another manifest is in force, and pins nothing', async () => {
    await harness.settled(2);
    const store = memoryFloorStore();
    const expected = harness.fixture.manifest({ workloads: {} });
    const report = await harness.fixture.client({ store }).verify(expected);
    expect(report.ok).toBe(false);
    expect(report.checks.find(({ kind }) => kind === 'failed')).toMatchObject({
      name: 'manifest',
      expected: expected.digest,
      found: harness.fixture.cluster.manifest?.digest,
    });
    expect(await store.list()).toEqual([]);
  });

  it('fails when one of the replicas is an imposter', async () => {
    await harness.settled(2);
    await harness.fixture.start(IMPOSTER);
    const report = await harness.fixture.client().verify();
    expect(report).toMatchObject({ ok: false, onlyUnreachable: false });
    expect(report.replicas.map(({ kind }) => kind)).toEqual(['verified', 'verified', 'refused']);
  });

  it('tells an unreachable replica from an untrusted one', async () => {
    await harness.settled(1);
    const endpoints = [...harness.fixture.replicas.map(({ address }) => address), DEAD];
    const report = await harness.fixture.client({ endpoints }).verify();
    expect(report).toMatchObject({ ok: false, onlyUnreachable: true });
  });

  it('fails when a genuine replica of another cluster is among them', async () => {
    await harness.settled(1);
    const other = new TestCluster();
    const stranger = await harness.fixture.start(COORDINATOR, other);
    const lone = harness.fixture.client({ endpoints: [stranger.address] });
    await harness.fixture.set(lone, harness.fixture.manifest());
    const report = await harness.fixture.client().verify();
    expect(report.ok).toBe(false);
    expect(report.checks.find(({ kind }) => kind === 'failed')?.name).toBe('agreement');
  });

  it('says so when there is no manifest yet', async () => {
    await harness.withReplicas(1);
    const report = await harness.fixture.client().verify();
    expect(report.checks.find(({ kind }) => kind === 'failed')?.code).toBe('CLIENT_NO_MANIFEST');
  });

  it('shows that a cluster was recovered as a whole (I7)', async () => {
    await harness.settled(1);
    harness.fixture.cluster.recover();
    const report = await harness.fixture.client().verify();
    expect(report.checks.find(({ name }) => name === 'epoch')?.detail).toBe(
      '2: fully recovered 1 time(s), without witan-2',
    );
    expect(report).toMatchObject({
      ok: true,
      recoveries: [
        {
          epoch: 2,
          from: { epoch: 1, index: 8, generation: 1 },
          key: 'shares',
          participants: [{ slot: 'witan-0' }, { slot: 'witan-1' }],
          acceptedMissing: ['witan-2'],
        },
      ],
    });
  });

  it('judges every update by the owners of the manifest before it (I6)', async () => {
    const client = await harness.settled(2);
    const { fixture } = harness;
    const bob = makeOwner('bob');
    const owners = [{ name: 'bob', publicKey: bob.pair.publicKeyPem, roles: ['update'] }];
    await fixture.set(client, fixture.manifest({ owners }));
    expect(
      (await fixture.client().verify()).checks.find(({ name }) => name === 'approvals'),
    ).toEqual(expect.objectContaining({ kind: 'passed', detail: 'all 2, the newest by alice' }));
    // A transition that nobody approved, under the true key: what a faulty replica could sign.
    const { cluster } = fixture;
    const manifest = fixture.manifest({ owners, workloads: {} });
    const transition = nextTransition({
      clusterId: cluster.clusterId,
      epoch: epoch(1),
      previousGeneration: generation(2),
      previous: cluster.head,
      manifestDigest: manifest.digest,
      approvals: [fixture.approve(cluster.clusterId, cluster.head, manifest)],
      timeMs: unixMillis(0),
    });
    const signature = signP256(cluster.historyKey, transitionBytes(transition));
    cluster.transitions.push({ transition, signature });
    cluster.manifests.push(manifest);
    const report = await fixture.client().verify();
    const failed = report.checks.find(({ kind }) => kind === 'failed');
    expect(failed).toMatchObject({ name: 'approvals', code: 'APPROVAL_UNKNOWN_OWNER' });
    expect(failed?.detail).toContain('transitions[2].approvals[0]');
  });

  it('says which approvals only the replicas have checked', async () => {
    const client = await harness.settled(1);
    await harness.fixture.set(client, harness.fixture.manifest({ workloads: {} }));
    for (const { faults } of harness.fixture.replicas) {
      faults.history = (answer) => {
        const kept = (answer.records ?? []).map((record) => ({
          ...record,
          ...(answer.records?.length === 1 ? { manifest: new Uint8Array() } : {}),
        }));
        return { ...answer, records: kept };
      };
    }
    const { checks } = await harness.fixture.client().verify();
    expect(checks.find(({ name }) => name === 'approvals')?.detail).toContain(
      'up to generation 2 as recorded by the replicas',
    );
  });

  it('is not shown a manifest that its transition does not name', async () => {
    await harness.settled(1);
    const other = harness.fixture.manifest({ workloads: {} });
    for (const { faults } of harness.fixture.replicas) {
      faults.history = (answer) => ({
        ...answer,
        records: (answer.records ?? []).map((record) => ({ ...record, manifest: other.bytes })),
      });
    }
    const report = await harness.fixture.client().verify();
    expect(report.replicas[0]?.code).toBe('CLIENT_HISTORY_INVALID');
  });

  it('is not shown the manifest of another transition', async () => {
    const client = await harness.settled(1);
    await harness.fixture.set(client, harness.fixture.manifest({ workloads: {} }));
    const { cluster } = harness.fixture;
    const [{ bytes: manifest } = expect.fail('there are two')] = cluster.manifests;
    const first = { transition: cluster.wireTransition(1), manifest };
    for (const { faults } of harness.fixture.replicas) {
      faults.history = (answer, { withManifests }) =>
        withManifests ? { ...answer, records: [first] } : answer;
    }
    const [replica] = (await harness.fixture.client().verify()).replicas;
    expect(replica).toMatchObject({ code: 'CLIENT_HISTORY_INVALID' });
    expect(replica?.detail).toContain('manifest of generation 2');
  });

  it('names what is lower than seen before, and what forked (I6)', async () => {
    const client = await harness.settled(1);
    const { fixture } = harness;
    fixture.cluster.recover();
    await fixture.set(client, fixture.manifest({ workloads: {} }));
    const store = memoryFloorStore();
    await fixture.client({ store }).verify();
    const floor = async () => {
      const report = await fixture.client({ store }).verify();
      return report.checks.find(({ name }) => name === 'floor');
    };
    expect(await floor()).toMatchObject({ kind: 'passed' });
    fixture.cluster.index -= 1;
    expect(await floor()).toMatchObject({ kind: 'failed', detail: shows('a lower index') });
    fixture.cluster.index += 5;
    const [manifest, transition] = [
      fixture.cluster.manifests.pop(),
      fixture.cluster.transitions.pop(),
    ];
    expect(await floor()).toMatchObject({ kind: 'failed', detail: shows('a lower generation') });
    if (manifest !== undefined) fixture.cluster.manifests.push(manifest);
    if (transition === undefined) throw new Error('there is a transition');
    const { transition: second } = transition;
    fixture.cluster.transitions.push({ ...transition, transition: { ...second, timeMs: later } });
    expect(await floor()).toMatchObject({ kind: 'failed', code: 'CLIENT_HISTORY_FORKED' });
    fixture.cluster.transitions.splice(1, 1, transition);
    const [recovery] = fixture.cluster.recoveries;
    if (recovery === undefined) throw new Error('there is a recovery');
    fixture.cluster.recoveries.splice(0, 1, { ...recovery, acceptedMissing: [] });
    expect(await floor()).toMatchObject({ kind: 'failed', code: 'CLIENT_HISTORY_FORKED' });
    expect((await floor())?.detail).toContain('a different recovery');
    fixture.cluster.recoveries.splice(0, 1);
    fixture.cluster.epoch = 1;
    expect(await floor()).toMatchObject({ kind: 'failed', detail: shows('a lower epoch') });
  });

  const later = unixMillis(99);
  const shows = (what: string): unknown => expect.stringContaining(`shows ${what}`);
});
