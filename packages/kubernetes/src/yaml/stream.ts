/**
 * Splits a file into documents as kubectl does: YAML at lines that start with `---`, and JSON
 * (which starts with a brace) after each value.
 */
import { KubernetesError, clip } from '../errors.ts';

/** The text of one document, with its place in the file. */
export interface Chunk {
  readonly start: number;
  readonly end: number;
  readonly text: string;
  /** Line of the file at which it begins, from 1. */
  readonly line: number;
  readonly isJson: boolean;
}

const SEPARATOR = /^---(.*)(?:\n|$)/gm;
/** A line with more than a comment or the end of a document. */
const CONTENT = /^[ \t]*(?!#|\.\.\.[ \t\r]*$)\S/m;

/**
 * @param place the file, for errors
 * @returns the non-empty documents
 * @throws KubernetesError KUBERNETES_YAML_INVALID for text after `---`, which kubectl rejects
 */
export function splitStream(text: string, place: string): readonly Chunk[] {
  if (/^\s*\{/.test(text)) {
    const values = splitJson(text);
    if (values !== undefined) return values;
  }
  const chunks: Chunk[] = [];
  let line = 1;
  let start = 0;
  const end = (at: number): void => {
    const part = text.slice(start, at);
    if (CONTENT.test(part)) chunks.push({ start, end: at, text: part, line, isJson: false });
    line += countLines(part);
  };
  for (const match of text.matchAll(SEPARATOR)) {
    end(match.index);
    const behind = (match[1] ?? '').trim();
    if (behind !== '' && !behind.startsWith('#')) {
      throw new KubernetesError('KUBERNETES_YAML_INVALID', {
        path: `${place}line ${line}`,
        expected: 'nothing but a comment behind ---',
        found: clip(behind),
      });
    }
    start = match.index + match[0].length;
    line += 1;
  }
  end(text.length);
  return chunks;
}

/** Splits concatenated JSON values; undefined if the text is not JSON. */
function splitJson(text: string): readonly Chunk[] | undefined {
  const chunks: Chunk[] = [];
  let depth = 0;
  let start = 0;
  let line = 1;
  for (const { 0: token, index } of text.matchAll(/"(?:[^"\\]|\\.)*"|[{}[\]]/g)) {
    if (token === '{' || token === '[') depth += 1;
    if (token === '}' || token === ']') depth -= 1;
    if (depth > 0 || token.startsWith('"')) continue;
    const value = text.slice(start, index + 1);
    if (!isJson(value)) return undefined;
    chunks.push({ start, end: index + 1, text: value, line, isJson: true });
    line += countLines(value);
    start = index + 1;
  }
  return text.slice(start).trim() === '' ? chunks : undefined;
}

/** Whether the text is one JSON value. */
export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

function countLines(text: string): number {
  let count = 0;
  for (let at = text.indexOf('\n'); at !== -1; at = text.indexOf('\n', at + 1)) count += 1;
  return count;
}
