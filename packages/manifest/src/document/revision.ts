/**
 * The content that a manifest's `applications` refer to by digest: revision records, documents and
 * held values. See docs/reference/manifest.md.
 */
import {
  badValue,
  field,
  sha256Hex,
  toHex,
  type Codec,
  type Crypto,
  type Sha256Hex,
} from '@witan/core';
import { ManifestError } from '../errors.ts';
import * as limits from '../limits.ts';
import { decodeRecord, labelled } from '../records.ts';
import { isLabel } from './names.ts';
import { isImportedName } from './secrets.ts';

/** The value that a revision gives a secret. */
export interface RevisionSecret {
  readonly version: number;
  /** The digest of a `HeldValue` with the secret's name. */
  readonly value: Sha256Hex;
}

/** One revision of an application. Its encoding is itself a document. */
export interface RevisionRecord {
  readonly application: string;
  /** Distinct documents, which the Coordinators store without reading them. */
  readonly documents: readonly Sha256Hex[];
  /** A `HeldValue` named `valuesName(application)`: chart values that include held ones. */
  readonly values: Sha256Hex | undefined;
  /** The secrets that the revision defines. Undefined stands for the separately imported value. */
  readonly secrets: ReadonlyMap<string, RevisionSecret | undefined>;
  /** The imported secrets that each pod uses, by the digest of its initdata in hex. */
  readonly pods: ReadonlyMap<string, readonly string[]>;
}

/** A value that owners can read only with the update threshold. */
export interface HeldValue {
  readonly name: string;
  /** `SECRET_SALT_BYTES` random bytes, so that the digest cannot be used to test guesses. */
  readonly salt: Uint8Array;
  readonly value: Uint8Array;
}

/** The content that is sent with a manifest, unless the Coordinators already have it. */
export interface Attachments {
  readonly documents: readonly Uint8Array[];
  readonly values: readonly HeldValue[];
}

/** A document or a held value. */
export type Content = Uint8Array | HeldValue;

/** A map, as a list that is sorted by key. */
function sortedMap<Value>(
  key: Codec<string>,
  value: Codec<Value>,
): Codec<ReadonlyMap<string, Value>> {
  return {
    write(writer, map) {
      const sorted = [...map].toSorted(([left], [right]) => (left < right ? -1 : 1));
      writer.list(sorted, (to, entry) => {
        key.write(to, entry[0]);
        value.write(to, entry[1]);
      });
    },
    read(reader) {
      let previous = '';
      const entries = reader.list(limits.REVISION_ITEMS_MAX, (from): [string, Value] => {
        const name = key.read(from);
        if (name <= previous) throw badValue('keys that are out of order');
        previous = name;
        return [name, value.read(from)];
      });
      return new Map(entries);
    },
  };
}

function where<Value>(codec: Codec<Value>, isValid: (value: Value) => boolean): Codec<Value> {
  return field.checked(codec, (value) => {
    if (!isValid(value)) throw badValue('an invalid field of a revision');
    return value;
  });
}

const NAME = field.text(limits.IMPORTED_NAME_CHARS_MAX);
const SECRET_NAME = where(NAME, isImportedName);
const SECRET = field.struct<RevisionSecret>({
  version: where(field.u32, (version) => version > 0),
  value: field.digest,
});
const REVISION = labelled<RevisionRecord>('witan/revision/v1', {
  application: field.text(63),
  documents: where(
    field.list(limits.REVISION_ITEMS_MAX, field.digest),
    (digests) => new Set(digests).size === digests.length,
  ),
  values: field.optional(field.digest),
  secrets: sortedMap(SECRET_NAME, field.optional(SECRET)),
  pods: sortedMap(field.text(128), field.list(limits.IMPORTED_PER_WORKLOAD_MAX, SECRET_NAME)),
});

/** The canonical encoding of a held value. */
export const HELD_VALUE: Codec<HeldValue> = field.struct<HeldValue>({
  name: NAME,
  salt: where(
    field.bytes(limits.SECRET_SALT_BYTES),
    (salt) => salt.byteLength === limits.SECRET_SALT_BYTES,
  ),
  value: field.bytes(limits.IMPORTED_VALUE_BYTES_MAX),
});

const ATTACHED_MAX = limits.ATTACHMENTS_BYTES_MAX / limits.CONTENT_OVERHEAD_BYTES;

/** The canonical encoding of attachments. It is shorter than their total `contentSize`. */
export const ATTACHMENTS: Codec<Attachments> = field.struct<Attachments>({
  documents: field.list(ATTACHED_MAX, field.bytes(limits.DOCUMENT_BYTES_MAX)),
  values: field.list(ATTACHED_MAX, HELD_VALUE),
});

/** The bytes that content counts towards the limits. */
export function contentSize(one: Content): number {
  return ('salt' in one ? one.value : one).byteLength + limits.CONTENT_OVERHEAD_BYTES;
}

export function attachmentsSize(attachments: Attachments | undefined): number {
  const all = [...(attachments?.documents ?? []), ...(attachments?.values ?? [])];
  return all.reduce((sum, one) => sum + contentSize(one), 0);
}

/** @throws ManifestError REVISION_TOO_LARGE */
export function checkAttachments(attachments: Attachments): Attachments {
  const limit = (path: string, expected: number, found: number): void => {
    if (found > expected) throw new ManifestError('REVISION_TOO_LARGE', { path, expected, found });
  };
  for (const one of attachments.documents) limit('document', limits.DOCUMENT_BYTES_MAX, one.length);
  for (const { name, value } of attachments.values)
    limit(name, limits.IMPORTED_VALUE_BYTES_MAX, value.length);
  limit('attachments', limits.ATTACHMENTS_BYTES_MAX, attachmentsSize(attachments));
  return attachments;
}

/** Their form in a message, which is empty for none. @throws ManifestError REVISION_TOO_LARGE */
export function encodeAttachments(attachments: Attachments | undefined): Uint8Array {
  if (attachments === undefined || attachmentsSize(attachments) === 0) return new Uint8Array();
  return field.encode(ATTACHMENTS, checkAttachments(attachments));
}

/** @throws ManifestError RECORD_MALFORMED, REVISION_TOO_LARGE */
export function decodeAttachments(bytes: Uint8Array): Attachments | undefined {
  if (bytes.byteLength === 0) return undefined;
  const { ATTACHMENTS_BYTES_MAX: bytesMax } = limits;
  return checkAttachments(decodeRecord('attachments', bytes, bytesMax, ATTACHMENTS.read));
}

export function encodeRevision(record: RevisionRecord): Uint8Array {
  return field.encode(REVISION, record);
}

/** @throws ManifestError RECORD_MALFORMED */
export function decodeRevision(bytes: Uint8Array): RevisionRecord {
  return decodeRecord('revision', bytes, limits.DOCUMENT_BYTES_MAX, REVISION.read);
}

function digestOf(label: string, bytes: Uint8Array, crypto: Crypto): Sha256Hex {
  return sha256Hex(toHex(crypto.hash('sha256', field.encode(NAME, label), bytes)));
}

export function documentDigest(bytes: Uint8Array, crypto: Crypto): Sha256Hex {
  return digestOf('witan/document/v1', bytes, crypto);
}

/** Its label differs from that of documents, so no record can list a value as a document. */
export function heldValueDigest(one: HeldValue, crypto: Crypto): Sha256Hex {
  return digestOf('witan/held-value/v1', field.encode(HELD_VALUE, one), crypto);
}

/** The name of an application's chart values. No workload can import it. */
export function valuesName(application: string): string {
  return `values:${application}`;
}

export function isValuesName(text: string): boolean {
  const prefix = valuesName('');
  return text.startsWith(prefix) && isLabel(text.slice(prefix.length));
}
