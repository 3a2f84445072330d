/**
 * Seed rotation: the leader generates the next seed, delivers it to every member and records who
 * holds it (docs/development/decisions.md). Every replica keeps its seeds in sync with the state.
 *
 * The next seed never enters the log, which the active seed can decrypt: it is sent only over
 * attested channels (I1). The log decides between several candidates. A replica that lacks the seed
 * being activated stops (I10) and rejoins as a new incarnation (I2).
 */
import {
  Secret,
  describeError,
  fromHex,
  type ClusterId,
  type Crypto,
  type IncarnationId,
  type Random,
  type Sha256Hex,
  type SlotName,
} from '@witan/core';
import { seedCommitment } from '@witan/manifest';
import { encodeCommand, type SeedCandidate, type StateView } from '@witan/state-machine';
import { ReplicaError } from '../errors.ts';
import { isSameInstance, type ClusterInstance, type PeerIdentity } from '../identity.ts';
import { within, type Scheduler } from '../scheduler.ts';
import type { KeyGenerations } from './keyring.ts';
import { SEED_BYTES, type SeedRing, seedDigest } from './seed-chain.ts';

/** The next seed, on its way from the leader to a member. Over attested channels only (I1). */
export interface SeedDelivery extends ClusterInstance {
  /** Its number. */
  readonly number: number;
  /** 32 bytes. */
  readonly seed: Secret;
  /** Digest of the sender's active seed. Absent from releases that do not send it. */
  readonly activeDigest?: Sha256Hex | undefined;
}

/** A member's confirmation that it holds the seed, or its reason for refusing. */
export interface SeedReceipt {
  readonly accepted: boolean;
  readonly code: string;
}

/** The call with which the leader delivers the next seed. */
export interface SeedCalls {
  deliverSeed(
    slot: SlotName,
    receiver: IncarnationId,
    delivery: SeedDelivery,
  ): Promise<SeedReceipt>;
}

/** Delivery timeout in milliseconds. The delivery is retried later. */
const ANSWER_MS = 2_000;

/** The parts of the state that seed rotation reads. */
export type SeedState = Pick<StateView, 'clusterId' | 'members' | 'rotations'>;

/** Dependencies of `SeedRotation`. */
export interface SeedRotationOptions {
  readonly instance: ClusterInstance;
  readonly self: PeerIdentity;
  /** The seeds that this replica holds. */
  readonly seeds: SeedRing;
  readonly state: () => SeedState;
  readonly propose: (command: Uint8Array) => Promise<unknown>;
  /** Hands leadership to another member. */
  readonly handOver: () => void;
  readonly peers: SeedCalls;
  /** DER SubjectPublicKeyInfo of a seed's history key. */
  readonly historyPublicKey: (seed: Secret, clusterId: ClusterId) => Uint8Array;
  readonly crypto: Crypto;
  readonly random: Random;
  readonly scheduler: Scheduler;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

/** Generates and distributes the next seed on the leader, and receives it on other members. */
export class SeedRotation {
  readonly #options: SeedRotationOptions;
  /** Members that have confirmed to this leader, by digest and incarnation. */
  readonly #confirmed = new Set<string>();
  #busy = false;

  constructor(options: SeedRotationOptions) {
    this.#options = options;
  }

  /** Takes the next seed from the leader. @param from the identity that the channel has proved */
  delivered(delivery: SeedDelivery, from: IncarnationId): SeedReceipt {
    const refused = (code: string): SeedReceipt => ({ accepted: false, code });
    const { members, rotations, clusterId } = this.#options.state();
    const { phase, number, candidate } = rotations.seeds;
    if (!isSameInstance(delivery, this.#options.instance)) return refused('ANOTHER_CLUSTER');
    if (!members.some(({ incarnation }) => incarnation === from)) return refused('NOT_A_MEMBER');
    if (delivery.seed.byteLength !== SEED_BYTES) return refused('SEED_MALFORMED');
    // This replica has not applied that far yet; the leader retries.
    if (phase !== 'prepared' || delivery.number !== number + 1) return refused('NOT_PREPARED');
    // The state of a replica without the leader's seed may be forged, and so may its manifest.
    const [own] = this.#options.seeds.digests;
    if ((delivery.activeDigest ?? own) !== own) return refused('ANOTHER_SEED');
    const digest = seedDigest(this.#options.crypto, clusterId, delivery.number, delivery.seed);
    const isHeld = members.some(({ incarnation }) => candidate?.holders.includes(incarnation));
    if (isHeld && candidate?.digest !== digest) return refused('CANDIDATE_KNOWN');
    this.#options.seeds.hold(new Secret(delivery.seed.expose()));
    return { accepted: true, code: '' };
  }

  /** Call at regular intervals on the leader. Never rejects. */
  async tick(): Promise<void> {
    const { state, onEvent } = this.#options;
    if (this.#busy) return;
    if (state().rotations.seeds.phase !== 'prepared') {
      this.#confirmed.clear();
      return;
    }
    this.#busy = true;
    try {
      await this.#handOut();
    } catch (error) {
      onEvent('distributing the next seed failed; retrying', { error: describeError(error) });
    } finally {
      this.#busy = false;
    }
  }

  async #handOut(): Promise<void> {
    const { state, crypto, instance, self, propose, onEvent } = this.#options;
    const { members, rotations } = state();
    const number = rotations.seeds.number + 1;
    const known = rotations.seeds.candidate;
    const isHolder = ({ incarnation }: Pick<PeerIdentity, 'incarnation'>): boolean =>
      known?.holders.includes(incarnation) === true;
    if (members.every(isHolder)) return;
    const seed = this.#next(members.some(isHolder));
    // Transfer leadership, so that a member that holds the seed can distribute it.
    if (seed === undefined) return this.#options.handOver();
    const digest = seedDigest(crypto, instance.clusterId, number, seed);
    const isConfirmed = (peer: PeerIdentity): boolean =>
      peer.incarnation === self.incarnation ||
      this.#confirmed.has(`${digest}/${peer.incarnation}`) ||
      (isHolder(peer) && known?.digest === digest);
    const delivery = { ...instance, number, seed, activeDigest: this.#options.seeds.digests[0] };
    await Promise.all(
      members
        .filter((peer) => !isConfirmed(peer))
        .map((peer) => this.#deliver(peer, delivery, digest)),
    );
    const now = state();
    if (now.rotations.seeds.phase !== 'prepared' || !now.members.every(isConfirmed)) return;
    const holders = now.members.map(({ incarnation }) => incarnation).toSorted();
    const historyPublicKey = this.#options.historyPublicKey(seed, instance.clusterId);
    const identity = {
      clusterId: instance.clusterId,
      number,
      seedDigest: digest,
      historyPublicKey,
    };
    const commitment = seedCommitment(identity, crypto);
    const candidate: SeedCandidate = { number, digest, historyPublicKey, commitment, holders };
    await propose(encodeCommand({ kind: 'seed-candidate', candidate }));
    onEvent('next seed held by every member', { number, members: holders.length });
  }

  /** @returns undefined where others hold the recorded one, and this replica does not */
  #next(isHeld: boolean): Secret | undefined {
    const known = this.#options.state().rotations.seeds.candidate;
    const recorded = known === undefined ? undefined : this.#held(known);
    if (recorded !== undefined || isHeld) return recorded;
    const own = this.#options.seeds.candidates.at(-1);
    if (own !== undefined) return own;
    const seed = new Secret(this.#options.random.bytes(SEED_BYTES));
    this.#options.seeds.hold(seed);
    return seed;
  }

  #held({ number, digest }: SeedCandidate): Secret | undefined {
    return this.#options.seeds.candidateOf(number, digest);
  }

  async #deliver(
    { slot, incarnation }: PeerIdentity,
    delivery: SeedDelivery,
    digest: string,
  ): Promise<void> {
    const { peers, scheduler, onEvent } = this.#options;
    const call = peers.deliverSeed(slot, incarnation, delivery).catch((error: unknown) => {
      onEvent('distributing the next seed failed; retrying', {
        peer: slot,
        error: describeError(error),
      });
    });
    const answer = await within(scheduler, ANSWER_MS, call);
    if (answer?.accepted === true) this.#confirmed.add(`${digest}/${incarnation}`);
    else if (answer !== undefined) {
      onEvent('next seed not accepted yet', { peer: slot, code: answer.code });
    }
  }
}

/**
 * Synchronizes the seeds and sealing key generations with a state.
 *
 * @returns whether the active seed changed or previous seeds were discarded
 * @throws ReplicaError REPLICA_SEED_MISSING if the active seed is not held (I10)
 */
export function alignSeeds(
  ring: SeedRing,
  generations: KeyGenerations,
  { rotations: { seeds } }: Pick<SeedState, 'rotations'>,
): boolean {
  const { number, usableFrom } = seeds;
  const digest = seeds.digestOf(number);
  let hasChanged = false;
  if (digest !== undefined) {
    const before = ring.current.number;
    const { seed } = ring.activate(number, digest);
    generations.beginUnder(number, seed, fromHex(digest));
    hasChanged = ring.current.number !== before;
  }
  for (let former = usableFrom; former < number; former += 1) {
    const expected = seeds.digestOf(former);
    if (expected !== undefined && !ring.fits(former, expected)) throw lacking(former);
  }
  if (usableFrom > ring.usableFrom) {
    ring.forgetFormer();
    hasChanged = true;
  }
  if (usableFrom > 1) generations.forgetFormer();
  return hasChanged;
}

function lacking(number: number): ReplicaError {
  const message = 'this replica does not hold a previous seed that is still needed';
  return new ReplicaError('REPLICA_SEED_MISSING', message, { fields: { expected: number } });
}
