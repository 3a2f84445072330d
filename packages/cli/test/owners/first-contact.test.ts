/** A machine that has only Alice's key, long after her last approval (I12, I17). */
import { makeOwner, type Owner } from '@witan/client/testing';
import { beforeEach, describe, expect, it } from 'vitest';
import { meetCluster } from '../../src/workspace/first-contact.ts';
import { useClusterDesk } from '../support/cluster-desk.ts';
import { surroundings } from '../support/surroundings.ts';

const test = useClusterDesk();
const [bob, carol, mallory] = [makeOwner('bob'), makeOwner('carol'), makeOwner('mallory')];
const NOT_OWNED = { code: 'CLI_CLUSTER_NOT_OWNED' };

/** Adds a manifest whose owners are Alice and `other`, without any check. */
function append(signer: Owner, other: Owner, { isRetained = false } = {}): void {
  const { fixture } = test;
  const { cluster, alice } = fixture;
  const owners = [alice, other].map(({ name, pair }) => ({
    name,
    publicKey: pair.publicKeyPem,
    roles: ['update'],
  }));
  const manifest = fixture.manifest({ owners, updateThreshold: 1 });
  cluster.append(manifest, [fixture.approve(cluster.clusterId, cluster.head, manifest, signer)]);
  if (isRetained) cluster.ownerChanges.push(cluster.transitions.length);
}

function meet(): ReturnType<typeof meetCluster> {
  const { fixture, desk } = test;
  const endpoint = fixture.replicas.map(({ address }) => address);
  const options = { endpoint, configDir: desk.path('new') };
  const { coordinators } = fixture.manifest();
  return meetCluster(surroundings({}).context, options, coordinators, [desk.path('alice.key.pem')]);
}

beforeEach(async () => {
  await test.set();
  const { alice, cluster } = test.fixture;
  cluster.manifestsKept = 2;
  append(alice, mallory, { isRetained: true });
  append(alice, bob, { isRetained: true });
});

describe.each([0, 200_000])('across %d pruned transitions', (pruned) => {
  function updatesBy(signer: Owner): void {
    append(signer, signer);
    if (pruned > 0) test.fixture.cluster.skip(pruned);
    for (let count = 0; count < 3; count += 1) append(signer, signer);
  }

  it('follows her fellow owner and his successor', async () => {
    updatesBy(bob);
    append(bob, carol, { isRetained: true });
    updatesBy(carol);
    expect(await meet()).toBe(test.fixture.cluster.clusterId);
  });

  it('refuses an owner whom she has removed', async () => {
    updatesBy(bob);
    append(mallory, mallory, { isRetained: true });
    updatesBy(mallory);
    await expect(meet()).rejects.toMatchObject(NOT_OWNED);
  });
});

it('refuses an approval that only names her key', async () => {
  append({ ...test.fixture.alice, privateKey: mallory.privateKey }, mallory);
  await expect(meet()).rejects.toMatchObject(NOT_OWNED);
});

it('refuses her approval at another position', async () => {
  test.fixture.cluster.skip(10);
  await expect(meet()).rejects.toMatchObject(NOT_OWNED);
});
