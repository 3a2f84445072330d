/** Splits a text into its fixed and its random parts, by comparing two renderings of it. */
import { BCRYPT } from './bcrypt.ts';

/** `fixed` has one more element than `random`, and the two alternate. */
export interface Pattern {
  readonly fixed: readonly string[];
  readonly random: readonly string[];
}

type Range = readonly [start: number, end: number];

/** Parts that are random as a whole: PEM blocks, also in base64, and salted hashes. */
const BLOCK = new RegExp(
  '(-----BEGIN [A-Z ]+-----[A-Za-z0-9+/=\\s\\\\]+-----END [A-Z ]+-----' +
    `|LS0tLS1CRUdJTi[A-Za-z0-9+/]+={0,2}|${BCRYPT.source})`,
);
const ALPHANUMERIC = /[A-Za-z0-9]/;
const BASE64 = /[A-Za-z0-9+/]/;
/** A generated password, ID or key. It means nothing special in YAML or to a shell. */
export const TOKEN: RegExp = /^[\w+/=-]+$/;
/** Two random strings can agree in fewer consecutive characters by chance. */
const FIXED_CHARACTERS_MIN = 5;
const CONTEXT_CHARACTERS = 12;
const TIME = /\d\d:\d\d:\d\d(?:\.\d+)?|m=\+[\d.]+/g;

/** Whether two texts differ only in order, as they do if a chart uses `keys` without sorting. */
export function isReordered(one: string, other: string): boolean {
  const sorted = (text: string): string => text.split(/(\W)/).toSorted().join('\0');
  return one.length === other.length && sorted(one) === sorted(other);
}

/** The pattern of `one`. It has no random parts if the texts differ only in order or in a time. */
export function patternOf(one: string, other: string): Pattern {
  const isFixed = isReordered(one.replaceAll(TIME, ''), other.replaceAll(TIME, ''));
  const ranges = isFixed ? [] : rangesOf(one, other);
  const ends = [0, ...ranges.map(([, end]) => end)];
  const fixed = ends.map((end, at) => one.slice(end, ranges[at]?.[0]));
  const random = ranges.map((range) => one.slice(...range));
  // Padding, or punctuation that agrees by chance.
  const isBare = random.length === 1 && /^[^A-Za-z0-9]{0,3}$/.test(fixed.join(''));
  return isBare && !fixed[1]?.endsWith('\n')
    ? { fixed: ['', ''], random: [one] }
    : { fixed, random };
}

/** Whether punctuation next to a random part may be random too, and has agreed by chance. */
export function isDoubtful(pattern: Pattern): boolean {
  const { fixed, random } = pattern;
  const withNeighbors = (part: string, at: number): boolean =>
    /[^A-Za-z0-9]/.test(part) ||
    /[+/]\w?$/.test(fixed[at] ?? '') ||
    /^[+/]/.test(fixed[at + 1] ?? '');
  return !isWhole(pattern) && random.some((part, at) => !isBlock(part) && withNeighbors(part, at));
}

/** Of the patterns that several other renderings give, the one with the least fixed text. */
export function widestPattern(one: string, others: readonly string[]): Pattern {
  const size = ({ fixed }: Pattern): number => fixed.join('').length;
  return others
    .map((other) => patternOf(one, other))
    .reduce((best, next) => (size(next) < size(best) ? next : best));
}

/** Whether nothing of the text is fixed. */
export function isWhole({ fixed }: Pattern): boolean {
  return fixed.length === 2 && fixed.join('').trim() === '';
}

/** Whether the text is one PEM block or salted hash. */
export function isBlock(text: string): boolean {
  return BLOCK.exec(text)?.[0] === text;
}

/** The text with other random parts. */
export function fill({ fixed }: Pattern, random: readonly string[]): string {
  return fixed.map((part, at) => part + (random[at] ?? '')).join('');
}

function rangesOf(one: string, other: string): readonly Range[] {
  if (one === other) return [];
  if (isBlock(one)) return [[0, one.length]];
  const hasBlock = BLOCK.test(one);
  if (!hasBlock && one.length === other.length) return differingRanges(one, other);
  const [left = [], right = []] = [one, other].map((text) => text.split(hasBlock ? BLOCK : /(\n)/));
  if (left.length === 1 || left.length !== right.length) return [middleRange(one, other)];
  let offset = 0;
  return left.flatMap((part, at) => {
    const start = offset;
    offset += part.length;
    return rangesOf(part, right[at] ?? '').map(([from, to]): Range => [start + from, start + to]);
  });
}

/** Most random strings have a fixed length, so the texts can be compared position by position. */
function differingRanges(one: string, other: string): readonly Range[] {
  const ranges: Range[] = [];
  for (let at = 0; at < one.length; at += 1) {
    if (one[at] === other[at]) continue;
    const last = ranges.at(-1);
    const [start, end] = widened(one, [at, at + 1], last?.[1] ?? 0);
    const gap = one.slice(last?.[1], start);
    const joins = last !== undefined && gap.length < FIXED_CHARACTERS_MIN && !/\n./.test(gap);
    if (joins) ranges.pop();
    ranges.push([joins ? last[0] : start, end]);
    at = end - 1;
  }
  return ranges.map((range) => withPadding(one, range));
}

function middleRange(one: string, other: string): Range {
  const shortest = Math.min(one.length, other.length);
  let [start, tail] = [0, 0];
  while (start < shortest && one[start] === other[start]) start += 1;
  while (start + tail < shortest && one.at(-1 - tail) === other.at(-1 - tail)) tail += 1;
  return widened(one, [start, one.length - tail], 0);
}

/** To whole words, whose first and last characters can agree by chance. */
function widened(text: string, [from, to]: Range, limit: number): Range {
  let [start, end] = [from, to];
  while (start > limit && ALPHANUMERIC.test(text.charAt(start - 1))) start -= 1;
  while (ALPHANUMERIC.test(text.charAt(end))) end += 1;
  return [start, end];
}

function withPadding(text: string, [start, end]: Range): Range {
  const padding = '='.repeat((4 - ((end - start) % 4)) % 4);
  const isPadded = text.startsWith(padding, end) && !BASE64.test(text.charAt(end + padding.length));
  return [start, isPadded ? end + padding.length : end];
}

/**
 * The random parts of an earlier rendering, whose fixed parts may have been different. A part is
 * undefined if it cannot be identified.
 */
export function randomPartsOf(pattern: Pattern, earlier: string): readonly (string | undefined)[] {
  const { fixed, random } = pattern;
  if (isWhole(pattern)) return [fixed.join('') === '' ? earlier : earlier.trim()];
  const exact = exactParts(pattern, earlier);
  if (exact !== undefined) return exact;
  const all = fixed.join('\0');
  const blocks = earlier.split(BLOCK).filter((part, at) => at % 2 === 1 && !all.includes(part));
  const own = random.filter(isBlock);
  return random.map((part, at) => {
    if (isBlock(part)) return own.length === blocks.length ? blocks[own.indexOf(part)] : undefined;
    const found = partsBetween(earlier, fixed[at] ?? '', fixed[at + 1] ?? '', part.length);
    const unique = new Set(found.filter((one) => !all.includes(one)));
    return unique.size === 1 ? [...unique][0] : undefined;
  });
}

function exactParts({ fixed, random }: Pattern, earlier: string): readonly string[] | undefined {
  const [first = '', ...rest] = fixed;
  const parts: string[] = [];
  let start = first.length;
  for (const [at, next] of rest.entries()) {
    const { length } = random[at] ?? '';
    const block = isBlock(random[at] ?? '') ? BLOCK.exec(earlier.slice(start))?.[0] : undefined;
    const usual = start + (block?.length ?? length);
    const inner = earlier.startsWith(next, usual) ? usual : earlier.indexOf(next, start);
    const end = at === rest.length - 1 ? earlier.length - next.length : inner;
    const part = earlier.slice(start, Math.max(start, end));
    // Anything else could include a fixed part that has since been removed.
    if (end !== usual && !/^[\w%-]+$/.test(part)) return undefined;
    parts.push(part);
    start = end + next.length;
  }
  return fill({ fixed, random }, parts) === earlier ? parts : undefined;
}

/** The tokens of this length that have the same neighbors, and the same context on one side. */
function partsBetween(text: string, before: string, after: string, length: number): string[] {
  const left = before.slice(before.lastIndexOf('\n') + 1).slice(-4 * CONTEXT_CHARACTERS);
  const right = after.slice(0, CONTEXT_CHARACTERS).split('\n', 1)[0] ?? '';
  const [hasLeft, hasRight] = [left, right].map((one) => ALPHANUMERIC.test(one));
  const found: string[] = [];
  for (let start = 0, end = length; end <= text.length; start += 1, end += 1) {
    const isPlaced =
      (hasLeft === true && text.endsWith(left, start)) ||
      (hasRight === true && text.startsWith(right, end));
    if (!isPlaced) continue;
    const part = text.slice(start, end);
    const isBounded = (at: number, usual: string): boolean =>
      text.charAt(at) === usual || !TOKEN.test(text.charAt(at));
    if (isBounded(start - 1, before.slice(-1)) && isBounded(end, after.charAt(0)))
      if (TOKEN.test(part)) found.push(part);
  }
  return found;
}
