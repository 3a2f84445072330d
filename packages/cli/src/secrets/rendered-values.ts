/**
 * A held value that differs between two renderings of a chart is generated, and is imported only
 * once. That cannot be right for a value that combines a generated part with another one.
 */
import { bytesEqual } from '@witan/core';
import type { Values } from './values.ts';

/** Two random strings almost never share this many bytes at their ends. */
const SHARED_BYTES_MIN = 6;
/** The ends of keys and certificates are the same in every rendering, also in base64. */
const PEM = /^\s*(?:-----BEGIN |LS0tLS1CRUdJTi)/;

/**
 * @param first the held values of one rendering, by name
 * @param second those of another rendering with the same input
 * @param stored the names that have a value in the cluster
 */
export function generatedValueWarnings(
  first: Values,
  second: Values,
  stored: readonly string[],
): readonly string[] {
  const other = (name: string): Uint8Array => second.get(name) ?? new Uint8Array();
  const generated = [...first].filter(([name, value]) => !bytesEqual(value, other(name)));
  const kept = generated.map(([name]) => name).filter((name) => stored.includes(name));
  const added = generated.filter(([name]) => !kept.includes(name));
  const mixed = generated
    .filter(([name, value]) => kept.includes(name) && isPartlyFixed(value, other(name)))
    .map(
      ([name]) =>
        `${name} keeps its stored value, because the chart generates a part of it; if you ` +
        'changed another part, set the generated one in the chart’s values too',
    );
  // Such a value contains this rendering's password, and the cluster keeps an earlier one.
  const stale = added.flatMap(([name, value]) => {
    const part = kept.find((one) => contains(value, first.get(one)));
    return part === undefined
      ? []
      : `${name} is new and contains the generated ${part}, whose stored value differs; set ` +
          'that value in the chart’s values, or import both with witan secret set';
  });
  return [...mixed, ...stale];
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
