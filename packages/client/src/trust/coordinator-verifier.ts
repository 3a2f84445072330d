/** Appraises a Coordinator's evidence for the channel, and again against the active manifest. */
import {
  appraise,
  AttestationError,
  decodeEvidence,
  describeRefusal,
  VERIFIABLE_TYPES,
  type AppraisalResult,
  type Claims,
  type Evidence,
  type ReferenceValues,
  type SnpChainCache,
} from '@witan/attestation';
import type { EndorsementSource } from '@witan/evidence';
import { describeError, type Clock, type Crypto } from '@witan/core';
import type {
  AttestedPeer,
  ChannelVerifier,
  Verification,
  VerificationRequest,
} from '@witan/transport';
import { ClientError } from '../errors.ts';

/** Appraisal inputs other than evidence and reference values. */
export interface AppraisalSettings {
  readonly clock: Clock;
  readonly crypto: Crypto;
  readonly developmentRoots: 'as-listed' | 'refused';
  readonly endorsements: EndorsementSource | undefined;
  /** Caches certificate chains, so that each is verified only once. */
  readonly snpChainCache: SnpChainCache;
}

/** Undefined while a peer is not verified, which only `ApprovedBuilds` allows. */
export type CoordinatorClaims = VerifiedClaims | undefined;

/** The claims in a Coordinator's evidence, and the entry that they match. */
interface VerifiedClaims {
  readonly claims: Claims;
  /** Position in the list of reference values. */
  readonly entryIndex: number;
}

/** The channel's verifier for these reference values. */
export function coordinatorVerifier(
  coordinators: readonly ReferenceValues[],
  settings: AppraisalSettings,
): ChannelVerifier<CoordinatorClaims> {
  return {
    evidenceTypes: VERIFIABLE_TYPES,
    verify: (request) => verdictOn(request, coordinators, settings),
  };
}

async function verdictOn(
  request: VerificationRequest,
  coordinators: readonly ReferenceValues[],
  settings: AppraisalSettings,
): Promise<Verification<CoordinatorClaims>> {
  try {
    const evidence = await complete(request.evidence, settings);
    const result = judge(evidence, coordinators, request.expectedReportData, settings);
    if (result.kind === 'refused') {
      return { ok: false, code: result.code, detail: describeRefusal(result, settings.crypto) };
    }
    const { claims, entryIndex, validUntil } = result;
    return { ok: true, claims: { claims, entryIndex }, validUntilMs: validUntil };
  } catch (error) {
    if (!(error instanceof AttestationError)) throw error;
    return { ok: false, code: error.code, detail: describeError(error) };
  }
}

/**
 * Appraises a connected peer against the reference values of the manifest that it serves.
 *
 * @throws ClientError CLIENT_COORDINATOR_UNLISTED
 */
export async function checkListed(
  peer: AttestedPeer<CoordinatorClaims>,
  coordinators: readonly ReferenceValues[],
  settings: AppraisalSettings,
): Promise<void> {
  const { evidence, expectedReportData } = peer;
  if (evidence === undefined || expectedReportData === undefined) {
    throw new ClientError('CLIENT_COORDINATOR_UNLISTED', { found: 'no evidence' });
  }
  const known = await complete(evidence, settings);
  const result = judge(known, coordinators, expectedReportData, settings);
  if (result.kind === 'accepted') return;
  const fields = { check: result.code, detail: describeRefusal(result, settings.crypto) };
  throw new ClientError('CLIENT_COORDINATOR_UNLISTED', fields);
}

/**
 * Adds the endorsements that the evidence lacks.
 *
 * @throws AttestationError
 */
async function complete(bytes: Uint8Array, settings: AppraisalSettings): Promise<Evidence> {
  const received = decodeEvidence(bytes);
  return (await settings.endorsements?.complete(received)) ?? received;
}

function judge(
  evidence: Evidence,
  coordinators: readonly ReferenceValues[],
  expectedReportData: Uint8Array,
  { clock, crypto, developmentRoots, snpChainCache }: AppraisalSettings,
): AppraisalResult {
  return appraise(evidence, coordinators, {
    now: clock.now(),
    crypto,
    expectedReportData,
    // A host must gain nothing by withholding a CRL.
    revocation: 'required',
    developmentRoots,
    snpChainCache,
  });
}
