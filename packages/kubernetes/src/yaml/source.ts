/** Parses files into documents as kubectl does, with source positions. */
import { isDeepStrictEqual } from 'node:util';
import { isObject } from '@witan/core';
import {
  isNode,
  isScalar,
  parseAllDocuments,
  visit,
  type Document,
  type ParsedNode,
  type Node,
} from 'yaml';
import { KubernetesError, clip, type KubernetesErrorCode } from '../errors.ts';
import { describeType, keyPath, type Fields } from '../fields.ts';
import {
  ALIASES_MAX,
  DEPLOYMENT_CHARACTERS_MAX,
  DEPTH_MAX,
  DOCUMENTS_MAX,
  VALUES_MAX,
} from '../limits.ts';
import { attempt, stopAtFirst, type Report } from '../report.ts';
import { indentValues } from './indent.ts';
import { YAML_OPTIONS } from './schema.ts';
import { splitStream, type Chunk } from './stream.ts';
import { withLastNewline } from './text.ts';

/** A file of a deployment. */
export interface DeploymentFile {
  /** The name that the user gave, for errors. */
  readonly name: string;
  readonly text: string;
}

/** One document of a file. */
export interface SourceDocument {
  readonly chunk: Chunk;
  /** The tree with its positions in the chunk, a final newline added where there is none. */
  readonly tree: Document.Parsed<ParsedNode>;
  readonly fields: Fields;
  /** The value of the text, if `fields` has been changed since. */
  readonly parsed?: Fields;
  /** For errors, for example `document 2`; with the file where there are several. */
  readonly place: string;
}

/** A file with its non-empty documents. */
export interface Source {
  readonly file: DeploymentFile;
  readonly documents: readonly SourceDocument[];
}

/**
 * Reads a deployment.
 *
 * @param report receives the documents that cannot be read, which are left out
 * @throws KubernetesError KUBERNETES_TOO_LARGE, KUBERNETES_TOO_MANY_DOCUMENTS,
 *   KUBERNETES_YAML_INVALID, KUBERNETES_YAML_AMBIGUOUS
 */
export function readSources(
  files: readonly DeploymentFile[],
  report: Report = stopAtFirst,
): readonly Source[] {
  const size = files.reduce((sum, { text }) => sum + text.length, 0);
  if (size > DEPLOYMENT_CHARACTERS_MAX) {
    throw error('KUBERNETES_TOO_LARGE', 'deployment', DEPLOYMENT_CHARACTERS_MAX, size);
  }
  const places = files.map(({ name }) => (files.length === 1 ? '' : `${name} `));
  const split = files.map(
    ({ name, text }, index) =>
      attempt(inFile(report, name, 1), () => splitStream(text, places[index] ?? '')) ?? [],
  );
  const count = split.reduce((sum, chunks) => sum + chunks.length, 0);
  if (count > DOCUMENTS_MAX) {
    throw error('KUBERNETES_TOO_MANY_DOCUMENTS', 'deployment', DOCUMENTS_MAX, count);
  }
  return files.map((file, index) => ({
    file,
    documents: (split[index] ?? []).flatMap((chunk, at) => {
      const place = `${places[index] ?? ''}document ${at + 1}`;
      return attempt(inFile(report, file.name, chunk.line), () => readDocument(chunk, place)) ?? [];
    }),
  }));
}

/** @param start the line for errors that name none */
function inFile(report: Report, file: string, start: number): Report {
  return (problem) => {
    const { path, found } = problem.fields;
    const line = /\bline (\d+)$/.exec(String(path)) ?? /at line (\d+)$/.exec(String(found));
    report(problem, { file, line: line === null ? start : Number(line[1]) });
  };
}

/** @returns undefined for a document that holds nothing */
export function readDocument(given: Chunk, place: string): SourceDocument | undefined {
  const { chunk, trees } = readable(given, place);
  const tree = checked(trees, chunk, place);
  checkMaps(tree, chunk, place);
  const value = valueOf(tree, place);
  if (value === null) return undefined;
  if (!isObject(value)) {
    throw error('KUBERNETES_YAML_INVALID', place, 'a map', describeType(value));
  }
  checkValues(value, place);
  return { chunk, tree, fields: value, place };
}

interface Parsed {
  readonly chunk: Chunk;
  readonly trees: readonly Document.Parsed<ParsedNode>[];
}

/** Parses the chunk, re-indenting multi-line values if necessary. */
function readable(chunk: Chunk, place: string): Parsed {
  const isSound = ({ trees }: Parsed): boolean => trees.every(({ errors }) => errors.length === 0);
  const given = { chunk, trees: parsed(chunk, place) };
  if (chunk.isJson || isSound(given)) return given;
  const indented = { ...chunk, text: indentValues(chunk.text) };
  const other = { chunk: indented, trees: parsed(indented, place) };
  return isSound(other) ? other : given;
}

function checked(
  [tree, second]: readonly Document.Parsed<ParsedNode>[],
  chunk: Chunk,
  place: string,
): Document.Parsed<ParsedNode> {
  const [problem] = tree?.errors ?? [];
  if (problem !== undefined) {
    const line = chunk.line + (problem.linePos?.[0].line ?? 1) - 1;
    const found = `${problem.code} at line ${line}`;
    // The rest of the parser's message quotes the text, and counts lines within the document.
    const reason = reasonOf(problem.message.replace(/ at line \d+, column \d+:\n[^]*/, ''));
    throw error('KUBERNETES_YAML_INVALID', place, expectedIn(chunk, 'YAML'), found, reason);
  }
  if (tree === undefined || second !== undefined) {
    // kubectl would silently ignore the rest.
    const found = 'a second document behind ...';
    throw error('KUBERNETES_YAML_INVALID', place, '--- before each document', found);
  }
  if (tree.directives.yaml.explicit === true) {
    throw error('KUBERNETES_YAML_INVALID', place, 'no %YAML directive', 'a %YAML directive');
  }
  return tree;
}

/** Users often pass Helm templates instead of their rendered output, or text from a web page. */
function expectedIn({ text }: Chunk, expected: string): string {
  if (/(?:^ *|:)\u00A0/m.test(text)) return `${expected}; replace the no-break spaces (U+00A0)`;
  return text.includes('{{') ? `${expected}; pipe what helm template prints to -f -` : expected;
}

function parsed({ text, isJson }: Chunk, place: string): readonly Document.Parsed<ParsedNode>[] {
  // In JSON, tabs occur only between tokens, where YAML does not always allow them.
  const readable = isJson ? text.replaceAll('\t', ' ') : text;
  try {
    const trees = parseAllDocuments(withLastNewline(readable), {
      ...YAML_OPTIONS,
      uniqueKeys: false,
    });
    return 'empty' in trees ? [] : trees;
  } catch (cause) {
    // Deep nesting exhausts the parser's stack.
    throw error('KUBERNETES_YAML_INVALID', place, 'YAML', 'unreadable text', cause);
  }
}

/** Finds maps that kubectl rejects or interprets in its own order. */
function checkMaps(tree: Document.Parsed<ParsedNode>, chunk: Chunk, place: string): void {
  visit(tree, {
    Map: (_key, map) => {
      const seen = new Map<string, unknown>();
      for (const { key, value } of map.items) {
        const name = isScalar<string | number | boolean | symbol | null>(key) ? key.value : null;
        const line = (): string => `at line ${lineOf(chunk, isNode(key) ? key : map)}`;
        if (typeof name === 'symbol') {
          const merged = seen.size === 0 ? [] : mergedKeys(value, tree, place);
          const found = merged.find((other) => seen.has(other));
          if (found === undefined) continue;
          const expected = '<< before the fields that it does not replace';
          throw error('KUBERNETES_YAML_AMBIGUOUS', place, expected, `${clip(found)} ${line()}`);
        }
        if (name === null) {
          const expected = expectedIn(chunk, 'text as a key');
          throw error('KUBERNETES_YAML_INVALID', place, expected, `another ${line()}`);
        }
        const text = String(name);
        // kubectl uses the last duplicate, which is unambiguous if all are equal.
        const isOther = (): boolean =>
          !isDeepStrictEqual(valueIn(value, tree, place), valueIn(seen.get(text), tree, place));
        if (seen.has(text) && isOther()) {
          const found = `${clip(text)} with another value ${line()}`;
          throw error('KUBERNETES_YAML_INVALID', place, 'each key once in a map', found);
        }
        seen.set(text, value);
      }
    },
  });
}

/** The line of the file at which a node of a chunk begins. */
export function lineOf({ text, line }: Chunk, node: Node): number {
  const at = node.range?.[0] ?? 0;
  return line + text.slice(0, at).split('\n').length - 1;
}

function mergedKeys(
  value: unknown,
  tree: Document.Parsed<ParsedNode>,
  place: string,
): readonly string[] {
  const merged = valueIn(value, tree, place);
  const maps: readonly unknown[] = Array.isArray(merged) ? merged : [merged];
  return maps.flatMap((map) => (isObject(map) ? Object.keys(map) : []));
}

function valueIn(node: unknown, tree: Document.Parsed<ParsedNode>, place: string): unknown {
  return valueOf({ toJS: (): unknown => (isNode(node) ? node.toJS(tree) : null) }, place);
}

function valueOf(
  tree: { readonly toJS: (options: { readonly maxAliasCount: number }) => unknown },
  place: string,
): unknown {
  try {
    const value: unknown = tree.toJS({ maxAliasCount: ALIASES_MAX });
    return value;
  } catch (cause) {
    const expected = `known anchors, at most ${ALIASES_MAX} aliases, << with maps`;
    const reason = cause instanceof Error ? reasonOf(cause.message) : undefined;
    throw error('KUBERNETES_YAML_INVALID', place, expected, 'something else', reason);
  }
}

/** After a colon, the parser quotes a token, which can be a password that starts with * or >. */
function reasonOf(message: string): Error {
  return new Error(message.replace(/: [^]*/, ''));
}

/** Enforces size limits and rejects values that JSON cannot represent. */
function checkValues(root: Fields, place: string): void {
  let count = 0;
  const keys: (string | number)[] = [];
  const path = (): string =>
    keys.reduce<string>(
      (parent, key) => (typeof key === 'number' ? `${parent}[${key}]` : keyPath(parent, key)),
      `${place}:`,
    );
  const checkAt = (key: string | number, value: unknown): void => {
    keys.push(key);
    check(value);
    keys.pop();
  };
  const check = (value: unknown): void => {
    count += 1;
    if (keys.length > DEPTH_MAX) {
      throw error('KUBERNETES_YAML_INVALID', clip(path()), `depth ${DEPTH_MAX}`, 'a deeper one');
    }
    if (count > VALUES_MAX) {
      throw error('KUBERNETES_YAML_INVALID', place, `at most ${VALUES_MAX} values`, 'more');
    }
    if (typeof value === 'number' && !Number.isFinite(value)) {
      throw error('KUBERNETES_YAML_INVALID', path(), 'a finite number, or text in quotes', 'none');
    }
    if (Array.isArray(value)) {
      for (const [index, item] of value.entries()) checkAt(index, item);
    } else if (isObject(value)) {
      for (const key of Object.keys(value)) checkAt(key, value[key]);
    }
  };
  check(root);
}

function error(
  code: KubernetesErrorCode,
  path: string,
  expected: string | number,
  found: string | number,
  cause?: unknown,
): KubernetesError {
  return new KubernetesError(code, { path, expected, found }, cause);
}
