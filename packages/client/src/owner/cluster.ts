/** Membership and leadership requests for operators, answered by the leader. */
import { fromHex, toHex, type ClusterId, type Sha256Hex } from '@witan/core';
import type { Approval } from '@witan/manifest';
import { ClusterService, GetMembersResponse_Role, type SlotChange } from '@witan/protocol';
import { approvalMessage } from '@witan/transport';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { clusterIdFromWire, digestFromWire, plainText } from '../wire.ts';

/** A member as the leader sees it. */
export interface ClusterMember {
  readonly slot: string;
  /** SHA-256 of its identity key, hex. */
  readonly incarnation: string;
  readonly address: string;
  readonly role: 'leader' | 'voter' | 'learner';
  readonly reachable: boolean;
  readonly matchIndex: number;
  /** Committed entries that it lacks. */
  readonly behind: number;
  /** Whether its slot was removed, so that it is leaving. */
  readonly leaving: boolean;
  /** The highest state version that it supports; 0 if it announces none or was not heard from. */
  readonly version: number;
  /** On request, the unverified evidence that it last presented, if the replica has any. */
  readonly evidence?: { readonly bytes: Uint8Array; readonly reportData: Uint8Array };
}

/** Members of one configuration. */
export interface MembersAnswer {
  readonly clusterId: ClusterId;
  readonly epoch: number;
  readonly term: number;
  readonly commitIndex: number;
  /** Slots of the cluster; those without a member are vacant. */
  readonly slots: readonly string[];
  readonly members: readonly ClusterMember[];
  readonly changeUnderWay: boolean;
  /** Slot changes, oldest first. Their count is the number of the active slot list. */
  readonly slotChanges: readonly RecordedSlotChange[];
  /** Hash of the latest transition; zeros before the first manifest. */
  readonly transitionHash: Sha256Hex;
  /** The state version that every member supports and every joining replica must support. */
  readonly versionInUse: number;
}

/** A change of the slots, as the cluster recorded it. */
export interface RecordedSlotChange {
  readonly number: number;
  readonly slots: readonly string[];
  readonly transitionHash: string;
  /** SHA-256 of the owners' public keys, hex. */
  readonly approvedBy: readonly string[];
  readonly timeMs: number;
  readonly index: number;
}

/** A new slot list and its approvals. */
export interface ChangeSlotsRequest {
  readonly clusterId: ClusterId;
  readonly previousTransition: Sha256Hex;
  /** Number of the slot list that this change is based on. */
  readonly number: number;
  readonly slots: readonly string[];
  /** Signatures over `slotChangeBytes` of exactly this change. */
  readonly approvals: readonly Approval[];
}

/** Whether a slot's process may stop. */
export interface StopAnswer {
  readonly clusterId: ClusterId;
  readonly safe: boolean;
  /** The reason for a refusal; empty if stopping is safe. */
  readonly code: string;
  /** The quorum size. */
  readonly needed: number;
  readonly ready: readonly string[];
  readonly missing: readonly string[];
  /** With STOP_RESERVED: the slot that holds the reservation. Otherwise empty. */
  readonly holder: string;
  /** Duration of this slot's or the holder's reservation; 0 if there is none. */
  readonly reservedMs: number;
}

/** The result of a leadership transfer. */
export interface StepDownAnswer {
  readonly clusterId: ClusterId;
  /** Empty where another term had begun already. */
  readonly from: string;
  readonly to: string;
  readonly term: number;
}

const ROLES: Readonly<Record<GetMembersResponse_Role, ClusterMember['role']>> = {
  [GetMembersResponse_Role.UNSPECIFIED]: 'learner',
  [GetMembersResponse_Role.LEADER]: 'leader',
  [GetMembersResponse_Role.VOTER]: 'voter',
  [GetMembersResponse_Role.LEARNER]: 'learner',
};
const TEXT_CHARS_MAX = 300;

/** @throws ClientError CLIENT_OTHER_CLUSTER, CLIENT_ANSWER_MALFORMED; errors of the channel */
export async function fetchMembers(
  attempt: Attempt,
  withEvidence: boolean,
): Promise<MembersAnswer> {
  const { connection, timeoutMs } = attempt;
  const wire = await connection.unary(
    ClusterService.method.getMembers,
    { withEvidence },
    { timeoutMs },
  );
  return {
    clusterId: clusterIdFromWire(wire.clusterId),
    epoch: Number(wire.epoch),
    term: Number(wire.term),
    commitIndex: Number(wire.commitIndex),
    slots: wire.slots.map(plain),
    changeUnderWay: wire.changeUnderWay,
    slotChanges: wire.slotChanges.map(changeFromWire),
    transitionHash: digestFromWire('transition hash', wire.transitionHash),
    versionInUse: wire.versionInUse,
    members: wire.members.map((entry) => ({
      slot: plain(entry.member?.slot ?? ''),
      incarnation: toHex(entry.member?.incarnation ?? new Uint8Array()),
      address: plain(entry.member?.address ?? ''),
      role: ROLES[entry.role] ?? 'learner',
      reachable: entry.reachable,
      matchIndex: Number(entry.matchIndex),
      behind: Number(entry.behind),
      leaving: entry.leaving,
      version: entry.member?.version ?? 0,
      ...(entry.evidence.byteLength > 0 && {
        evidence: { bytes: entry.evidence, reportData: entry.reportData },
      }),
    })),
  };
}

/**
 * @param request the slot, and whether to release its reservation
 * @throws ClientError as `fetchMembers`; RemoteError, TransportError
 */
export async function askCanStop(
  attempt: Attempt,
  request: { readonly slot: string; readonly release: boolean },
): Promise<StopAnswer> {
  const { connection, timeoutMs } = attempt;
  const wire = await connection.unary(ClusterService.method.canStop, request, { timeoutMs });
  const { safe, code, needed, ready, missing, holder, reservedMs } = wire;
  const clusterId = clusterIdFromWire(wire.clusterId);
  return {
    clusterId,
    safe,
    code: plain(code),
    needed,
    ready: ready.map(plain),
    missing: missing.map(plain),
    holder: plain(holder),
    reservedMs,
  };
}

/** @throws ClientError as `fetchMembers`; RemoteError, TransportError */
export async function askStepDown(attempt: Attempt, term: number): Promise<StepDownAnswer> {
  const { connection, timeoutMs } = attempt;
  const request = { term: BigInt(term) };
  const wire = await connection.unary(ClusterService.method.stepDown, request, { timeoutMs });
  const clusterId = clusterIdFromWire(wire.clusterId);
  return { clusterId, from: plain(wire.from), to: plain(wire.to), term: Number(wire.term) };
}

/**
 * @param requestKey 16 bytes, the same for every attempt
 * @throws ClientError as `fetchMembers`, CLIENT_CONFLICT, CLIENT_REQUEST_REFUSED, and
 *   CLIENT_ANSWER_MALFORMED where another change is recorded; errors of the channel
 */
export async function sendSlots(
  attempt: Attempt,
  request: ChangeSlotsRequest,
  requestKey: Uint8Array,
  anchors: Anchors,
): Promise<RecordedSlotChange> {
  const { connection, timeoutMs } = attempt;
  anchors.checkCluster(request.clusterId);
  const wire = await connection.unary(
    ClusterService.method.changeSlots,
    {
      requestKey,
      previousTransition: fromHex(request.previousTransition),
      number: BigInt(request.number),
      slots: [...request.slots],
      approvals: request.approvals.map(approvalMessage),
    },
    { timeoutMs },
  );
  const change = wire.change === undefined ? undefined : changeFromWire(wire.change);
  if (change?.slots.join() !== request.slots.join()) {
    const found = change?.slots.join() ?? '';
    const fields = { part: 'slots', expected: request.slots.join(), found };
    throw new ClientError('CLIENT_ANSWER_MALFORMED', fields);
  }
  return change;
}

function changeFromWire(wire: SlotChange): RecordedSlotChange {
  return {
    number: Number(wire.number),
    slots: wire.slots.map(plain),
    transitionHash: toHex(wire.transitionHash),
    approvedBy: wire.approvedBy.map((fingerprint) => toHex(fingerprint)),
    timeMs: Number(wire.timeMs),
    index: Number(wire.index),
  };
}

/** Text for a terminal: short, and without control characters. */
function plain(text: string): string {
  return plainText(text, TEXT_CHARS_MAX);
}

/** A workload's certificates that are neither expired nor revoked. Times are Unix milliseconds. */
export interface WorkloadCertificates {
  readonly name: string;
  readonly certificates: number;
  /** Number of certified keys. A pod keeps its key when it renews. */
  readonly keys: number;
  /** Earliest expiry among the newest certificate of each key. */
  readonly firstExpiryMs: number;
  readonly lastExpiryMs: number;
}

/** @throws ClientError; errors of the channel */
export async function fetchCertificates({
  connection,
  timeoutMs,
}: Attempt): Promise<readonly WorkloadCertificates[]> {
  const wire = await connection.unary(ClusterService.method.getCertificates, {}, { timeoutMs });
  return wire.workloads.map(({ name, certificates, keys, firstExpiryMs, lastExpiryMs }) => ({
    name: plainText(name, 253),
    certificates,
    keys,
    firstExpiryMs: Number(firstExpiryMs),
    lastExpiryMs: Number(lastExpiryMs),
  }));
}
