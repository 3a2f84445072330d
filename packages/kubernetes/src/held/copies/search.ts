/** Searches a text for many strings in one pass, with a rolling hash (Rabin-Karp). */

/** Shorter strings occur in any text by chance, and are ignored. */
export const NEEDLE_BYTES_MIN = 6;
const BASE = 0x01_00_01_93;

/** A string to find, and the name under which it is reported. */
export interface Needle {
  readonly name: string;
  readonly text: string;
}

/** @returns a function that adds the names of the needles in a text to `found` */
export function searchFor(needles: readonly Needle[]): (text: string, found: Set<string>) => void {
  const usable = needles.filter(({ text }) => text.length >= NEEDLE_BYTES_MIN);
  const byHash = Map.groupBy(usable, ({ text }) => hashOf(text));
  // By the hash of a needle's start: each length, with BASE to that power.
  const lengths = new Map<number, Map<number, number>>();
  for (const { text } of usable) {
    const start = hashOf(text.slice(0, NEEDLE_BYTES_MIN));
    const known = lengths.get(start) ?? new Map<number, number>();
    lengths.set(start, known.set(text.length, powerOf(text.length)));
  }
  const startPower = powerOf(NEEDLE_BYTES_MIN);
  let prefixes = new Int32Array(1);
  const hashAt = (at: number, length: number, power: number): number =>
    ((prefixes[at + length] ?? 0) - Math.imul(prefixes[at] ?? 0, power)) | 0;
  return (text, found) => {
    if (prefixes.length <= text.length) prefixes = new Int32Array(text.length + 1);
    for (let at = 0; at < text.length; at += 1) {
      prefixes[at + 1] = Math.imul(prefixes[at] ?? 0, BASE) + text.charCodeAt(at);
    }
    for (let at = 0; at + NEEDLE_BYTES_MIN <= text.length; at += 1) {
      const candidates = lengths.get(hashAt(at, NEEDLE_BYTES_MIN, startPower));
      if (candidates === undefined) continue;
      for (const [length, power] of candidates) {
        for (const needle of byHash.get(hashAt(at, length, power)) ?? []) {
          if (!found.has(needle.name) && text.startsWith(needle.text, at)) found.add(needle.name);
        }
      }
    }
  };
}

function hashOf(text: string): number {
  let hash = 0;
  for (let at = 0; at < text.length; at += 1)
    hash = (Math.imul(hash, BASE) + text.charCodeAt(at)) | 0;
  return hash;
}

function powerOf(exponent: number): number {
  let power = 1;
  for (let count = 0; count < exponent; count += 1) power = Math.imul(power, BASE);
  return power;
}
