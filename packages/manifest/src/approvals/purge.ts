/** What owners sign to delete values, volumes and transit keys that the manifest does not use. */
import { badValue, field, type Codec } from '@witan/core';
import { DOCUMENT_BYTES_MAX, IMPORTED_NAME_CHARS_MAX, PURGE_ITEMS_MAX } from '../limits.ts';
import { decodeRecord, labelled } from '../records.ts';
import { POSITION_FIELDS, type ChangePosition } from './approvals.ts';
import type { ChangeType } from './change-type.ts';

/** Something that the cluster stores and no workload uses. */
export interface UnusedItem {
  readonly kind: 'secret' | 'volume' | 'transit-key';
  /** A secret's name, `WORKLOAD/VOLUME/ORDINAL` or `WORKLOAD/KEY`. */
  readonly name: string;
  /**
   * A secret's version or a volume's number of changes, so that no approval works twice. 0 for a
   * transit key, which cannot be created again under the same manifest.
   */
  readonly version: number;
}

/** A proposed deletion. */
export interface PurgeAction {
  readonly kind: 'purge';
  readonly items: readonly UnusedItem[];
}

/** The items of one change, or of one page of a listing. */
export const UNUSED_ITEMS: Codec<readonly UnusedItem[]> = field.list(
  PURGE_ITEMS_MAX,
  field.struct<UnusedItem>({
    kind: field.oneOf(['secret', 'volume', 'transit-key'], () => badValue('another kind of item')),
    name: field.checked(field.text(IMPORTED_NAME_CHARS_MAX), (name) => {
      if (/^[\w./-]+$/.test(name)) return name;
      throw badValue('a malformed name of an item');
    }),
    version: field.u64,
  }),
);

/** @throws ManifestError RECORD_MALFORMED */
export function decodeUnusedItems(bytes: Uint8Array): readonly UnusedItem[] {
  return decodeRecord('items', bytes, DOCUMENT_BYTES_MAX, UNUSED_ITEMS.read);
}

/** `KIND/NAME`, which identifies an item. */
export function itemText({ kind, name }: UnusedItem): string {
  return `${kind}/${name}`;
}

const SUBJECT = labelled<ChangePosition & Pick<PurgeAction, 'items'>>('witan/purge-approval/v1', {
  ...POSITION_FIELDS,
  items: UNUSED_ITEMS,
});

export const PURGE_CHANGE: ChangeType<PurgeAction, Uint8Array> = {
  kind: 'purge',
  tag: 7,
  role: 'update',
  fields: { items: UNUSED_ITEMS },
  signedBytes: ({ items }, state) => field.encode(SUBJECT, { ...state, items }),
  summary: ({ items: [first, ...rest] }) =>
    `purge ${first && itemText(first)}${rest.length === 0 ? '' : ` and ${rest.length} more`}`,
  toMessage: ({ items }) => field.encode(UNUSED_ITEMS, items),
  fromMessage: (bytes) => ({ kind: 'purge', items: decodeUnusedItems(bytes) }),
};
