/**
 * NVIDIA's reference integrity manifests (RIMs): SWID tags with one enveloped XML signature. Values
 * are read only from the canonical bytes that the signature covers.
 */
import {
  CheckList,
  checkNvidiaChain,
  NVIDIA_RIM_ROOT,
  parseCertificate,
  type Certificate,
  type Check,
  type GpuFirmware,
} from '@witan/attestation';
import { bytesEqual, BytesError, fromBase64, fromUtf8, isObject, utf8 } from '@witan/core';
import type { UnixMillis } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { Element } from '@xmldom/xmldom';
import { decodeContent } from '../../../evidence/encoding.ts';
import { canonicalXml, malformedRim, parseXml } from './canonical-xml.ts';

/** A parsed RIM, not yet verified. */
export interface Rim {
  readonly firmware: GpuFirmware;
  /** Signer first. */
  readonly chain: readonly Certificate[];
  /** The canonical document without its signature, and the digest that the signature claims. */
  readonly content: Uint8Array;
  readonly digest: Uint8Array;
  readonly signedInfo: Uint8Array;
  readonly signature: Uint8Array;
}

/** NVIDIA's have about 20 KB. */
export const RIM_BYTES_MAX: number = 1024 * 1024;

const SWID = 'http://standards.iso.org/iso/19770/-2/2015/schema.xsd';
const DSIG = 'http://www.w3.org/2000/09/xmldsig#';
const C14N = 'http://www.w3.org/2006/12/xml-c14n11';
const MORE = 'http://www.w3.org/2001/04/xmldsig-more#';
/** Canonicalization, signature, two transforms and digest. */
const ALGORITHMS = [
  C14N,
  `${MORE}ecdsa-sha384`,
  `${DSIG}enveloped-signature`,
  C14N,
  `${MORE}sha384`,
];
const CHAIN_LENGTH_MAX = 5;

/**
 * @param bytes XML, or the JSON response of NVIDIA's RIM service
 * @throws AttestationError GPU_RIM_MALFORMED or X509_…
 */
export function parseRim(bytes: Uint8Array): Rim {
  if (bytes.byteLength > RIM_BYTES_MAX)
    throw malformedRim(`at most ${RIM_BYTES_MAX} bytes`, 'more');
  try {
    const root = parseXml(fromUtf8(xmlOf(bytes)).replace(/^\uFEFF/, ''));
    // Limits the depth of the parts that are not signed, too.
    canonicalXml(root);
    const signature = only(root, DSIG, 'Signature');
    const content = canonicalXml(root, signature);
    const signedInfo = canonicalXml(only(signature, DSIG, 'SignedInfo'));
    const keys = only(only(signature, DSIG, 'KeyInfo'), DSIG, 'X509Data');
    const chain = children(keys, DSIG, 'X509Certificate');
    if (chain.length < 2 || chain.length > CHAIN_LENGTH_MAX) {
      throw malformedRim(`2 to ${CHAIN_LENGTH_MAX} certificates`, String(chain.length));
    }
    return {
      firmware: firmwareOf(parseXml(content)),
      chain: chain.map((one) => parseCertificate(base64In(one))),
      content: utf8(content),
      digest: digestIn(parseXml(signedInfo)),
      signedInfo: utf8(signedInfo),
      signature: base64In(only(signature, DSIG, 'SignatureValue')),
    };
  } catch (error) {
    throw error instanceof BytesError ? malformedRim('UTF-8 and base64', error.code, error) : error;
  }
}

/**
 * Checks the signer's chain, the digest and the signature, but not revocation.
 *
 * @param addedRoots fingerprints of roots to accept besides NVIDIA's
 */
export function checkRim(
  { chain, content, digest, signedInfo, signature }: Rim,
  now: UnixMillis,
  addedRoots: readonly string[],
): readonly Check[] {
  const checks = new CheckList();
  const roots = [NVIDIA_RIM_ROOT, ...addedRoots];
  checkNvidiaChain(chain, { roots, now, crypto: nodeCrypto }, checks);
  checks.judge('GPU_RIM_DIGEST', bytesEqual(digest, nodeCrypto.hash('sha384', content)));
  const [signer] = chain;
  const isSigned =
    signer !== undefined &&
    nodeCrypto.verify({
      algorithm: 'ecdsa-p384-sha384',
      publicKey: signer.spki,
      data: signedInfo,
      signature,
    });
  checks.judge('GPU_RIM_SIGNATURE', isSigned);
  return checks.checks;
}

/** Each certificate that has an OCSP status, followed by its issuers. */
export function rimOcspChains({ chain }: Rim): readonly (readonly Certificate[])[] {
  return chain.slice(0, -1).map((_, from) => chain.slice(from));
}

function xmlOf(bytes: Uint8Array): Uint8Array {
  const content = decodeContent(bytes);
  if (content.kind !== 'json') return bytes;
  const rim = isObject(content.value) ? content.value['rim'] : undefined;
  if (typeof rim === 'string') return fromBase64(rim);
  throw malformedRim('JSON with the member rim', 'other JSON');
}

function digestIn(signedInfo: Element): Uint8Array {
  const reference = only(signedInfo, DSIG, 'Reference');
  const found = [
    only(signedInfo, DSIG, 'CanonicalizationMethod'),
    only(signedInfo, DSIG, 'SignatureMethod'),
    ...children(only(reference, DSIG, 'Transforms'), DSIG, 'Transform'),
    only(reference, DSIG, 'DigestMethod'),
  ].map((one) => one.getAttribute('Algorithm'));
  if (reference.getAttribute('URI') !== '' || found.join(' ') !== ALGORITHMS.join(' ')) {
    const expected = 'an enveloped signature with Canonical XML 1.1 and ECDSA with SHA-384';
    throw malformedRim(expected, 'another reference or algorithm');
  }
  return base64In(only(reference, DSIG, 'DigestValue'));
}

function firmwareOf(root: Element): GpuFirmware {
  const meta = only(root, SWID, 'Meta');
  const active = children(only(root, SWID, 'Payload'), SWID, 'Resource').filter(
    (resource) => attribute(resource, 'active', /^(?:True|False)$/) === 'True',
  );
  const entries = active.map((resource) => {
    const count = Number(attribute(resource, 'alternatives', /^[1-9]\d?$/));
    const hashes = Array.from({ length: count }, (_, at) =>
      attribute(resource, `Hash${at}`, /^[0-9a-f]{96}$/i).toLowerCase(),
    );
    return [Number(attribute(resource, 'index', /^\d{1,3}$/)), [...new Set(hashes)]] as const;
  });
  if (entries.length === 0 || new Map(entries).size !== entries.length) {
    throw malformedRim('active measurements with distinct indexes', 'none, or one twice');
  }
  return {
    model: attribute(meta, 'product', /^[ -~]{1,32}$/),
    version: attribute(meta, 'colloquialVersion', /^[ -~]{1,32}$/),
    measurements: Object.fromEntries(entries),
  };
}

/** By local name, because the namespace of the hashes varies. */
function attribute(element: Element, name: string, pattern: RegExp): string {
  const [one, other] = [...element.attributes].filter(({ localName }) => localName === name);
  if (one !== undefined && other === undefined && pattern.test(one.value)) return one.value;
  throw malformedRim(`one attribute ${name} like ${pattern.source}`, one?.value ?? 'none');
}

function children(parent: Element, namespace: string, name: string): readonly Element[] {
  return [...parent.childNodes]
    .filter((node) => node instanceof Element)
    .filter(({ namespaceURI, localName }) => namespaceURI === namespace && localName === name);
}

function only(parent: Element, namespace: string, name: string): Element {
  const found = children(parent, namespace, name);
  if (found[0] !== undefined && found.length === 1) return found[0];
  throw malformedRim(`one element ${name}`, String(found.length));
}

function base64In({ textContent }: Element): Uint8Array {
  return fromBase64((textContent ?? '').replaceAll(/\s/g, ''));
}
