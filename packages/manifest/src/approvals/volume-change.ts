/**
 * The content that owners sign to change an encrypted volume. It includes the cluster, epoch,
 * active transition and the volume's number of earlier changes, so an approval is valid once.
 */
import { field, type Codec } from '@witan/core';
import {
  DECIMAL,
  VOLUME_CHANGE_CHARS_MAX,
  volumeNameOfText,
  volumeNameText,
  type VolumeName,
} from '../volume-name.ts';
import { labelled } from '../records.ts';
import type { ChangeType } from './change-type.ts';
import { POSITION_FIELDS, type ChangePosition } from './approvals.ts';

const VOLUME_ID = /^[0-9a-f]{32}$/;

/** An owners' decision about a volume. */
export type VolumeChange = VolumeName &
  (
    | {
        /** Only the disk whose label has this volume ID and counter may open next. */
        readonly action: 'accept';
        /** 32 hex digits. */
        readonly id: string;
        readonly counter: number;
      }
    /** `reset` lets a blank disk become a new, empty volume. `erase` deletes the key. */
    | { readonly action: 'reset' | 'erase' }
  );

/** A volume change and its position in a cluster's history. */
export interface VolumeChangeSubject extends ChangePosition {
  /** Number of earlier changes of this volume. */
  readonly number: number;
  readonly change: VolumeChange;
}

/** The canonical text of a change. It is signed and replicated, so it must never be reworded. */
export function volumeChangeText(change: VolumeChange): string {
  const text = `${change.action} ${volumeNameText(change)}`;
  return change.action === 'accept' ? `${text} id ${change.id} counter ${change.counter}` : text;
}

/** Parses the output of `volumeChangeText`. @returns undefined for any other text */
export function volumeChangeOfText(text: string): VolumeChange | undefined {
  const [action, nameText = '', , id = '', , counter = ''] = text.split(' ', 6);
  const name = volumeNameOfText(nameText);
  if (name === undefined) return undefined;
  let change: VolumeChange | undefined;
  if (action === 'reset' || action === 'erase') change = { ...name, action };
  // Counter 0 marks a disk that was never mounted.
  if (action === 'accept' && VOLUME_ID.test(id) && DECIMAL.test(counter) && counter !== '0') {
    change = { ...name, action, id, counter: Number(counter) };
  }
  return change !== undefined && volumeChangeText(change) === text ? change : undefined;
}

const VOLUME_TEXT: Codec<VolumeChange> = field.asText(
  VOLUME_CHANGE_CHARS_MAX,
  volumeChangeText,
  volumeChangeOfText,
  'a malformed volume name or change',
);

const SUBJECT = labelled<VolumeChangeSubject>('witan/volume-approval/v1', {
  ...POSITION_FIELDS,
  number: field.u64,
  change: VOLUME_TEXT,
});

/** The exact bytes that owners sign. */
export function volumeChangeBytes(subject: VolumeChangeSubject): Uint8Array {
  return field.encode(SUBJECT, subject);
}

/** A proposed change of a volume. */
export interface VolumeAction extends Pick<VolumeChangeSubject, 'number' | 'change'> {
  readonly kind: 'volume';
}

/** The change that accepts a disk, resets a volume or erases it. */
export const VOLUME_CHANGE: ChangeType<VolumeAction, { number: bigint; change: string }> = {
  kind: 'volume',
  tag: 3,
  role: 'update',
  fields: { number: field.u64, change: VOLUME_TEXT },
  signedBytes: ({ number, change }, state) => volumeChangeBytes({ ...state, number, change }),
  summary: ({ change }) => `volume ${volumeChangeText(change)}`,
  toMessage: ({ number, change }) => ({ number: BigInt(number), change: volumeChangeText(change) }),
  fromMessage(message, { toNumber, malformed }) {
    const change = volumeChangeOfText(message.change);
    if (change === undefined) throw malformed('change');
    return { kind: 'volume', number: toNumber(message.number), change };
  },
};
