/**
 * Verifies that evidence is genuine and appraises it against any given reference values.
 * `@witan/attestation` performs all checks; this file only combines them.
 */
import {
  appraise,
  azureExpectationOf,
  checkEventLog,
  establishEvidence,
  hardwareOf,
  type AnyReferenceValues,
  type AppraisalResult,
  type AttestationErrorCode,
  type AzureExpectation,
  type Check,
  type Claims,
  type EventLog,
  type Finding,
} from '@witan/attestation';
import { bytesEqual, fromHex, toHex, type UnixMillis } from '@witan/core';
import type { AnyEvidence } from '@witan/evidence';
import { nodeCrypto } from '@witan/keys';
import type { ExpectedValues } from './expected-values.ts';

/** Inputs of the appraisal. */
export interface JudgeRequest {
  readonly evidence: AnyEvidence;
  readonly now: UnixMillis;
  /** If undefined, only authenticity is checked. */
  readonly expected: readonly ExpectedValues[] | undefined;
  /** If undefined, report data is not compared, and the result says so. */
  readonly reportData: Uint8Array | undefined;
  /** Azure only: the nonce of the vTPM's quote as it is, in the place of report data. */
  readonly quoteNonce?: Uint8Array;
  /** Accept a debug-enabled guest if there are no reference values. */
  readonly allowDebug?: boolean;
  /** Must replay to the register values in the evidence. */
  readonly eventLog?: EventLog;
  /** SHA-256 of roots that the user added, hex. */
  readonly addedRoots: readonly string[];
}

/** The checks against one entry of the reference values. */
export interface AppraisedEntry {
  readonly name: string;
  readonly accepted: boolean;
  readonly checks: readonly Check[];
}

/** The verdict with its whole record. */
export interface Appraisal {
  readonly accepted: boolean;
  /** Reason for the rejection; undefined if accepted. */
  readonly code: AttestationErrorCode | undefined;
  readonly genuine: boolean;
  /** Authenticity checks, plus the report data check if only report data was given. */
  readonly checks: readonly Check[];
  /** One for each entry that was tried. */
  readonly entries: readonly AppraisedEntry[];
  readonly findings: readonly Finding[];
  /** Present when the evidence is genuine. */
  readonly claims: Claims | undefined;
  /** Earliest expiry of the verdict's inputs; present if the evidence is genuine. */
  readonly validUntil: UnixMillis | undefined;
}

/** Never throws for anything in the evidence, the endorsements or the reference values. */
export function judge(request: JudgeRequest): Appraisal {
  const established = establish(request);
  if (established.kind === 'refused') {
    const { code, checks } = established.verdict;
    const nothing = { entries: [], findings: [], claims: undefined, validUntil: undefined };
    return { accepted: false, code, genuine: false, checks, ...nothing };
  }
  const { checks, findings } = established.checks;
  const { claims, validUntil } = established.genuine;
  const genuine = { genuine: true, checks, findings, claims, validUntil };
  const judgement =
    request.expected === undefined
      ? concludeGenuine(genuine, claims, request)
      : concludeExpected(genuine, claims, request.expected, request);
  return withEventLog(judgement, claims, request.eventLog);
}

type Genuine = Omit<Appraisal, 'accepted' | 'code' | 'entries'>;

function establish({ evidence, now, expected, addedRoots }: JudgeRequest) {
  const development = developmentRoots(evidence, expected ?? [], addedRoots);
  const context = { now, crypto: nodeCrypto, revocation: 'if-present' } as const;
  return establishEvidence(evidence, context, development);
}

function developmentRoots(
  { kind }: AnyEvidence,
  expected: readonly ExpectedValues[],
  added: readonly string[],
): readonly string[] {
  const fitting = expected.map(({ values }) => values).filter(({ tee }) => tee === kind);
  return [...added, ...fitting.flatMap((values) => hardwareOf(values).developmentRoots ?? [])];
}

/** Without reference values a debug guest is refused: its host can read all of its memory. */
function concludeGenuine(genuine: Genuine, claims: Claims, request: JudgeRequest): Appraisal {
  const debugCode = claims.tee === 'snp' ? 'SNP_POLICY_DEBUG' : 'TDX_DEBUG';
  const debugCheck: Check = {
    code: debugCode,
    passed: !claims.debug || request.allowDebug === true,
    expected: request.allowDebug === true ? 'debugging or not' : 'no debugging',
    found: claims.debug ? 'debugging allowed' : 'no debugging',
  };
  const own = [debugCheck, ...freshnessChecks(claims, request)];
  const failed = own.find(({ passed }) => !passed);
  const checks = [...genuine.checks, ...own];
  return { ...genuine, checks, accepted: failed === undefined, code: failed?.code, entries: [] };
}

/** Compares the report data or nonce in the evidence with the expected value. */
function freshnessChecks(claims: Claims, request: JudgeRequest): readonly Check[] {
  const { evidence, reportData } = request;
  if (claims.azure === undefined) {
    if (reportData === undefined) return [];
    const passed = bytesEqual(reportData, fromHex(claims.reportData));
    const [code = 'SNP_REPORT_DATA'] = freshnessCodes(evidence);
    return [{ code, passed, expected: toHex(reportData), found: claims.reportData }];
  }
  const expected = expectationOf(request);
  if (expected === undefined) return [];
  const { nonce, userData = 'none' } = claims.azure;
  const compare = (code: AttestationErrorCode, wanted: Uint8Array, found: string): Check => {
    return { code, passed: toHex(wanted) === found, expected: toHex(wanted), found };
  };
  return [
    compare('AZURE_NONCE', expected.nonce, nonce),
    ...(expected.userData === undefined
      ? []
      : [compare('AZURE_USER_DATA', expected.userData, userData)]),
  ];
}

function expectationOf({ reportData, quoteNonce }: JudgeRequest): AzureExpectation | undefined {
  if (quoteNonce !== undefined) return { nonce: quoteNonce };
  return reportData === undefined ? undefined : azureExpectationOf(reportData, nodeCrypto);
}

function concludeExpected(
  genuine: Genuine,
  claims: Claims,
  expected: readonly ExpectedValues[],
  request: JudgeRequest,
): Appraisal {
  const result = appraised(claims, expected, request);
  // Comparing what the evidence carries with itself would show nothing.
  const isCompared = request.reportData !== undefined || request.quoteNonce !== undefined;
  const left = isCompared ? [] : freshnessCodes(request.evidence);
  const own = (checks: readonly Check[]): readonly Check[] =>
    checks.slice(sharedLength(checks, genuine.checks)).filter(({ code }) => !left.includes(code));
  const nameOf = (index: number): string => expected[index]?.name ?? '';
  if (result.kind === 'refused') {
    const entries = result.refusals.map(({ entryIndex, checks }) => ({
      name: nameOf(entryIndex),
      accepted: false,
      checks: own(checks),
    }));
    return { ...genuine, accepted: false, code: result.code, entries };
  }
  const { entryIndex, checks, findings } = result;
  const entry = { name: nameOf(entryIndex), accepted: true, checks: own(checks) };
  return { ...genuine, findings, accepted: true, code: undefined, entries: [entry] };
}

function appraised(
  claims: Claims,
  expected: readonly ExpectedValues[],
  request: JudgeRequest,
): AppraisalResult {
  const { evidence, now, reportData, addedRoots } = request;
  const common = { now, crypto: nodeCrypto, revocation: 'if-present' } as const;
  const entries = expected.map(({ values }) => withRoots(values, addedRoots));
  return appraise(evidence, entries, {
    ...common,
    expectedReportData: reportData ?? fromHex(claims.reportData),
    azureExpectation: expectationOf(request) ?? { nonce: fromHex(claims.azure?.nonce ?? '') },
    developmentRoots: 'as-listed',
  });
}

/** An added root applies to every entry, because the user supplied it for this appraisal. */
function withRoots(values: AnyReferenceValues, added: readonly string[]): AnyReferenceValues {
  const roots = [...(hardwareOf(values).developmentRoots ?? []), ...added];
  if (values.tee === 'az-snp') {
    return { ...values, hardware: { ...values.hardware, developmentRoots: roots } };
  }
  if (values.tee === 'az-tdx') {
    return { ...values, hardware: { ...values.hardware, developmentRoots: roots } };
  }
  return { ...values, developmentRoots: roots };
}

/** Adds the event log check: a log from a different boot causes rejection. */
function withEventLog(judgement: Appraisal, claims: Claims, log: EventLog | undefined): Appraisal {
  if (log === undefined) return judgement;
  const replayed = checkEventLog(log, claims, nodeCrypto);
  const failed = replayed.find(({ passed }) => !passed);
  const checks = [...judgement.checks, ...replayed];
  if (failed === undefined || !judgement.accepted) return { ...judgement, checks };
  return { ...judgement, checks, accepted: false, code: failed.code };
}

/** An entry of another TEE has none of the checks that show the evidence genuine. */
function sharedLength(checks: readonly Check[], genuine: readonly Check[]): number {
  const shares = genuine.every(({ code }, index) => checks[index]?.code === code);
  return shares ? genuine.length : 0;
}

function freshnessCodes({ kind }: AnyEvidence): readonly AttestationErrorCode[] {
  if (kind === 'snp') return ['SNP_REPORT_DATA'];
  if (kind === 'tdx') return ['TDX_REPORT_DATA'];
  return ['AZURE_NONCE', 'AZURE_USER_DATA'];
}
