/**
 * Locates the report data in evidence, so that an attester detects evidence over the wrong data.
 * Only the verifier checks whether the evidence is genuine.
 */
import { SNP_OFFSETS, SNP_REPORT_BYTES } from '@witan/attestation';
import { bytesEqual, toHex } from '@witan/core';
import { AttesterError } from './errors.ts';

/** Bytes that a caller may bind into evidence. */
export const REPORT_DATA_BYTES = 64;
/** REPORTDATA inside a TD report body of any version (Intel TDX DCAP quoting library). */
const TD_REPORT_DATA_OFFSET = 520;
const QUOTE_HEADER_BYTES = 48;
/** Quotes from version 5 on describe their body in 6 bytes before it. */
const BODY_DESCRIPTOR_BYTES = 6;

/** @throws AttesterError ATTESTER_REPORT_DATA_SIZE */
export function requireReportDataSize(reportData: Uint8Array): void {
  if (reportData.byteLength === REPORT_DATA_BYTES) return;
  throw new AttesterError('ATTESTER_REPORT_DATA_SIZE', {
    fields: { expected: REPORT_DATA_BYTES, found: reportData.byteLength },
  });
}

/**
 * @param source origin of the report, for the error's fields
 * @returns the report without the padding that some kernels add
 * @throws AttesterError ATTESTER_REPORT_SIZE or ATTESTER_REPORT_DATA_MISMATCH
 */
export function snpReportOver(
  source: string,
  outblob: Uint8Array,
  reportData: Uint8Array,
): Uint8Array {
  requireAtLeast(source, outblob, SNP_REPORT_BYTES);
  const report = outblob.slice(0, SNP_REPORT_BYTES);
  requireBound(source, report, SNP_OFFSETS.reportData, reportData);
  return report;
}

/**
 * @param source where the quote came from, for the error's fields
 * @returns the quote
 * @throws AttesterError ATTESTER_REPORT_SIZE or ATTESTER_REPORT_DATA_MISMATCH
 */
export function tdxQuoteOver(
  source: string,
  outblob: Uint8Array,
  reportData: Uint8Array,
): Uint8Array {
  requireAtLeast(source, outblob, QUOTE_HEADER_BYTES);
  const version = (outblob[0] ?? 0) | ((outblob[1] ?? 0) << 8);
  const body = QUOTE_HEADER_BYTES + (version >= 5 ? BODY_DESCRIPTOR_BYTES : 0);
  const at = body + TD_REPORT_DATA_OFFSET;
  requireAtLeast(source, outblob, at + REPORT_DATA_BYTES);
  requireBound(source, outblob, at, reportData);
  return outblob.slice();
}

function requireAtLeast(source: string, bytes: Uint8Array, byteLength: number): void {
  if (bytes.byteLength >= byteLength) return;
  throw new AttesterError('ATTESTER_REPORT_SIZE', {
    fields: { source, expected: `at least ${byteLength}`, found: bytes.byteLength },
  });
}

/** Checks that the evidence has the expected report data at an offset. */
function requireBound(
  source: string,
  bytes: Uint8Array,
  offset: number,
  reportData: Uint8Array,
): void {
  const bound = bytes.subarray(offset, offset + REPORT_DATA_BYTES);
  if (bytesEqual(bound, reportData)) return;
  throw new AttesterError('ATTESTER_REPORT_DATA_MISMATCH', 'the report binds other data', {
    fields: { source, expected: toHex(reportData), found: toHex(bound) },
  });
}
