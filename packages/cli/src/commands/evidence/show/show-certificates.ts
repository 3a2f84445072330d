/**
 * Displays the certificates and CRLs in evidence. Names and dates come from `@peculiar/x509`, so
 * that an object which the verifier's strict parser rejects can still be inspected. The rejection
 * is then shown with it.
 */
import 'reflect-metadata';
import { X509Certificate, X509Crl, type Name } from '@peculiar/x509';
import {
  AttestationError,
  parseCertificate,
  parseCertificateTable,
  parseCrl,
  parsePemCertificates,
  readPckExtensions,
  readVekExtensions,
  tcbText,
  type Certificate,
} from '@witan/attestation';
import { BytesError, fromUtf8, toHex } from '@witan/core';
import type { AnyEvidence } from '@witan/evidence';
import { nodeCrypto } from '@witan/keys';
import { parsed } from './show-tdx.ts';
import { isoTime } from '../../../evidence/text.ts';

/** A certificate or CRL for display. */
export interface ShownCertificate {
  /** Its location in the evidence. */
  readonly place: string;
  readonly subject: string;
  readonly issuer: string;
  /** Validity period, RFC 3339. */
  readonly validFrom: string;
  readonly validUntil: string;
  /** SHA-256 of the DER, hex; undefined if it cannot be parsed. */
  readonly sha256: string | undefined;
  readonly details: readonly string[];
}

/** All certificates and CRLs, in order of appearance. */
export function certificatesIn(evidence: AnyEvidence): readonly ShownCertificate[] {
  if (evidence.kind === 'tdx' || evidence.kind === 'az-tdx') {
    return ofQuote(evidence.quote, evidence.endorsements);
  }
  const { vek, intermediate, root, crl, certificateTable } = evidence.endorsements;
  return [
    ...present('vek', vek),
    ...present('intermediate', intermediate),
    ...present('root', root),
    ...(crl === undefined ? [] : [shownCrl('crl', crl)]),
    ...(certificateTable === undefined ? [] : ofTable(certificateTable)),
  ];
}

function ofTable(table: Uint8Array): readonly ShownCertificate[] {
  try {
    const { vcek, vlek, intermediate } = parseCertificateTable(table);
    return [
      ...present('certificate table: VCEK', vcek),
      ...present('certificate table: VLEK', vlek),
      ...present('certificate table: intermediate', intermediate),
    ];
  } catch (error) {
    return [unreadable('certificate table', error)];
  }
}

function ofQuote(
  quote: Uint8Array,
  { rootCrl, pckCrl }: { readonly rootCrl?: Uint8Array; readonly pckCrl?: Uint8Array },
): readonly ShownCertificate[] {
  const lists = [
    ...(rootCrl === undefined ? [] : [shownCrl('root CRL', rootCrl)]),
    ...(pckCrl === undefined ? [] : [shownCrl('PCK CRL', pckCrl)]),
  ];
  const chain = parsed(quote)?.pckChain;
  if (chain === undefined) return lists;
  try {
    const ders = parsePemCertificates(fromUtf8(chain));
    return [...ders.flatMap((der, at) => present(`PCK chain ${at + 1}`, der)), ...lists];
  } catch (error) {
    return [unreadable('PCK chain', error), ...lists];
  }
}

/** One certificate. @param place its location in the evidence */
export function shownCertificate(place: string, der: Uint8Array): ShownCertificate {
  return shown(
    place,
    der,
    () => detailsOf(parseCertificate(der)),
    (bytes) => {
      const { subjectName, issuerName, notBefore, notAfter } = new X509Certificate(bytes);
      return summary(commonName(subjectName), issuerName, notBefore, notAfter);
    },
  );
}

/** One CRL. */
export function shownCrl(place: string, der: Uint8Array): ShownCertificate {
  return shown(
    place,
    der,
    () => [`${parseCrl(der).revokedSerials.size} revoked`],
    (bytes) => {
      const { issuerName, thisUpdate, nextUpdate } = new X509Crl(bytes);
      return summary('revocation list', issuerName, thisUpdate, nextUpdate);
    },
  );
}

function present(place: string, der: Uint8Array | undefined): readonly ShownCertificate[] {
  return der === undefined ? [] : [shownCertificate(place, der)];
}

type Summary = Pick<ShownCertificate, 'subject' | 'issuer' | 'validFrom' | 'validUntil'>;

const UNREADABLE: Summary = { subject: 'unreadable', issuer: '', validFrom: '', validUntil: '' };

function shown(
  place: string,
  der: Uint8Array,
  parseStrictly: () => readonly string[],
  summarize: (der: Uint8Array<ArrayBuffer>) => Summary,
): ShownCertificate {
  let details: readonly string[];
  try {
    details = parseStrictly();
  } catch (error) {
    const rejected = unreadable(place, error);
    // The library has no size limits of its own.
    if (error instanceof AttestationError && error.code.endsWith('_TOO_LARGE')) return rejected;
    details = rejected.details;
  }
  try {
    const sha256 = toHex(nodeCrypto.hash('sha256', der));
    return { place, ...summarize(new Uint8Array(der)), sha256, details };
  } catch {
    return { place, ...UNREADABLE, sha256: undefined, details };
  }
}

function summary(subject: string, issuer: Name, from: Date, until: Date | undefined): Summary {
  const validUntil = until === undefined ? '' : isoTime(until.getTime());
  return { subject, issuer: commonName(issuer), validFrom: isoTime(from.getTime()), validUntil };
}

function commonName(name: Name): string {
  return name.getField('CN')[0] ?? 'no common name';
}

function detailsOf(certificate: Certificate): readonly string[] {
  const name = certificate.subject.commonName;
  try {
    if (name === 'SEV-VCEK' || name === 'SEV-VLEK') return vekDetails(certificate);
    if (name === 'Intel SGX PCK Certificate') return pckDetails(certificate);
  } catch (error) {
    if (error instanceof AttestationError) return [`extensions: ${error.code}`];
    throw error;
  }
  return [];
}

function vekDetails(certificate: Certificate): readonly string[] {
  const { productName, tcb, hardwareId, cspId } = readVekExtensions(certificate);
  return [
    `product ${productName}, TCB ${tcbText(tcb)}`,
    ...(hardwareId === undefined ? [] : [`chip ${toHex(hardwareId)}`]),
    ...(cspId === undefined ? [] : [`provider ${JSON.stringify(cspId)}`]),
  ];
}

function pckDetails(certificate: Certificate): readonly string[] {
  const { fmspc, pceId, components, pceSvn, ...more } = readPckExtensions(certificate);
  const { platformInstanceId, dynamicPlatform, cachedKeys, smtEnabled } = more;
  const text = (flag: boolean | undefined): string =>
    flag === undefined ? 'unspecified' : `${flag}`;
  return [
    `FMSPC ${fmspc}, PCEID ${pceId}, PCE SVN ${pceSvn}, TCB components ${components.join(' ')}`,
    ...(platformInstanceId === undefined ? [] : [`platform instance ${platformInstanceId}`]),
    `dynamic platform ${text(dynamicPlatform)}, cached keys ${text(cachedKeys)}, ` +
      `SMT ${text(smtEnabled)}`,
  ];
}

function unreadable(place: string, error: unknown): ShownCertificate {
  if (!(error instanceof AttestationError) && !(error instanceof BytesError)) throw error;
  return { place, ...UNREADABLE, sha256: undefined, details: [`${error.code}: ${error.message}`] };
}
