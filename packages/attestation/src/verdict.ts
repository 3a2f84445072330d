/**
 * From checks to a verdict.
 */
import type { UnixMillis } from '@witan/core';
import { CheckList, fieldsOf } from './check-list.ts';
import type { RefusedVerdict, Verdict, CommonClaims } from './claims.ts';
import { AttestationError, type AttestationErrorCode } from './errors.ts';

/** A rejection that does not depend on reference values. */
export interface NotGenuine {
  readonly kind: 'refused';
  readonly verdict: RefusedVerdict<never>;
}

/** Runs the checks that show evidence to be genuine, and turns the first failure into a verdict. */
export function establish<Established>(
  check: (checks: CheckList) => Established,
): Established | NotGenuine {
  const checks = new CheckList();
  try {
    return check(checks);
  } catch (error) {
    if (!(error instanceof AttestationError)) throw error;
    return { kind: 'refused', verdict: refusedBy(error, checks) };
  }
}

/** The refusal after a check that ended the verification. */
function refusedBy(error: AttestationError, checks: CheckList): RefusedVerdict<never> {
  checks.failedBy(error);
  return {
    ok: false,
    code: error.code,
    detail: error.fields,
    established: establishedBy(checks),
    checks: checks.checks,
  };
}

/** The verdict on genuine evidence after all checks of the reference values. */
export function verdictOf<OfTee extends CommonClaims>(
  checks: CheckList,
  claims: OfTee,
  validUntil: UnixMillis,
): Verdict<OfTee> {
  const failure = checks.firstFailure;
  if (failure === undefined) {
    return { ok: true, claims, checks: checks.checks, findings: checks.findings, validUntil };
  }
  return {
    ok: false,
    code: failure.code,
    detail: fieldsOf(failure.expected, failure.found),
    established: establishedBy(checks),
    checks: checks.checks,
    claims,
  };
}

/** Codes of the checks that passed before the first failure, except codes that also failed. */
function establishedBy({ checks }: CheckList): readonly AttestationErrorCode[] {
  const at = checks.findIndex((check) => !check.passed);
  const failed = checks[at]?.code;
  const passed = at === -1 ? checks : checks.slice(0, at);
  return [...new Set(passed.map(({ code }) => code))].filter((code) => code !== failed);
}
