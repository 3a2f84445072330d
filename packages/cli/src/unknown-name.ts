/** Errors for names that do not exist: they list those that do, and suggest the nearest ones. */
import type { ErrorFields } from '@witan/core';
import { CliError, type CliErrorCode } from './errors.ts';

/** Maximum edit distance that counts as a typo. */
const EDITS_MAX = 3;
const SUGGESTED_MAX = 3;
/** Maximum number of names listed in an error. */
const LISTED_MAX = 20;

/** A given name and the valid names. */
export interface UnknownName {
  readonly found: string;
  readonly known: Iterable<string>;
  /** Further fields of the error, such as the option. */
  readonly fields?: ErrorFields;
}

/** @param message what does not exist, such as `the cluster has no such slot` */
export function unknownName(
  code: CliErrorCode,
  message: string,
  { found, known, fields }: UnknownName,
): CliError {
  const names = [...new Set(known)];
  const more = names.length > LISTED_MAX ? `, and ${names.length - LISTED_MAX} more` : '';
  const expected = names.length === 0 ? 'none exists' : names.slice(0, LISTED_MAX).join(', ');
  const all = { ...fields, expected: `${expected}${more}`, found: found.slice(0, 80) };
  return new CliError(code, message, { fields: all, nearest: nearestNames(found, names) });
}

/** The names that a user may have meant, the likeliest first. */
export function nearestNames(found: string, known: readonly string[]): readonly string[] {
  const given = found.toLowerCase();
  return known
    .map((name) => ({ name, edits: distance(given, name.toLowerCase()) }))
    .filter(({ name, edits }) => isNear(given, name.toLowerCase(), edits))
    .toSorted((left, right) => left.edits - right.edits)
    .slice(0, SUGGESTED_MAX)
    .map(({ name }) => name);
}

function isNear(given: string, name: string, edits: number): boolean {
  const isPart = given.length > 1 && (name.startsWith(given) || name.endsWith(given));
  // Allow fewer edits for short names.
  return isPart || (edits <= EDITS_MAX && edits * 2 <= Math.max(given.length, name.length));
}

/** Edits between two texts, an exchange of neighbours as one (optimal string alignment). */
function distance(left: string, right: string): number {
  // Skip the costly comparison if the lengths differ too much.
  if (Math.abs(left.length - right.length) > EDITS_MAX) return Infinity;
  let beforeLast: readonly number[] = [];
  let last: readonly number[] = Array.from({ length: right.length + 1 }, (_, at) => at);
  for (let row = 1; row <= left.length; row += 1) {
    const next = [row];
    for (let column = 1; column <= right.length; column += 1) {
      const isSame = left[row - 1] === right[column - 1];
      const isExchange =
        row > 1 &&
        column > 1 &&
        left[row - 1] === right[column - 2] &&
        left[row - 2] === right[column - 1];
      next[column] = Math.min(
        (last[column] ?? 0) + 1,
        (next[column - 1] ?? 0) + 1,
        (last[column - 1] ?? 0) + (isSame ? 0 : 1),
        isExchange ? (beforeLast[column - 2] ?? 0) + 1 : Infinity,
      );
    }
    beforeLast = last;
    last = next;
  }
  return last[right.length] ?? Infinity;
}

/** An error that lists the existing slots. */
export function unknownSlot(found: string, known: readonly string[]): CliError {
  return unknownName('CLI_SLOT_UNKNOWN', 'the cluster has no slot of this name', { found, known });
}
