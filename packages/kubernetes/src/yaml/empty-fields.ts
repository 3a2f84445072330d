/**
 * Templates often leave fields null or empty. The API server reads such a field as absent, so the
 * transformation does not see it either. It stays in the text.
 */
import { isObject } from '@witan/core';
import type { Fields } from '../fields.ts';
import { matchItems } from './edit.ts';
import type { Source } from './source.ts';
import { mapFields } from './source-changes.ts';

/** Maps with the user's own keys, in which an empty value is a value. */
const FREE_MAPS: ReadonlySet<string> = new Set([
  'annotations',
  'binaryData',
  'data',
  'labels',
  'matchLabels',
  'nodeSelector',
  'options',
  'selector',
  'stringData',
  'volumeAttributes',
]);

/** The same files without empty fields in their values. */
export function withoutEmptyFields(sources: readonly Source[]): readonly Source[] {
  return mapFields(sources, ({ fields }) => stripped(fields) as Fields);
}

/** A null `items` still makes a list, and an empty `storageClassName` turns off the default. */
function isEmpty(key: string, value: unknown): boolean {
  return value === null ? key !== 'items' : value === '' && key !== 'storageClassName';
}

/** Returns the value itself if it has no empty field. */
function stripped(value: unknown): unknown {
  if (Array.isArray(value)) {
    const items = value.map(stripped);
    return items.some((item, index) => item !== value[index]) ? items : value;
  }
  if (!isObject(value)) return value;
  let copy: Record<string, unknown> | undefined;
  for (const key of Object.keys(value)) {
    const item = value[key];
    const kept = FREE_MAPS.has(key) ? item : stripped(item);
    if (isEmpty(key, item)) delete (copy ??= { ...value })[key];
    else if (kept !== item) (copy ??= { ...value })[key] = kept;
  }
  return copy ?? value;
}

/** Puts the empty fields of the parsed text back into the intended value, unless they were set. */
export function withEmptyFields(parsed: unknown, wanted: unknown, name: string = ''): unknown {
  if (parsed === wanted || (parsed === null && wanted === '')) return parsed;
  if (Array.isArray(parsed) && Array.isArray(wanted)) {
    const targets = matchItems(
      parsed.map((item) => stripped(item ?? '')),
      wanted,
    );
    return wanted.map((item, index) => withEmptyFields(parsed[targets.indexOf(index)], item));
  }
  if (!isObject(parsed) || !isObject(wanted)) return wanted;
  // An empty key that has moved to `data` would override it.
  const entries = name === 'stringData' ? [] : Object.entries(parsed);
  const empty = entries.filter(([key, item]) => isEmpty(key, item));
  const merged = empty.length === 0 ? { ...wanted } : { ...Object.fromEntries(empty), ...wanted };
  for (const key of Object.keys(wanted))
    merged[key] = withEmptyFields(parsed[key], wanted[key], key);
  return merged;
}

/**
 * Writes the API server's defaults for empty values into a copy of a pod specification: a volume
 * without a source is an `emptyDir`, and a null argument is the empty string.
 */
export function fillEmptyValues(value: unknown, key?: string): void {
  if (isObject(value)) {
    for (const name of Object.keys(value)) fillEmptyValues(value[name], name);
  }
  if (!Array.isArray(value)) return;
  for (const [index, item] of value.entries()) {
    const hasNoSource = key === 'volumes' && isObject(item) && Object.keys(item).join() === 'name';
    if (hasNoSource) value[index] = { ...item, emptyDir: {} };
    else if (item === null && (key === 'args' || key === 'command')) value[index] = '';
    else fillEmptyValues(item);
  }
}
