/**
 * The `change-slots` command, the only way to grow or shrink the voter set (I2). Owners approve the
 * exact new list. Membership follows later: new replicas fill the added slots, and the members of
 * removed slots are removed one at a time.
 */
import {
  badValue,
  field,
  type Codec,
  type Sha256Hex,
  type SlotName,
  type UnixMillis,
} from '@witan/core';
import {
  APPROVALS,
  SLOT_CHANGES_KEPT_MAX,
  SLOT_LIST,
  SLOTS_CHANGE,
  type Approval,
  type SlotsAction,
} from '@witan/manifest';
import * as limits from '../../limits.ts';
import { approvedBy } from '../log-leaves.ts';
import { refused, type Refused } from '../refusals.ts';
import type { StateView } from '../view.ts';
import {
  approvedCommand,
  type ApprovedCommand,
  type ApprovedCommandType,
} from './approved-command.ts';

export type ChangeSlotsCommand = ApprovedCommand<'change-slots', SlotsAction>;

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

export const SLOT_CHANGE: Codec<SlotChange> = field.struct<SlotChange>({
  number: field.u64,
  from: SLOT_LIST,
  slots: SLOT_LIST,
  transition: field.digest,
  approvals: APPROVALS,
  timeMs: field.time,
  index: field.u64,
});

type Definition = ApprovedCommandType<ChangeSlotsCommand, SlotsChanged, SlotsAction>;

export const CHANGE_SLOTS: Definition = approvedCommand({
  kind: 'change-slots',
  change: SLOTS_CHANGE,
  tag: 3,
  since: () => 1,
  result: {
    tag: 4,
    codec: field.variant<SlotsChanged>('slots-changed', { number: field.u64, slots: SLOT_LIST }),
  },
  precheck: (action, { view }) => refuseSlots(view, action),

  outcome({ number, slots }, view, { previousTransition }) {
    const record = view.slotChanges.findLast((one) => one.number === number + 1);
    const isIt = record?.transition === previousTransition && record.slots.join() === slots.join();
    if (!isIt) return undefined;
    return { count: record.approvals.length, slotsNumber: BigInt(record.number) };
  },

  effect({ slots, approvals, timeMs }, { view, index }) {
    const number = (view.slotChanges.at(-1)?.number ?? 0) + 1;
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
});

/** Refuses a list that may not follow the current one, regardless of approvals. */
function refuseSlots(view: StateView, command: SlotsAction): Refused | undefined {
  const { slots: to } = command;
  const { slots: from, slotChanges, members, manifest } = view;
  if (manifest === undefined) {
    return refused('SLOTS_NEED_MANIFEST', 'manifest', 'a manifest in force', 'none');
  }
  const count = slotChanges.at(-1)?.number ?? 0;
  if (count >= limits.SLOT_CHANGES_MAX && view.versions.inUse < limits.PRUNING_SINCE) {
    const { SLOT_CHANGES_MAX } = limits;
    return refused('SLOT_CHANGES_FULL', 'slots', SLOT_CHANGES_MAX, SLOT_CHANGES_MAX + 1);
  }
  if (command.number !== count) {
    return refused('SLOTS_NUMBER_STALE', 'number', count, command.number);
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
  const first = changes.length < SLOT_CHANGES_KEPT_MAX ? 1 : (changes[0]?.number ?? 1);
  for (const [at, { number, from, approvals }] of changes.entries()) {
    const before = changes[at - 1];
    const follows = before === undefined || before.slots.join() === from.join();
    if (number !== first + at || !follows) throw badValue('slot changes out of order');
    if (approvals.length === 0) throw badValue('a slot change without approvals');
  }
  const newest = changes.at(-1);
  if (newest !== undefined && newest.slots.join() !== slots.join()) {
    throw badValue('slots that do not match the last slot change');
  }
}
