/**
 * Binds the report data of several handshakes to one report (docs/model/batching.pml). Evidence
 * lists only the other members. The verifier adds its own, so no list can leave it out.
 */
import { concatBytes, toHex, utf8, type Crypto } from '@witan/core';
import type { AzureExpectation } from './azure/policy.ts';
import { EVIDENCE_KINDS, type Evidence } from './evidence.ts';

/** In HELLO, says that SEV-SNP and TDX evidence may be shared. Releases up to 0.3.0 omit it. */
export const BATCH_TYPE = 'batch';

/** The evidence types that a verifier announces in HELLO. */
export const VERIFIABLE_TYPES: readonly string[] = [...EVIDENCE_KINDS, BATCH_TYPE];

/** A member of a batch: the SHA-256 of its report data, in hex. */
export function batchMember(reportData: Uint8Array, crypto: Pick<Crypto, 'hash'>): string {
  return toHex(crypto.hash('sha256', reportData));
}

/**
 * The vTPM nonce for these members, in any order. The hardware report must cover it too, padded
 * with zeros: the vTPM's key can outlive a boot, so an old report could hide a firmware
 * downgrade.
 */
export function batchExpectation(
  members: readonly string[],
  crypto: Pick<Crypto, 'hash'>,
): Required<AzureExpectation> {
  const nonce = crypto.hash('sha256', utf8(`witan/v1/vtpm-batch\0${members.toSorted().join('')}`));
  return { nonce, userData: concatBytes(nonce, new Uint8Array(32)) };
}

/** What a SEV-SNP report or TDX quote must carry. A report for one member has its report data. */
export function batchReportData(
  own: Uint8Array,
  others: readonly string[],
  crypto: Pick<Crypto, 'hash'>,
): Uint8Array {
  if (others.length === 0) return own;
  const members = [...others, batchMember(own, crypto)].toSorted();
  return crypto.hash('sha512', utf8(`witan/v1/report-batch\0${members.join('')}`));
}

/** Evidence, and the report data that it was requested for. */
export interface PresentedEvidence {
  readonly evidence: Evidence;
  readonly reportData: Uint8Array;
}

/** An equivalent pair for a verifier that may not know `BATCH_TYPE`. */
export function withoutBatch(
  presented: PresentedEvidence,
  crypto: Pick<Crypto, 'hash'>,
): PresentedEvidence {
  if ('tpmQuote' in presented.evidence) return presented;
  const { others = [], ...evidence } = presented.evidence;
  return { evidence, reportData: batchReportData(presented.reportData, others, crypto) };
}
