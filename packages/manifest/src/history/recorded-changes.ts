/**
 * Recorded rotations and slot changes. Each is verified against the owners at the time, so a client
 * need not trust a replica's claim that they approved it (I6).
 */
import {
  itemPath,
  type ClusterId,
  type Crypto,
  type Epoch,
  type Sha256Hex,
  type SlotName,
  type UnixMillis,
} from '@witan/core';
import { epoch } from '@witan/core';
import { checkApprovalsAt, type Approval, type ApprovalRules } from '../approvals/approvals.ts';
import { ManifestError } from '../errors.ts';
import { ROTATIONS_KEPT_MAX, SLOT_CHANGES_KEPT_MAX } from '../limits.ts';
import { generationsIn, type VerifiedHistory } from './chain.ts';
import type { Recovery } from '../recovery/recovery.ts';
import { rotationBytes, type RotationStep } from '../approvals/rotation.ts';
import { slotChangeBytes } from '../approvals/slot-change.ts';

/** Fields common to both kinds of record. */
interface RecordedBase {
  /** Sequence number within its kind, from 1. */
  readonly number: number;
  /** Hash of the transition that was active. */
  readonly transition: Sha256Hex;
  readonly approvals: readonly Approval[];
  /** The leader's clock. */
  readonly timeMs: UnixMillis;
  /** Log index of the record. */
  readonly index: number;
}

/** A step of a rotation, or a change of slots. */
export type RecordedChange = RecordedBase &
  (
    | { readonly kind: 'rotation'; readonly step: RotationStep }
    | {
        readonly kind: 'slots';
        readonly from: readonly SlotName[];
        readonly to: readonly SlotName[];
      }
  );

/** Verified data that the records are checked against. */
export interface ChangesCheck {
  readonly clusterId: ClusterId;
  readonly history: VerifiedHistory;
  /** Oldest first. */
  readonly recoveries: readonly Recovery[];
  /** The manifest of a generation; undefined if it has been pruned. */
  readonly manifestOf: (generation: number) => ApprovalRules | undefined;
  readonly crypto: Crypto;
}

/**
 * Verifies records of one kind, oldest first, and their approvals where possible.
 *
 * @returns the number of records not verified because their manifest has been pruned
 * @throws ManifestError CHANGE_OUT_OF_ORDER, CHANGE_OFF_HISTORY; as `checkApprovalsOf`, with the
 *   record in its path
 */
export function checkRecordedChanges(
  changes: readonly RecordedChange[],
  check: ChangesCheck,
): number {
  let unchecked = 0;
  const { history } = check;
  const generations = new Map(generationsIn(history).map((one) => [history.hashes[one - 1], one]));
  for (const [at, change] of changes.entries()) {
    const path = itemPath(change.kind === 'rotation' ? 'rotations' : 'slotChanges', at);
    checkOrder(change, changes[at - 1], prunedBefore(changes) + at, path);
    const generation = generations.get(change.transition);
    if (generation === undefined && history.omittedUpTo === undefined)
      throw offHistory(change, path);
    const active = generation === undefined ? undefined : check.manifestOf(generation);
    if (active === undefined) unchecked += 1;
    else checkOne(change, active, check, path);
  }
  return unchecked;
}

/** The number of earlier records. A replica prunes them only once it stores the maximum. */
export function prunedBefore(changes: readonly RecordedChange[]): number {
  const [first] = changes;
  const keptMax = first?.kind === 'slots' ? SLOT_CHANGES_KEPT_MAX : ROTATIONS_KEPT_MAX;
  return first === undefined || changes.length < keptMax ? 0 : first.number - 1;
}

function checkOrder(
  change: RecordedChange,
  before: RecordedChange | undefined,
  at: number,
  path: string,
): void {
  const isNext = change.number === at + 1 && change.index > (before?.index ?? 0);
  const follows =
    change.kind !== 'slots' || before?.kind !== 'slots' || before.to.join() === change.from.join();
  if (isNext && follows) return;
  const expected = `number ${at + 1}, behind and going on from the one before`;
  const found = `number ${change.number} at index ${change.index}`;
  throw new ManifestError('CHANGE_OUT_OF_ORDER', { path, expected, found });
}

function offHistory({ transition, index }: RecordedChange, path: string): ManifestError {
  const fields = { path, expected: 'a transition of the history', found: `${transition} ${index}` };
  return new ManifestError('CHANGE_OFF_HISTORY', fields);
}

function checkOne(
  change: RecordedChange,
  active: ApprovalRules,
  { clusterId, recoveries, crypto }: ChangesCheck,
  path: string,
): void {
  const { transition: previousTransition, approvals, timeMs } = change;
  const number = change.number - 1;
  const place = { clusterId, epoch: epochAt(change.index, recoveries), previousTransition, number };
  const isRotation = change.kind === 'rotation';
  const content = isRotation
    ? rotationBytes({ ...place, step: change.step })
    : slotChangeBytes({ ...place, from: change.from, to: change.to });
  const action = isRotation ? 'update' : 'membership';
  checkApprovalsAt(path, content, { active, isFirst: false, action, approvals, timeMs, crypto });
}

/** A recovery uses the index after the state it recovered from; its epoch starts after that. */
function epochAt(index: number, recoveries: readonly Recovery[]): Epoch {
  return recoveries.findLast(({ from }) => from.index < index)?.epoch ?? epoch(1);
}
