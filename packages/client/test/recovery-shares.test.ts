/** The recovery header of an answer: held to the manifest that the answer is about. */
import { describe, expect, it } from 'vitest';
import { decodeRecoveryHeaderUnverified, encodeRecoveryHeader } from '@witan/manifest';
import { clusterId, concatBytes } from '@witan/core';
import { Loss, makeOwner } from '@witan/client/testing';
import { Harness, code } from './support/harness.ts';

const harness = new Harness();
const bob = makeOwner('bob');

function holders(...names: readonly string[]): Readonly<Record<string, unknown>> {
  const { alice } = harness.fixture;
  const entry = (owner: typeof alice, roles: readonly string[]) => ({
    name: owner.name,
    publicKey: owner.pair.publicKeyPem,
    roles: names.includes(owner.name) ? [...roles, 'recovery'] : roles,
  });
  const owners = [entry(alice, ['update'])];
  if (names.includes('bob')) owners.push(entry(bob, []));
  return { owners, recoveryThreshold: 1 };
}

describe('recovery shares', () => {
  it('come with the manifest that deals them, and from any replica afterwards', async () => {
    await harness.withReplicas(3);
    const client = harness.fixture.client();
    const result = await harness.fixture.set(
      client,
      harness.fixture.manifest(holders('alice', 'bob')),
    );
    expect(result.recoveryHeader).toMatchObject({ resharing: 1, threshold: 1 });
    for (const { address } of harness.fixture.replicas) {
      const deployment = await harness.fixture.client({ endpoints: [address] }).getDeployment();
      expect(deployment).toMatchObject({ recoveryHeader: result.recoveryHeader });
    }
  });

  it('are absent where no owner holds one', async () => {
    const client = await harness.settled();
    expect(await client.getDeployment()).not.toHaveProperty('recoveryHeader');
  });

  it('stay with the same owners, and are new with others', async () => {
    await harness.withReplicas(1);
    const { fixture } = harness;
    const client = fixture.client();
    const first = await fixture.set(client, fixture.manifest(holders('alice')));
    const same = await fixture.set(
      client,
      fixture.manifest({ ...holders('alice'), workloads: {} }),
    );
    expect(same.recoveryHeader).toEqual(first.recoveryHeader);
    const other = await fixture.set(client, fixture.manifest(holders('bob')));
    expect(other.recoveryHeader?.resharing).toBe(2);
    const none = await fixture.set(client, fixture.manifest());
    expect(none.recoveryHeader).toBeUndefined();
  });

  it.each<[string, (bytes: Uint8Array) => Uint8Array, string]>([
    ['are left out', () => new Uint8Array(), 'CLIENT_ANSWER_INCONSISTENT'],
    [
      'are for other owners',
      (bytes) => {
        const header = decodeRecoveryHeaderUnverified(bytes);
        const { cluster } = harness.fixture;
        const shares = header.shares.map((share) => ({ ...share, owner: cluster.head }));
        return encodeRecoveryHeader({ ...header, shares });
      },
      'CLIENT_ANSWER_INCONSISTENT',
    ],
    [
      'are of another cluster',
      (bytes) => {
        const header = decodeRecoveryHeaderUnverified(bytes);
        return encodeRecoveryHeader({ ...header, clusterId: clusterId('0'.repeat(64)) });
      },
      'CLIENT_ANSWER_INCONSISTENT',
    ],
    ['are damaged', (bytes) => bytes.subarray(1), 'CLIENT_ANSWER_MALFORMED'],
    ['are followed by more', (bytes) => concatBytes(bytes, bytes), 'CLIENT_ANSWER_MALFORMED'],
  ])('that %s are refused, with the whole answer', async (_name, change, expected) => {
    await harness.withReplicas(1);
    const { fixture } = harness;
    await fixture.set(fixture.client(), fixture.manifest(holders('alice')));
    const [replica] = fixture.replicas;
    if (replica === undefined) return expect.fail();
    replica.faults.deployment = (answer) => ({
      ...answer,
      recoveryHeader: change(fixture.cluster.wireRecoveryHeader()),
    });
    await expect(fixture.client().getDeployment()).rejects.toThrow(code(expected as never));
    return undefined;
  });

  it('that nobody should hold are refused', async () => {
    const client = await harness.settled();
    const [replica] = harness.fixture.replicas;
    if (replica === undefined) return expect.fail();
    const header = {
      clusterId: harness.fixture.cluster.clusterId,
      resharing: 1,
      threshold: 1,
      shares: [
        {
          index: 1,
          owner: harness.fixture.alice.pair.fingerprint,
          commitment: harness.fixture.cluster.head,
          jwe: 'a.b.c.d.e',
        },
      ],
      wrappedSeed: new Uint8Array(60),
    };
    const recoveryHeader = encodeRecoveryHeader(header);
    replica.faults.deployment = (answer) => ({ ...answer, recoveryHeader });
    await expect(client.getDeployment()).rejects.toThrow(code('CLIENT_ANSWER_INCONSISTENT'));
    return undefined;
  });
});

it('takes only a recovering replica that returns no manifest for an old one', async () => {
  await harness.withReplicas(1);
  const { fixture } = harness;
  const client = fixture.client();
  await fixture.set(client, fixture.manifest(holders('alice')));
  const ask = async (): Promise<unknown> =>
    await client.getRecoveredManifest?.(fixture.cluster.head);
  expect(await ask()).toBe('sealed');
  fixture.cluster.loss = new Loss(fixture.cluster);
  expect(await ask()).toBeUndefined();
  for (const { faults } of fixture.replicas)
    faults.before = () => Promise.reject(new Error('dropped'));
  expect(await ask()).toBe('sealed');
});
