/** Canonical JSON: sorted keys, two-space indentation and a final newline. */
import { inKeyOrder } from '@witan/core';

/** Keys are sorted by UTF-16 code units; `undefined` members are left out. */
export function canonicalJson(value: unknown): string {
  return `${JSON.stringify(value, inKeyOrder, 2)}\n`;
}
