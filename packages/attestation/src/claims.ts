/**
 * Claims of verified evidence in a TEE-independent form, and the record of its verification.
 *
 * Claims are created only after the vendor's signature is verified. They state what the hardware
 * reported; whether a manifest accepts them is decided against reference values.
 */
import type { ErrorFields, UnixMillis } from '@witan/core';
import type { AzureClaims } from './azure-claims.ts';
import type { AttestationErrorCode } from './errors.ts';

/** One register of the measured guest, lower-case hex. */
export interface Measurement {
  /** `launchDigest` for SEV-SNP; `mrTd`, `rtmr0` … `rtmr3` for TDX; `pcr0`… behind a vTPM. */
  readonly name: string;
  readonly value: string;
}

/**
 * The vendor's rating of the platform's TCB. AMD publishes none, so SEV-SNP evidence is `NotRated`
 * and the minimum of the reference values decides alone. The others are Intel's names.
 */
export type TcbStatus =
  | 'NotRated'
  | 'UpToDate'
  | 'SWHardeningNeeded'
  | 'ConfigurationNeeded'
  | 'ConfigurationAndSWHardeningNeeded'
  | 'OutOfDate'
  | 'OutOfDateConfigurationNeeded'
  | 'TDRelaunchAdvised'
  | 'TDRelaunchAdvisedConfigurationNeeded'
  | 'Revoked';

/** The part of the claims that every TEE has. All byte strings are lower-case hex. */
export interface CommonClaims {
  readonly measurements: readonly Measurement[];
  /** HOST_DATA (32 bytes) or MRCONFIGID (48 bytes). */
  readonly configDigest: string;
  /** The 64 bytes that the guest chose; below a paravisor, the digest of its document. */
  readonly reportData: string;
  /** Whether the host may read and change the guest's memory. */
  readonly debug: boolean;
  /** The TCB version of the signing key, by component. */
  readonly tcb: Readonly<Record<string, number>>;
  readonly tcbStatus: TcbStatus;
  /** Vendor advisories that apply at this TCB, sorted. */
  readonly advisories: readonly string[];
  /** Chip id or platform instance id; undefined when the host masks it. */
  readonly hardwareId: string | undefined;
  /** True if the chain ends in a development root, so no real hardware is involved (I11). */
  readonly simulated: boolean;
  /** SHA-256 of the root certificate in which the chain ends. */
  readonly rootFingerprint: string;
  /** Claims of Azure's paravisor and vTPM; undefined for other evidence. */
  readonly azure?: AzureClaims;
}

/** The register that stands for the guest in logs and records; on Azure, that of the image. */
export function mainMeasurement({ measurements }: CommonClaims): string {
  return (measurements.find(({ name }) => name === 'pcr4') ?? measurements[0])?.value ?? '';
}

/** One check that was made, passed or not. */
export interface Check {
  /** The code that this check gives when it fails; it also names the check. */
  readonly code: AttestationErrorCode;
  readonly passed: boolean;
  readonly expected?: string;
  readonly found?: string;
}

/** Kinds of findings. */
export type FindingKind =
  | 'revocation-unknown'
  | 'reported-tcb-below-current'
  | 'provisional-firmware'
  | 'debug-permitted'
  | 'migration-permitted'
  | 'vmpl-not-zero'
  | 'chip-id-masked'
  | 'tcb-not-up-to-date'
  | 'register-unchecked'
  | 'unsigned-bytes'
  | 'paravisor'
  | 'simulated';

/** A warning that does not prevent acceptance. */
export interface Finding {
  readonly kind: FindingKind;
  readonly detail: string;
}

/** Evidence that is genuine and meets the reference values. */
export interface AcceptedVerdict<OfTee extends CommonClaims> {
  readonly ok: true;
  readonly claims: OfTee;
  readonly checks: readonly Check[];
  readonly findings: readonly Finding[];
  /** The earliest expiry of any certificate or CRL that was used. */
  readonly validUntil: UnixMillis;
}

/** Evidence that is refused. */
export interface RefusedVerdict<OfTee extends CommonClaims> {
  readonly ok: false;
  /** The first check that failed. */
  readonly code: AttestationErrorCode;
  /** Expected and found values of that check; never a secret. */
  readonly detail: ErrorFields;
  /** The checks that had passed before it. */
  readonly established: readonly AttestationErrorCode[];
  /** Every check that ran. Only policy checks continue after a failure. */
  readonly checks: readonly Check[];
  /** Present when the evidence is genuine and only the reference values refuse it. */
  readonly claims?: OfTee;
}

/** The outcome for one set of reference values. */
export type Verdict<OfTee extends CommonClaims> = AcceptedVerdict<OfTee> | RefusedVerdict<OfTee>;
