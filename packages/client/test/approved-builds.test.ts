/** Which Coordinator builds a pod accepts on its owners' signatures. The replicas here can lie. */
import { generateKeyPairSync } from 'node:crypto';
import { COORDINATOR, makeOwner, TestCluster, WORKLOAD } from '@witan/client/testing';
import type { Launch, Owner, TestReplica } from '@witan/client/testing';
import { epoch, generation, unixMillis, type Crypto } from '@witan/core';
import { nodeCrypto, signP256 } from '@witan/keys';
import {
  NEWER_STATE_GIVEN_UP,
  nextTransition,
  transitionBytes,
  type ClusterBinding,
  type Transition,
} from '@witan/manifest';
import { PublicError } from '@witan/transport';
import { beforeEach, describe, expect, it, vi } from 'vitest';
import { ApprovedBuilds, type ClientOptions } from '../src/index.ts';
import { code, IMPOSTER, Harness } from './support/harness.ts';

const harness = new Harness();
const [bob, mallory] = [makeOwner('bob'), makeOwner('mallory')];
const NEXT: Launch = { ...COORDINATOR, hostData: '02'.repeat(32) };
const UNAPPROVED = code('CLIENT_HISTORY_UNAPPROVED');
const REFUSED = code('CLIENT_COORDINATOR_REFUSED');
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
let alice: Owner;
let real: TestCluster;

beforeEach(async () => {
  await harness.settled(1);
  ({ alice, cluster: real } = harness.fixture);
});

function manifestOf(builds: readonly Launch[], owners: readonly Owner[], updateThreshold = 1) {
  return harness.fixture.manifest({
    coordinators: builds.map((build) => harness.hardware.referenceValues(build)),
    owners: owners.map(({ name, pair }) => ({
      name,
      publicKey: pair.publicKeyPem,
      roles: ['update'],
    })),
    updateThreshold,
  });
}

/** Appends a manifest without any check, under a valid signature of the history key. */
function append(
  cluster: TestCluster,
  manifest: ReturnType<typeof manifestOf>,
  signers: readonly Owner[],
  change: Partial<Transition> = {},
): void {
  const { clusterId = cluster.clusterId, previous = cluster.head } = change;
  const next = nextTransition({
    clusterId,
    epoch: epoch(1),
    previousGeneration: generation(cluster.transitions.length),
    previous,
    manifestDigest: manifest.digest,
    approvals: signers.map((one) => harness.fixture.approve(clusterId, previous, manifest, one)),
    timeMs: unixMillis(1),
  });
  const transition = { ...next, ...change };
  const signature = signP256(cluster.historyKey, transitionBytes(transition));
  cluster.transitions.push({ transition, signature });
  cluster.manifests.push(manifest);
  cluster.index += 1;
}

/** The cluster as it is now, with all its keys: what a thief of the seed has. */
function stolen(): TestCluster {
  const lists = { transitions: [...real.transitions], manifests: [...real.manifests] };
  return Object.assign(new TestCluster(), real, lists);
}

function newPod(binding: ClusterBinding = {}, owners = [alice]): ApprovedBuilds {
  const approvers = { owners: manifestOf([COORDINATOR], owners).owners, threshold: owners.length };
  return new ApprovedBuilds({ approvers, ...binding });
}

const checkpoint = (): ClusterBinding => ({
  checkpoint: { generation: real.transitions.length, transitionHash: real.head },
});

async function issue(
  approvedBuilds: ApprovedBuilds,
  at: TestReplica,
  more: Partial<ClientOptions> = {},
) {
  const prover = harness.hardware.prover(WORKLOAD);
  const own = { endpoints: [at.address], coordinators: [], approvedBuilds, prover, ...more };
  return (await harness.fixture.client(own).issueCredentials({ privateKey })).generation;
}

async function expectRefused(pod: ApprovedBuilds, at: TestReplica, error: unknown): Promise<void> {
  at.calls.length = 0;
  await expect(issue(pod, at)).rejects.toThrow(error);
  expect(new Set(at.calls)).toEqual(new Set(['followHistory']));
}

describe('a pod that follows its owners (I12)', () => {
  it('accepts a build once they have approved it, and then needs no history', async () => {
    const [pod, next] = [newPod(), await harness.fixture.start(NEXT)];
    await expectRefused(pod, next, REFUSED);
    append(real, manifestOf([COORDINATOR, NEXT], [alice]), [alice]);
    expect(await issue(pod, next)).toBe(2);
    next.calls.length = 0;
    await issue(pod, next);
    expect(next.calls).not.toContain('followHistory');
  });

  it('refuses a build that was retired while it kept its certificate (I15)', async () => {
    const [pod, replica] = [newPod(), await harness.fixture.start(COORDINATOR)];
    const tagged =
      (credentialsTag: string) =>
      <Answer>(answer: Answer) => ({ ...answer, trust: { credentialsTag } });
    replica.faults.issue = tagged('tag');
    await issue(pod, replica);
    append(real, manifestOf([COORDINATOR, NEXT], [alice]), [alice]);
    const retired = await harness.fixture.start(NEXT, stolen());
    append(real, manifestOf([COORDINATOR], [alice]), [alice]);
    const prover = harness.hardware.prover(WORKLOAD);
    const client = harness.fixture.client({
      endpoints: [replica.address],
      approvedBuilds: pod,
      prover,
    });
    replica.faults.trust = tagged('another tag');
    await client.getTrust();
    expect(pod.known.checkpoint?.generation).toBe(1);
    replica.faults.trust = tagged('tag');
    await client.getTrust();
    await expectRefused(pod, retired, UNAPPROVED);
  });

  const rogue = (owners = [alice]) => manifestOf([IMPOSTER], owners);
  it.each<[string, (fork: TestCluster) => void]>([
    ['no approval', (fork) => append(fork, rogue(), [])],
    [
      'an approval by a key that it lists itself',
      (fork) => append(fork, rogue([mallory]), [mallory]),
    ],
    [
      "another key under the owner's fingerprint",
      (fork) => append(fork, rogue(), [{ ...mallory, pair: alice.pair }]),
    ],
    [
      'approvals of another manifest',
      (fork) =>
        append(fork, rogue(), [], { approvals: real.transitions[0]?.transition.approvals ?? [] }),
    ],
    ['another manifest than the approved one', (fork) => void (fork.manifests[0] = rogue())],
    [
      'an unapproved change of owners',
      (fork) => {
        append(fork, rogue([mallory]), [mallory]);
        append(fork, rogue([mallory]), [mallory]);
      },
    ],
    [
      'owners taken from another cluster',
      (fork) => {
        append(fork, rogue([mallory]), [alice], { clusterId: new TestCluster().clusterId });
        append(fork, rogue([mallory]), [mallory]);
      },
    ],
  ])('refuses a history with %s', async (_what, forge) => {
    const fork = stolen();
    forge(fork);
    await expectRefused(newPod(), await harness.fixture.start(IMPOSTER, fork), UNAPPROVED);
  });

  it('needs the threshold, and tries the next endpoint', async () => {
    const fork = stolen();
    append(fork, rogue(), [alice]);
    append(real, manifestOf([NEXT], [alice, bob], 2), [alice, bob]);
    const [bad, good] = [
      await harness.fixture.start(IMPOSTER, fork),
      await harness.fixture.start(NEXT),
    ];
    await expectRefused(newPod({}, [alice, bob]), bad, UNAPPROVED);
    const endpoints = [bad.address, good.address];
    expect(await issue(newPod({}, [alice, bob]), good, { endpoints })).toBe(2);
  });

  it('takes no build that they approved for another cluster', async () => {
    const staging = new TestCluster();
    append(staging, rogue(), [alice]);
    const liar = await harness.fixture.start(IMPOSTER);
    liar.faults.history = (answer, { fromGeneration }) => ({
      ...answer,
      records:
        fromGeneration > 1n
          ? []
          : [{ transition: staging.wireTransition(1), manifest: rogue().bytes }],
    });
    const other = code('CLIENT_OTHER_CLUSTER');
    await expectRefused(newPod({ clusterId: real.clusterId }), liar, other);
    await expect(issue(newPod(), liar)).rejects.toThrow(other);
  });

  it('follows changes of owners, and then refuses the former ones', async () => {
    const fork = stolen();
    append(real, manifestOf([COORDINATOR], [bob]), [alice]);
    append(real, manifestOf([COORDINATOR], [bob, mallory], 2), [bob]);
    append(real, manifestOf([NEXT], [bob]), [bob, mallory]);
    const pod = newPod();
    expect(await issue(pod, await harness.fixture.start(NEXT))).toBe(4);
    for (let count = 0; count < 4; count += 1) append(fork, rogue(), [alice]);
    await expectRefused(pod, await harness.fixture.start(IMPOSTER, fork), UNAPPROVED);
    append(real, rogue(), [alice]);
    await expectRefused(pod, await harness.fixture.start(IMPOSTER), UNAPPROVED);
  });

  it('refuses a build whose retirement it has seen, or has a checkpoint for', async () => {
    append(real, manifestOf([COORDINATOR, NEXT], [alice]), [alice]);
    const [old, pod, next] = [stolen(), newPod(), await harness.fixture.start(NEXT)];
    const retired = await harness.fixture.start(COORDINATOR, old);
    const prover = harness.hardware.prover(WORKLOAD);
    const open = harness.fixture.client({
      endpoints: [retired.address],
      approvedBuilds: pod,
      prover,
    });
    await open.getTrust();
    append(real, manifestOf([NEXT], [alice]), [alice]);
    await issue(pod, next);
    await vi.waitFor(() => expect(open.getTrust()).rejects.toThrow(UNAPPROVED), 30_000);
    await expectRefused(pod, retired, UNAPPROVED);
    // The documented limit: without a checkpoint, a new pod cannot know of the retirement.
    expect(await issue(newPod(), retired)).toBe(2);

    const later = newPod(checkpoint());
    expect(await issue(later, next)).toBe(3);
    // An approved build on old disks does not bring the retired one back.
    await issue(later, await harness.fixture.start(NEXT, old));
    await expectRefused(later, retired, UNAPPROVED);
    for (let count = 0; count < 2; count += 1)
      append(old, manifestOf([COORDINATOR], [alice]), [alice]);
    await expectRefused(newPod(checkpoint()), retired, UNAPPROVED);
  });

  it('goes back to an older manifest once for each accepted loss', async () => {
    const [backup, pod] = [stolen(), newPod()];
    append(real, manifestOf([COORDINATOR], [alice]), [alice]);
    const prover = harness.hardware.prover(WORKLOAD);
    const { address } = await harness.fixture.start(COORDINATOR);
    const client = harness.fixture.client({ endpoints: [address], approvedBuilds: pod, prover });
    await client.issueCredentials({ privateKey });
    Object.assign(real, backup).recover({ acceptedMissing: [NEWER_STATE_GIVEN_UP] });
    await client.issueCredentials({ privateKey });
    expect(pod.known.checkpoint?.generation).toBe(1);

    // Another connection has shown a later manifest, which this replica does not have.
    const later = { generation: 2, transitionHash: real.head };
    pod.advance({ ...pod.known, checkpoint: later });
    await client.issueCredentials({ privateKey });
    expect(pod.known.checkpoint).toEqual(later);
  });

  it('keeps nothing of what an unapproved build has told it', async () => {
    append(real, manifestOf([COORDINATOR], [alice]), [alice]);
    const [fork, pod] = [stolen(), newPod()];
    const replayed = real.transitions[1]?.transition;
    append(fork, manifestOf([COORDINATOR], [alice]), [], {
      ...replayed,
      generation: generation(3),
    });
    await expectRefused(pod, await harness.fixture.start(IMPOSTER, fork), REFUSED);
    append(real, manifestOf([NEXT], [alice]), [alice]);
    expect(await issue(pod, await harness.fixture.start(NEXT))).toBe(3);
  });

  it('takes no refusal from an unapproved build, which could fence its volumes', async () => {
    const [bad, good] = [
      await harness.fixture.start(IMPOSTER),
      await harness.fixture.start(COORDINATOR),
    ];
    bad.faults.before = () => {
      throw new PublicError('FAILED_PRECONDITION', 'VOLUME_NOT_HOLDER', 'forged');
    };
    await expectRefused(newPod(), bad, UNAPPROVED);
    expect(await issue(newPod(), good, { endpoints: [bad.address, good.address] })).toBe(1);
  });

  it('refuses a former owner who delays the history until the pod sees the change', async () => {
    const [fork, pod] = [stolen(), newPod()];
    for (let count = 0; count < 2; count += 1) append(fork, rogue(), [alice]);
    append(real, manifestOf([COORDINATOR], [bob]), [alice]);
    const [bad, good] = [
      await harness.fixture.start(IMPOSTER, fork),
      await harness.fixture.start(COORDINATOR),
    ];
    let seen: Promise<unknown> | undefined;
    bad.faults.before = async () => void (await (seen ??= issue(pod, good)));
    await expectRefused(pod, bad, UNAPPROVED);
    expect(pod.known.checkpoint?.transitionHash).toBe(real.head);
  });

  it('starts from no state before its checkpoint, even at a build that it knows', async () => {
    const old = await harness.fixture.start(COORDINATOR, stolen());
    append(real, manifestOf([COORDINATOR], [bob]), [alice]);
    const [pod, current] = [newPod(checkpoint()), await harness.fixture.start(COORDINATOR)];
    current.faults.before = (method) => {
      if (method === 'issueCredentials') throw new PublicError('ABORTED', 'CUT', 'by the host');
    };
    await expect(issue(pod, current)).rejects.toThrow(code('CLIENT_REQUEST_REFUSED'));
    await expectRefused(pod, old, UNAPPROVED);
  });

  it('checks one approval in a long history, and links only from a checkpoint', async () => {
    const [first, manifest] = [checkpoint(), manifestOf([NEXT], [alice])];
    for (let count = 0; count < 1_000; count += 1) append(real, manifest, []);
    append(real, manifest, [alice]);
    const next = await harness.fixture.start(NEXT);
    for (const [binding, requests] of [
      [{}, 1],
      [first, 2],
    ] as const) {
      let checks = 0;
      const verify: Crypto['verify'] = (check) => {
        if (check.algorithm === 'ecdsa-p256-sha256') checks += 1;
        return nodeCrypto.verify(check);
      };
      next.calls.length = 0;
      await issue(newPod(binding), next, { crypto: { ...nodeCrypto, verify } });
      // The other signature is on the response's high-water mark.
      expect(checks).toBe(2);
      expect(next.calls.filter((call) => call === 'followHistory')).toHaveLength(requests);
    }
  });

  it.each([
    ['a current replica', undefined, 1],
    ['a replica that lags behind its checkpoint', 1, 4],
    ['a release', 'unsupported', 4],
  ] as const)('learns the builds and the first owners from %s', async (_name, excerpt, calls) => {
    append(real, manifestOf([COORDINATOR], [alice]), [alice]);
    const replica = await harness.fixture.start(COORDINATOR);
    if (excerpt !== undefined) replica.faults.excerpt = excerpt;
    const firstOwners = { owners: manifestOf([COORDINATOR], [alice]).owners, threshold: 1 };
    const pod = newPod(excerpt === undefined ? {} : checkpoint());
    expect(await issue(pod, replica, { firstOwners })).toBe(2);
    expect(replica.calls.filter((call) => call === 'followHistory')).toHaveLength(calls);
  });
});
