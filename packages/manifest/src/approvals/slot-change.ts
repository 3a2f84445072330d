/**
 * The content that owners sign to resize a cluster. It includes the cluster, epoch, active
 * transition, and the current slots with their revision, so an approval is valid for one change and
 * cannot be replayed.
 */
import { field, slotName, type Codec, type SlotName } from '@witan/core';
import { labelled } from '../records.ts';
import { SLOTS_MAX } from '../limits.ts';
import type { ChangeType } from './change-type.ts';
import { POSITION_FIELDS, type ChangePosition } from './approvals.ts';

/** A change of the slots, from one list to another. */
export interface SlotChangeSubject extends ChangePosition {
  /** Number of earlier slot changes; 0 after bootstrap. */
  readonly number: number;
  /** The current slots, in the state's order. */
  readonly from: readonly SlotName[];
  /** The complete new list of slots. */
  readonly to: readonly SlotName[];
}

/** The canonical encoding of a cluster's slots. */
export const SLOT_LIST: Codec<readonly SlotName[]> = field.list(SLOTS_MAX, field.slot);

const SUBJECT = labelled<SlotChangeSubject>('witan/slots-approval/v1', {
  ...POSITION_FIELDS,
  number: field.u64,
  from: SLOT_LIST,
  to: SLOT_LIST,
});

/** The exact bytes that owners sign. */
export function slotChangeBytes(subject: SlotChangeSubject): Uint8Array {
  return field.encode(SUBJECT, subject);
}

/** A proposed list of slots. */
export interface SlotsAction extends Pick<SlotChangeSubject, 'number'> {
  readonly kind: 'slots';
  readonly slots: readonly SlotName[];
}

/** The change that resizes a cluster. */
export const SLOTS_CHANGE: ChangeType<SlotsAction, { number: bigint; slots: string[] }> = {
  kind: 'slots',
  tag: 1,
  role: 'membership',
  fields: { number: field.u64, slots: SLOT_LIST },
  signedBytes: ({ number, slots }, state) =>
    slotChangeBytes({ ...state, number, from: state.slots, to: slots }),
  summary: ({ number }) => `slots ${number + 1}`,
  toMessage: ({ number, slots }) => ({ number: BigInt(number), slots: [...slots] }),
  fromMessage: ({ number, slots }, { toNumber }) => ({
    kind: 'slots',
    number: toNumber(number),
    slots: slots.slice(0, SLOTS_MAX).map(slotName),
  }),
};
