/**
 * Changes of imported secrets, and the content that owners sign for them. A change is public: it
 * has names, versions and a salted commitment to the values. The salt is as secret as the values,
 * so the commitment cannot be used to test guesses.
 */
import {
  byteLengthOf,
  CanonicalWriter,
  field,
  sha256Hex,
  toHex,
  type Codec,
  type Crypto,
  type Sha256Hex,
} from '@witan/core';
import { isImportedName } from '../document/secrets.ts';
import {
  IMPORTED_NAME_CHARS_MAX,
  IMPORTED_VALUE_BYTES_MAX,
  SECRET_CHANGE_BYTES_MAX,
  SECRET_SALT_BYTES,
  SECRETS_PER_CHANGE_MAX,
} from '../limits.ts';
import { labelled } from '../records.ts';
import { ManifestError } from '../errors.ts';
import type { ChangeType } from './change-type.ts';
import { POSITION_FIELDS, type ChangePosition } from './approvals.ts';

const COMMITMENT_LABEL = 'witan/secret-commitment/v1';
const ITEM = /^([^@]+)@([1-9][0-9]{0,14})$/;
const DIGEST = /^[0-9a-f]{64}$/;

/** Upper bound on the length of a `secretChangeText`. */
export const SECRET_CHANGE_CHARS_MAX: number =
  80 + SECRETS_PER_CHANGE_MAX * (IMPORTED_NAME_CHARS_MAX + 17);

/** One version of an imported secret. */
export interface SecretVersion {
  readonly name: string;
  readonly version: number;
}

/**
 * Sets or deletes several secrets atomically. `secrets` is sorted by name, and has the versions
 * that the change creates or deletes. Versions are never reused, so no approval works twice.
 */
export type SecretChange = { readonly secrets: readonly SecretVersion[] } & (
  { readonly action: 'set'; readonly commitment: Sha256Hex } | { readonly action: 'delete' }
);

/** The confidential part of a `set` change. */
export interface SecretContent {
  /** `SECRET_SALT_BYTES` random bytes. */
  readonly salt: Uint8Array;
  /** In the order of the change's `secrets`. */
  readonly values: readonly Uint8Array[];
}

/** A change of secrets and its position in a cluster's history. */
export interface SecretChangeSubject extends ChangePosition {
  readonly change: SecretChange;
}

/** The commitment of a `set` change. It covers the versions, so a reused salt reveals nothing. */
export function secretCommitment(
  secrets: readonly SecretVersion[],
  { salt, values }: SecretContent,
  crypto: Crypto,
): Sha256Hex {
  const writer = new CanonicalWriter().text(COMMITMENT_LABEL).bytes(salt);
  writer.list(secrets, (to, { name, version }) => to.text(name).u64(version));
  writer.list(values, (to, value) => to.bytes(value));
  return sha256Hex(toHex(crypto.hash('sha256', writer.finish())));
}

/**
 * The canonical text of a change: `set COMMITMENT NAME@VERSION...` or `delete NAME@VERSION...`. It
 * is signed and replicated, so it must never be reworded.
 */
export function secretChangeText(change: SecretChange): string {
  const items = change.secrets.map(({ name, version }) => `${name}@${version}`).join(' ');
  return change.action === 'set' ? `set ${change.commitment} ${items}` : `delete ${items}`;
}

/** Parses the output of `secretChangeText`. @returns undefined for any other text */
export function secretChangeOfText(text: string): SecretChange | undefined {
  if (text.length > SECRET_CHANGE_CHARS_MAX) return undefined;
  const [action, ...words] = text.split(' ');
  const commitment = action === 'set' ? (words.shift() ?? '') : '';
  if (words.length === 0 || words.length > SECRETS_PER_CHANGE_MAX) return undefined;
  const secrets: SecretVersion[] = [];
  for (const word of words) {
    const [, name = '', version] = ITEM.exec(word) ?? [];
    if (!isImportedName(name) || name <= (secrets.at(-1)?.name ?? '')) return undefined;
    secrets.push({ name, version: Number(version) });
  }
  if (action === 'delete') return { action, secrets };
  if (action !== 'set' || !DIGEST.test(commitment)) return undefined;
  return { action, secrets, commitment: sha256Hex(commitment) };
}

/** A short description for the audit log, such as `set api-key v2 and 3 more`. Never reword it. */
export function secretChangeSummary({ action, secrets: [first, ...rest] }: SecretChange): string {
  const more = rest.length === 0 ? '' : ` and ${rest.length} more`;
  return `${action} ${first?.name} v${first?.version}${more}`;
}

const SECRET_TEXT: Codec<SecretChange> = field.asText(
  SECRET_CHANGE_CHARS_MAX,
  secretChangeText,
  secretChangeOfText,
  'a malformed change of secrets',
);

const SUBJECT = labelled<SecretChangeSubject>('witan/secret-approval/v1', {
  ...POSITION_FIELDS,
  change: SECRET_TEXT,
});

/** The exact bytes that owners sign. */
export function secretChangeBytes(subject: SecretChangeSubject): Uint8Array {
  return field.encode(SUBJECT, subject);
}

/** A proposed change of imported secrets. */
export interface SecretsAction {
  readonly kind: 'secrets';
  readonly change: SecretChange;
  /** Every approval of a `set` carries the values. Only the one that completes it stores them. */
  readonly content?: SecretContent | undefined;
}

interface SecretsMessage {
  change: string;
  salt: Uint8Array;
  values: Uint8Array[];
}

/** The change that sets or deletes imported secrets. */
export const SECRETS_CHANGE: ChangeType<SecretsAction, SecretsMessage> = {
  kind: 'secrets',
  tag: 4,
  role: 'update',
  // A proposal stores no values.
  fields: { change: SECRET_TEXT, content: field.constant(undefined) },
  signedBytes: ({ change }, state) => secretChangeBytes({ ...state, change }),
  summary: ({ change }) => `secret ${secretChangeSummary(change)}`,
  toMessage: ({ change, content }) => ({
    change: secretChangeText(change),
    salt: content?.salt ?? new Uint8Array(0),
    values: [...(content?.values ?? [])],
  }),
  fromMessage({ change: text, salt, values }, { malformed }) {
    const change = secretChangeOfText(text);
    if (change === undefined) throw malformed('change');
    const isSet = change.action === 'set';
    if (salt.byteLength !== (isSet ? SECRET_SALT_BYTES : 0)) throw malformed('salt');
    if (values.length !== (isSet ? change.secrets.length : 0)) throw malformed('values');
    const limit = (path: string, expected: number, found: number): void => {
      if (found > expected) throw new ManifestError('SECRET_TOO_LARGE', { path, expected, found });
    };
    for (const [at, { name }] of change.secrets.entries()) {
      limit(name, IMPORTED_VALUE_BYTES_MAX, values[at]?.byteLength ?? 0);
    }
    limit('values', SECRET_CHANGE_BYTES_MAX, byteLengthOf(values));
    return { kind: 'secrets', change, content: isSet ? { salt, values } : undefined };
  },
  toListing: ({ change }) => ({ secrets: secretChangeText(change) }),
};
