/**
 * The TDX verifier: from bytes to a verdict, in the order structure, chain, collateral, module,
 * quoting enclave, signature, rating, policy.
 */
import type { UnixMillis } from '@witan/core';
import { CheckList } from '../check-list.ts';
import type { Verdict } from '../claims.ts';
import { establish, verdictOf, type NotGenuine } from '../verdict.ts';
import type { TdxClaims } from './claims.ts';
import { verifyTdxGenuine, type GenuineTdx } from './genuine.ts';
import type { TdxEndorsements, TdxGenuineOptions } from './options.ts';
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
): EstablishedTdx | NotGenuine {
  return establish((checks) => {
    const genuine = verifyTdxGenuine(quote, endorsements, options, checks);
    return { kind: 'genuine', tee: 'tdx', genuine, checks, now: options.now };
  });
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
