/**
 * Decides which held values of a chart to import. A chart generates values with functions such as
 * `randAlphaNum` and `genCA`, and keeps them with `lookup`, which finds no held value. So the chart
 * is rendered twice without `lookup`, and a value that differs counts as generated.
 */
import { bytesEqual } from '@witan/core';
import type { Values } from './values.ts';

/** What to do with the held values of one rendering. */
export interface HeldValuesPlan {
  /** The values that the user has set, and the generated ones that the cluster lacks. */
  readonly values: Values;
  /** The generated secrets that keep their stored values. */
  readonly kept: readonly string[];
  readonly warnings: readonly string[];
}

/** Two random strings almost never share this many bytes at their ends. */
const SHARED_BYTES_MIN = 6;
/** The ends of keys and certificates are the same in every rendering, also in base64. */
const PEM = /^\s*(?:-----BEGIN |LS0tLS1CRUdJTi)/;

/**
 * @param first the held values of one rendering, by name
 * @param second those of another rendering with the same input
 * @param stored the names that have a value in the cluster
 */
export function planHeldValues(
  first: Values,
  second: Values,
  stored: ReadonlySet<string> | readonly string[],
): HeldValuesPlan {
  const isStored = new Set(stored);
  const other = (name: string): Uint8Array => second.get(name) ?? new Uint8Array();
  const generated = [...first].filter(([name, value]) => !bytesEqual(value, other(name)));
  const kept = generated.map(([name]) => name).filter((name) => isStored.has(name));
  const values = new Map([...first].filter(([name]) => !kept.includes(name)));
  const mixed = generated
    .filter(([name, value]) => kept.includes(name) && isPartlyFixed(value, other(name)))
    .map(
      ([name]) =>
        `${name} keeps its stored value, because the chart generates a part of it; if you changed ` +
        'another part, set the generated one in the chart’s values too',
    );
  // Such a value contains this rendering's password, and the cluster keeps an earlier one.
  const stale = [...values].flatMap(([name, value]) => {
    const part = kept.find((one) => contains(value, first.get(one)));
    return part === undefined
      ? []
      : `${name} is new and contains the generated ${part}, whose stored value differs; set ` +
          'that value in the chart’s values, or import both with witan secret set';
  });
  return { values, kept, warnings: [...mixed, ...stale] };
}

/** Such as a URL with a random password, or a salted hash after a user's name. */
function isPartlyFixed(one: Uint8Array, other: Uint8Array): boolean {
  if (PEM.test(Buffer.from(one).toString())) return false;
  const sharedStart = (left: Uint8Array, right: Uint8Array): number => {
    const at = left.findIndex((byte, index) => byte !== right[index]);
    return at === -1 ? left.length : at;
  };
  const shared = sharedStart(one, other) + sharedStart(one.toReversed(), other.toReversed());
  return shared >= SHARED_BYTES_MIN;
}

function contains(value: Uint8Array, part: Uint8Array | undefined): boolean {
  return (
    part !== undefined &&
    part.length >= SHARED_BYTES_MIN &&
    Buffer.from(value).includes(Buffer.from(part))
  );
}
