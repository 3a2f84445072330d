/**
 * Converts between the driver's values and the generated messages of the peer protocol: members,
 * discovery and join messages, and fields shared with other messages.
 */
import { create } from '@bufbuild/protobuf';
import {
  clusterId,
  epoch,
  fromHex,
  incarnationId,
  Secret,
  sha256Hex,
  slotName,
  toHex,
  type Sha256Hex,
} from '@witan/core';
import { NO_TRANSITION, type Approval } from '@witan/manifest';
import {
  ApprovalSchema,
  JoinRequestSchema,
  JoinResponse_Outcome,
  MemberSchema,
  StandingSchema,
  Standing_Kind,
  type Approval as WireApproval,
  type DeliverGenesisRequest,
  type JoinRequest as WireJoinRequest,
  type JoinResponse,
  type Member,
  type Standing as WireStanding,
} from '@witan/protocol';
import {
  decodeSeeds,
  ReplicaError,
  type ClusterInstance,
  type Genesis,
  type JoinAnswer,
  type JoinRequest,
  type PeerIdentity,
  type PeerStatus,
  type PeerStatusKind,
} from '@witan/replica';
import { STATE_VERSION_MAX } from '@witan/state-machine';
import { approvalMessage } from '@witan/transport';
import { CoordinatorError } from '../errors.ts';

const KINDS: Readonly<Record<PeerStatusKind, Standing_Kind>> = {
  new: Standing_Kind.NEW,
  sealed: Standing_Kind.SEALED,
  unsettled: Standing_Kind.UNSETTLED,
  member: Standing_Kind.MEMBER,
};

const REFUSALS = [
  'SLOTS_DIFFER',
  'SLOT_UNKNOWN',
  'IDENTITY_MISMATCH',
  'NODE_ID_TAKEN',
  'INCARNATION_RETIRED',
  'VERSION_TOO_OLD',
] as const;

export function memberToWire(peer: PeerIdentity): Member {
  return create(MemberSchema, {
    nodeId: BigInt(peer.nodeId),
    slot: peer.slot,
    incarnation: fromHex(peer.incarnation),
    address: peer.address,
    version: peer.version ?? 0,
  });
}

/** @throws IdError or CoordinatorError COORDINATOR_WIRE_MALFORMED */
export function memberFromWire(member: Member | undefined): PeerIdentity {
  if (member === undefined) throw malformed('member');
  return {
    nodeId: toNumber(member.nodeId),
    slot: slotName(member.slot),
    incarnation: incarnationId(toHex(member.incarnation)),
    address: member.address.slice(0, 300),
    // A replica that announces none, as the first release does, is of version 0.
    ...(member.version === 0 ? {} : { version: Math.min(member.version, STATE_VERSION_MAX) }),
  };
}

export function standingToWire(standing: PeerStatus): WireStanding {
  const { cluster } = standing;
  return create(StandingSchema, {
    kind: KINDS[standing.kind],
    self: memberToWire(standing.self),
    slots: [...standing.slots],
    ...(cluster === undefined
      ? {}
      : {
          clusterId: fromHex(cluster.clusterId),
          epoch: BigInt(cluster.epoch),
          opening: openingToWire(cluster.recoveryHash),
          appliedIndex: BigInt(cluster.appliedIndex),
          members: cluster.members.map(memberToWire),
          ...(cluster.leader === undefined ? {} : { leader: memberToWire(cluster.leader) }),
        }),
  });
}

/** @throws IdError or CoordinatorError COORDINATOR_WIRE_MALFORMED */
export function standingFromWire(wire: WireStanding | undefined): PeerStatus {
  const kind = Object.entries(KINDS).find(([, value]) => value === wire?.kind)?.[0];
  if (wire === undefined || kind === undefined) throw malformed('standing');
  const leader = wire.leader === undefined ? {} : { leader: memberFromWire(wire.leader) };
  const cluster =
    wire.clusterId.byteLength === 0
      ? {}
      : {
          cluster: {
            ...lifeFromWire(wire),
            appliedIndex: toNumber(wire.appliedIndex),
            members: wire.members.slice(0, 64).map(memberFromWire),
            ...leader,
          },
        };
  return {
    kind: kind as PeerStatusKind,
    self: memberFromWire(wire.self),
    slots: wire.slots.slice(0, 64).map(slotName),
    ...cluster,
  };
}

/** @throws IdError or CoordinatorError COORDINATOR_WIRE_MALFORMED */
export function genesisFromWire(wire: DeliverGenesisRequest): Genesis {
  return {
    clusterId: clusterId(toHex(wire.clusterId)),
    seed: seedFromWire(wire.seed),
    members: wire.members.slice(0, 64).map(memberFromWire),
    slots: wire.slots.slice(0, 64).map(slotName),
  };
}

export function joinRequestToWire({ self, slots, boundTo }: JoinRequest): WireJoinRequest {
  const wire = { self: memberToWire(self), slots: [...slots], boundTo: fromHex(boundTo ?? '') };
  return create(JoinRequestSchema, wire);
}

/** @throws IdError or CoordinatorError COORDINATOR_WIRE_MALFORMED */
export function joinRequestFromWire(wire: WireJoinRequest): JoinRequest {
  const slots = wire.slots.slice(0, 64).map(slotName);
  return { self: memberFromWire(wire.self), slots, ...bindingFromWire(wire) };
}

/** @throws IdError */
export function bindingFromWire(wire: {
  readonly boundTo: Uint8Array;
}): Pick<JoinRequest, 'boundTo'> {
  return wire.boundTo.byteLength === 0 ? {} : { boundTo: clusterId(toHex(wire.boundTo)) };
}

export function joinAnswerToWire(answer: JoinAnswer): Partial<Omit<JoinResponse, '$typeName'>> {
  switch (answer.kind) {
    case 'admitted':
      return {
        outcome: JoinResponse_Outcome.ADMITTED,
        clusterId: fromHex(answer.clusterId),
        epoch: BigInt(answer.epoch),
        opening: openingToWire(answer.recoveryHash),
        // A copy, because the reader of a message wipes the seed that it was given.
        seed: Uint8Array.from(answer.seed.expose()),
        slots: [...answer.slots],
        members: answer.members.map(memberToWire),
        votes: answer.votes,
        hasManifest: answer.hasManifest === true,
        unconfirmed: answer.isUnconfirmed === true,
      };
    case 'not-leader':
      return {
        outcome: JoinResponse_Outcome.NOT_LEADER,
        ...(answer.leader === undefined ? {} : { leader: memberToWire(answer.leader) }),
      };
    case 'busy':
      return { outcome: JoinResponse_Outcome.BUSY, code: answer.code };
    case 'refused':
      return {
        outcome: JoinResponse_Outcome.REFUSED,
        code: answer.code,
        versionNeeded: answer.needed ?? 0,
      };
    default:
      return answer satisfies never;
  }
}

/** @throws IdError or CoordinatorError COORDINATOR_WIRE_MALFORMED */
export function joinAnswerFromWire(wire: JoinResponse): JoinAnswer {
  switch (wire.outcome) {
    case JoinResponse_Outcome.ADMITTED:
      return {
        kind: 'admitted',
        ...lifeFromWire(wire),
        seed: seedFromWire(wire.seed),
        slots: wire.slots.slice(0, 64).map(slotName),
        members: wire.members.slice(0, 64).map(memberFromWire),
        votes: wire.votes,
        ...(wire.hasManifest && { hasManifest: true }),
        ...(wire.unconfirmed && { isUnconfirmed: true }),
      };
    case JoinResponse_Outcome.NOT_LEADER:
      return {
        kind: 'not-leader',
        ...(wire.leader === undefined ? {} : { leader: memberFromWire(wire.leader) }),
      };
    case JoinResponse_Outcome.BUSY:
      return { kind: 'busy', code: wire.code.slice(0, 64) };
    case JoinResponse_Outcome.REFUSED: {
      const code = REFUSALS.find((name) => name === wire.code);
      if (code === undefined) throw malformed('refusal');
      const { versionNeeded: needed } = wire;
      return needed === 0 ? { kind: 'refused', code } : { kind: 'refused', code, needed };
    }
    default:
      throw malformed('join outcome');
  }
}

/** Empty in the first epoch. */
export function openingToWire(opening: Sha256Hex): Uint8Array {
  return opening === NO_TRANSITION ? new Uint8Array(0) : fromHex(opening);
}

/** @throws IdError */
export function openingFromWire(bytes: Uint8Array): Sha256Hex {
  return bytes.byteLength === 0 ? NO_TRANSITION : sha256Hex(toHex(bytes));
}

/**
 * Decodes a cluster instance.
 *
 * @throws IdError, CoordinatorError COORDINATOR_WIRE_MALFORMED
 */
export function lifeFromWire(wire: {
  readonly clusterId: Uint8Array;
  readonly epoch: bigint;
  readonly opening: Uint8Array;
}): ClusterInstance {
  return {
    clusterId: clusterId(toHex(wire.clusterId)),
    epoch: epoch(toNumber(wire.epoch)),
    recoveryHash: openingFromWire(wire.opening),
  };
}

/** @throws CoordinatorError COORDINATOR_WIRE_MALFORMED; wipes what it was given */
export function seedFromWire(bytes: Uint8Array): Secret {
  const seed = new Secret(bytes);
  bytes.fill(0);
  try {
    decodeSeeds(seed);
    return seed;
  } catch (error) {
    if (error instanceof ReplicaError) throw malformed('seed');
    throw error;
  }
}

export function approvalToWire(approval: Approval): WireApproval {
  return create(ApprovalSchema, approvalMessage(approval));
}

/** @throws IdError */
export function approvalFromWire(wire: WireApproval): Approval {
  return {
    ownerFingerprint: sha256Hex(toHex(wire.ownerFingerprint)),
    signature: wire.signature,
  };
}

/** @throws CoordinatorError COORDINATOR_WIRE_MALFORMED above 2^53-1 */
export function toNumber(value: bigint): number {
  if (value > BigInt(Number.MAX_SAFE_INTEGER)) throw malformed('number');
  return Number(value);
}

/** The error for a message that no peer of this version would send. */
export function malformed(part: string, cause?: unknown): CoordinatorError {
  return new CoordinatorError('COORDINATOR_WIRE_MALFORMED', { fields: { part }, cause });
}
