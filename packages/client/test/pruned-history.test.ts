/** Pins, floors and checkpoints that are older than the retained history (I6, I12, I17). */
import { generateKeyPairSync } from 'node:crypto';
import { makeOwner, WORKLOAD, type Owner, type TestCluster } from '@witan/client/testing';
import { unixMillis } from '@witan/core';
import { signP256 } from '@witan/keys';
import type { ClusterBinding } from '@witan/manifest';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { ApprovedBuilds, memoryFloorStore, type FloorStore } from '../src/index.ts';
import { code, Harness } from './support/harness.ts';

const harness = new Harness();
const [bob, carol, mallory] = [makeOwner('bob'), makeOwner('carol'), makeOwner('mallory')];
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
const UNAPPROVED = code('CLIENT_HISTORY_UNAPPROVED');
let alice: Owner;
let cluster: TestCluster;
let store: FloorStore;

beforeEach(async () => {
  await harness.settled();
  ({ alice, cluster } = harness.fixture);
  cluster.manifestsKept = 2;
  for (let count = 0; count < 3; count += 1) append(alice);
  store = memoryFloorStore();
  if (!(await client().verify()).ok) throw new Error('the cluster does not verify');
});

const client = () => harness.fixture.client({ store });

/** Appends a manifest without any check, which hands the cluster to `successor`. */
function append(signer: Owner, successor: Owner = signer): void {
  const { fixture } = harness;
  const { name, pair } = successor;
  const manifest = fixture.manifest({
    owners: [{ name, publicKey: pair.publicKeyPem, roles: ['update'] }],
  });
  cluster.append(manifest, [fixture.approve(cluster.clusterId, cluster.head, manifest, signer)]);
  if (successor !== signer) cluster.ownerChanges.push(cluster.transitions.length);
}

function yearsPass(signer: Owner): void {
  cluster.skip(200_000);
  for (let count = 0; count < 3; count += 1) append(signer);
}

function rotateSeed({ pair, privateKey: key }: Owner): void {
  cluster.rotateSeed((data) => [
    { ownerFingerprint: pair.fingerprint, signature: signP256(key, data) },
  ]);
}

describe('a client with an old floor', () => {
  it('verifies across a recovery, and reports what it could not check', async () => {
    yearsPass(alice);
    cluster.recover();
    yearsPass(alice);
    const { ok, checks } = await client().verify();
    const detail = (name: string) => checks.find((one) => one.name === name)?.detail;
    expect(ok).toBe(true);
    expect(detail('history')).toContain(`up to generation ${cluster.prunedUpTo} only`);
    expect(detail('floor')).toContain('checked against the recoveries');
    expect((await store.list())[0]?.verified?.omittedUpTo).toBe(cluster.prunedUpTo);
    expect((await client().verify()).ok).toBe(true);
  });

  it('refuses a fork from before its floor', async () => {
    cluster.transitions.pop();
    cluster.manifests.pop();
    cluster.index -= 1;
    cluster.recover();
    yearsPass(alice);
    await expect(client().getHistory()).rejects.toThrow(code('CLIENT_BELOW_FLOOR'));
  });

  it('refuses a second recovery into the epoch of its floor', async () => {
    cluster.recover();
    append(alice);
    await client().getDeployment();
    const [first = expect.fail()] = cluster.recoveries;
    cluster.recoveries[0] = { ...first, timeMs: unixMillis(7) };
    yearsPass(alice);
    await expect(client().getDeployment()).rejects.toThrow(code('CLIENT_HISTORY_FORKED'));
  });

  it('refuses a gap that the replica does not declare', async () => {
    yearsPass(alice);
    for (const { faults } of harness.fixture.replicas)
      faults.history = (answer) => ({ ...answer, omittedUpTo: 1000n });
    await expect(client().getHistory()).rejects.toThrow(code('CLIENT_HISTORY_INVALID'));
  });

  it('follows seed rotations by its owners and their successors', async () => {
    yearsPass(alice);
    rotateSeed(alice);
    append(alice, bob);
    yearsPass(bob);
    rotateSeed(bob);
    yearsPass(bob);
    expect((await client().verify()).ok).toBe(true);
    expect((await store.list())[0]?.formerHistoryKeys).toHaveLength(2);
  });

  it('refuses a thief of the seed who hides a change of owners in a gap', async () => {
    append(mallory);
    yearsPass(mallory);
    rotateSeed(mallory);
    await expect(client().getDeployment()).rejects.toThrow(code('CLIENT_HISTORY_INVALID'));
  });

  it('refuses a seed link by an owner who left between its manifest and its floor', async () => {
    append(alice, bob);
    await client().getHistory();
    yearsPass(alice);
    rotateSeed(alice);
    await expect(client().getDeployment()).rejects.toThrow(code('CLIENT_SEED_LINK_UNCHECKED'));
  });

  it('refuses a seed link from before its floor', async () => {
    cluster.transitions.pop();
    cluster.manifests.pop();
    rotateSeed(alice);
    yearsPass(alice);
    await expect(client().getDeployment()).rejects.toThrow(code('CLIENT_SEED_LINK_UNCHECKED'));
  });

  it('fetches a manifest with no other transition', async () => {
    let records = 0;
    for (const { faults } of harness.fixture.replicas) {
      faults.history = (answer) => {
        records += answer.records?.length ?? 0;
        return answer;
      };
    }
    expect(await client().getManifests({ from: 3, to: 3 })).toHaveLength(1);
    expect(records).toBe(1);
  });
});

describe('a new pod with an old checkpoint', () => {
  const measured = (): ClusterBinding => ({
    approvers: { owners: cluster.manifest?.owners ?? [], threshold: 1 },
    checkpoint: { generation: cluster.transitions.length, transitionHash: cluster.head },
    checkpointEpoch: cluster.epoch,
  });
  const start = (binding: ClusterBinding) =>
    harness.fixture
      .client({
        coordinators: [],
        approvedBuilds: new ApprovedBuilds(binding),
        prover: harness.hardware.prover(WORKLOAD),
      })
      .issueCredentials({ privateKey });

  it('starts under its approvers, and under their successors', async () => {
    const binding = measured();
    yearsPass(alice);
    await expect(start(binding)).resolves.toBeDefined();
    append(alice, bob);
    yearsPass(bob);
    append(bob, carol);
    yearsPass(carol);
    await expect(start(binding)).resolves.toBeDefined();
  });

  it('follows no change of owners across a gap if the epoch was not measured', async () => {
    const { checkpointEpoch: _, ...binding } = measured();
    yearsPass(alice);
    await expect(start(binding)).resolves.toBeDefined();
    append(alice, bob);
    yearsPass(bob);
    await expect(start(binding)).rejects.toThrow(UNAPPROVED);
  });

  it('takes the owners for a seed link from its own memory, never from a store', async () => {
    const prover = harness.hardware.prover(WORKLOAD);
    const running = harness.fixture.client({
      prover,
      approvedBuilds: new ApprovedBuilds(measured()),
    });
    await running.issueCredentials({ privateKey });
    yearsPass(alice);
    rotateSeed(alice);
    await expect(running.issueCredentials({ privateKey })).resolves.toBeDefined();
    await expect(
      harness.fixture.client({ prover, store }).issueCredentials({ privateKey }),
    ).rejects.toThrow(code('CLIENT_SEED_LINK_UNCHECKED'));
  });

  it('refuses an old approval under a later generation number', async () => {
    const binding = measured();
    cluster.transitions.pop();
    cluster.manifests.pop();
    cluster.skip(200_000);
    await expect(start(binding)).rejects.toThrow(UNAPPROVED);
    // The peer now shows a predecessor, but not the one whose hash was signed.
    cluster.skip(1);
    cluster.prunedUpTo -= 1;
    await expect(start(binding)).rejects.toThrow(UNAPPROVED);
  });

  it('refuses a history that was given up before the checkpoint', async () => {
    const binding = { ...measured(), checkpointEpoch: 2 };
    yearsPass(alice);
    await expect(start(binding)).rejects.toThrow(UNAPPROVED);
  });

  it('starts across recoveries that kept its checkpoint', async () => {
    cluster.recover();
    append(alice);
    const binding = measured();
    cluster.recover();
    yearsPass(alice);
    await expect(start(binding)).resolves.toBeDefined();
  });

  it('takes no recovery that it has already followed for a fork', async () => {
    const approvedBuilds = new ApprovedBuilds(measured());
    // As if the connection were lost before the credentials arrive.
    vi.spyOn(approvedBuilds, 'learn').mockReturnValue();
    const prover = harness.hardware.prover(WORKLOAD);
    cluster.recover();
    for (let round = 0; round < 2; round += 1) {
      yearsPass(alice);
      const pod = harness.fixture.client({ coordinators: [], approvedBuilds, prover });
      await expect(pod.issueCredentials({ privateKey })).resolves.toBeDefined();
    }
  });

  it.for(['pruned', 'retained'])('refuses an approved fork whose start is %s', async (kind) => {
    const binding = measured();
    cluster.transitions.pop();
    cluster.manifests.pop();
    if (kind === 'pruned') cluster.recover();
    else append(alice, bob);
    yearsPass(alice);
    await expect(start(binding)).rejects.toThrow(UNAPPROVED);
  });

  it('refuses an owner who left before the checkpoint, and replays their appointment', async () => {
    append(alice, mallory);
    append(mallory, alice);
    const binding = measured();
    cluster.transitions.pop();
    cluster.manifests.pop();
    cluster.ownerChanges.pop();
    cluster.skip(100);
    cluster.skip(1);
    cluster.ownerChanges.push(cluster.transitions.length);
    yearsPass(mallory);
    await expect(start(binding)).rejects.toThrow(UNAPPROVED);
  });
});
