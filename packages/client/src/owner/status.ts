/**
 * A replica's self-reported status. No quorum confirms it, except for its high-water mark: the
 * newest state that a quorum has confirmed to that replica, signed by the cluster (I6).
 */
import { toBase64, toHex } from '@witan/core';
import { certificatePem } from '@witan/keys';
import { compareToFloor, type Floor } from '@witan/manifest';
import {
  UserService,
  type FloorKeeperStatus,
  type GetStatusResponse,
  type SealingStatus,
} from '@witan/protocol';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { recoveryView, type RecoveryView } from './recovery.ts';
import { type ReplicaPhase, phaseOf } from '../connection/why-not-served.ts';
import { markFromWire, plainText, joiningFromWire, type JoiningView } from '../wire.ts';

/** A member as the answering replica sees it. */
export interface ReplicaMember {
  readonly slot: string;
  /** SHA-256 of its identity key, hex. */
  readonly incarnation: string;
  readonly address: string;
  readonly voter: boolean;
  readonly leader: boolean;
  readonly reachable: boolean;
  /** Highest log index known to be replicated to it. Only the leader knows; others report 0. */
  readonly matchIndex: number;
}

/** One replica’s own view of itself and its cluster. */
export interface ReplicaStatus extends JoiningView {
  readonly endpoint: string;
  readonly slot: string;
  readonly phase: ReplicaPhase;
  /** One human-readable sentence. */
  readonly explanation: string;
  /** Hex; empty where it belongs to no cluster. */
  readonly clusterId: string;
  readonly epoch: number;
  readonly term: number;
  /** Its role in the cluster; `none` if it is not in one. */
  readonly role: 'leader' | 'voter' | 'learner' | 'none';
  /** Slot of the leader; empty when unknown. */
  readonly leader: string;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  readonly generation: number;
  readonly issuedIdentities: number;
  readonly members: readonly ReplicaMember[];
  readonly slots: readonly string[];
  /** No hardware protects this cluster (I11). */
  readonly simulated: boolean;
  readonly version: string;
  /** SHA-256 of the identity key with which it answered, hex. */
  readonly incarnation: string;
  readonly counters: Readonly<Record<string, number>>;
  /** The usage of each limit. Absent up to 0.3.0. */
  readonly limits?: readonly {
    readonly name: string;
    readonly used: number;
    readonly limit: number;
  }[];
  /** Absent where the replica has none yet. */
  readonly mark?: StatusMark;
  /** The progress of a full recovery, if one is running. */
  readonly recovery?: RecoveryView;
  /** Its sealing provider; absent where the measured configuration names none. */
  readonly sealing?: SealingView;
  /** Its floor keeper; absent where the measured configuration names none. */
  readonly floorKeeper?: FloorKeeperView;
  /** Its most recent refusals of evidence, newest first; absent if there are none. */
  readonly refusedAttestations?: readonly RefusedAttestation[];
  /** The address that last reported a stored backup to the replica. */
  readonly backupConfirmedBy?: string;
  /** Retired Coordinators may be able to unwrap the active seed with a processor's key. */
  readonly rotationDue?: true;
}

/** Attestations that a replica refused for the same reasons. */
export interface RefusedAttestation {
  /** `replica` or `workload`. */
  readonly role: string;
  /** The workload whose initdata digest the evidence claims, unverified; empty if there is none. */
  readonly workload: string;
  /** The SHA-256 of the initdata that the evidence claims, unverified; absent if unknown. */
  readonly initdataDigest?: string;
  /** Error codes of the failed checks. */
  readonly checks: readonly string[];
  readonly count: number;
  /** Time of the last refusal, in Unix milliseconds. */
  readonly lastMs: number;
}

/** The floor keeper's status, as a replica sees it. */
export interface FloorKeeperView {
  readonly provider: string;
  readonly endpoints: readonly string[];
  /** PEM; the only CAs that may issue the keeper's server certificates. */
  readonly certificateAuthorities: string;
  /** PEM; the client CAs that the keeper must trust. */
  readonly clientAuthorities: readonly string[];
  /** Base64 of the signed checkpoint that it stores; empty if none was seen yet. */
  readonly keptMark: string;
  /** Milliseconds since that checkpoint was last confirmed. */
  readonly ageMs: number;
  /** The error of the last attempt to read or raise the checkpoint; empty on success. */
  readonly failure: string;
  /** Whether writes are acknowledged only after their checkpoint is stored. */
  readonly acknowledgesKept: boolean;
}

/** A sealing provider's status, as a replica sees it. Times are Unix milliseconds. */
export interface SealingView {
  readonly provider: string;
  /** Time of the last successful request, if any. */
  readonly succeededAtMs?: number;
  /** Expiry of the replica's token; absent if it never expires or is unknown. */
  readonly tokenEndsAtMs?: number;
  /** Whether the replica renews or replaces its token before it expires. */
  readonly renewsToken: boolean;
  /** Code of the last error; absent if a request has succeeded since. */
  readonly failure?: string;
}

/** The highest state that a quorum has confirmed to a replica. */
export interface StatusMark {
  /** Whether a quorum confirmed it for this response. False if no quorum was reachable. */
  readonly confirmed: boolean;
  /** Whether the signature is the known history key's; false also where no key is known. */
  readonly verified: boolean;
  /** Whether a newer state was seen before. That is normal for an unconfirmed mark. */
  readonly belowFloor: boolean;
  readonly epoch: number;
  readonly commitIndex: number;
  readonly generation: number;
  readonly transitionHash: string;
  /** Milliseconds since 1970, by the replica's clock. */
  readonly timeMs: number;
}

const TEXT_CHARS_MAX = 500;
const COUNTERS_MAX = 200;
const REFUSALS_MAX = 64;

/**
 * @throws ClientError for a mark that contradicts what is known, or that is confirmed and below the
 *   floor; RemoteError, TransportError
 */
export async function fetchStatus(
  attempt: Attempt,
  anchors: Anchors,
  raiseFloor: boolean = false,
): Promise<ReplicaStatus> {
  const { floor } = anchors.known;
  const { connection, endpoint, timeoutMs } = attempt;
  const wire = await connection.unary(UserService.method.getStatus, { raiseFloor }, { timeoutMs });
  const members = wire.members.map((status): ReplicaMember => {
    const { voter, leader, reachable, matchIndex } = status;
    return {
      slot: plain(status.member?.slot ?? ''),
      incarnation: toHex(status.member?.incarnation ?? new Uint8Array()),
      address: plain(status.member?.address ?? ''),
      voter,
      leader,
      reachable,
      matchIndex: Number(matchIndex),
    };
  });
  const incarnation = connection.peer.spkiSha256;
  const mark = statusMark(wire, anchors, floor);
  const recovery = recoveryView(wire.recovery);
  const refusedAttestations = wire.refusedAttestations.slice(0, REFUSALS_MAX).map((one) => ({
    role: plain(one.role),
    workload: plain(one.workload),
    ...(/^[0-9a-f]{64}$/.test(one.initdataDigest) && { initdataDigest: one.initdataDigest }),
    checks: one.checks.slice(0, REFUSALS_MAX).map(plain),
    count: Number(one.count),
    lastMs: Number(one.lastMs),
  }));
  const self = members.find((member) => member.incarnation === incarnation);
  return {
    endpoint,
    slot: plain(wire.slot),
    phase: phaseOf(wire.phase),
    explanation: plain(wire.explanation),
    clusterId: toHex(wire.clusterId),
    epoch: Number(wire.epoch),
    term: Number(wire.term),
    role: roleOf(self),
    leader: members.find((member) => member.leader)?.slot ?? '',
    commitIndex: Number(wire.commitIndex),
    appliedIndex: Number(wire.appliedIndex),
    generation: Number(wire.generation),
    issuedIdentities: Number(wire.issuedIdentities),
    members,
    slots: wire.slots.map(plain),
    simulated: wire.simulated || connection.peer.claims?.claims.simulated === true,
    version: plain(wire.version),
    incarnation,
    counters: Object.fromEntries(
      Object.entries(wire.counters)
        .slice(0, COUNTERS_MAX)
        .map(([name, value]) => [plain(name), Number(value)]),
    ),
    ...(wire.limits.length > 0 && {
      limits: wire.limits.slice(0, COUNTERS_MAX).map(limitFromWire),
    }),
    ...(mark === undefined ? {} : { mark }),
    ...(recovery === undefined ? {} : { recovery }),
    ...(wire.sealing === undefined ? {} : { sealing: sealingView(wire.sealing) }),
    ...(wire.floorKeeper === undefined ? {} : { floorKeeper: floorView(wire.floorKeeper) }),
    ...(wire.backupConfirmedBy !== '' && { backupConfirmedBy: plain(wire.backupConfirmedBy) }),
    ...joiningFromWire(wire),
    ...(wire.rotationDue && { rotationDue: true }),
    ...(refusedAttestations.length > 0 && { refusedAttestations }),
  };
}

function floorView(wire: FloorKeeperStatus): FloorKeeperView {
  return {
    provider: plain(wire.provider),
    endpoints: wire.endpoints.map(plain),
    certificateAuthorities: wire.certificateAuthorities,
    clientAuthorities: wire.clientAuthorities.map(certificatePem),
    keptMark: toBase64(wire.keptMark),
    ageMs: Number(wire.ageMs),
    failure: plain(wire.failure),
    acknowledgesKept: wire.acknowledgesKept,
  };
}

function sealingView(wire: SealingStatus): SealingView {
  const { succeededAtMs, tokenEndsAtMs, failure, renewsToken } = wire;
  return {
    provider: plain(wire.provider),
    renewsToken,
    ...(succeededAtMs === 0n ? {} : { succeededAtMs: Number(succeededAtMs) }),
    ...(tokenEndsAtMs === 0n ? {} : { tokenEndsAtMs: Number(tokenEndsAtMs) }),
    ...(failure === '' ? {} : { failure: plain(failure) }),
  };
}

/** @param atRequest the floor when the request was sent */
function statusMark(
  wire: GetStatusResponse,
  anchors: Anchors,
  atRequest: Floor | undefined,
): StatusMark | undefined {
  if (wire.highWaterMark === undefined) return undefined;
  const signed = markFromWire(wire.highWaterMark);
  const confirmed = wire.highWaterMarkConfirmed;
  const { clusterId, epoch, commitIndex, generation, transitionHash, timeMs } = signed.mark;
  const { historyPublicKey, floor: known } = anchors.knownOf(clusterId);
  const floor = atRequest ?? known;
  const verdict = floor === undefined ? undefined : compareToFloor(signed.mark, floor).kind;
  const belowFloor = verdict?.startsWith('lower') === true;
  const verified = historyPublicKey !== undefined;
  const shown = { epoch, commitIndex, generation, transitionHash, timeMs };
  return { confirmed, verified, belowFloor, ...shown };
}

function roleOf(self: ReplicaMember | undefined): ReplicaStatus['role'] {
  if (self === undefined) return 'none';
  if (self.leader) return 'leader';
  return self.voter ? 'voter' : 'learner';
}

/** Text for a terminal: short, and without control characters. */
function plain(text: string): string {
  return plainText(text, TEXT_CHARS_MAX);
}

function limitFromWire({ name, used, limit }: { name: string; used: bigint; limit: bigint }) {
  return { name: plain(name), used: Number(used), limit: Number(limit) };
}
