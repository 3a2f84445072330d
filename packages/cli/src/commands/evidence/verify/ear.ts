/**
 * An attestation result for others: EAR claims (draft-ietf-rats-ear, "EAT Attestation Results") in
 * an EAT (RFC 9711), with trustworthiness claims of AR4SI (draft-ietf-rats-ar4si, section 2.3). The
 * whole of Witan's own claims, checks and findings stands beside them under names of its own.
 */
import type { Claims } from '@witan/attestation';
import { fromHex } from '@witan/core';
import type { Json } from '../../../output/printer.ts';
import { verificationToJson } from './verdict-json.ts';
import { VERSION } from '../../../version.ts';
import type { Verification } from '../../../evidence/verification.ts';

/**
 * Token formats by user-facing name, with their profiles. A newer EAR draft gets a new entry,
 * because consumers depend on a specific format.
 */
export const EAR_PROFILES = {
  'veraison-2023': 'tag:github.com,2023:veraison/ear',
  'ietf-05': 'tag:ietf.org,2026:rats/ear#05',
} as const;

/** A form of the token. */
export type EarForm = keyof typeof EAR_PROFILES;

/** Values of trustworthiness claims that are used here (AR4SI section 2.3.4). */
const TRUST = {
  affirming: 2,
  approvedBoot: 3,
  warning: 32,
  unrecognisedExecutables: 33,
  memoryVisible: 96,
  unrecognisedHardware: 97,
} as const;

/** Lower bounds of the tiers (AR4SI section 2.3.2), the worst first. */
const TIERS = [
  [96, 'contraindicated'],
  [32, 'warning'],
  [2, 'affirming'],
] as const;

/** The EAR trustworthiness vector: a trust level for each aspect of the attester. */
export type TrustVector = Readonly<Record<string, number>>;

/**
 * The claims of the token, without those about the token itself (`iss`, `iat`, `exp`).
 *
 * @param policy what the evidence was appraised against; undefined when nothing was
 */
export function earClaims(
  verification: Verification,
  policy: string | undefined,
  form: EarForm,
): Readonly<Record<string, Json>> {
  const { judgement, file, isFresh } = verification;
  const { claims } = judgement;
  const vector = claims === undefined ? {} : trustVector(claims, verification.compared);
  const nonce = nonceOf(claims);
  const status = earStatus(vector);
  const verifier = { developer: 'witan', build: `witan ${VERSION}` };
  const dbgstat = claims?.debug === false ? 'disabled-since-boot' : 'enabled';
  const common = {
    eat_profile: EAR_PROFILES[form],
    // Only a verifier-chosen value is a nonce; any other proves nothing about freshness.
    ...(isFresh && nonce !== undefined ? { eat_nonce: nonce } : {}),
  };
  if (form === 'ietf-05') {
    const appraisal = {
      ear_status: status,
      ear_trustworthiness_vector: vector,
      ...(policy === undefined ? {} : { ear_appraisal_policy_ids: [policy] }),
      ear_attester_claims: { dbgstat },
      ear_verifier_claims: ownClaims(verification),
    };
    const submods = { [file.evidence.kind]: appraisal };
    return { ...common, ear_verifier_id: verifier, ear_status: status, submods };
  }
  const appraisal = {
    'ear.status': status,
    'ear.trustworthiness-vector': vector,
    ...(policy === undefined ? {} : { 'ear.appraisal-policy-id': policy }),
    dbgstat,
    ...ownClaims(verification),
  };
  return {
    ...common,
    'ear.verifier-id': verifier,
    submods: { [file.evidence.kind]: appraisal },
  };
}

/** Witan-specific claims that EAR does not define. */
function ownClaims(verification: Verification): Readonly<Record<string, Json>> {
  const json = verificationToJson(verification);
  return {
    'witan.appraisal': json['appraisal'] ?? null,
    'witan.simulated': json['simulated'] ?? null,
    'witan.judged-at': json['judgedAt'] ?? null,
    'witan.claims': json['claims'] ?? null,
    'witan.checks': json['checks'] ?? null,
    'witan.entries': json['entries'] ?? null,
    'witan.findings': json['findings'] ?? null,
    'witan.added-roots': json['addedRoots'] ?? null,
  };
}

/**
 * Maps accepted claims to AR4SI values. A value that was not compared is not affirmed, and
 * simulated hardware is graded as unknown hardware (I11).
 */
export function trustVector(claims: Claims, compared: boolean): TrustVector {
  const isCurrent =
    claims.tcbStatus === 'UpToDate' || (claims.tcbStatus === 'NotRated' && compared);
  const hardware = claims.simulated
    ? TRUST.unrecognisedHardware
    : isCurrent
      ? TRUST.affirming
      : TRUST.warning;
  return {
    'instance-identity': claims.simulated ? TRUST.unrecognisedHardware : TRUST.affirming,
    configuration: compared ? TRUST.affirming : TRUST.warning,
    executables: compared ? TRUST.approvedBoot : TRUST.unrecognisedExecutables,
    hardware,
    'runtime-opaque': claims.debug ? TRUST.memoryVisible : TRUST.affirming,
  };
}

/** The worst tier of a vector. */
export function earStatus(
  vector: TrustVector,
): 'none' | 'affirming' | 'warning' | 'contraindicated' {
  const worst = Math.max(0, ...Object.values(vector));
  return TIERS.find(([from]) => worst >= from)?.[1] ?? 'none';
}

/** Report data, or the nonce of the vTPM's quote; RFC 9711 has 8 to 64 bytes, base64url. */
function nonceOf(claims: Claims | undefined): string | undefined {
  const hex = claims?.azure?.nonce ?? claims?.reportData;
  if (hex === undefined || hex.length < 16 || hex.length > 128) return undefined;
  return Buffer.from(fromHex(hex)).toString('base64url');
}
