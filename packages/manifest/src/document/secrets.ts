/**
 * Secrets in a manifest: either a name, or an object with the secret's scope, its minimum version,
 * and the number of older versions that stay readable. Imported secrets are listed by name.
 */
import type { JsonField, JsonFields } from '@witan/core';
import { readDistinct } from './field.ts';
import * as limits from '../limits.ts';
import { isLabel, readLabel } from './names.ts';
import type { SecretGrant, SecretKind, Workload } from './types.ts';

const FIELDS = ['name', 'kind', 'version', 'keep', 'format'];
const KINDS: readonly SecretKind[] = ['shared', 'workload', 'pod'];

const SECRET_NAME = /^[a-z0-9]([a-z0-9.-]*[a-z0-9])?$/;
const SECRET_KEY = /^(?!\.\.|\.$)[\w.-]+$/;

/** The name of the imported secret for one key of a Kubernetes Secret. */
export function heldName(namespace: string, secret: string, key: string): string {
  return `${namespace}/${secret}/${key}`;
}

/** Whether `text` is `NAMESPACE/SECRET/KEY`, with parts that Kubernetes allows. */
export function isHeldName(text: string): boolean {
  if (text.length > limits.IMPORTED_NAME_CHARS_MAX) return false;
  const [namespace = '', secret = '', key = '', extra] = text.split('/', 4);
  const isObject = isLabel(namespace) && SECRET_NAME.test(secret);
  return isObject && SECRET_KEY.test(key) && extra === undefined;
}

/** The imported secrets of the public certificate `NAMESPACE/NAME`. */
export function certificateSecrets(name: string): readonly [key: string, chain: string] {
  return [`${name}/tls.key`, `${name}/tls.crt`];
}

/** Whether `text` can name an imported secret. */
export function isImportedName(text: string): boolean {
  return isLabel(text) || isHeldName(text);
}

/**
 * Reads the field `importedSecrets` of a workload.
 *
 * @param derived its derived secrets, whose files are in the same directory
 * @throws ManifestError
 */
export function parseImportedSecrets(
  workload: JsonFields,
  derived: readonly SecretGrant[],
): readonly string[] {
  const list = workload.optional('importedSecrets');
  return readDistinct(list, [1, limits.IMPORTED_PER_WORKLOAD_MAX], (item) => {
    const name = item.string();
    if (derived.some((grant) => grant.name === name)) {
      throw item.invalid('a name that is not also in secrets');
    }
    if (isImportedName(name)) return name;
    throw item.invalid('a DNS label, or NAMESPACE/SECRET/KEY with at most 253 characters');
  });
}

/** Reads the field `secrets` of a workload. @throws ManifestError */
export function parseSecrets(workload: JsonFields): readonly SecretGrant[] {
  const list = workload.optional('secrets');
  return readDistinct(list, [0, limits.NAMES_PER_WORKLOAD_MAX], parseGrant, ({ name }) => name);
}

/** Whether a workload has imported or text secrets, which need state version 3. */
export function hasLaterSecrets({ importedSecrets, brokerSecrets, secrets }: Workload): boolean {
  return (
    importedSecrets.length + brokerSecrets.length > 0 ||
    secrets.some(({ format }) => format !== undefined)
  );
}

function parseGrant(item: JsonField): SecretGrant {
  const keep = limits.SECRET_KEEP_DEFAULT;
  if (typeof item.value === 'string') {
    return { name: readLabel(item), kind: 'workload', version: 1, keep };
  }
  const object = item.object(FIELDS);
  const kind = object.optional('kind');
  const format = object.optional('format');
  if (format !== undefined && format.string() !== 'text') throw format.invalid('text');
  return {
    name: readLabel(object.required('name')),
    kind: kind === undefined ? 'workload' : readKind(kind),
    version: object.field('version', 1).integer(1, limits.SECRET_VERSION_MAX),
    keep: object.field('keep', keep).integer(0, limits.SECRET_KEEP_MAX),
    ...(format && { format: 'text' as const }),
  };
}

function readKind(field: JsonField): SecretKind {
  const found = field.string();
  const kind = KINDS.find((known) => known === found);
  if (kind === undefined) throw field.invalid(KINDS.join(', '));
  return kind;
}

/**
 * The versions of a secret that a workload receives, the current one first.
 *
 * @param rotatedTo the version after the last rotation; 0 if never rotated
 * @param least the oldest available version; older ones were discarded with their seed
 */
export function versionsOf(grant: SecretGrant, rotatedTo: number, least = 1): readonly number[] {
  const current = Math.max(grant.version, rotatedTo);
  const oldest = Math.max(least, current - grant.keep);
  return Array.from({ length: current - oldest + 1 }, (_, at) => current - at);
}
