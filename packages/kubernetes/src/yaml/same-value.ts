/** Compares the values of documents. */
import { isDeepStrictEqual } from 'node:util';
import type { Fields } from '../fields.ts';

/** `isDeepStrictEqual`, but faster on the plain maps and lists of a document without cycles. */
export function isSameValue(left: unknown, right: unknown): boolean {
  if (Object.is(left, right)) return true;
  if (typeof left !== 'object' || typeof right !== 'object') return false;
  if (Array.isArray(left) && Array.isArray(right)) {
    return left.length === right.length && left.every((item, at) => isSameValue(item, right[at]));
  }
  if (!isPlainMap(left) || !isPlainMap(right)) return isDeepStrictEqual(left, right);
  const keys = Object.keys(left);
  return (
    keys.length === Object.keys(right).length &&
    keys.every((key) => Object.hasOwn(right, key) && isSameValue(left[key], right[key]))
  );
}

function isPlainMap(value: object | null): value is Fields {
  return value !== null && Object.getPrototypeOf(value) === Object.prototype;
}
