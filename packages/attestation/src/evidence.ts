/**
 * Evidence with its endorsements, and its canonical encoding for the wire and for disk.
 *
 * Decoding enforces size limits and verifies nothing: the result is still untrusted.
 */
import {
  CanonicalError,
  CanonicalReader,
  CanonicalWriter,
  concatBytes,
  fromHex,
  toHex,
} from '@witan/core';
import type { AzureEvidence } from './azure/evidence.ts';
import { TPM_PCR_COUNT_MAX } from './azure/tpm-quote.ts';
import { AttestationError } from './errors.ts';
import {
  BATCH_MEMBERS_MAX,
  CERTIFICATE_BYTES_MAX,
  CERTIFICATE_TABLE_BYTES_MAX,
  COLLATERAL_DOCUMENT_BYTES_MAX,
  CRL_BYTES_MAX,
  EVIDENCE_BYTES_MAX,
  HCL_REPORT_BYTES_MAX,
  PEM_BYTES_MAX,
  TDX_QUOTE_BYTES_MAX,
  TPM_ATTEST_BYTES_MAX,
  TPM_SIGNATURE_BYTES_MAX,
} from './limits.ts';
import { SNP_REPORT_BYTES } from './snp/layout.ts';
import type { SnpEndorsements } from './snp/options.ts';
import { P256_PAIR_BYTES } from './tdx/layout.ts';
import type { TdxEndorsements } from './tdx/options.ts';

/** A SEV-SNP report as the hardware gave it. */
export interface SnpEvidence {
  readonly kind: 'snp';
  readonly report: Uint8Array;
  /** The other members of its batch. */
  readonly others?: readonly string[];
  readonly endorsements: SnpEndorsements;
}

/** A TDX quote as the quoting enclave gave it. */
export interface TdxEvidence {
  readonly kind: 'tdx';
  readonly quote: Uint8Array;
  /** The other members of its batch. */
  readonly others?: readonly string[];
  readonly endorsements: TdxEndorsements;
}

/** Evidence as an attester sends it to a verifier. */
export type Evidence = SnpEvidence | TdxEvidence | AzureEvidence;

/** Name of a kind of evidence, as on the wire. */
export type EvidenceKind = Evidence['kind'];

/** Every kind of evidence that `appraise` takes. */
export const EVIDENCE_KINDS: readonly EvidenceKind[] = ['snp', 'tdx', 'az-snp', 'az-tdx'];

/** Whether a value names evidence of Azure's vTPM. */
export function isAzureKind(kind: unknown): kind is AzureEvidence['kind'] {
  return kind === 'az-snp' || kind === 'az-tdx';
}

/** The kind that the field `tee` of unchecked reference values names; by default SEV-SNP. */
export function kindNamed(tee: unknown): EvidenceKind {
  return EVIDENCE_KINDS.find((kind) => kind === tee) ?? 'snp';
}

/** Bytes on the wire begin with the version of the encoding, then the kind. */
const ENCODING_VERSION = 1;
const KIND_SNP = 1;
const KIND_TDX = 2;
const KIND_AZ_SNP = 3;
const KIND_AZ_TDX = 4;
/** The other members of a batch, at least one, and then whole evidence of kind 1 or 2. */
const KIND_BATCH = 5;
const SHA256_BYTES = 32;

/** The endorsements in the order of their encoding, with their limits in bytes. */
const SNP_PARTS = [
  ['vek', CERTIFICATE_BYTES_MAX],
  ['intermediate', CERTIFICATE_BYTES_MAX],
  ['root', CERTIFICATE_BYTES_MAX],
  ['crl', CRL_BYTES_MAX],
  ['certificateTable', CERTIFICATE_TABLE_BYTES_MAX],
] as const satisfies readonly (readonly [keyof SnpEndorsements, number])[];

const TDX_PARTS = [
  ['rootCrl', CRL_BYTES_MAX],
  ['pckCrl', CRL_BYTES_MAX],
  ['tcbInfoIssuerChain', PEM_BYTES_MAX],
  ['tcbInfo', COLLATERAL_DOCUMENT_BYTES_MAX],
  ['tcbInfoSignature', P256_PAIR_BYTES],
  ['qeIdentityIssuerChain', PEM_BYTES_MAX],
  ['qeIdentity', COLLATERAL_DOCUMENT_BYTES_MAX],
  ['qeIdentitySignature', P256_PAIR_BYTES],
] as const satisfies readonly (readonly [keyof TdxEndorsements, number])[];

type Parts<Name extends string> = { readonly [Part in Name]?: Uint8Array };

/**
 * @returns the canonical bytes of the evidence
 * @throws AttestationError EVIDENCE_TOO_LARGE if a part exceeds its limit, SNP_REPORT_LENGTH if a
 *   report has the wrong length
 */
export function encodeEvidence(evidence: Evidence): Uint8Array<ArrayBuffer> {
  if ('tpmQuote' in evidence) return encodeAzure(evidence);
  const { others = [], ...single } = evidence;
  if (others.length > 0) {
    const head = Uint8Array.of(ENCODING_VERSION, KIND_BATCH);
    return concatBytes(head, encodeDigests(others.map(fromHex)), encodeEvidence(single));
  }
  if (evidence.kind === 'tdx') {
    const { quote, endorsements } = evidence;
    const head = encodeBytes('quote', quote, TDX_QUOTE_BYTES_MAX);
    const parts = encodeParts(endorsements, TDX_PARTS);
    return concatBytes(Uint8Array.of(ENCODING_VERSION, KIND_TDX), head, parts);
  }
  const { report, endorsements } = evidence;
  if (report.byteLength !== SNP_REPORT_BYTES) {
    throw new AttestationError('SNP_REPORT_LENGTH', {
      expected: SNP_REPORT_BYTES,
      found: report.byteLength,
    });
  }
  const parts = encodeParts(endorsements, SNP_PARTS);
  return concatBytes(Uint8Array.of(ENCODING_VERSION, KIND_SNP), report, parts);
}

/**
 * The inverse of `encodeEvidence`.
 *
 * @throws AttestationError EVIDENCE_TOO_LARGE or EVIDENCE_MALFORMED
 */
export function decodeEvidence(bytes: Uint8Array): Evidence {
  if (bytes.byteLength > EVIDENCE_BYTES_MAX) {
    throw new AttestationError('EVIDENCE_TOO_LARGE', {
      expected: EVIDENCE_BYTES_MAX,
      found: bytes.byteLength,
    });
  }
  try {
    const reader = new CanonicalReader(bytes);
    const evidence = readEvidence(reader);
    reader.end();
    return evidence;
  } catch (error) {
    if (!(error instanceof CanonicalError)) throw error;
    const code = error.code === 'CANONICAL_TOO_LARGE' ? 'EVIDENCE_TOO_LARGE' : 'EVIDENCE_MALFORMED';
    throw new AttestationError(code, error.fields, error);
  }
}

function readEvidence(reader: CanonicalReader, isInBatch: boolean = false): Evidence {
  const version = reader.u8();
  const kind = reader.u8();
  if (version === ENCODING_VERSION && kind === KIND_SNP) {
    const report = reader.fixed(SNP_REPORT_BYTES);
    return { kind: 'snp', report, endorsements: readParts(reader, SNP_PARTS) };
  }
  if (version === ENCODING_VERSION && kind === KIND_TDX) {
    const quote = reader.bytes(TDX_QUOTE_BYTES_MAX);
    return { kind: 'tdx', quote, endorsements: readParts(reader, TDX_PARTS) };
  }
  const found = `version ${version}, kind ${kind}`;
  if (isInBatch) throw malformed('a SEV-SNP report or a TDX quote in a batch', found);
  if (version === ENCODING_VERSION && kind === KIND_BATCH) {
    const others = readOthers(reader);
    if (others.length === 0) throw malformed('other members in a batch', 'none');
    return { ...readEvidence(reader, true), others };
  }
  if (version === ENCODING_VERSION && kind === KIND_AZ_SNP) {
    return { kind: 'az-snp', ...readVtpm(reader), endorsements: readParts(reader, SNP_PARTS) };
  }
  if (version === ENCODING_VERSION && kind === KIND_AZ_TDX) {
    const parts = { ...readVtpm(reader), quote: reader.bytes(TDX_QUOTE_BYTES_MAX) };
    return { kind: 'az-tdx', ...parts, endorsements: readParts(reader, TDX_PARTS) };
  }
  throw malformed(`version ${ENCODING_VERSION}, kind ${KIND_SNP} to ${KIND_BATCH}`, found);
}

function malformed(expected: string, found: string): AttestationError {
  return new AttestationError('EVIDENCE_MALFORMED', { expected, found });
}

function encodeDigests(list: readonly Uint8Array[]): Uint8Array {
  return new CanonicalWriter().list(list, (writer, one) => writer.fixed(one)).finish();
}

function readOthers(reader: CanonicalReader): readonly string[] {
  return reader.list(BATCH_MEMBERS_MAX - 1, (inner) => toHex(inner.fixed(SHA256_BYTES)));
}

function encodeAzure(evidence: AzureEvidence): Uint8Array<ArrayBuffer> {
  const { kind, hclReport, tpmQuote, others = [] } = evidence;
  const vtpm = concatBytes(
    Uint8Array.of(ENCODING_VERSION, kind === 'az-snp' ? KIND_AZ_SNP : KIND_AZ_TDX),
    encodeBytes('hclReport', hclReport, HCL_REPORT_BYTES_MAX),
    encodeBytes('message', tpmQuote.message, TPM_ATTEST_BYTES_MAX),
    encodeBytes('signature', tpmQuote.signature, TPM_SIGNATURE_BYTES_MAX),
    encodeDigests(tpmQuote.pcrs),
    encodeDigests(others.map(fromHex)),
  );
  if (kind === 'az-snp') return concatBytes(vtpm, encodeParts(evidence.endorsements, SNP_PARTS));
  const quote = encodeBytes('quote', evidence.quote, TDX_QUOTE_BYTES_MAX);
  return concatBytes(vtpm, quote, encodeParts(evidence.endorsements, TDX_PARTS));
}

function readVtpm(reader: CanonicalReader): Omit<AzureEvidence, 'kind' | 'endorsements'> {
  return {
    hclReport: reader.bytes(HCL_REPORT_BYTES_MAX),
    tpmQuote: {
      message: reader.bytes(TPM_ATTEST_BYTES_MAX),
      signature: reader.bytes(TPM_SIGNATURE_BYTES_MAX),
      pcrs: reader.list(TPM_PCR_COUNT_MAX, (inner) => inner.fixed(SHA256_BYTES)),
    },
    others: readOthers(reader),
  };
}

function encodeParts<Name extends string>(
  values: Parts<Name>,
  parts: readonly (readonly [Name, number])[],
): Uint8Array {
  return concatBytes(
    ...parts.map(([name, bytesMax]) => {
      const bytes = values[name];
      const present = new CanonicalWriter().bool(bytes !== undefined).finish();
      return bytes === undefined
        ? present
        : concatBytes(present, encodeBytes(name, bytes, bytesMax));
    }),
  );
}

function encodeBytes(part: string, bytes: Uint8Array, bytesMax: number): Uint8Array {
  if (bytes.byteLength > bytesMax) {
    throw new AttestationError('EVIDENCE_TOO_LARGE', {
      part,
      expected: bytesMax,
      found: bytes.byteLength,
    });
  }
  return new CanonicalWriter().bytes(bytes).finish();
}

function readParts<Name extends string>(
  reader: CanonicalReader,
  parts: readonly (readonly [Name, number])[],
): Parts<Name> {
  const values: { [Part in Name]?: Uint8Array } = {};
  for (const [name, bytesMax] of parts) {
    const part = reader.optional((inner) => inner.bytes(bytesMax));
    if (part !== undefined) values[name] = part;
  }
  return values;
}
