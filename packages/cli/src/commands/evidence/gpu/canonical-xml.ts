/**
 * Canonical XML 1.1 without comments (https://www.w3.org/TR/xml-c14n11/), for documents that have
 * no DTD, processing instruction or `xml:` attribute. Any other document is refused.
 */
import { AttestationError } from '@witan/attestation';
import { clip } from '@witan/core';
import { DOMParser, Element, Node, ParseError, type Attr } from '@xmldom/xmldom';

const XMLNS = 'http://www.w3.org/2000/xmlns/';
const DEPTH_MAX = 16;
const NAMESPACES_MAX = 32;
const ESCAPES: Readonly<Record<string, string>> = {
  '&': '&amp;',
  '<': '&lt;',
  '>': '&gt;',
  '"': '&quot;',
  '\t': '&#x9;',
  '\n': '&#xA;',
  '\r': '&#xD;',
};

/** Namespace URIs by the name of the attribute that declares them. */
type Namespaces = ReadonlyMap<string, string>;

/** The error for a RIM of another form. */
export function malformedRim(expected: string, found: string, cause?: unknown): AttestationError {
  return new AttestationError('GPU_RIM_MALFORMED', { expected, found: clip(found) }, cause);
}

/** @returns the root element. @throws AttestationError GPU_RIM_MALFORMED */
export function parseXml(text: string): Element {
  try {
    const document = new DOMParser({
      onError: (_level, message) => {
        throw new Error(message);
      },
      // The default is that of XML 1.1, which has more line endings.
      normalizeLineEndings: (source) => source.replaceAll(/\r\n?/g, '\n'),
    }).parseFromString(text, 'text/xml');
    const root = document.documentElement;
    const other = [...document.childNodes].find(
      (node) => node !== root && !['xml', '#text', '#comment'].includes(node.nodeName),
    );
    if (root !== null && other === undefined && document.doctype === null) return root;
    throw malformedRim('one element', 'a DTD or a processing instruction');
  } catch (error) {
    throw error instanceof ParseError ? malformedRim('XML', error.message, error) : error;
  }
}

/**
 * The canonical form of an element, with the namespaces that it inherits.
 *
 * @param omitted a descendant to leave out, as for an enveloped signature
 * @throws AttestationError GPU_RIM_MALFORMED
 */
export function canonicalXml(element: Element, omitted?: Element): string {
  const render = (node: Node, outer: Namespaces, depth: number): string => {
    if (node === omitted || node.nodeType === Node.COMMENT_NODE) return '';
    if (node.nodeType === Node.TEXT_NODE || node.nodeType === Node.CDATA_SECTION_NODE) {
      return escaped(node.nodeValue ?? '', /[&<>\r]/g);
    }
    if (!(node instanceof Element) || depth > DEPTH_MAX) {
      throw malformedRim(`elements and text, at most ${DEPTH_MAX} deep`, node.nodeName);
    }
    const scope = scopeOf(node, depth === 0 ? inheritedBy(node) : outer);
    const declared = [...scope]
      .filter(([name, uri]) => (outer.get(name) ?? '') !== uri)
      .toSorted(([left], [right]) => compare(left, right));
    const attributes = [...declared, ...attributesOf(node)]
      .map(([name, value]) => ` ${name}="${escaped(value, /[&<"\t\n\r]/g)}"`)
      .join('');
    const content = [...node.childNodes].map((child) => render(child, scope, depth + 1)).join('');
    return `<${node.tagName}${attributes}>${content}</${node.tagName}>`;
  };
  return render(element, new Map(), 0);
}

function inheritedBy({ parentNode }: Element): Namespaces {
  return parentNode instanceof Element ? scopeOf(parentNode, inheritedBy(parentNode)) : new Map();
}

function scopeOf(element: Element, outer: Namespaces): Namespaces {
  const own = [...element.attributes].filter(({ namespaceURI }) => namespaceURI === XMLNS);
  const scope = new Map([...outer, ...own.map(({ name, value }) => [name, value] as const)]);
  if (scope.size <= NAMESPACES_MAX) return scope;
  throw malformedRim(`at most ${NAMESPACES_MAX} namespaces`, String(scope.size));
}

function attributesOf(element: Element): readonly (readonly [string, string])[] {
  const attributes = [...element.attributes].filter(({ namespaceURI }) => namespaceURI !== XMLNS);
  const special = attributes.find(({ prefix }) => prefix === 'xml');
  if (special !== undefined) throw malformedRim('no xml: attribute', special.name);
  const keyOf = ({ namespaceURI, localName }: Attr): string =>
    `${namespaceURI ?? ''}\0${localName}`;
  return attributes
    .toSorted((left, right) => compare(keyOf(left), keyOf(right)))
    .map(({ name, value }) => [name, value]);
}

function compare(left: string, right: string): number {
  return Number(left > right) - Number(left < right);
}

function escaped(text: string, special: RegExp): string {
  return text.replaceAll(special, (character) => ESCAPES[character] ?? character);
}
