/** The join protocol: requests, answers, the order of slots to ask, and timeouts. */
import {
  describeError,
  type Secret,
  type ClusterId,
  type Crypto,
  type Epoch,
  type Sha256Hex,
  type SlotName,
} from '@witan/core';
import type { PeerAppraisal } from '../custody-types.ts';
import { ReplicaError } from '../errors.ts';
import type { Answer, PeerIdentity } from '../identity.ts';
import { within, type Scheduler } from '../scheduler.ts';
import { fitsCluster } from '../seeds/seed-chain.ts';

/** A joining replica's description of itself. */
export interface JoinRequest {
  readonly self: PeerIdentity;
  readonly slots: readonly SlotName[];
  /** Absent while it is bound to no cluster, and in builds that predate binding (I12). */
  readonly boundTo?: ClusterId | undefined;
}

/** The reason for refusing a join request. Coarse, and safe to send. */
export type JoinRefusal =
  | 'SLOTS_DIFFER'
  | 'SLOT_UNKNOWN'
  | 'IDENTITY_MISMATCH'
  | 'NODE_ID_TAKEN'
  | 'INCARNATION_RETIRED'
  /** The cluster uses a state version that the joining replica does not support. */
  | 'VERSION_TOO_OLD';

/** The answer to a join request. */
export type JoinAnswer =
  | {
      readonly kind: 'admitted';
      readonly clusterId: ClusterId;
      readonly epoch: Epoch;
      readonly recoveryHash: Sha256Hex;
      readonly seed: Secret;
      readonly slots: readonly SlotName[];
      readonly members: readonly PeerIdentity[];
      /** Whether it is already a voter: the genesis listed it but was not delivered to it. */
      readonly votes: boolean;
      /** The cluster has a manifest, so this seed binds the receiver to it (I12). */
      readonly hasManifest?: boolean;
      /** See `Reopening.isUnconfirmed`. */
      readonly isUnconfirmed?: boolean;
    }
  | { readonly kind: 'not-leader'; readonly leader?: PeerIdentity }
  | { readonly kind: 'busy'; readonly code: string }
  | {
      readonly kind: 'refused';
      readonly code: JoinRefusal;
      /** With `VERSION_TOO_OLD`: the state version that a member needs. */
      readonly needed?: number;
    };

/** The calls that a joining replica makes. */
export interface JoinCalls {
  join(slot: SlotName, request: JoinRequest): Promise<Answer<JoinAnswer>>;
}

/**
 * Call timeout in milliseconds, because the peer may be paused. If the peer admits this replica
 * after the timeout, the next call reports that.
 */
const ANSWER_MS = 2_000;

/**
 * Asks one slot after another until one decides. A follower only names the next slot to ask.
 *
 * @param at the slots, in the order in which to ask them
 * @returns undefined if no slot decided
 */
export async function askToJoin(
  options: {
    readonly peers: JoinCalls;
    readonly scheduler: Scheduler;
    readonly crypto: Crypto;
    readonly appraisal: PeerAppraisal;
    readonly onEvent: (event: string, fields: Readonly<Record<string, string>>) => void;
  },
  request: JoinRequest,
  at: readonly SlotName[],
): Promise<JoinAnswer | undefined> {
  const { peers, scheduler, crypto, onEvent } = options;
  const asked = new Set<SlotName>([request.self.slot]);
  const waiting = [...at];
  for (let slot = waiting.shift(); slot !== undefined; slot = waiting.shift()) {
    if (asked.has(slot)) continue;
    asked.add(slot);
    const call = peers.join(slot, request).catch((error: unknown) => {
      onEvent('join request failed', { error: describeError(error) });
    });
    const answer = await within(scheduler, ANSWER_MS, call);
    const value = answer?.value;
    if (value?.kind === 'admitted' && !fitsCluster(crypto, value.seed, value.clusterId)) {
      onEvent('not admitted', { code: 'SEED_MISMATCH' });
      continue;
    }
    // Without a manifest, only similar peers admit each other. Another build's word does not count.
    const isSimilar = answer !== undefined && options.appraisal.isAccepted(answer.from, undefined);
    if (value?.kind === 'admitted' && !isSimilar) return { ...value, hasManifest: true };
    if (value?.kind === 'not-leader' && value.leader !== undefined) {
      waiting.unshift(value.leader.slot);
    }
    const decides = value !== undefined && value.kind !== 'not-leader' && !isWithoutCluster(value);
    if (decides) return value;
  }
  return undefined;
}

function isWithoutCluster(answer: JoinAnswer): boolean {
  return answer.kind === 'busy' && answer.code === 'NO_CLUSTER';
}

/** Answers a join request with the cluster's decision, or with the reason why it cannot decide. */
export async function answerJoin(
  request: JoinRequest,
  decide: () => Promise<JoinAnswer>,
  onEvent: (event: string, fields: Readonly<Record<string, string>>) => void,
): Promise<JoinAnswer> {
  try {
    const answer = await decide();
    if (isWithoutCluster(answer)) return answer;
    const code = answer.kind === 'busy' || answer.kind === 'refused' ? answer.code : '';
    onEvent('join answered', { peer: request.self.slot, answer: answer.kind, code });
    return answer;
  } catch (error) {
    if (!(error instanceof ReplicaError)) throw error;
    return { kind: 'busy', code: error.code };
  }
}

/** Log fields that describe a refused join request. */
export function refusalFields(
  { code, needed }: JoinAnswer & { readonly kind: 'refused' },
  { version }: PeerIdentity,
): Readonly<Record<string, string | number>> {
  return needed === undefined ? { code } : { code, found: version ?? 0, needed };
}
