/**
 * Checks a recovery against the floor keeper (I6). Disks cannot prove that they are current; the
 * keeper's checkpoint can, because no host can roll it back. Without a usable answer from the
 * keeper the cluster stays sealed, unless owners decide to proceed without it.
 */
import type { Floor, ComparableState, FloorCheckpoint } from '@witan/manifest';
import { relationToKept } from '@witan/manifest';
import type { StateMachine } from '@witan/state-machine';
import type { SeedBundle } from '../seeds/seed-chain.ts';

/** A keeper's answer about a cluster. */
export type KeeperReading =
  /** Signed with a history key that the state knows. */
  | { readonly kind: 'kept'; readonly kept: FloorCheckpoint }
  /** No checkpoint was ever stored, or it was deleted. */
  | { readonly kind: 'empty' }
  /** Signed with an unknown key: a later seed's, or a third party's. */
  | { readonly kind: 'unknown' }
  | { readonly kind: 'unreachable'; readonly reason: string };

/**
 * Reads the checkpoint.
 *
 * @param state the state from a disk, and the seeds that it names
 */
export type ReadFloorKeeper = (state: {
  readonly machine: StateMachine;
  readonly seed: SeedBundle;
}) => Promise<KeeperReading>;

/** The reason why the floor keeper's answer blocks a recovery. */
export type KeeperObstacle =
  | { readonly code: 'KEEPER_UNREACHABLE'; readonly reason: string }
  | { readonly code: 'KEEPER_EMPTY' }
  | { readonly code: 'KEEPER_MARK_UNKNOWN' }
  | { readonly code: 'BELOW_KEPT_MARK'; readonly kept: FloorCheckpoint; readonly found: Floor };

/** The parts of a state that are compared with the stored checkpoint. */
export function keepableState(machine: StateMachine): ComparableState {
  const { recoveryHead, recoveries } = machine;
  return { ...machine.floor(), recoveryHead, recoveries };
}

/** Checks the best state against the keeper's answer. Returns undefined if recovery may proceed. */
export function keeperObstacle(
  reading: KeeperReading,
  machine: StateMachine,
): KeeperObstacle | undefined {
  switch (reading.kind) {
    case 'unreachable':
      return { code: 'KEEPER_UNREACHABLE', reason: reading.reason };
    case 'empty':
      return { code: 'KEEPER_EMPTY' };
    case 'unknown':
      return { code: 'KEEPER_MARK_UNKNOWN' };
    case 'kept': {
      const { kept } = reading;
      if (relationToKept(keepableState(machine), kept) === 'covers') return undefined;
      return { code: 'BELOW_KEPT_MARK', kept, found: machine.floor() };
    }
    default:
      return reading satisfies never;
  }
}
