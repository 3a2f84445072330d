/**
 * The `change-slots` command, the only way to grow or shrink the voter set (I2). Owners approve the
 * exact new list. Membership follows later: new replicas fill the added slots, and the members of
 * removed slots are removed one at a time.
 */
import type { Sha256Hex, SlotName, UnixMillis } from '@witan/core';
import type { Approval } from '@witan/manifest';
import { authorize, contentOf } from './approval-content.ts';
import { badValue } from '../../encoding/codec.ts';
import type { KeyedCommandType } from './command-type.ts';
import * as field from '../../encoding/fields.ts';
import * as limits from '../../limits.ts';
import { approvedBy } from '../log-leaves.ts';
import { conflictOf, refused, type Refused } from '../refusals.ts';
import type { StateView } from '../view.ts';

export interface ChangeSlotsCommand {
  readonly kind: 'change-slots';
  readonly requestKey: field.RequestKey;
  /** The transition that the owners built on. */
  readonly previousTransition: Sha256Hex;
  /** The number of earlier slot changes, as the owners saw it. */
  readonly number: number;
  /** The complete new list of slots. */
  readonly slots: readonly SlotName[];
  readonly approvals: readonly Approval[];
  /** The leader's clock. */
  readonly timeMs: UnixMillis;
}

export interface SlotsChanged extends Pick<SlotChange, 'number' | 'slots'> {
  readonly kind: 'slots-changed';
}

export type ChangeSlotsCode =
  /** The limit of recorded slot changes is reached. */
  | 'SLOT_CHANGES_FULL'
  /** Slots cannot change until a manifest names the owners. */
  | 'SLOTS_NEED_MANIFEST'
  /** The slots changed after the owners signed. */
  | 'SLOTS_NUMBER_STALE'
  /** Members of removed slots have not left yet. */
  | 'SLOTS_CHANGE_UNDER_WAY'
  /** A cluster must have 1, 3, 5 or 7 slots. */
  | 'SLOTS_COUNT_REFUSED'
  /** A change must either append slots or remove slots, and name each slot once. */
  | 'SLOTS_CHANGE_MIXED';

/** The stored record of one slot change. */
export interface SlotChange {
  /** Sequence number, starting at 1. */
  readonly number: number;
  readonly from: readonly SlotName[];
  /** The slots after the change. */
  readonly slots: readonly SlotName[];
  /** The latest transition at the time of the change. */
  readonly transition: Sha256Hex;
  /** One per owner, sorted by fingerprint. */
  readonly approvals: readonly Approval[];
  /** The leader's clock. For information only. */
  readonly timeMs: UnixMillis;
  /** Log index of the command. */
  readonly index: number;
}

/** Allowed cluster sizes. An even size tolerates no more failures than the odd size below it. */
const SLOT_COUNTS: readonly number[] = [1, 3, 5, 7];

export const SLOT_CHANGE: field.Codec<SlotChange> = field.struct<SlotChange>({
  number: field.u64,
  from: field.slots,
  slots: field.slots,
  transition: field.digest,
  approvals: field.approvals,
  timeMs: field.time,
  index: field.u64,
});

const request = {
  previousTransition: field.digest,
  number: field.u64,
  slots: field.slots,
  approvals: field.approvals,
};

export const CHANGE_SLOTS: KeyedCommandType<ChangeSlotsCommand, SlotsChanged> = {
  tag: 3,
  since: () => 1,
  codec: field.variant<ChangeSlotsCommand>('change-slots', {
    requestKey: field.key,
    ...request,
    timeMs: field.time,
  }),
  result: {
    tag: 4,
    codec: field.variant<SlotsChanged>('slots-changed', { number: field.u64, slots: field.slots }),
  },

  writeRequest: (writer, command) => field.struct(request).write(writer, command),

  decide(command, context) {
    const { view, index, crypto } = context;
    const refusal = conflictOf(view, command) ?? refuseSlots(view, command);
    if (refusal !== undefined) return refusal;
    const { slots, timeMs } = command;
    const content = contentOf(view, { kind: 'slots', number: command.number, slots }, crypto);
    const approvals = authorize(context, command, content, 'membership');
    if ('kind' in approvals) return approvals;
    const number = view.slotChanges.length + 1;
    const { slots: from, head: transition } = view;
    return {
      result: { kind: 'slots-changed', number, slots },
      apply({ membership, proposals }) {
        membership.changeSlots({ number, from, slots, transition, approvals, timeMs, index });
        proposals.drop('slots');
      },
      audit: () => ({
        timeMs,
        events: [...approvedBy(approvals, `slots ${number}`), { kind: 'slots', number, slots }],
      }),
    };
  },
};

/** Refuses a list that may not follow the current one, regardless of approvals. */
export function refuseSlots(
  view: StateView,
  command: Pick<ChangeSlotsCommand, 'number' | 'slots'>,
): Refused | undefined {
  const { slots: to } = command;
  const { slots: from, slotChanges, members, manifest } = view;
  if (manifest === undefined) {
    return refused('SLOTS_NEED_MANIFEST', 'manifest', 'a manifest in force', 'none');
  }
  if (slotChanges.length >= limits.SLOT_CHANGES_MAX) {
    const { SLOT_CHANGES_MAX } = limits;
    return refused('SLOT_CHANGES_FULL', 'slots', SLOT_CHANGES_MAX, SLOT_CHANGES_MAX + 1);
  }
  if (command.number !== slotChanges.length) {
    return refused('SLOTS_NUMBER_STALE', 'number', slotChanges.length, command.number);
  }
  const leaving = members.filter(({ slot }) => !from.includes(slot)).map(({ slot }) => slot);
  if (leaving.length > 0) {
    return refused('SLOTS_CHANGE_UNDER_WAY', 'slots', 'no member that leaves', leaving.join());
  }
  if (!SLOT_COUNTS.includes(to.length)) {
    return refused('SLOTS_COUNT_REFUSED', 'slots', SLOT_COUNTS.join(', '), to.length);
  }
  if (isExtension(from, to) || isExtract(from, to)) return undefined;
  const expected = `slots behind, or some less than, ${from.join()}`;
  return refused('SLOTS_CHANGE_MIXED', 'slots', expected, to.join());
}

function isExtension(from: readonly SlotName[], to: readonly SlotName[]): boolean {
  const isLonger = to.length > from.length && new Set(to).size === to.length;
  return isLonger && from.every((slot, at) => to[at] === slot);
}

function isExtract(from: readonly SlotName[], to: readonly SlotName[]): boolean {
  const kept = from.filter((slot) => to.includes(slot));
  return to.length < from.length && kept.join() === to.join();
}

/**
 * Checks that each change continues the previous one and that the last yields the current slots.
 */
export function checkSlotChanges(changes: readonly SlotChange[], slots: readonly SlotName[]): void {
  for (const [at, { number, from, approvals }] of changes.entries()) {
    const before = changes[at - 1];
    const follows = before === undefined || before.slots.join() === from.join();
    if (number !== at + 1 || !follows) throw badValue('slot changes out of order');
    if (approvals.length === 0) throw badValue('a slot change without approvals');
  }
  const newest = changes.at(-1);
  if (newest !== undefined && newest.slots.join() !== slots.join()) {
    throw badValue('slots that do not match the last slot change');
  }
}
