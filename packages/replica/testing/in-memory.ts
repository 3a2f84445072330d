/**
 * The real driver, wired to peers in the same process. Unit tests and the simulator both build
 * their replicas here, and supply only their own network, disks and clock.
 */
import { createHash } from 'node:crypto';
import type { ReferenceValues } from '@witan/attestation';
import { incarnationId, slotName, type Crypto, type SlotName } from '@witan/core';
import { rememberingParser, type ParseManifest } from '@witan/manifest';
import {
  Replica,
  withoutRecovery,
  type Answer,
  type ConfirmRequest,
  type Genesis,
  type MessageOrigin,
  type PeerAppraisal,
  type PeerCalls,
  type PeerIdentity,
  type ReplicaOptions,
} from '@witan/replica';
import { nodeIdOf } from '@witan/state-machine';
import { plainKeyring } from './plain-keyring.ts';

/** Real digests, and no valid signature. */
export const testCrypto: Crypto = {
  hash: (algorithm, ...parts) => {
    const hash = createHash(algorithm);
    for (const part of parts) hash.update(part);
    return new Uint8Array(hash.digest());
  },
  verify: () => false,
};

/** One build on one kind of hardware. */
const ALL_TWINS: PeerAppraisal = { isTwin: () => true, isAccepted: () => true };

/** No evidence is appraised, so reference values may be anything. */
export const parseAnyValues: ParseManifest = rememberingParser({
  parseReferenceValues: (value) =>
    ({
      tee: 'snp',
      hostData: '',
      measurement: [],
      ...(value as object),
    }) as unknown as ReferenceValues,
  crypto: testCrypto,
});

/** The identity of a process. @param unique any text that no other process was given */
export function identityOf(slot: string, unique: string): PeerIdentity {
  const incarnation = incarnationId(createHash('sha256').update(unique).digest('hex'));
  return { nodeId: nodeIdOf(incarnation), slot: slotName(slot), incarnation, address: `${slot}:1` };
}

const DEFAULTS = {
  holdsSealedState: false,
  admitsBeforeManifest: true,
  appraisal: ALL_TWINS,
  readFormerLog: () => Promise.resolve(undefined),
  openKeyring: plainKeyring,
  historyPublicKey: (seed) => seed.expose(),
  setManifest: () => Promise.resolve(undefined),
  crypto: testCrypto,
  machine: { parseManifest: parseAnyValues },
  onEvent: () => undefined,
  onChange: () => undefined,
} satisfies Partial<ReplicaOptions>;

type Optional = keyof typeof DEFAULTS | 'recovery';

/** By default a replica has a blank disk, trusts all peers, seals nothing and cannot recover. */
export function createReplica(
  options: Omit<ReplicaOptions, Optional> & Partial<Pick<ReplicaOptions, Optional>>,
): Replica {
  return new Replica({ ...DEFAULTS, recovery: withoutRecovery(), ...options });
}

/** What travels with a cluster's messages. A copy, because the cluster may change meanwhile. */
export function originOf(cluster: MessageOrigin): MessageOrigin {
  const { clusterId, epoch, recoveryHash, seedDigests } = cluster;
  return { clusterId, epoch, recoveryHash, seedDigests };
}

/** A process that receives calls. */
export interface Callee {
  readonly self: PeerIdentity;
  readonly replica: Replica;
}

/** A network: runs `handle` at the process that a slot's name leads to, and returns its answer. */
export type Deliver = <Value>(
  slot: SlotName,
  handle: (to: Callee) => Value | Promise<Value>,
) => Promise<Answer<Value>>;

/** Hooks that watch or spoil single calls. */
export interface CallHooks {
  /** Called for the sender of a genesis, and for its receiver. */
  readonly onGenesis?: (holder: PeerIdentity, genesis: Genesis) => void;
  readonly onConfirmLog?: (request: ConfirmRequest) => void;
  /** Whether the next seed does not arrive. */
  readonly losesSeeds?: (from: PeerIdentity, to: PeerIdentity) => boolean;
  /** Sees each stop reservation. With `unknown`, the receiver answers as an older build does. */
  readonly onHoldStop?: (
    from: PeerIdentity,
    to: PeerIdentity,
    forMs: number | 'release',
  ) => Promise<'unknown' | undefined>;
}

/** The calls of one replica, answered by the others as a Coordinator's peer service does. */
export function peerCalls(self: PeerIdentity, deliver: Deliver, hooks: CallHooks = {}): PeerCalls {
  const from = self.incarnation;
  const deliverTo = <Value>(
    slot: SlotName,
    receiver: string,
    handle: (to: Callee) => Value | Promise<Value>,
  ): Promise<Answer<Value>> =>
    deliver(slot, (to) => {
      if (to.self.incarnation !== receiver) throw new Error('another incarnation');
      return handle(to);
    });
  return {
    greet: (slot, own) => deliver(slot, ({ replica }) => replica.greeted(own)),
    deliverGenesis: async (slot, receiver, genesis) => {
      hooks.onGenesis?.(self, genesis);
      const answer = await deliverTo(slot, receiver, (to) => {
        hooks.onGenesis?.(to.self, genesis);
        return to.replica.genesisDelivered(genesis, from);
      });
      return answer.value;
    },
    join: (slot, request) => deliver(slot, ({ replica }) => replica.joinAsked(request, from)),
    confirmLog: (slot, request) =>
      deliver(slot, async ({ replica: { cluster } }) => {
        hooks.onConfirmLog?.(request);
        return cluster === undefined ? { kind: 'not-leader' } : cluster.confirmLog(request, from);
      }),
    deliverSeed: async (slot, receiver, delivery) => {
      const answer = await deliverTo(slot, receiver, (to) => {
        if (hooks.losesSeeds?.(self, to.self) === true) throw new Error('lost');
        return to.replica.cluster?.seedRotation.delivered(delivery, from);
      });
      return answer.value ?? { accepted: false, code: 'NO_CLUSTER' };
    },
    holdStop: async (slot, receiver, forMs) => {
      const answer = await deliverTo(slot, receiver, async (to) => {
        const stopMark = to.replica.cluster?.stopMark;
        if (stopMark === undefined) throw new Error('no cluster');
        const replaced = await hooks.onHoldStop?.(self, to.self, forMs);
        return replaced ?? { heldMs: stopMark.hold(forMs), leaving: stopMark.isLeaving };
      });
      return answer.value;
    },
    recover: (slot, receiver, notice) =>
      deliverTo(slot, receiver, ({ replica }) => replica.recoveryNoticed(notice, from)),
  };
}
