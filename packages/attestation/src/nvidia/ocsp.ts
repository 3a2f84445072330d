/** OCSP responses (RFC 6960) with SHA-384 certificate IDs, as NVIDIA issues them. */
import { toHex, type Crypto, type UnixMillis } from '@witan/core';
import type { CheckList } from '../check-list.ts';
import { DER_TAG, contextTag, readWhole, type DerReader } from '../der/reader.ts';
import { readOctetBits, readOid, readTime, readUnsignedHex, smallInteger } from '../der/values.ts';
import { AttestationError } from '../errors.ts';
import { OCSP_BYTES_MAX } from '../limits.ts';
import { readSignatureAlgorithm } from '../x509/algorithm.ts';
import {
  isSignedBy,
  isValidAt,
  parseCertificate,
  rethrowAs,
  type Certificate,
  type SignedObject,
} from '../x509/certificate.ts';
import { EXTENSION_OID, readExtensions, unknownCritical } from '../x509/extension.ts';
import { isIssuer } from './chain.ts';

/** The status of one certificate. */
export interface OcspStatus {
  /** As `ocspId` returns it. */
  readonly id: string;
  /** A certificate on hold is `revoked`. */
  readonly status: 'good' | 'revoked' | 'unknown';
  readonly thisUpdate: UnixMillis;
  readonly nextUpdate: UnixMillis;
}

/** A parsed response, not yet verified. */
export interface OcspResponse extends SignedObject {
  readonly statuses: readonly OcspStatus[];
  /** Candidates for the delegated responder. */
  readonly certificates: readonly Certificate[];
}

/** How revocation is checked. */
export interface OcspOptions {
  readonly crypto: Crypto;
  readonly now: UnixMillis;
  /** Replaces each response's own expiry, counted from its thisUpdate. */
  readonly maxAgeSeconds?: number | undefined;
}

const BASIC_RESPONSE = '1.3.6.1.5.5.7.48.1.1';
const OCSP_SIGNING = '1.3.6.1.5.5.7.3.9';
const STATUS_TAGS: Readonly<Record<number, OcspStatus['status']>> = {
  0x80: 'good',
  0xa1: 'revoked',
  0x82: 'unknown',
};
const ITEMS_MAX = 8;
/** Responses are made on demand, so a clock that is slightly behind sees them in the future. */
export const OCSP_CLOCK_SKEW_MS: number = 5 * 60_000;

/** Identifies a certificate: the hashes of its issuer's name and key, and its serial number. */
export function ocspId(serial: string, issuer: Certificate, crypto: Crypto): string {
  const spki = readWhole(issuer.spki, (outer) => outer.sequence());
  spki.sequence(); // Algorithm.
  const hashes = [issuer.subject.der, readOctetBits(spki)].map((one) => crypto.hash('sha384', one));
  return [...hashes.map(toHex), serial].join('/');
}

/** @throws AttestationError GPU_OCSP_MALFORMED or X509_… */
export function parseOcspResponse(der: Uint8Array): OcspResponse {
  if (der.byteLength > OCSP_BYTES_MAX) throw malformed(`at most ${OCSP_BYTES_MAX} bytes`);
  return rethrowAs('GPU_OCSP_MALFORMED', () => {
    const outer = readWhole(der, (reader) => reader.sequence());
    const status = smallInteger(outer.value(DER_TAG.enumerated), 255);
    if (status !== 0) throw malformed(`response status 0 instead of ${status}`);
    const typed = outer.inside(contextTag(0)).sequence();
    if (readOid(typed) !== BASIC_RESPONSE) throw malformed('a basic response');
    const { content } = typed.value(DER_TAG.octetString);
    const basic = readWhole(content, (reader) => reader.sequence());
    const tbs = basic.value(DER_TAG.sequence);
    const signatureAlgorithm = readSignatureAlgorithm(basic);
    const signature = readOctetBits(basic);
    const list = basic.optionalInside(contextTag(0))?.sequence();
    const certificates = list ? itemsOf(list, () => parseCertificate(list.any().raw)) : [];
    const statuses = readStatuses(basic.within(tbs.content));
    return { tbs: tbs.raw, signatureAlgorithm, signature, statuses, certificates };
  });
}

/** The signer of a response, if that is the issuer or a responder that the issuer has appointed. */
export function ocspSigner(
  response: OcspResponse,
  issuer: Certificate,
  crypto: Crypto,
): Certificate | undefined {
  const delegates = response.certificates.filter(
    (one) => isOcspSigning(one) && isIssuer(issuer, one, crypto),
  );
  return [...delegates, issuer].find((signer) => isSignedBy(response, signer, crypto));
}

/** Checks one certificate against the newest of the responses that its issuer vouches for. */
export function checkOcsp(
  [certificate, issuer]: readonly [Certificate, Certificate],
  responses: readonly OcspResponse[],
  { crypto, now, maxAgeSeconds }: OcspOptions,
  checks: CheckList,
): void {
  const id = ocspId(certificate.serial, issuer, crypto);
  const name = `${certificate.subject.commonName} (${certificate.serial})`;
  const matching = responses.flatMap((response) =>
    response.statuses
      .filter((one) => one.id === id)
      .map((one) => ({ ...one, signer: ocspSigner(response, issuer, crypto) })),
  );
  const [newest] = matching
    .filter(({ signer }) => signer !== undefined)
    .toSorted((left, right) => right.thisUpdate - left.thisUpdate);
  if (newest?.signer === undefined) {
    checks.judge(matching.length === 0 ? 'GPU_OCSP_MISSING' : 'GPU_OCSP_SIGNATURE', false, name);
    return;
  }
  const { status, thisUpdate, nextUpdate, signer } = newest;
  checks.judge('GPU_REVOKED', status === 'good', 'good', `${status}: ${name}`);
  const end = maxAgeSeconds === undefined ? nextUpdate : thisUpdate + maxAgeSeconds * 1000;
  const isFresh = thisUpdate - OCSP_CLOCK_SKEW_MS <= now && now <= end && isValidAt(signer, now);
  const period = `${thisUpdate} to ${Math.min(end, signer.notAfter)} ms`;
  checks.judge('GPU_OCSP_STALE', isFresh, period, `${now} ms`);
}

function readStatuses(data: DerReader): readonly OcspStatus[] {
  data.optional(contextTag(0)); // Version.
  data.any(); // The responder's ID, which only helps to find its certificate.
  readTime(data);
  const list = data.sequence();
  endWithExtensions(data);
  return itemsOf(list, () => {
    const single = list.sequence();
    const id = single.sequence();
    id.sequence(); // Hash algorithm. The hashes of any other than SHA-384 match no ID.
    const hash = (): string => toHex(id.value(DER_TAG.octetString).content);
    const parts = [hash(), hash(), readUnsignedHex(id)];
    const status = STATUS_TAGS[single.any().tag];
    if (status === undefined) throw malformed('a certificate status');
    const thisUpdate = readTime(single);
    const next = single.optionalInside(contextTag(0));
    endWithExtensions(single);
    const nextUpdate = next === undefined ? thisUpdate : readTime(next);
    return { id: parts.join('/'), status, thisUpdate, nextUpdate };
  });
}

function endWithExtensions(reader: DerReader): void {
  const extensions = reader.optionalInside(contextTag(1));
  reader.end();
  const oid = extensions && unknownCritical(readExtensions(extensions), []);
  if (oid !== undefined) throw malformed(`no critical extension ${oid}`);
}

function isOcspSigning({ extensions }: Certificate): boolean {
  const usage = extensions.get(EXTENSION_OID.extendedKeyUsage);
  if (usage === undefined) return false;
  try {
    const list = readWhole(usage.value, (reader) => reader.sequence());
    return itemsOf(list, () => readOid(list)).includes(OCSP_SIGNING);
  } catch (error) {
    if (error instanceof AttestationError) return false;
    throw error;
  }
}

function itemsOf<Item>(list: DerReader, read: () => Item): readonly Item[] {
  const items: Item[] = [];
  while (!list.atEnd) {
    if (items.length === ITEMS_MAX) throw malformed(`lists of at most ${ITEMS_MAX} items`);
    items.push(read());
  }
  return items;
}

function malformed(expected: string): AttestationError {
  return new AttestationError('GPU_OCSP_MALFORMED', { expected });
}
