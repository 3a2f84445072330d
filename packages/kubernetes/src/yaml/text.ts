/** Computes offsets in a YAML document's text and renders fragments to insert. */
import { dump } from 'js-yaml';
import { isMap, isNode, isPair, isSeq } from 'yaml';
import { VALUE_SCHEMA } from './schema.ts';

/** Replaces the range from `start` to `end`. */
export interface TextChange {
  readonly start: number;
  readonly end: number;
  readonly text: string;
  /** Nesting depth; of several changes at one offset, the deepest comes first. */
  readonly depth: number;
}

/** @returns undefined where changes overlap */
export function applyChanges(text: string, changes: readonly TextChange[]): string | undefined {
  const pieces: string[] = [];
  let at = 0;
  const inOrder = changes.toSorted(
    (left, right) => left.start - right.start || right.depth - left.depth,
  );
  for (const change of inOrder) {
    if (change.start < at) return undefined;
    pieces.push(text.slice(at, change.start), change.text);
    at = change.end;
  }
  return pieces.join('') + text.slice(at);
}

/** The start offset of a node, after any anchor or tag. */
export function startOf(node: unknown): number {
  return (isNode(node) ? node.range?.[0] : undefined) ?? 0;
}

/** The end offset of a node's last value, excluding trailing comments and blank lines. */
export function endOf(node: unknown): number {
  if (isPair(node)) return Math.max(endOf(node.key), endOf(node.value));
  if (!isNode(node)) return 0;
  const isBlock = (isMap(node) || isSeq(node)) && node.flow !== true && node.items.length > 0;
  return isBlock ? endOf(node.items.at(-1)) : (node.range?.[1] ?? 0);
}

/** The same without the line's end, which a block scalar includes. */
export function endOfText(text: string, node: unknown): number {
  let end = endOf(node);
  while (end > startOf(node) && /[\r\n]/.test(text.charAt(end - 1))) end -= 1;
  return end;
}

/** Distance from the beginning of the line. */
export function columnOf(text: string, offset: number): number {
  return offset - startOfLine(text, offset);
}

/** Where the line of an offset begins. */
export function startOfLine(text: string, offset: number): number {
  return offset === 0 ? 0 : text.lastIndexOf('\n', offset - 1) + 1;
}

/** The start of the comment block directly above a line, which belongs to that line. */
export function lineAbove(text: string, line: number): number {
  let at = line;
  while (at > 0) {
    const above = startOfLine(text, at - 1);
    if (!text.slice(above, at).trimStart().startsWith('#')) break;
    at = above;
  }
  return at;
}

/**
 * The start of the line after a block collection indented by `column`. Comments with deeper
 * indentation belong to the collection's contents and stay with them.
 */
export function lineBehind(text: string, collection: unknown, column: number): number {
  const end = endOf(collection);
  let at = end > 0 && text.charAt(end - 1) === '\n' ? end : nextLine(text, end);
  for (let next = at; next < text.length;) {
    const line = text.slice(next, nextLine(text, next));
    const indent = line.search(/\S/);
    next += line.length;
    if (indent === -1) continue;
    if (line.charAt(indent) !== '#' || indent <= column) break;
    at = next;
  }
  return at;
}

function nextLine(text: string, offset: number): number {
  const end = text.indexOf('\n', offset);
  return end === -1 ? text.length : end + 1;
}

/** Block style, with every line but the first indented to `column`, in the text's own newlines. */
export function renderLines(text: string, value: unknown, column: number): string {
  return blockOf(value).replaceAll('\n', `${newlineOf(text)}${' '.repeat(column)}`);
}

/** Rendered values by their JSON: most pods get the same containers and volumes. */
const blocks = new Map<string, string>();
const BLOCKS_MAX = 256;

function blockOf(value: unknown): string {
  const json = JSON.stringify(value);
  const known = blocks.get(json);
  if (known !== undefined) return known;
  const block = dump(value, {
    schema: VALUE_SCHEMA,
    quoteStyle: 'double',
    lineWidth: -1,
    noRefs: true,
  }).trimEnd();
  if (blocks.size >= BLOCKS_MAX) blocks.clear();
  blocks.set(json, block);
  return block;
}

/** Adds a missing final newline, as kubectl does. */
export function withLastNewline(text: string): string {
  return text.endsWith('\n') ? text : text + newlineOf(text);
}

/** The line ending of the first line. */
export function newlineOf(text: string): string {
  return text.charAt(text.indexOf('\n') - 1) === '\r' ? '\r\n' : '\n';
}
