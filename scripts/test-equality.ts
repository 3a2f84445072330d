/**
 * Recognizes equal byte arrays at once. Vitest would list all their indexes as strings, which takes
 * seconds for a snapshot. Arrays that differ are left to vitest.
 */
import { expect } from 'vitest';

expect.addEqualityTesters([
  (left: unknown, right: unknown) => {
    if (!(left instanceof Uint8Array && right instanceof Uint8Array)) return undefined;
    return left.constructor === right.constructor && Buffer.compare(left, right) === 0
      ? true
      : undefined;
  },
]);
