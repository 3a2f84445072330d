/** Reads this package's strict JSON documents field by field, with typed errors. */
import {
  clip,
  finishSlices,
  itemPath,
  JsonField,
  type JsonProblem,
  type Slices,
} from '@witan/core';
import { ManifestError } from '../errors.ts';
import { readJsonSlices, ROOT_PATH } from './json.ts';

/**
 * @param bytes the whole document; the caller has limited its size
 * @returns its value, whose methods throw ManifestError with a code for each kind of problem
 * @throws ManifestError as `readJson`
 */
export function readDocument(bytes: Uint8Array): JsonField {
  return finishSlices(readDocumentSlices(bytes));
}

/** Incremental version of `readDocument`. */
export function* readDocumentSlices(bytes: Uint8Array): Slices<JsonField> {
  return new JsonField(yield* readJsonSlices(bytes), '', refuse);
}

/**
 * Fields added after the last release. Errors do not list them, because replicas of all versions
 * must store the same refusal for the same manifest.
 */
const LATER_FIELDS: readonly string[] = [
  'mesh',
  'tokenIssuer',
  'transitKeys',
  'keyBroker',
  'brokerSecrets',
  'encryptedVolumes',
  'ordinals',
  'importedSecrets',
  'application',
  'format',
  'allowQuorumLossAtGeneration',
  'renewOnUpdate',
  'applications',
  'deployers',
];

function refuse(problem: JsonProblem): ManifestError {
  const { path: place, expected, found } = problem;
  const path = place === '' ? ROOT_PATH : place;
  switch (problem.kind) {
    case 'type':
      return new ManifestError('MANIFEST_WRONG_TYPE', {
        path,
        expected: problem.type,
        found: typeName(found),
      });
    case 'missing':
      return new ManifestError('MANIFEST_MISSING_FIELD', { path, expected, found: 'nothing' });
    case 'unknown':
      return new ManifestError('MANIFEST_UNKNOWN_FIELD', {
        path,
        expected: problem.known.filter((name) => !LATER_FIELDS.includes(name)),
        found: clip(String(found)),
      });
    case 'count': {
      const { least, most } = problem;
      const count = Number(found);
      return count < least
        ? new ManifestError('MANIFEST_EMPTY_LIST', { path, expected: least, found: count })
        : new ManifestError('MANIFEST_TOO_MANY', { path, expected: most, found: count });
    }
    case 'value': {
      return new ManifestError('MANIFEST_BAD_VALUE', { path, expected, found: shown(found) });
    }
    default:
      return problem satisfies never;
  }
}

function shown(value: unknown): string {
  const isPlain = ['string', 'number', 'boolean'].includes(typeof value);
  return isPlain ? clip(String(value)) : typeName(value);
}

function typeName(value: unknown): string {
  if (value === null) return 'null';
  return Array.isArray(value) ? 'array' : typeof value;
}

/** Reads a list of `least` to `most` items with distinct keys. An absent list is empty. */
export function readDistinct<Item>(
  list: JsonField | undefined,
  [least, most]: readonly [number, number],
  read: (item: JsonField) => Item,
  keyOf: (item: Item) => string = String,
): readonly Item[] {
  if (list === undefined) return [];
  const items = list.list(least, most).map((item) => read(item));
  checkUnique(items, keyOf, (index) => itemPath(list.path, index));
  return items;
}

/** Rejects duplicate keys. */
export function checkUnique<Item>(
  items: readonly Item[],
  keyOf: (item: Item) => string,
  pathOf: (index: number) => string,
): void {
  const seen = new Set<string>();
  for (const [index, item] of items.entries()) {
    const key = keyOf(item);
    if (seen.has(key)) {
      throw new ManifestError('MANIFEST_DUPLICATE_VALUE', {
        path: pathOf(index),
        expected: 'a value that no earlier item has',
        found: clip(key),
      });
    }
    seen.add(key);
  }
}
