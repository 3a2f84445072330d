/** What owners sign to read held values and documents, or to let another owner read values. */
import { badValue, field, type ClusterId, type Codec, type Sha256Hex } from '@witan/core';
import { isValuesName } from '../document/revision.ts';
import { isImportedName } from '../document/secrets.ts';
import { DOCUMENT_BYTES_MAX, IMPORTED_NAME_CHARS_MAX, VALUES_PER_READ_MAX } from '../limits.ts';
import { decodeRecord, labelled } from '../records.ts';
import { POSITION_FIELDS, type ChangePosition } from './approvals.ts';
import type { ChangeType } from './change-type.ts';

/** A secret's current value or, with a digest, one `HeldValue`. */
export interface ValueRef {
  readonly name: string;
  readonly digest?: Sha256Hex | undefined;
}

/** Lets one owner read these values alone for `READ_GRANT_HOURS`. */
export interface ReadAction {
  readonly kind: 'read';
  /** That owner's fingerprint. */
  readonly reader: Sha256Hex;
  /** Given by the cluster, and raised by the approval, so that no approval works twice. */
  readonly number: number;
  readonly values: readonly ValueRef[];
}

const REF = field.struct<ValueRef>({
  name: field.checked(field.text(IMPORTED_NAME_CHARS_MAX), (name) => {
    if (isImportedName(name) || isValuesName(name)) return name;
    throw badValue('a malformed name of a value');
  }),
  digest: field.optional(field.digest),
});

/** The values of one request. */
export const VALUE_REFS: Codec<readonly ValueRef[]> = field.checked(
  field.list(VALUES_PER_READ_MAX, REF),
  (refs) => {
    if (refs.length === 0) throw badValue('no values');
    return refs;
  },
);

/** @throws ManifestError RECORD_MALFORMED */
export function decodeValueRefs(bytes: Uint8Array): readonly ValueRef[] {
  return decodeRecord('values', bytes, DOCUMENT_BYTES_MAX, VALUE_REFS.read);
}

/** A short description for the audit log, such as `api-key and 3 more`. Never reword it. */
export function valuesSummary([first, ...rest]: readonly ValueRef[]): string {
  return `${first?.name}${rest.length === 0 ? '' : ` and ${rest.length} more`}`;
}

const FIELDS = { reader: field.digest, number: field.u64, values: VALUE_REFS };
const ACTION = field.variant<ReadAction>('read', FIELDS);
const SUBJECT = labelled<ChangePosition & Omit<ReadAction, 'kind'>>('witan/read-approval/v1', {
  ...POSITION_FIELDS,
  ...FIELDS,
});

/** @throws ManifestError RECORD_MALFORMED */
export function decodeReadAction(bytes: Uint8Array): ReadAction {
  return decodeRecord('read', bytes, DOCUMENT_BYTES_MAX, ACTION.read);
}

export const READ_CHANGE: ChangeType<ReadAction, Uint8Array> = {
  kind: 'read',
  tag: 5,
  role: 'update',
  fields: FIELDS,
  signedBytes: (action, state) => field.encode(SUBJECT, { ...state, ...action }),
  summary: ({ reader, values }) => `let ${reader} read ${valuesSummary(values)}`,
  toMessage: (action) => field.encode(ACTION, { ...action, kind: 'read' }),
  fromMessage: decodeReadAction,
};

/** One request. The channel binding makes its signatures useless on any other connection. */
export interface Access {
  readonly clusterId: ClusterId;
  readonly channelBinding: Uint8Array;
  readonly purpose: 'documents' | 'read' | 'compare';
  /** Empty for documents. */
  readonly values: readonly ValueRef[];
}

const ACCESS = labelled<Omit<Access, 'purpose'> & { purpose: string }>('witan/access/v1', {
  clusterId: field.clusterId,
  channelBinding: field.bytes(64),
  purpose: field.text(16),
  values: VALUE_REFS,
});

/** The exact bytes that owners sign for a request. */
export function accessBytes(access: Access): Uint8Array {
  return field.encode(ACCESS, access);
}
