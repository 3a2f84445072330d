/**
 * Decides whether a cluster that lost quorum may be recovered, and from which state. A pure
 * function of the replicas' states and the owners' authorisations: every replica reaches the same
 * decision from the same facts, and time never changes it.
 *
 * Assumes that reports come from attested replicas over attested channels, and that each state was
 * decrypted with the seed. A state proves that this cluster once wrote it, but never that no newer
 * state exists (I4). The required slots and the floors provide that.
 */
import {
  assert,
  epoch as toEpoch,
  type ClusterId,
  type Epoch,
  type Generation,
  type IncarnationId,
  type Sha256Hex,
  type SlotName,
} from '@witan/core';
import {
  changesAfter,
  compareToFloor,
  epochsThrough,
  NEWER_STATE_GIVEN_UP,
  type Floor,
  type FloorVerdict,
} from '@witan/manifest';
import type { PeerIdentity } from '../identity.ts';
import type { KeeperObstacle } from './floor-keeper.ts';

/** The first epoch after the bootstrap epoch. */
const FIRST_RECOVERED_EPOCH = 2;

/** A voter of a configuration. */
export interface Voter {
  readonly slot: SlotName;
  readonly incarnation: IncarnationId;
}

/** The extent of one incarnation's log, on its slot's disk or still in its memory. */
export interface LogExtent {
  /** The incarnation that wrote the log. */
  readonly incarnation: IncarnationId;
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  /** Hash of the recovery record that began the epoch; `NO_TRANSITION` in the first. */
  readonly recoveryHash: Sha256Hex;
  /** Term and index of the last entry. */
  readonly term: number;
  readonly index: number;
  readonly generation: Generation;
  readonly transitionHash: Sha256Hex;
  /** Number of the active seed at the end of the log. Absent, meaning 1, until it is decrypted. */
  readonly seedNumber?: number;
  /** Number of the active seed in the applied, and therefore committed, part of the log. */
  readonly appliedSeed?: number;
  /** The last configuration in the log, whether it was committed or not. */
  readonly voters: readonly Voter[];
  /** The outgoing half of a joint one; empty otherwise. */
  readonly votersOutgoing: readonly Voter[];
}

/** The report of one replica that takes part in the recovery. */
export interface RecoveryReport {
  readonly self: PeerIdentity;
  readonly held: readonly LogExtent[];
  /**
   * The replica accepts no genesis of a lower epoch from now on, so it cannot later acquire state
   * that it has not reported. This is the promise of Paxos phase 1.
   */
  readonly promised: Epoch;
}

/** One owner's authorisation, proved by submitting a share. */
export interface Authorisation {
  /** SHA-256 of the owner's public key. */
  readonly owner: Sha256Hex;
  /** The highest state that the owner has seen of this cluster. */
  readonly floor: Floor | undefined;
  /** Slots that the owner gives up: recovery proceeds without their state. */
  readonly acceptMissing: readonly SlotName[];
}

/** The facts of a recovery at one moment. */
export interface RecoveryFacts {
  /** One report for each slot that answers, the own one included. */
  readonly reports: readonly RecoveryReport[];
  /** By owners whose shares open the seed. */
  readonly authorisations: readonly Authorisation[];
  /**
   * From owners whose shares are too few to verify. These cannot authorise a recovery or give up a
   * slot, but their floors still apply (I6).
   */
  readonly unproven: readonly Authorisation[];
  /** Number of distinct shares needed to reconstruct the seed. */
  readonly shareThreshold: number;
  /**
   * Whether the seed is available without shares, from a surviving incarnation's memory or from a
   * sealing provider. Neither proves that no newer state exists.
   */
  readonly seedInMemory: boolean;
}

/** The reason why the cluster stays sealed. */
export type RecoveryObstacle =
  /** Too few owners have submitted a share. */
  | { readonly code: 'SHARES_MISSING'; readonly expected: number; readonly found: number }
  /** There are enough shares, but their seed has not decrypted any disk yet. */
  | { readonly code: 'SEED_UNCONFIRMED' }
  /** No replica that answers holds any state. */
  | { readonly code: 'NO_STATE' }
  /** The disks belong to different clusters. */
  | { readonly code: 'CLUSTERS_DIFFER'; readonly clusters: readonly ClusterId[] }
  /** The best state is older than, or differs from, an owner's floor. */
  | { readonly code: 'BELOW_FLOOR'; readonly owner: Sha256Hex; readonly verdict: FloorVerdict }
  /** These slots of the last configuration have not answered with their state. */
  | { readonly code: 'STATE_MISSING'; readonly slots: readonly SlotName[] }
  /** These slots answer with another build, which no confirmed manifest accepts yet (I12). */
  | { readonly code: 'MANIFEST_UNCONFIRMED'; readonly slots: readonly SlotName[] }
  /** These slots have answered, and not yet promised the epoch that would begin. */
  | { readonly code: 'PROMISES_MISSING'; readonly slots: readonly SlotName[] }
  /** The last epoch was started twice, and more than one instance may have made progress. */
  | { readonly code: 'OPENINGS_DIFFER'; readonly openings: readonly Sha256Hex[] }
  /** An owner supplied a manifest, and too few of the state's owners have approved it (I13). */
  | {
      readonly code: 'APPROVALS_MISSING';
      readonly expected: number;
      readonly found: number;
      /** Names of the owners who could still approve it. */
      readonly missing: readonly string[];
    }
  /** The manifest that owners approved cannot follow the state's. */
  | { readonly code: 'MANIFEST_REFUSED' }
  /** The measured first owners did not approve the state's first manifest (I12). */
  | { readonly code: 'FIRST_OWNERS_DIFFER' }
  | KeeperObstacle;

/** The parameters for starting the recovered epoch. */
export interface Opening {
  readonly kind: 'open';
  /** The epoch that begins. */
  readonly epoch: Epoch;
  readonly best: LogExtent;
  /** The slot that starts the epoch: the first by name among those with the best state. */
  readonly at: SlotName;
  /** The new epoch's first voters, ascending by slot. */
  readonly members: readonly PeerIdentity[];
  /** Slots given up, and `NEWER_STATE_GIVEN_UP` after an accepted loss; ascending. */
  readonly acceptedMissing: readonly SlotName[];
  /** Who authorised it, ascending. */
  readonly owners: readonly Sha256Hex[];
}

/** The result of `decideRecovery`. */
export type RecoveryDecision =
  | Opening
  | {
      readonly kind: 'wait';
      readonly obstacle: RecoveryObstacle;
      readonly best: LogExtent | undefined;
    };

/** The epoch that would begin now: above every one that a replica holds or has promised. */
export function nextEpoch(reports: readonly RecoveryReport[]): Epoch {
  const held = reports.flatMap((report) => report.held.map((state) => state.epoch + 1));
  const promised = reports.map((report) => report.promised);
  return toEpoch(Math.max(FIRST_RECOVERED_EPOCH, ...held, ...promised));
}

/** Decides. Reports one obstacle at a time, in the order in which an operator can resolve them. */
export function decideRecovery(facts: RecoveryFacts): RecoveryDecision {
  const { reports, authorisations } = facts;
  const held = reports.flatMap((report) => report.held);
  const clusters = [...new Set(held.map((state) => state.clusterId))].toSorted();
  const candidates = bestOfEachOpening(held);
  const complete = candidates.filter((state) => missingSlots(state, facts).length === 0);
  const [best] = complete.length === 1 ? complete : candidates;
  const wait = (obstacle: RecoveryObstacle): RecoveryDecision => ({ kind: 'wait', obstacle, best });
  if (best === undefined) return wait({ code: 'NO_STATE' });
  if (clusters.length > 1) return wait({ code: 'CLUSTERS_DIFFER', clusters });
  const owners = [...new Set(authorisations.map(({ owner }) => owner))].toSorted();
  if (!facts.seedInMemory && owners.length < facts.shareThreshold) {
    const expected = facts.shareThreshold;
    return wait({ code: 'SHARES_MISSING', expected, found: owners.length });
  }
  const refusal = belowFloor(best, [...authorisations, ...facts.unproven]);
  if (refusal !== undefined && !isGivenUp(changesAfter(best), facts)) return wait(refusal);
  if (candidates.length > 1 && complete.length !== 1) {
    const openings = candidates.map(({ recoveryHash }) => recoveryHash).toSorted();
    return wait({ code: 'OPENINGS_DIFFER', openings });
  }
  const slots = missingSlots(best, facts);
  if (slots.length > 0) return wait({ code: 'STATE_MISSING', slots });
  return open(best, owners, facts);
}

function open(
  best: LogExtent,
  owners: readonly Sha256Hex[],
  facts: RecoveryFacts,
): RecoveryDecision {
  const { reports } = facts;
  const epoch = nextEpoch(reports);
  const late = reports.filter(({ promised }) => promised < epoch).map(({ self }) => self.slot);
  if (late.length > 0) {
    const obstacle = { code: 'PROMISES_MISSING' as const, slots: late.toSorted() };
    return { kind: 'wait', obstacle, best };
  }
  const isLoss = isGivenUp(changesAfter(best), facts);
  if (isLoss && !mayLoseEpoch(epoch - 1, best, facts)) {
    const obstacle = { code: 'STATE_MISSING' as const, slots: [epochsThrough(epoch - 1)] };
    return { kind: 'wait', obstacle, best };
  }
  const members = reports.map(({ self }) => self).toSorted(bySlot);
  const holds = ({ held }: RecoveryReport): boolean =>
    held.some(
      (state) => state.recoveryHash === best.recoveryHash && furthestFirst(state, best) === 0,
    );
  const at = reports
    .filter(holds)
    .map(({ self }) => self.slot)
    .toSorted()[0];
  assert(at !== undefined, 'a replica reported the best state');
  const lost = isLoss ? [NEWER_STATE_GIVEN_UP] : [];
  const acceptedMissing = [...absentSlots(best, reports), ...lost].toSorted();
  return { kind: 'open', epoch, best, at, members, acceptedMissing, owners };
}

/**
 * Whether a threshold of the owners who accept a loss has seen or named this epoch. Otherwise a
 * clone that keeps their shares could repeat the loss later, and roll back the restored cluster.
 */
function mayLoseEpoch(epoch: number, best: LogExtent, facts: RecoveryFacts): boolean {
  const authorisations = facts.authorisations.filter(
    ({ floor, acceptMissing }) =>
      epoch <= Math.max(best.epoch, floor?.epoch ?? 0) ||
      acceptMissing.includes(epochsThrough(epoch)),
  );
  return isGivenUp(changesAfter(best), { ...facts, authorisations });
}

/** Sorts logs by epoch, then by Raft's up-to-date rule, most recent first. */
export function furthestFirst(left: LogExtent, right: LogExtent): number {
  return right.epoch - left.epoch || right.term - left.term || right.index - left.index;
}

/**
 * The logs whose holders could have been elected. If a replica applied the step that activated a
 * seed, that step was committed, so every electable log contains it. A log that lacks it but claims
 * to be more recent was forged by a host that knows the previous seed. A step that no replica
 * applied proves nothing: a later term may have overwritten it (I3).
 */
export function electable(held: readonly LogExtent[]): readonly LogExtent[] {
  const committed = Math.max(1, ...held.map(({ appliedSeed = 1 }) => appliedSeed));
  return held.filter(({ seedNumber = 1 }) => seedNumber >= committed);
}

/**
 * The most recent state of each instance of the last epoch, best first. There are several only if
 * partitioned replicas started the same epoch.
 */
function bestOfEachOpening(held: readonly LogExtent[]): readonly LogExtent[] {
  const best = new Map<Sha256Hex, LogExtent>();
  const ordered = electable(held).toSorted(furthestFirst);
  for (const state of ordered) {
    const isOfLastEpoch = state.epoch === ordered[0]?.epoch;
    if (isOfLastEpoch && !best.has(state.recoveryHash)) best.set(state.recoveryHash, state);
  }
  return [...best.values()];
}

function bySlot(left: PeerIdentity, right: PeerIdentity): number {
  return left.slot < right.slot ? -1 : Number(left.slot > right.slot);
}

/**
 * The required slots that have not answered. A slot must report the state of the exact incarnation
 * that voted: an earlier incarnation's log does not show what a later one accepted.
 *
 * In a joint configuration, a slot being replaced has a voter in each half, and the outgoing one is
 * usually lost with its disk. It may be absent if every majority of its half includes a member that
 * answers, because every committed entry was stored by such a majority.
 */
export function absentSlots(
  best: LogExtent,
  reports: readonly RecoveryReport[],
): readonly SlotName[] {
  const isAbsent = ({ slot, incarnation }: Voter): boolean => {
    const report = reports.find(({ self }) => self.slot === slot);
    // The voter itself answered, so it never accepted anything that it does not hold.
    if (report?.self.incarnation === incarnation) return false;
    const isItsState = (item: LogExtent): boolean =>
      item.incarnation === incarnation &&
      item.epoch === best.epoch &&
      item.recoveryHash === best.recoveryHash;
    return report?.held.some(isItsState) !== true;
  };
  const entering = new Set(best.voters.map(({ slot }) => slot));
  const absent = best.voters.filter(isAbsent);
  const gone = best.votersOutgoing.filter(isAbsent);
  const majority = Math.floor(best.votersOutgoing.length / 2) + 1;
  const needed = gone.filter(({ slot }) => gone.length >= majority || !entering.has(slot));
  return [...new Set([...absent, ...needed].map(({ slot }) => slot))];
}

/** Absent, and not given up. */
function missingSlots(best: LogExtent, facts: RecoveryFacts): readonly SlotName[] {
  return absentSlots(best, facts.reports).filter((slot) => !isGivenUp(slot, facts));
}

/** Giving up a slot takes as many owners as reconstructing the seed. */
export function isGivenUp(
  slot: SlotName,
  { authorisations, shareThreshold }: Pick<RecoveryFacts, 'authorisations' | 'shareThreshold'>,
): boolean {
  const by = authorisations.filter(({ acceptMissing }) => acceptMissing.includes(slot));
  return shareThreshold > 0 && new Set(by.map(({ owner }) => owner)).size >= shareThreshold;
}

/** The recovered state must not be older than any owner's floor (I6). */
function belowFloor(
  best: LogExtent,
  authorisations: readonly Authorisation[],
): RecoveryObstacle | undefined {
  const mark = {
    clusterId: best.clusterId,
    epoch: best.epoch,
    commitIndex: best.index,
    generation: best.generation,
    transitionHash: best.transitionHash,
  };
  for (const { owner, floor } of authorisations) {
    if (floor === undefined) continue;
    const verdict = compareToFloor(mark, floor);
    if (verdict.kind !== 'ok') return { code: 'BELOW_FLOOR', owner, verdict };
  }
  return undefined;
}
