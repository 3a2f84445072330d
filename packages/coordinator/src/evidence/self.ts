/**
 * Verifies this replica's own evidence and derives the bootstrap rule for peers: before the first
 * manifest, a peer must have exactly the same build and configuration.
 */
import {
  appraise,
  configDigestFor,
  describeRefusal,
  establishEvidence,
  mainMeasurement,
  measuredConfigDigest,
  readConfigDigestUnverified,
  wantedConfigDigest,
  type AppraisalContext,
  type AppraisalResult,
  type Claims,
  type Evidence,
  type PresentedEvidence,
  type ReferenceValues,
} from '@witan/attestation';
import { developmentRootsOf, requireLocalConfigId, type EvidenceProvider } from '@witan/evidence';
import { bytesEqual, toHex, type Clock, type Crypto, type Sha256Hex } from '@witan/core';
import { standaloneReportData } from '@witan/transport';
import type { EventLog } from '@witan/telemetry';
import { CoordinatorError } from '../errors.ts';
import { sameBuildValues, similarValues } from './similar.ts';

/** Constant, because the host sees the report data of a TDX quote. */
const REPORT_DATA = standaloneReportData('witan/v1/coordinator-self', new Uint8Array(32));

/** Kinds of evidence that a Coordinator may run on. */
export type CoordinatorTee = Evidence['kind'];

/** This replica's evidence as verified at startup. */
export interface SelfEvidence {
  readonly claims: Claims;
  /** Reference values that match this replica and its twins. */
  readonly selfSimilar: readonly ReferenceValues[];
  /**
   * Whether the hardware itself confirmed the configuration. False only with `allowOldTdxKernel`:
   * then a host could have handed out the quote of another guest.
   */
  readonly configurationConfirmed: boolean;
  readonly presented: PresentedEvidence;
}

export interface SelfEvidenceOptions {
  readonly provider: EvidenceProvider<CoordinatorTee>;
  /** The measured configuration: its exact bytes, and the simulated hardware that it accepts. */
  readonly initdata: {
    readonly bytes: Uint8Array;
    readonly developmentRoots: readonly Sha256Hex[];
  };
  readonly profile: 'production' | 'development';
  readonly crypto: Crypto;
  readonly clock: Clock;
  /** Start on TDX although the kernel does not show MRCONFIGID. Default false. */
  readonly allowOldTdxKernel?: boolean | undefined;
}

/**
 * Collects and verifies own evidence, and checks that it measures the configuration in use.
 *
 * @throws AttesterError where there is no TEE; CoordinatorError COORDINATOR_EVIDENCE_UNUSABLE,
 *   COORDINATOR_INITDATA_NOT_MEASURED
 */
export async function collectSelfEvidence(options: SelfEvidenceOptions): Promise<SelfEvidence> {
  const { evidence, isConfirmed } = await checkMeasured(options.initdata.bytes, options);
  return {
    ...verifySelf(options, evidence, REPORT_DATA),
    configurationConfirmed: isConfirmed,
    presented: { evidence, reportData: REPORT_DATA },
  };
}

/**
 * Compares a file with what the hardware measured at launch. Its digest goes nowhere: the file can
 * be a secret that the host wants to guess.
 *
 * @throws AttesterError; CoordinatorError COORDINATOR_INITDATA_NOT_MEASURED
 */
export async function checkMeasured(
  bytes: Uint8Array,
  options: Pick<SelfEvidenceOptions, 'provider' | 'crypto' | 'allowOldTdxKernel'>,
): Promise<{ readonly evidence: Evidence; readonly isConfirmed: boolean }> {
  const { provider, crypto, allowOldTdxKernel = false } = options;
  const evidence: Evidence = await provider.collect(REPORT_DATA);
  const ofFile = configDigestFor(evidence.kind, crypto.hash('sha256', bytes));
  const local = await requireLocalConfigId(provider, evidence.kind, allowOldTdxKernel);
  if (local !== undefined) requireMeasured(local, ofFile);
  // Last: the host makes the quote, and could use it to test a guess at the file.
  requireMeasured(
    readConfigDigestUnverified(evidence),
    measuredConfigDigest(evidence.kind, ofFile, crypto),
  );
  return { evidence, isConfirmed: evidence.kind !== 'tdx' || local !== undefined };
}

/** @param measured the digest that the hardware measured at launch */
function requireMeasured(measured: Uint8Array, ofFile: Uint8Array): void {
  if (bytesEqual(measured, ofFile)) return;
  const fields = { expected: toHex(measured), found: 'a file with another digest' };
  throw new CoordinatorError('COORDINATOR_INITDATA_NOT_MEASURED', { fields });
}

/**
 * Extracts the claims of this replica's evidence, and appraises it by the rule derived from them.
 */
function verifySelf(
  options: SelfEvidenceOptions,
  evidence: Evidence,
  reportData: Uint8Array,
): Pick<SelfEvidence, 'claims' | 'selfSimilar'> {
  const { initdata, profile, crypto, clock } = options;
  const developmentRoots = profile === 'development' ? initdata.developmentRoots : [];
  const context: AppraisalContext = {
    now: clock.now(),
    crypto,
    expectedReportData: reportData,
    revocation: 'required',
    developmentRoots: profile === 'development' ? 'as-listed' : 'refused',
  };
  const established = establishEvidence(evidence, context, developmentRoots);
  if (established.kind !== 'genuine') {
    const { code, detail, checks } = established.verdict;
    const refusals = [{ entryIndex: 0, code, detail, checks }];
    throw unusable(code, describeRefusal({ kind: 'refused', code, refusals }));
  }
  const initData = toHex(crypto.hash('sha256', initdata.bytes));
  const selfSimilar = similarValues(established.genuine.claims, developmentRoots, initData);
  const result = appraise(evidence, [selfSimilar], context);
  if (result.kind === 'refused') throw unusable(result.code, describeRefusal(result));
  return { claims: result.claims, selfSimilar: [selfSimilar] };
}

/** Whether a peer runs this replica's build and configuration, on whatever firmware. */
export function appraiseSameBuild(
  { claims, selfSimilar }: SelfEvidence,
  evidence: Evidence,
  context: AppraisalContext,
): AppraisalResult {
  const roots = developmentRootsOf(selfSimilar);
  const [initData] = selfSimilar.map(wantedConfigDigest);
  const peer = establishEvidence(evidence, context, roots);
  const values =
    peer.kind === 'genuine' && sameBuildValues(claims, peer.genuine.claims, roots, initData);
  return appraise(evidence, values ? [values] : [], context);
}

function unusable(code: string, detail: string): CoordinatorError {
  return new CoordinatorError('COORDINATOR_EVIDENCE_UNUSABLE', {
    fields: { code, detail },
  });
}

/** Logs the attested claims at startup. */
export function logSelf(
  log: Pick<EventLog, 'info' | 'warn'>,
  { claims, configurationConfirmed }: SelfEvidence,
): void {
  const { tee, tcbStatus, simulated } = claims;
  const measurement = mainMeasurement(claims);
  log.info('own evidence verified', { tee, tcbStatus, measurement, simulated });
  if (configurationConfirmed) return;
  log.warn('configuration not confirmed by the hardware', { expected: 'Linux 6.16 or newer' });
}
