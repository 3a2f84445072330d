/** Canonical JSON: sorted keys, two-space indentation and a final newline. */
import { isObject } from '@witan/core';

/** Keys are sorted by UTF-16 code units; `undefined` members are left out. */
export function canonicalJson(value: unknown): string {
  return `${JSON.stringify(sortedCopy(value), undefined, 2)}\n`;
}

/** Faster than a replacer, which `JSON.stringify` calls for every scalar too. */
function sortedCopy(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(sortedCopy);
  if (!isObject(value)) return value;
  // Assignment cannot create the key `__proto__` in an object with a prototype.
  const copy: Record<string, unknown> = Object.hasOwn(value, '__proto__')
    ? (Object.create(null) as Record<string, unknown>)
    : {};
  for (const key of Object.keys(value).toSorted()) copy[key] = sortedCopy(value[key]);
  return copy;
}
