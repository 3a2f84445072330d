/**
 * Applies additions to a document and verifies that the result parses to the intended value.
 * Aliases are expanded if an anchor would copy an addition elsewhere.
 */
import { load } from 'js-yaml';
import { visit } from 'yaml';
import { withEmptyFields } from './empty-fields.ts';
import { KubernetesError } from '../errors.ts';
import type { Fields } from '../fields.ts';
import { DEPLOYMENT_CHARACTERS_MAX } from '../limits.ts';
import { editText } from './edit.ts';
import { isSameValue } from './same-value.ts';
import { readDocument, type Source, type SourceDocument } from './source.ts';
import { VALUE_SCHEMA } from './schema.ts';
import { isJson } from './stream.ts';
import { applyChanges, endOf, startOf, withLastNewline, type TextChange } from './text.ts';

/** Characters that end a line for kubectl's parser and for no other. */
const OTHER_NEWLINES = /[\u0085\u2028\u2029]/;

/**
 * @param changed the document with the additions
 * @returns its new text
 * @throws KubernetesError KUBERNETES_EDIT_UNSAFE, KUBERNETES_YAML_ALIAS, KUBERNETES_YAML_AMBIGUOUS
 */
export function rewrite(given: SourceDocument, changed: Fields): string {
  const { parsed = given.fields } = given;
  const document = { ...given, fields: parsed };
  const wanted = withEmptyFields(parsed, changed) as Fields;
  const { chunk, place, fields } = document;
  if (isSameValue(fields, wanted)) return chunk.text;
  if (!chunk.isJson && OTHER_NEWLINES.test(chunk.text)) {
    const expected = 'such characters as "\\u2028" in quotes';
    const found = 'U+0085, U+2028 or U+2029, which end a line for kubectl';
    throw new KubernetesError('KUBERNETES_YAML_AMBIGUOUS', { path: place, expected, found });
  }
  const text = attempt(document, wanted) ?? attempt(writtenOut(document), wanted);
  if (text !== undefined) return text;
  const expected = 'plain block YAML where containers and volumes are listed';
  const found = 'a form in which an addition would change more';
  throw new KubernetesError('KUBERNETES_EDIT_UNSAFE', { path: place, expected, found });
}

/** The text of a file with a new text for each document. */
export function withDocuments(
  { file, documents }: Source,
  textOf: (document: SourceDocument) => string,
): string {
  const pieces: string[] = [];
  let at = 0;
  for (const document of documents) {
    const { start, end } = document.chunk;
    pieces.push(file.text.slice(at, start), textOf(document));
    at = end;
  }
  return pieces.join('') + file.text.slice(at);
}

function attempt(document: SourceDocument | undefined, wanted: Fields): string | undefined {
  if (document === undefined) return undefined;
  const { chunk, tree, place, fields } = document;
  const isEnded = chunk.text.endsWith('\n');
  const edited = editText(withLastNewline(chunk.text), tree.contents, fields, wanted);
  if (edited === undefined) return undefined;
  const text = isEnded ? edited : edited.replace(/\r?\n$/, '');
  if (chunk.isJson && !isJson(text)) return undefined;
  if (says(text, wanted)) return text;
  const after = reread({ ...document, chunk: { ...chunk, text } }, place);
  return isSameValue(after?.fields, wanted) ? text : undefined;
}

/** A fast, conservative check. If it fails, the slower and complete parser decides. */
function says(text: string, wanted: Fields): boolean {
  try {
    return isSameValue(load(text, { schema: VALUE_SCHEMA }), wanted);
  } catch {
    return false;
  }
}

function reread({ chunk }: SourceDocument, place: string): SourceDocument | undefined {
  try {
    return readDocument(chunk, place);
  } catch (error) {
    if (error instanceof KubernetesError) return undefined;
    throw error;
  }
}

/** The document with all aliases expanded; undefined if it has none. */
function writtenOut(document: SourceDocument): SourceDocument | undefined {
  const { chunk, tree, place } = document;
  const anchors = new Map<string, string>();
  const changes: TextChange[] = [];
  let length = chunk.text.length;
  visit(tree, {
    Node: (_key, node) => {
      if ('anchor' in node && node.anchor !== undefined) {
        anchors.set(node.anchor, JSON.stringify(node.toJS(tree)));
      }
    },
    Alias: (_key, node) => {
      const text = anchors.get(node.source) ?? 'null';
      length += text.length;
      if (length > DEPLOYMENT_CHARACTERS_MAX) {
        const expected = `at most ${DEPLOYMENT_CHARACTERS_MAX} characters with aliases written out`;
        const fields = { path: place, expected, found: 'more' };
        throw new KubernetesError('KUBERNETES_YAML_ALIAS', fields);
      }
      changes.push({ start: startOf(node), end: endOf(node), text, depth: 0 });
    },
  });
  const text = applyChanges(chunk.text, changes);
  if (changes.length === 0 || text === undefined) return undefined;
  return reread({ ...document, chunk: { ...chunk, text } }, place);
}
