/**
 * The SEV-SNP verifier: from bytes to a verdict, in the order structure, chain, binding, signature,
 * policy.
 */
import { CheckList } from '../check-list.ts';
import type { Verdict } from '../claims.ts';
import { establish, verdictOf, type NotGenuine } from '../verdict.ts';
import type { SnpClaims } from './claims.ts';
import { verifySnpGenuine, type GenuineSnp } from './genuine.ts';
import type { SnpEndorsements, SnpGenuineOptions } from './options.ts';
import { appraiseSnp } from './policy.ts';
import type { SnpReferenceValues } from './reference-values.ts';

/** The verdict on one report against one set of reference values. */
export type SnpVerdict = Verdict<SnpClaims>;

/** A genuine report together with the checks that show it. */
export interface EstablishedSnp {
  readonly kind: 'genuine';
  readonly tee: 'snp';
  readonly genuine: GenuineSnp;
  readonly checks: CheckList;
}

/**
 * Verifies that a report is genuine, independently of reference values.
 *
 * @returns the input for appraisal, or the rejection
 */
export function establishSnp(
  report: Uint8Array,
  endorsements: SnpEndorsements,
  options: SnpGenuineOptions,
): EstablishedSnp | NotGenuine {
  return establish((checks) => {
    const genuine = verifySnpGenuine(report, endorsements, options, checks);
    return { kind: 'genuine', tee: 'snp', genuine, checks };
  });
}

/** Appraises a genuine report against one set of reference values. */
export function concludeSnp(
  { genuine, checks }: EstablishedSnp,
  referenceValues: SnpReferenceValues,
  expectedReportData: Uint8Array,
): SnpVerdict {
  const all = new CheckList(checks);
  appraiseSnp(genuine, referenceValues, expectedReportData, all);
  return verdictOf(all, genuine.claims, genuine.validUntil);
}
