/**
 * Verifies and appraises evidence against one set of reference values in one call, for test
 * vectors, fuzzers and benchmarks. The programs use `appraise.ts`, which takes a list.
 */
import type { AzSnpEvidence, AzTdxEvidence } from './azure/evidence.ts';
import type { AzureExpectation } from './azure/policy.ts';
import type { AzSnpReferenceValues, AzTdxReferenceValues } from './azure/reference-values.ts';
import {
  concludeSnpAzure,
  concludeTdxAzure,
  establishSnpAzure,
  establishTdxAzure,
} from './azure/verify.ts';
import type { Verdict } from './claims.ts';
import type { SnpClaims } from './snp/claims.ts';
import type { SnpEndorsements, SnpGenuineOptions } from './snp/options.ts';
import type { SnpReferenceValues } from './snp/reference-values.ts';
import { concludeSnp, establishSnp, type SnpVerdict } from './snp/verify.ts';
import type { TdxClaims } from './tdx/claims.ts';
import type { TdxEndorsements, TdxGenuineOptions } from './tdx/options.ts';
import type { TdxReferenceValues } from './tdx/reference-values.ts';
import { concludeTdx, establishTdx, type TdxVerdict } from './tdx/verify.ts';

/** Options for a full verification and appraisal. */
export interface SnpVerifyOptions extends SnpGenuineOptions {
  /** The 64 bytes that the report must carry. */
  readonly expectedReportData: Uint8Array;
  readonly referenceValues: SnpReferenceValues;
}

/** A report and the inputs to verify it with. */
export interface SnpVerifyRequest {
  /** The report: exactly 1184 bytes. */
  readonly report: Uint8Array;
  readonly endorsements: SnpEndorsements;
  readonly options: SnpVerifyOptions;
}

/**
 * Verifies and appraises a report. Never throws for anything in the request's bytes.
 *
 * A development root must be listed both in `options.roots.development`, the allowlist of this
 * process, and in the reference values (invariant I11).
 */
export function verifySnp({ report, endorsements, options }: SnpVerifyRequest): SnpVerdict {
  const established = establishSnp(report, endorsements, options);
  if (established.kind === 'refused') return established.verdict;
  return concludeSnp(established, options.referenceValues, options.expectedReportData);
}

/** Options for a full verification and appraisal. */
export interface TdxVerifyOptions extends TdxGenuineOptions {
  /** The 64 bytes that the quote must carry. */
  readonly expectedReportData: Uint8Array;
  readonly referenceValues: TdxReferenceValues;
}

/** A quote and the inputs to verify it with. */
export interface TdxVerifyRequest {
  readonly quote: Uint8Array;
  readonly endorsements: TdxEndorsements;
  readonly options: TdxVerifyOptions;
}

/**
 * Verifies and appraises a quote. Never throws for anything in the request's bytes.
 *
 * A development root must be listed both in `options.roots.development`, the allowlist of this
 * process, and in the reference values (invariant I11).
 */
export function verifyTdx({ quote, endorsements, options }: TdxVerifyRequest): TdxVerdict {
  const established = establishTdx(quote, endorsements, options);
  if (established.kind === 'refused') return established.verdict;
  return concludeTdx(established, options.referenceValues, options.expectedReportData);
}

/** Evidence and the options to verify it with. */
export interface AzSnpVerifyRequest {
  readonly evidence: AzSnpEvidence;
  readonly options: SnpGenuineOptions & {
    readonly expected: AzureExpectation;
    readonly referenceValues: AzSnpReferenceValues;
  };
}

/** Evidence and the options to verify it with. */
export interface AzTdxVerifyRequest {
  readonly evidence: AzTdxEvidence;
  readonly options: TdxGenuineOptions & {
    readonly expected: AzureExpectation;
    readonly referenceValues: AzTdxReferenceValues;
  };
}

/** Verifies and appraises evidence. Never throws for anything in the request's bytes. */
export function verifySnpAzure({ evidence, options }: AzSnpVerifyRequest): Verdict<SnpClaims> {
  const established = establishSnpAzure(evidence, options);
  if (established.kind === 'refused') return established.verdict;
  const { referenceValues, expected, crypto } = options;
  return concludeSnpAzure(established, referenceValues, expected, crypto);
}

/** Verifies and appraises evidence. Never throws for anything in the request's bytes. */
export function verifyTdxAzure({ evidence, options }: AzTdxVerifyRequest): Verdict<TdxClaims> {
  const established = establishTdxAzure(evidence, options);
  if (established.kind === 'refused') return established.verdict;
  const { referenceValues, expected, crypto } = options;
  return concludeTdxAzure(established, referenceValues, expected, crypto);
}
