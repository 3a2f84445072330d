/**
 * Whether the manifest of a recovered state is current (I12). A disk or a paused process cannot
 * show that: only the floor keeper and the owners know of manifests that were set later.
 */
import {
  transitionHash,
  compareRecoveriesToFloor,
  transitionAt,
  type Floor,
  type FloorVerdict,
} from '@witan/manifest';
import type { StateMachine } from '@witan/state-machine';
import { approvedSince, type HistoryOptions } from './approved-since.ts';
import type { Authorisation, RecoveryObstacle } from './decide-recovery.ts';
import type { KeeperReading } from './floor-keeper.ts';

/** The parts of a state that are compared with a floor. */
export type History = Pick<
  StateMachine,
  | 'clusterId'
  | 'generation'
  | 'transitions'
  | 'recoveries'
  | 'historyKeys'
  | 'manifestBytes'
  | 'sections'
>;

/** Those who know the newest manifest. */
export interface Witnesses {
  /** Undefined if there is no floor keeper, or the owners gave it up. */
  readonly keeper: KeeperReading | undefined;
  /** From owners whose shares open the seed. */
  readonly authorisations: readonly Authorisation[];
  /** From anybody else. Their floors can only withhold a confirmation. */
  readonly unproven: readonly Authorisation[];
  readonly shareThreshold: number;
}

/** True if no witness knows a later manifest, and the keeper or a threshold of owners vouches. */
export function isConfirmed(
  history: History,
  witnesses: Witnesses,
  options: HistoryOptions,
): boolean {
  const { keeper, authorisations, unproven, shareThreshold } = witnesses;
  if (forkedFloor(history, [...authorisations, ...unproven], options) !== undefined) return false;
  // A forged state can claim that any transition was pruned, so such a floor never vouches.
  const isRetained = (floor: Floor | undefined): boolean =>
    transitionAt(history.transitions, floor?.generation ?? 0) !== undefined;
  if (keeper !== undefined) {
    return (
      keeper.kind === 'kept' &&
      isRetained(keeper.kept.mark) &&
      divergence(history, keeper.kept.mark, options) === undefined
    );
  }
  const hasFloor = authorisations.some(({ floor }) => isRetained(floor));
  return hasFloor && authorisations.length >= shareThreshold;
}

/** The first owner whose floor is not part of this history, however long the history is (I6). */
export function forkedFloor(
  history: History,
  authorisations: readonly Authorisation[],
  options: HistoryOptions,
): RecoveryObstacle | undefined {
  for (const { owner, floor } of authorisations) {
    const verdict = floor && divergence(history, floor, options);
    if (verdict !== undefined) return { code: 'BELOW_FLOOR', owner, verdict };
  }
  return undefined;
}

function divergence(
  history: History,
  floor: Floor,
  options: HistoryOptions,
): FloorVerdict | undefined {
  if (floor.clusterId !== history.clusterId) {
    return { kind: 'other-cluster', expected: floor.clusterId, found: history.clusterId };
  }
  const { generation, transitionHash: expected } = floor;
  if (generation === 0) return undefined;
  if (generation > history.generation) {
    return { kind: 'lower-generation', expected: generation, found: history.generation };
  }
  const signed = transitionAt(history.transitions, generation);
  if (signed === undefined) {
    // The transition was pruned, but only a recovery can have forked the history before it.
    const recoveries = history.recoveries.map(({ recovery }) => recovery);
    const verdict = compareRecoveriesToFloor({ recoveries, hashes: [] }, floor, undefined);
    if (verdict.kind !== 'ok') return verdict;
  } else {
    const found = transitionHash(signed.transition, options.crypto);
    if (found !== expected) return { kind: 'fork', expected, found };
  }
  // A thief of a former seed can append transitions and a link to the current seed. Replay detects
  // that by the approvals, but only if the state still has the manifests from the floor on.
  const isRotated = history.historyKeys?.links.some((link) => link.generation > generation);
  if (isRotated !== true || history.manifestBytes(generation) !== undefined) return undefined;
  if (signed !== undefined && generation >= approvedSince(history, options)) return undefined;
  return { kind: 'fork', expected, found: 'too old to verify the later seed rotation from' };
}
