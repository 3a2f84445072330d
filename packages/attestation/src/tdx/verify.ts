/**
 * The TDX verifier: from bytes to a verdict, in the order structure, chain, collateral, module,
 * quoting enclave, signature, rating, policy.
 */
import type { UnixMillis } from '@witan/core';
import { CheckList } from '../check-list.ts';
import type { RefusedVerdict, Verdict } from '../claims.ts';
import { AttestationError } from '../errors.ts';
import { refusedBy, verdictOf } from '../verdict.ts';
import type { TdxClaims } from './claims.ts';
import { verifyTdxGenuine, type GenuineTdx } from './genuine.ts';
import type { TdxEndorsements, TdxGenuineOptions, TdxVerifyRequest } from './options.ts';
import { appraiseTdx } from './policy.ts';
import type { TdxReferenceValues } from './reference-values.ts';

/** The verdict on one quote against one set of reference values. */
export type TdxVerdict = Verdict<TdxClaims>;

/** A genuine quote together with the checks that show it. */
export interface EstablishedTdx {
  readonly kind: 'genuine';
  readonly tee: 'tdx';
  readonly genuine: GenuineTdx;
  readonly checks: CheckList;
  readonly now: UnixMillis;
}

/**
 * Verifies that a quote is genuine, independently of reference values.
 *
 * @returns the input for appraisal, or the rejection
 */
export function establishTdx(
  quote: Uint8Array,
  endorsements: TdxEndorsements,
  options: TdxGenuineOptions,
): EstablishedTdx | { readonly kind: 'refused'; readonly verdict: RefusedVerdict<never> } {
  const checks = new CheckList();
  try {
    const genuine = verifyTdxGenuine(quote, endorsements, options, checks);
    return { kind: 'genuine', tee: 'tdx', genuine, checks, now: options.now };
  } catch (error) {
    if (!(error instanceof AttestationError)) throw error;
    return { kind: 'refused', verdict: refusedBy(error, checks) };
  }
}

/** Appraises a genuine quote against one set of reference values. */
export function concludeTdx(
  { genuine, checks, now }: EstablishedTdx,
  referenceValues: TdxReferenceValues,
  expectedReportData: Uint8Array,
): TdxVerdict {
  const all = new CheckList(checks);
  appraiseTdx(genuine, referenceValues, expectedReportData, now, all);
  return verdictOf(all, genuine.claims, genuine.validUntil);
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
