/** Appraises evidence against a list of reference values; one matching entry is enough. */
import type { Crypto, ErrorFields, UnixMillis } from '@witan/core';
import type { AzureExpectation } from './azure/policy.ts';
import {
  concludeSnpAzure,
  concludeTdxAzure,
  establishSnpAzure,
  establishTdxAzure,
  type EstablishedAzSnp,
  type EstablishedAzTdx,
} from './azure/verify.ts';
import { batchExpectation, batchMember, batchReportData } from './batch.ts';
import type { Check, Finding, RefusedVerdict, Verdict } from './claims.ts';
import type { AttestationErrorCode } from './errors.ts';
import type { Evidence } from './evidence.ts';
import type { AzureReferenceValues } from './azure/reference-values.ts';
import { hardwareOf, type ReferenceValues } from './reference-values.ts';
import type { RevocationMode } from './snp/options.ts';
import type { SnpChainCache } from './snp/chain-cache.ts';
import { AMD_ROOTS } from './snp/roots.ts';
import { concludeSnp, establishSnp, type EstablishedSnp } from './snp/verify.ts';
import { INTEL_ROOTS } from './tdx/options.ts';
import { concludeTdx, establishTdx, type EstablishedTdx } from './tdx/verify.ts';
import type { SnpClaims } from './snp/claims.ts';
import type { TdxClaims } from './tdx/claims.ts';
import type { NotGenuine } from './verdict.ts';

/** Claims of one TEE: the common ones and the TEE's own. */
export type Claims = SnpClaims | TdxClaims;

/** Reference values of every kind, as one list may hold them. */
export type AnyReferenceValues = ReferenceValues | AzureReferenceValues;

/** Inputs of an appraisal other than evidence and reference values. */
export interface AppraisalContext {
  readonly now: UnixMillis;
  readonly crypto: Crypto;
  /** The 64 bytes that the evidence must carry. */
  readonly expectedReportData: Uint8Array;
  /** Replaces the report data for Azure evidence that was not made for a channel. */
  readonly azureExpectation?: AzureExpectation;
  readonly revocation: RevocationMode;
  /** Cache of SEV-SNP certificate chains with verified signatures. */
  readonly snpChainCache?: SnpChainCache;
  /**
   * `as-listed`: a development root is accepted by those reference values that list it.
   * `refused`: never, whatever is listed (production build). Invariant I11.
   */
  readonly developmentRoots: 'as-listed' | 'refused';
}

/** Why one entry rejected the evidence. */
export interface Refusal {
  /** Position in the list of reference values. */
  readonly entryIndex: number;
  readonly code: AttestationErrorCode;
  readonly detail: ErrorFields;
  readonly checks: readonly Check[];
}

/** The verdict of an appraisal, with every check that was made. */
export type AppraisalResult =
  | {
      readonly kind: 'accepted';
      /** Index of the first matching entry. */
      readonly entryIndex: number;
      readonly claims: Claims;
      readonly checks: readonly Check[];
      readonly findings: readonly Finding[];
      readonly validUntil: UnixMillis;
    }
  | {
      readonly kind: 'refused';
      /** The code of the closest entry, or APPRAISAL_NO_REFERENCE_VALUES. */
      readonly code: AttestationErrorCode;
      readonly refusals: readonly Refusal[];
    };

/**
 * Appraises evidence against each entry in turn; the first match accepts it.
 *
 * Never throws for anything in the evidence or the reference values.
 */
export function appraise(
  evidence: Evidence,
  referenceValues: readonly AnyReferenceValues[],
  context: AppraisalContext,
): AppraisalResult {
  if (referenceValues.length === 0) {
    return { kind: 'refused', code: 'APPRAISAL_NO_REFERENCE_VALUES', refusals: [] };
  }
  const listed = referenceValues
    .filter(({ tee }) => tee === evidence.kind)
    .flatMap((entry) => hardwareOf(entry).developmentRoots ?? []);
  const roots = context.developmentRoots === 'as-listed' ? listed : [];
  const established = establishEvidence(evidence, context, roots);
  return anyOf(referenceValues, (entry) => judge(evidence, established, entry, context));
}

/** Tries each entry of a non-empty list in turn and returns the first match. */
function anyOf<Entry>(
  entries: readonly Entry[],
  appraiseOne: (entry: Entry) => Verdict<Claims>,
): AppraisalResult {
  const refusals: Refusal[] = [];
  for (const [entryIndex, entry] of entries.entries()) {
    const verdict = appraiseOne(entry);
    if (verdict.ok) {
      const { claims, checks, findings, validUntil } = verdict;
      return { kind: 'accepted', entryIndex, claims, checks, findings, validUntil };
    }
    const { code, detail, checks } = verdict;
    refusals.push({ entryIndex, code, detail, checks });
  }
  return { kind: 'refused', code: closestOf(refusals), refusals };
}

type Established =
  EstablishedSnp | EstablishedTdx | EstablishedAzSnp | EstablishedAzTdx | NotGenuine;

/**
 * Decides whether evidence is genuine, without regard to reference values. Never throws.
 *
 * @param development hex SHA-256 of the development roots to accept (I11)
 */
export function establishEvidence(
  evidence: Evidence,
  context: Pick<AppraisalContext, 'now' | 'crypto' | 'revocation' | 'snpChainCache'>,
  development: readonly string[],
): Established {
  const { now, crypto, revocation, snpChainCache: chainCache } = context;
  if (evidence.kind === 'snp' || evidence.kind === 'az-snp') {
    const roots = { production: AMD_ROOTS, development };
    const options = { now, crypto, revocation, roots, ...(chainCache && { chainCache }) };
    return evidence.kind === 'snp'
      ? establishSnp(evidence.report, evidence.endorsements, options)
      : establishSnpAzure(evidence, options);
  }
  const options = { now, crypto, roots: { production: INTEL_ROOTS, development } };
  return evidence.kind === 'tdx'
    ? establishTdx(evidence.quote, evidence.endorsements, options)
    : establishTdxAzure(evidence, options);
}

function judge(
  evidence: Evidence,
  established: Established,
  entry: AnyReferenceValues,
  { expectedReportData, azureExpectation, crypto }: AppraisalContext,
): Verdict<Claims> {
  if (entry.tee !== evidence.kind) return otherTee(evidence.kind, entry.tee);
  if (established.kind === 'refused') return established.verdict;
  const { others = [] } = evidence;
  if (established.tee === 'snp' && entry.tee === 'snp') {
    return concludeSnp(established, entry, batchReportData(expectedReportData, others, crypto));
  }
  if (established.tee === 'tdx' && entry.tee === 'tdx') {
    return concludeTdx(established, entry, batchReportData(expectedReportData, others, crypto));
  }
  const members = [...others, batchMember(expectedReportData, crypto)];
  const expected = azureExpectation ?? batchExpectation(members, crypto);
  if (established.tee === 'az-snp' && entry.tee === 'az-snp') {
    return concludeSnpAzure(established, entry, expected, crypto);
  }
  if (established.tee === 'az-tdx' && entry.tee === 'az-tdx') {
    return concludeTdxAzure(established, entry, expected, crypto);
  }
  return otherTee(established.tee, entry.tee);
}

/** The verdict for an entry whose TEE type differs from the evidence's. */
function otherTee(found: string, expected: string): RefusedVerdict<never> {
  const code = 'APPRAISAL_TEE_MISMATCH';
  const checks: readonly Check[] = [{ code, passed: false, expected, found }];
  return { ok: false, code, detail: { expected, found }, established: [], checks };
}

/** The code of the refusal with the fewest failed checks; entries of another TEE come last. */
function closestOf(refusals: readonly Refusal[]): AttestationErrorCode {
  const isOfTee = ({ code }: Refusal): boolean => code !== 'APPRAISAL_TEE_MISMATCH';
  const failures = (refusal: Refusal): number =>
    isOfTee(refusal) ? refusal.checks.filter(({ passed }) => !passed).length : Infinity;
  const closest = refusals.toSorted((left, right) => failures(left) - failures(right))[0];
  return closest?.code ?? 'APPRAISAL_NO_REFERENCE_VALUES';
}
