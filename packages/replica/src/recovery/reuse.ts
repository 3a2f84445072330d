/**
 * Both sides of reusing the log of a slot's earlier incarnation: an admitted replica asks the
 * leader how much of it is committed, and the leader answers. On any failure the replica starts
 * empty and receives the leader's snapshot.
 */
import {
  describeError,
  type ClusterId,
  type Crypto,
  type Epoch,
  type IncarnationId,
  type SlotName,
} from '@witan/core';
import type { StateMachineOptions } from '@witan/state-machine';
import {
  readState,
  snapshotHoldsManifest,
  type ClusterState,
  type ReadState,
} from '../cluster-state.ts';
import type { ConsensusEngine } from '../engine/consensus-engine.ts';
import type { DurableState, LogMark } from '../engine/storage/durable-records.ts';
import { inTurns } from '../engine/in-slices.ts';
import { splitLink, type LogChain } from '../engine/storage/log-chain.ts';
import type { ReusedLog } from '../engine/start.ts';
import { ReplicaError } from '../errors.ts';
import type { Answer, PeerIdentity } from '../identity.ts';
import { within, type Scheduler } from '../scheduler.ts';
import type { Keyring } from '../seeds/keyring.ts';
import { decodeSeeds, type SeedBundle } from '../seeds/seed-chain.ts';
import { MARKS_MAX, confirmedIndex, marksOf, partUpTo } from './reused-log.ts';

/** Asks a leader how much of a former log its own confirms. */
export interface ConfirmRequest {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  /** Index and hash chain of entries; descending. */
  readonly marks: readonly { readonly index: number; readonly link: Uint8Array }[];
}

/** `confirmed` is the highest of the marks that is committed; absent if none is. */
export type ConfirmAnswer =
  | { readonly kind: 'confirmed'; readonly index?: number }
  | { readonly kind: 'not-leader' }
  | { readonly kind: 'refused'; readonly code: ConfirmRefusal };

/** The reason why a leader does not check the marks. Coarse, and safe to send. */
export type ConfirmRefusal = 'ANOTHER_CLUSTER' | 'NOT_A_MEMBER' | 'TOO_MANY_MARKS';

/** The call with which a joining replica has its previous log confirmed. */
export interface ReuseCalls {
  confirmLog(slot: SlotName, request: ConfirmRequest): Promise<Answer<ConfirmAnswer>>;
}

/** Call timeout in milliseconds, after which the replica falls back to the leader's snapshot. */
const ANSWER_MS = 2_000;

/** The source of the logs of earlier incarnations. */
export interface FormerLogSource {
  /**
   * The newest log of that cluster and epoch that an earlier incarnation of this slot left and that
   * can be read; undefined when there is none. May reject: then there is none either.
   */
  readonly readFormerLog: (
    seed: SeedBundle,
    clusterId: ClusterId,
    epoch: Epoch,
  ) => Promise<DurableState | undefined>;
}

/** Dependencies of log reuse. */
export interface ReuseOptions extends FormerLogSource {
  readonly self: PeerIdentity;
  readonly peers: ReuseCalls;
  readonly openKeyring: (seed: SeedBundle, clusterId: ClusterId, epoch: Epoch) => Keyring;
  readonly machine: StateMachineOptions;
  readonly scheduler: Scheduler;
  readonly crypto: Crypto;
  readonly onEvent: (event: string, fields: Readonly<Record<string, string | number>>) => void;
}

/** The cluster to which a joining replica was admitted. */
export interface AdmittedCluster {
  readonly seed: SeedBundle;
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly members: readonly PeerIdentity[];
}

/** A confirmed log, its state, and the keys that it was opened with. */
export interface TakenLog {
  readonly log: ReusedLog;
  readonly state: ReadState;
  readonly keyring: Keyring;
}

/**
 * The part of the former log that the leader confirms, with the state in its snapshot.
 *
 * @param isOver asked before keys are opened: those of another cluster may be in use by then
 * @returns undefined where nothing can be reused; an event says why. Never rejects.
 */
export async function takeFormerLog(
  options: ReuseOptions,
  entered: AdmittedCluster,
  isOver: () => boolean,
): Promise<TakenLog | undefined> {
  const log = await findReusable(options, entered);
  if (log === undefined || isOver()) return undefined;
  const { clusterId, epoch, seed } = entered;
  const keyring = options.openKeyring(seed, clusterId, epoch);
  const { data } = splitLink(log.snapshot.data);
  const candidates = () => decodeSeeds(seed).candidates;
  try {
    const slices = readState(data, { ...options, keyring, candidates });
    return { log, state: await inTurns(slices, options.scheduler), keyring };
  } catch (error) {
    options.onEvent('sealed log not reused', { reason: 'snapshot', error: describeError(error) });
    return undefined;
  }
}

async function findReusable(
  options: ReuseOptions,
  entered: AdmittedCluster,
): Promise<ReusedLog | undefined> {
  const { readFormerLog, crypto, onEvent } = options;
  const { clusterId, epoch, seed } = entered;
  const hash = (...parts: readonly Uint8Array[]) => crypto.hash('sha256', ...parts);
  try {
    const state = await readFormerLog(seed, clusterId, epoch);
    if (state === undefined) return undefined;
    const marks = marksOf(state, hash);
    const mark = await confirm(options, entered, marks);
    if (mark === undefined) return undefined;
    const part = await inTurns(partUpTo(state, mark, snapshotHoldsManifest), options.scheduler);
    if (part === undefined) notReused(onEvent, 'no manifest in the confirmed part');
    return part;
  } catch (error) {
    onEvent('sealed log not reused', { reason: 'unreadable', error: describeError(error) });
    return undefined;
  }
}

async function confirm(
  options: ReuseOptions,
  entered: AdmittedCluster,
  marks: readonly LogMark[],
): Promise<LogMark | undefined> {
  const { onEvent } = options;
  if (marks.length === 0) return notReused(onEvent, 'no snapshot');
  const answer = await askMembers(options, entered, marks);
  if (answer === undefined) return notReused(onEvent, 'no leader answered');
  if (answer.kind === 'refused') return notReused(onEvent, answer.code);
  // Accept only a mark that was in the request.
  const mark = marks.find(({ index }) => index === answer.index);
  return mark ?? notReused(onEvent, 'no mark confirmed');
}

type LeadersAnswer = Exclude<ConfirmAnswer, { readonly kind: 'not-leader' }>;

/** Asks all members in parallel, so that a dead one causes no delay. Only the leader confirms. */
function askMembers(
  { self, peers, scheduler, onEvent }: ReuseOptions,
  { clusterId, epoch, members }: AdmittedCluster,
  marks: readonly LogMark[],
): Promise<LeadersAnswer | undefined> {
  const request = { clusterId, epoch, marks: marks.map(({ index, link }) => ({ index, link })) };
  const slots = new Set(members.map((peer) => peer.slot));
  slots.delete(self.slot);
  return new Promise((resolve) => {
    const calls = [...slots].map(async (slot: SlotName) => {
      const call = peers.confirmLog(slot, request);
      const failed = (error: unknown): undefined => {
        onEvent('log not confirmed', { peer: slot, error: describeError(error) });
      };
      const answer = await within(scheduler, ANSWER_MS, call.catch(failed));
      // No manifest has accepted the peer at this address yet; the leader has accepted members.
      if (answer === undefined || !members.some((one) => one.incarnation === answer.from)) return;
      if (answer.value.kind !== 'not-leader') resolve(answer.value);
    });
    void Promise.all(calls).then(() => {
      resolve(undefined);
    });
  });
}

function notReused(onEvent: ReuseOptions['onEvent'], reason: string): undefined {
  onEvent('sealed log not reused', { reason });
}

/**
 * Restores the confirmed snapshot into a joining replica's state.
 *
 * @returns the engine's initial log; undefined if the snapshot cannot be decrypted
 */
export function restoreReused(
  reused: ReusedLog | undefined,
  state: ClusterState,
  onEvent: ReuseOptions['onEvent'],
): ReusedLog | undefined {
  if (reused === undefined) return undefined;
  const { index, confState } = reused.snapshot.metadata;
  const { voters, votersOutgoing, learners, learnersNext } = confState;
  const configuration = { voters, votersOutgoing, learners: [...learners, ...learnersNext] };
  try {
    state.restore(index, configuration, splitLink(reused.snapshot.data).data);
  } catch (error) {
    onEvent('sealed log not reused', { reason: 'snapshot', error: describeError(error) });
    return undefined;
  }
  onEvent('sealed log reused', { index: reused.mark.index });
  return reused;
}

/** The parts of a leader's cluster that are needed to confirm a log. */
export interface ConfirmingLeader {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly engine: ConsensusEngine;
  readonly chain: LogChain;
  readonly state: { members(): readonly PeerIdentity[] };
}

/**
 * The leader's answer. It is given only to members, and only after a quorum has confirmed the
 * leader, so that its commit index is reliable (I5).
 *
 * @param from the identity that the channel authenticated
 */
export async function answerMarks(
  leader: { readonly cluster: ConfirmingLeader; readonly timeoutMs: number },
  request: ConfirmRequest,
  from: IncarnationId,
): Promise<ConfirmAnswer> {
  const { clusterId, epoch, engine, chain, state } = leader.cluster;
  if (request.clusterId !== clusterId || request.epoch !== epoch) {
    return { kind: 'refused', code: 'ANOTHER_CLUSTER' };
  }
  if (request.marks.length > MARKS_MAX) return { kind: 'refused', code: 'TOO_MANY_MARKS' };
  if (engine.status().role !== 'leader') return { kind: 'not-leader' };
  try {
    await engine.readBarrier({ timeoutMs: leader.timeoutMs });
  } catch (error) {
    if (!(error instanceof ReplicaError)) throw error;
    return { kind: 'not-leader' };
  }
  const { role, commitIndex } = engine.status();
  if (role !== 'leader') return { kind: 'not-leader' };
  if (!state.members().some((peer) => peer.incarnation === from)) {
    return { kind: 'refused', code: 'NOT_A_MEMBER' };
  }
  const index = confirmedIndex(request.marks, chain, commitIndex);
  return index === undefined ? { kind: 'confirmed' } : { kind: 'confirmed', index };
}
