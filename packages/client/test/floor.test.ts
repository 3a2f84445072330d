import { clusterId, fromHex, generation, unixMillis, type Epoch } from '@witan/core';
import { COORDINATOR, Fixture, TestCluster } from '@witan/client/testing';
import { describe, expect, it } from 'vitest';
import { memoryFloorStore } from '../src/index.ts';
import { Harness, code } from './support/harness.ts';

const harness = new Harness();

describe('the floor (I6)', () => {
  const epochs = (number: number): Epoch => number as Epoch;

  it.each([
    ['a lower index', { commitIndex: 1 }, 'CLIENT_BELOW_FLOOR'],
    ['no generation', { generation: generation(0) }, 'CLIENT_BELOW_FLOOR'],
    ['another transition', { transitionHash: 'a'.repeat(64) as never }, 'CLIENT_HISTORY_FORKED'],
    ['another cluster', { clusterId: clusterId('b'.repeat(64)) }, 'CLIENT_OTHER_CLUSTER'],
  ] as const)('refuses a mark with %s', async (_what, changes, expected) => {
    const client = await harness.settled();
    for (const { faults } of harness.fixture.replicas) {
      faults.deployment = (answer) => ({
        ...answer,
        highWaterMark: harness.fixture.cluster.mark(changes),
      });
    }
    await expect(client.getDeployment()).rejects.toThrow(code(expected));
  });

  it('refuses a recovered cluster that waits for its first manifest (I12)', async () => {
    await harness.withReplicas(1);
    harness.fixture.cluster.epoch = 2;
    const asked = harness.fixture.client().getDeployment();
    await expect(asked).rejects.toThrow(code('CLIENT_ANSWER_INCONSISTENT'));
  });

  it('refuses a lower epoch', async () => {
    const client = await harness.settled();
    harness.fixture.cluster.recover();
    harness.fixture.cluster.recover();
    await client.getDeployment();
    harness.fixture.cluster.recoveries.pop();
    harness.fixture.cluster.epoch = 2;
    await expect(client.getDeployment()).rejects.toThrow(code('CLIENT_BELOW_FLOOR'));
    expect(client.known.floor?.epoch).toBe(epochs(3));
  });

  it('refuses a cluster that recovered from below it and grew past it (I7, I15)', async () => {
    const client = await harness.settled();
    const { cluster } = harness.fixture;
    const transitionHash = cluster.head;
    const from = { epoch: epochs(1), term: 1, generation: generation(1), transitionHash };
    cluster.recover({ from: { ...from, index: cluster.index - 1 } });
    cluster.index += 100;
    await expect(client.getDeployment()).rejects.toMatchObject({
      code: 'CLIENT_BELOW_FLOOR',
      fields: { check: 'recovered-from-lower-index' },
    });
  });

  it('refuses another recovery of an epoch that it has seen, also from a store (I7)', async () => {
    await harness.withReplicas(1);
    const store = memoryFloorStore();
    const client = harness.fixture.client({ store });
    await harness.fixture.set(client, harness.fixture.manifest());
    const { cluster } = harness.fixture;
    cluster.recover();
    await client.getDeployment();
    const [seen] = cluster.recoveries;
    if (seen === undefined) throw new Error('there is a recovery');
    cluster.recoveries.splice(0, 1, { ...seen, timeMs: unixMillis(5) });
    cluster.index += 100;
    for (const one of [client, harness.fixture.client({ store })]) {
      await expect(one.getDeployment()).rejects.toMatchObject({
        code: 'CLIENT_HISTORY_FORKED',
        fields: { check: 'recoveries' },
      });
    }
    // Nor does one more recovery hide the fork.
    cluster.recover();
    await expect(harness.fixture.client({ store }).getDeployment()).rejects.toMatchObject({
      code: 'CLIENT_HISTORY_FORKED',
    });
  });

  it.each([
    ['none', () => ({})],
    ['one of another epoch', (first: object) => first],
    [
      'one under another key',
      (_: object, last: { signature: Uint8Array; recovery: Uint8Array }) => ({
        recovery: { ...last, signature: new Uint8Array(64) },
      }),
    ],
  ] as const)('refuses a later epoch with %s for its recovery', async (_name, pick) => {
    const client = await harness.settled();
    const { cluster } = harness.fixture;
    cluster.recover();
    cluster.recover();
    const [first, last] = cluster.wireRecoveries();
    if (first === undefined || last === undefined) throw new Error('there are two');
    for (const { faults } of harness.fixture.replicas) {
      faults.deployment = ({ recovery: _dropped, ...answer }) => ({
        ...answer,
        ...pick(first, last.recovery),
      });
    }
    await expect(client.getDeployment()).rejects.toThrow(code('CLIENT_ANSWER_INCONSISTENT'));
  });

  it('survives in a store, for another client', async () => {
    await harness.withReplicas(1);
    const store = memoryFloorStore();
    await harness.fixture.set(harness.fixture.client({ store }), harness.fixture.manifest());
    harness.fixture.cluster.index -= 1;
    const [expected] = await store.list();
    if (expected === undefined) throw new Error('nothing was pinned');
    const later = harness.fixture.client({ expected });
    await expect(later.getDeployment()).rejects.toThrow(code('CLIENT_BELOW_FLOOR'));
  });

  it('is raised in a store by a history that was shown', async () => {
    await harness.withReplicas(1);
    const store = memoryFloorStore();
    await harness.fixture.set(harness.fixture.client({ store }), harness.fixture.manifest());
    harness.fixture.cluster.index += 5;
    await harness.fixture.client({ store }).getHistory();
    const [shown] = await store.list();
    expect(shown?.floor.commitIndex).toBe(harness.fixture.cluster.index);
  });

  it('in a store holds for a client that was told nothing else', async () => {
    await harness.withReplicas(1);
    const store = memoryFloorStore();
    await harness.fixture.set(harness.fixture.client({ store }), harness.fixture.manifest());
    harness.fixture.cluster.index -= 1;
    const refused = code('CLIENT_BELOW_FLOOR');
    await expect(harness.fixture.client({ store }).getDeployment()).rejects.toThrow(refused);
    await expect(harness.fixture.client({ store }).getHistory()).rejects.toThrow(refused);
    const report = await harness.fixture.client({ store }).verify();
    expect(report.replicas[0]?.code).toBe('CLIENT_BELOW_FLOOR');
    harness.fixture.cluster.index += 1;
    harness.fixture.cluster.manifests.pop();
    harness.fixture.cluster.transitions.pop();
    await expect(harness.fixture.client({ store }).getDeployment()).rejects.toThrow(refused);
  });

  it('refuses a mark under another key', async () => {
    const client = await harness.settled();
    const forger = new TestCluster();
    for (const { faults } of harness.fixture.replicas) {
      faults.deployment = (answer) => ({
        ...answer,
        highWaterMark: {
          mark: harness.fixture.cluster.mark().mark,
          signature: forger.mark().signature,
        },
      });
    }
    await expect(client.getDeployment()).rejects.toThrow(code('CLIENT_MARK_INVALID'));
  });

  it('refuses a cluster that forgot its manifest', async () => {
    const client = await harness.settled();
    harness.fixture.cluster.manifests.pop();
    harness.fixture.cluster.transitions.pop();
    await expect(client.getDeployment()).rejects.toThrow(code('CLIENT_BELOW_FLOOR'));
  });

  it('refuses genuine Coordinators of another cluster (diversion)', async () => {
    const client = await harness.settled();
    const { known } = client;
    const other = new Fixture(harness.hardware);
    await other.start();
    await other.set(other.client(), other.manifest());
    const endpoints = other.replicas.map(({ address }) => address);
    await expect(
      harness.fixture.client({ endpoints, expected: known }).getDeployment(),
    ).rejects.toThrow(code('CLIENT_OTHER_CLUSTER'));
    await other.close();
  });
});

describe('an answer is refused that', () => {
  it.each([
    ['names another generation than its mark', { generation: 2n }, 'CLIENT_ANSWER_INCONSISTENT'],
    ['names another epoch than its mark', { epoch: 2n }, 'CLIENT_ANSWER_INCONSISTENT'],
    ['has a cluster id of a wrong length', { clusterId: fromHex('00') }, 'CLIENT_ANSWER_MALFORMED'],
    ['has a manifest that is none', { manifest: fromHex('7b') }, 'CLIENT_MANIFEST_INVALID'],
    ['has no root certificate', { rootCertificate: fromHex('') }, 'CLIENT_PIN_MISMATCH'],
    ['has no mesh CA', { meshCaCertificate: fromHex('30') }, 'CLIENT_CERTIFICATE_INVALID'],
    ['has another history key', { historyPublicKey: fromHex('00') }, 'CLIENT_PIN_MISMATCH'],
  ] as const)('%s', async (_what, changes, expected) => {
    const client = await harness.settled();
    for (const { faults } of harness.fixture.replicas) {
      faults.deployment = (answer) => ({ ...answer, ...changes });
    }
    await expect(client.getDeployment()).rejects.toThrow(code(expected));
  });

  it('serves a manifest that does not list the Coordinator', async () => {
    const client = await harness.settled();
    const other = { ...COORDINATOR, measurement: 'dd'.repeat(48) };
    const foreign = harness.fixture.manifest({
      coordinators: [harness.hardware.referenceValues(other)],
    });
    for (const { faults } of harness.fixture.replicas) {
      faults.deployment = (answer) => ({ ...answer, manifest: foreign.bytes });
    }
    await expect(client.getDeployment()).rejects.toThrow(code('CLIENT_COORDINATOR_UNLISTED'));
  });
});
