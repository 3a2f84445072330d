/**
 * Edits a YAML document in place, preserving all other bytes, comments and layout.
 *
 * The text changes are derived from the difference between the document's value and the intended
 * one. rewrite.ts parses the result again and compares it, so an incorrect edit is never written.
 */
import { isObject } from '@witan/core';
import { isMap, isScalar, isSeq, type YAMLMap, type YAMLSeq } from 'yaml';
import { type Fields } from '../fields.ts';
import { isSameValue } from './same-value.ts';
import {
  applyChanges,
  columnOf,
  endOf,
  endOfText,
  lineAbove,
  lineBehind,
  newlineOf,
  renderLines,
  startOf,
  type TextChange,
} from './text.ts';

/** A path from the document's root. */
export type YamlPath = readonly (string | number)[];

type Change = Omit<TextChange, 'depth'>;

/** The text being edited, and the changes found so far. */
interface Editor {
  readonly text: string;
  readonly changes: TextChange[];
}

/**
 * @param root the node that was parsed from `text`, with the value `before`
 * @returns undefined if the difference cannot be written as edits
 */
export function editText(
  text: string,
  root: unknown,
  before: Fields,
  after: Fields,
): string | undefined {
  const changes: TextChange[] = [];
  const isEdited = editInside({ text, changes }, root, before, after, 0);
  return isEdited ? applyChanges(text, changes) : undefined;
}

/** @returns false if the node has to be replaced as a whole, like a scalar or an alias */
function editInside(
  editor: Editor,
  node: unknown,
  before: unknown,
  after: unknown,
  depth: number,
): boolean {
  if (isMap(node) && isObject(before) && isObject(after)) {
    return editMap(editor, node, before, after, depth);
  }
  const areLists = isSeq(node) && Array.isArray(before) && Array.isArray(after);
  return areLists && editList(editor, node, before, after, depth);
}

/** A value inherited through a merge key (`<<`) is written into the map, which overrides it. */
function editMap(
  editor: Editor,
  map: YAMLMap,
  before: Fields,
  after: Fields,
  depth: number,
): boolean {
  const { text, changes } = editor;
  for (const key of Object.keys(before).filter((one) => !Object.hasOwn(after, one))) {
    // Any map but the root is replaced as a whole.
    const removal = depth === 0 ? removeField(text, map, key) : undefined;
    if (removal === undefined) return false;
    changes.push({ ...removal, depth });
  }
  const missing: [string, unknown][] = [];
  for (const [key, value] of Object.entries(after)) {
    if (isSameValue(before[key], value)) continue;
    const pair = map.items.find((item) => isScalar(item.key) && item.key.value === key);
    if (pair === undefined) missing.push([key, value]);
    else if (!editInside(editor, pair.value, before[key], value, depth + 1)) {
      changes.push({ ...replaceValue(text, pair.key, pair.value, value), depth });
    }
  }
  if (missing.length > 0) changes.push({ ...addFields(text, map, missing), depth });
  return true;
}

/** Edits the items that stay, and inserts or removes the others. */
function editList(
  editor: Editor,
  list: YAMLSeq,
  before: readonly unknown[],
  after: readonly unknown[],
  depth: number,
): boolean {
  const { text, changes } = editor;
  const targets = matchItems(before, after);
  const lastKept = targets.findLastIndex((target) => target !== -1);
  if (lastKept === -1) return false;
  const add = (change: Change): number => changes.push({ ...change, depth });
  let next = 0;
  for (const [index, target] of targets.entries()) {
    if (target === -1) {
      add(removeItem(text, list, index, index < lastKept));
      continue;
    }
    for (; next < target; next += 1) add(insertItem(text, list, index, after[next]));
    next += 1;
    const [node, old, value] = [list.items[index], before[index], after[target]];
    if (isSameValue(old, value) || editInside(editor, node, old, value, depth + 1)) continue;
    add(replaceNode(text, node, value));
  }
  for (const value of after.slice(next)) add(appendItem(text, list, value));
  return true;
}

/** For each item, its index in the new list or -1. The indexes ascend. */
export function matchItems(
  before: readonly unknown[],
  after: readonly unknown[],
): readonly number[] {
  const keys = after.map(keyOf);
  let next = 0;
  return before.map((item) => {
    const index = keys.indexOf(keyOf(item), next);
    if (index !== -1) next = index + 1;
    return index;
  });
}

/** Identifies a list item like Kubernetes' merge keys do. Items without a key match in order. */
function keyOf(item: unknown): unknown {
  return isObject(item) ? (item['mountPath'] ?? item['name']) : item;
}

function addFields(
  text: string,
  map: YAMLMap,
  fields: readonly (readonly [string, unknown])[],
): Change {
  if (map.flow === true || map.items.length === 0) {
    const entries = fields.map(
      ([key, value]) => `${JSON.stringify(key)}: ${JSON.stringify(value)}`,
    );
    const comma = map.items.length === 0 ? '' : ', ';
    return insertion(startOf(map) + 1, entries.join(', ') + comma);
  }
  const column = columnOf(text, startOf(map));
  return appendLines(text, map, column, Object.fromEntries(fields));
}

/** Undefined for the first field of a map in flow style, and for an inherited one. */
function removeField(text: string, map: YAMLMap, key: string): Change | undefined {
  const index = map.items.findIndex((item) => isScalar(item.key) && item.key.value === key);
  const [previous, pair] = [map.items[index - 1], map.items[index]];
  if (pair === undefined) return undefined;
  if (map.flow === true) {
    return previous && { start: endOf(previous.value), end: endOf(pair.value), text: '' };
  }
  const column = columnOf(text, startOf(pair.key));
  return { start: startOf(pair.key) - column, end: lineBehind(text, pair.value, column), text: '' };
}

function insertItem(text: string, list: YAMLSeq, index: number, value: unknown): Change {
  const start = startOfItem(text, list, index);
  if (list.flow === true) return insertion(start, `${JSON.stringify(value)}, `);
  const column = columnOf(text, start);
  const lines = renderLines(text, [value], column) + newlineOf(text);
  return insertion(lineAbove(text, start - column), ' '.repeat(column) + lines);
}

function appendItem(text: string, list: YAMLSeq, value: unknown): Change {
  if (list.flow === true) return insertion(endOf(list.items.at(-1)), `, ${JSON.stringify(value)}`);
  return appendLines(text, list, columnOf(text, startOf(list)), [value]);
}

/** @param hasNext whether a later item stays; in flow style, that decides which comma goes */
function removeItem(text: string, list: YAMLSeq, index: number, hasNext: boolean): Change {
  const start = startOfItem(text, list, index);
  const item = list.items[index];
  if (list.flow !== true) {
    const column = columnOf(text, start);
    return { start: start - column, end: lineBehind(text, item, column), text: '' };
  }
  return hasNext
    ? { start, end: startOfItem(text, list, index + 1), text: '' }
    : { start: endOf(list.items[index - 1]), end: endOf(item), text: '' };
}

/** The offset of an item including its anchor or tag; in block style, of its dash. */
function startOfItem(text: string, list: YAMLSeq, index: number): number {
  const isFlow = list.flow === true;
  if (index === 0) return startOf(list) + (isFlow ? 1 : 0);
  const separator = isFlow ? /(?:\s|#.*)*,?[ \t]*/y : /(?:\s|#.*)*/y;
  separator.lastIndex = endOf(list.items[index - 1]);
  separator.test(text);
  return separator.lastIndex;
}

function appendLines(text: string, collection: unknown, column: number, value: unknown): Change {
  const lines = `${' '.repeat(column)}${renderLines(text, value, column)}${newlineOf(text)}`;
  return insertion(lineBehind(text, collection, column), lines);
}

function replaceValue(text: string, key: unknown, old: unknown, value: unknown): Change {
  const isEmpty = isScalar(old) && old.range?.[0] === old.range?.[1];
  if (!isEmpty) return replaceNode(text, old, value);
  return insertion(text.indexOf(':', endOf(key)) + 1, ` ${JSON.stringify(value)}`);
}

function replaceNode(text: string, node: unknown, value: unknown): Change {
  const start = startOf(node);
  const end = endOfText(text, node);
  const isBlock = (isMap(node) || isSeq(node)) && node.flow !== true;
  const isText = isBlock && typeof value === 'object';
  return {
    start,
    end,
    text: isText ? renderLines(text, value, columnOf(text, start)) : JSON.stringify(value),
  };
}

function insertion(at: number, text: string): Change {
  return { start: at, end: at, text };
}
