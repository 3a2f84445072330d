/**
 * What single owners have asked about each value. A repeated question reveals nothing, so it is
 * neither counted nor logged. Neither time nor an update renews the guesses at a value.
 */
import { field, sha256Hex, type Codec, type Crypto, type Sha256Hex } from '@witan/core';
import { IMPORTED_NAME_CHARS_MAX } from '@witan/manifest';
import type { Section, Sections } from '../../encoding/sections.ts';
import { GUESSED_VALUES_MAX, GUESSES_MAX } from '../../limits.ts';
import { refused, type Refused } from '../refusals.ts';
import type { StateView } from '../view.ts';
import { findValue, type FoundValue } from './content.ts';

type Value = Pick<FoundValue, 'name' | 'id'>;

/** A guess at a value, or an approved read of it. */
export interface Attempt extends Value {
  /** Identifies the guess. It is keyed with the value, so nobody can search for a collision. */
  readonly tag: string;
  /** Whether the owner knows the value afterwards. */
  readonly isKnown: boolean;
}

/** One owner's attempts at one value. */
export interface Attempts extends Omit<Attempt, 'tag'> {
  readonly owner: Sha256Hex;
  readonly tags: readonly string[];
}

const TAG = field.hex(8);
const COMMON = {
  name: field.text(IMPORTED_NAME_CHARS_MAX),
  id: field.text(64),
  isKnown: field.bool,
};
export const ATTEMPT: Codec<Attempt> = field.struct<Attempt>({ ...COMMON, tag: TAG });
export const ATTEMPTS: Section<readonly Attempts[]> = {
  tag: 39,
  codec: field.list(
    GUESSED_VALUES_MAX,
    field.struct<Attempts>({ ...COMMON, owner: field.digest, tags: field.list(GUESSES_MAX, TAG) }),
  ),
};

const keyOf = (owner: Sha256Hex, { name, id }: Value): string => `${owner} ${id} ${name}`;

/**
 * A refusal never depends on whether these guesses are right, because it would be the answer.
 *
 * @returns the next table, and the names with a new attempt
 */
export function addAttempts(
  owners: readonly Sha256Hex[],
  attempts: readonly Attempt[],
  { view, crypto }: { readonly view: StateView; readonly crypto: Crypto },
): Refused | { readonly table: readonly Attempts[]; readonly names: ReadonlySet<string> } {
  const before = view.sections.get(ATTEMPTS) ?? [];
  const isCrowded = before.length + owners.length * attempts.length > GUESSED_VALUES_MAX;
  const kept = before.filter((one) => !(isCrowded && one.isKnown) && isStored(view, one, crypto));
  const table = new Map(kept.map((one) => [keyOf(one.owner, one), one]));
  const names = new Set<string>();
  for (const owner of owners) {
    for (const { name, id, tag, isKnown } of attempts) {
      const key = keyOf(owner, { name, id });
      const { tags = [], isKnown: wasKnown = false } = table.get(key) ?? {};
      if (tags.includes(tag)) continue;
      if (tags.length >= GUESSES_MAX)
        return refused('COMPARISONS_EXHAUSTED', name, `at most ${GUESSES_MAX} guesses`, 'more');
      table.set(key, { name, id, owner, isKnown: isKnown || wasKnown, tags: [...tags, tag] });
      names.add(name);
    }
  }
  return table.size > GUESSED_VALUES_MAX
    ? refused('COMPARISONS_EXHAUSTED', 'values', GUESSED_VALUES_MAX, table.size)
    : { table: [...table.values()], names };
}

/** Called when the threshold lets an owner read these values. */
export function resetAttempts(
  sections: Sections,
  owner: Sha256Hex,
  values: readonly Value[],
): void {
  const keys = new Set(values.map((one) => keyOf(owner, one)));
  sections.set(
    ATTEMPTS,
    (sections.get(ATTEMPTS) ?? []).filter((one) => !keys.has(keyOf(one.owner, one))),
  );
}

function isStored(view: StateView, { name, id }: Value, crypto: Crypto): boolean {
  if (findValue(view, { name }, crypto)?.id === id) return true;
  return (
    /^[0-9a-f]{64}$/.test(id) &&
    findValue(view, { name, digest: sha256Hex(id) }, crypto) !== undefined
  );
}
