/**
 * Rebuilds a binary SEV-SNP report from the field-by-field JSON of the Confidential Containers
 * attester. If any information was lost, the signature will not verify.
 */
import {
  CERTIFICATE_BYTES_MAX,
  SNP_OFFSETS as AT,
  SNP_REPORT_BYTES,
  type SnpEndorsements,
  type SnpEvidence,
} from '@witan/attestation';
import { isObject } from '@witan/core';

/** An object of parsed JSON. */
type JsonObject = Readonly<Record<string, unknown>>;

/**
 * Reads a byte string from parsed JSON. The attester writes arrays of numbers (`bytesInList`);
 * other tools use other encodings.
 *
 * @returns undefined if the value is not a byte string or is longer than `bytesMax`
 */
export type JsonByteReader = (value: unknown, bytesMax: number) => Uint8Array | undefined;

/** The member of the JSON that is missing or malformed. */
export interface MissingMember {
  readonly missing: string;
}

const TCB_BYTES = 8;
const SIGNATURE_PART_BYTES = 72;
const TURIN_FAMILY = 0x1a;
const CHAIN_MAX = 8;

/** Numbers by their size in bytes. */
const NUMBERS = [
  ['version', AT.version, 4],
  ['guest_svn', AT.guestSvn, 4],
  ['policy', AT.policy, 8],
  ['vmpl', AT.vmpl, 4],
  ['sig_algo', AT.signatureAlgorithm, 4],
  ['plat_info', AT.platformInfo, 8],
  ['key_info', AT.keyInfo, 4],
] as const;
const OPTIONAL_NUMBERS = [
  ['cpuid_fam_id', AT.cpuid, 1],
  ['cpuid_mod_id', AT.cpuid + 1, 1],
  ['cpuid_step', AT.cpuid + 2, 1],
  ['launch_mit_vector', AT.launchMitigations, 8],
  ['current_mit_vector', AT.currentMitigations, 8],
] as const;
const BYTES = [
  ['family_id', AT.familyId, 16],
  ['image_id', AT.imageId, 16],
  ['report_data', AT.reportData, 64],
  ['measurement', AT.measurement, 48],
  ['host_data', AT.hostData, 32],
  ['id_key_digest', AT.idKeyDigest, 48],
  ['author_key_digest', AT.authorKeyDigest, 48],
  ['report_id', AT.reportId, 32],
  ['report_id_ma', AT.reportIdMigrationAgent, 32],
  ['chip_id', AT.chipId, 64],
] as const;
const TCBS = [
  ['current_tcb', AT.currentTcb],
  ['reported_tcb', AT.reportedTcb],
  ['committed_tcb', AT.committedTcb],
  ['launch_tcb', AT.launchTcb],
] as const;
const FIRMWARES = [
  ['current', AT.currentFirmware],
  ['committed', AT.committedFirmware],
] as const;

/** Reads the attester's own byte encoding: an array of numbers from 0 to 255. */
export function bytesInList(value: unknown, bytesMax: number): Uint8Array | undefined {
  if (!Array.isArray(value) || value.length > bytesMax) return undefined;
  return value.every(isByte) ? Uint8Array.from(value) : undefined;
}

/**
 * @param json with `attestation_report` and, if the host gave certificates, `cert_chain`
 * @param bytesOf how byte strings are written in it
 */
export function snpEvidenceOfJson(
  json: JsonObject,
  bytesOf: JsonByteReader,
): SnpEvidence | MissingMember {
  const fields = json['attestation_report'];
  if (!isObject(fields)) return { missing: 'attestation_report' };
  const report = reportOfJson(fields, bytesOf);
  if ('missing' in report) return { missing: `attestation_report.${report.missing}` };
  return { kind: 'snp', report, endorsements: endorsementsOf(json['cert_chain'], bytesOf) };
}

/** Endorsements are only hints, so a certificate in an unexpected format is ignored. */
function endorsementsOf(chain: unknown, bytesOf: JsonByteReader): SnpEndorsements {
  const entries = (Array.isArray(chain) ? chain.slice(0, CHAIN_MAX) : []).filter(isObject);
  const derOf = (...types: readonly string[]): Uint8Array | undefined => {
    const entry = entries.find(({ ['cert_type']: type }) => types.some((known) => known === type));
    return bytesOf(entry?.['data'], CERTIFICATE_BYTES_MAX);
  };
  const [vek, intermediate, root] = [derOf('VCEK', 'VLEK'), derOf('ASK'), derOf('ARK')];
  const crl = derOf('CRL');
  return {
    ...(crl === undefined ? {} : { crl }),
    ...(vek === undefined ? {} : { vek }),
    ...(intermediate === undefined ? {} : { intermediate }),
    ...(root === undefined ? {} : { root }),
  };
}

/** @returns the 1184 bytes, or the name of the member that is missing or malformed */
function reportOfJson(json: JsonObject, bytesOf: JsonByteReader): Uint8Array | MissingMember {
  const report = new Uint8Array(SNP_REPORT_BYTES);
  for (const [name, at, size] of NUMBERS) {
    if (!putNumber(report, at, size, json[name])) return { missing: name };
  }
  for (const [name, at, size] of OPTIONAL_NUMBERS) {
    const value = json[name];
    if (value === undefined || value === null) continue;
    if (!putNumber(report, at, size, value)) return { missing: name };
  }
  for (const [name, at, size] of BYTES) {
    const bytes = bytesOf(json[name], size);
    if (bytes?.byteLength !== size) return { missing: name };
    report.set(bytes, at);
  }
  const isTurin = json['cpuid_fam_id'] === TURIN_FAMILY;
  for (const [name, at] of TCBS) {
    const parts = isTurin
      ? ['fmc', 'bootloader', 'tee', 'snp', '', '', '', 'microcode']
      : ['bootloader', 'tee', '', '', '', '', 'snp', 'microcode'];
    if (!putParts(report, at, parts, json[name])) return { missing: name };
  }
  for (const [name, at] of FIRMWARES) {
    if (!putParts(report, at, ['build', 'minor', 'major'], json[name])) return { missing: name };
  }
  const signature = json['signature'];
  for (const [index, name] of ['r', 's'].entries()) {
    const part = isObject(signature) ? signature[name] : undefined;
    const bytes = bytesOf(part, SIGNATURE_PART_BYTES);
    if (bytes?.byteLength !== SIGNATURE_PART_BYTES) return { missing: `signature.${name}` };
    report.set(bytes, AT.signatureR + index * SIGNATURE_PART_BYTES);
  }
  return report;
}

/** Little-endian. JSON numbers above 2^53 are not exact, so they are refused. */
function putNumber(report: Uint8Array, at: number, size: number, value: unknown): boolean {
  if (!Number.isSafeInteger(value) || (value as number) < 0) return false;
  let rest = BigInt(value as number);
  for (let index = 0; index < size; index += 1) {
    report[at + index] = Number(rest & 0xffn);
    rest >>= 8n;
  }
  return rest === 0n;
}

function putParts(
  report: Uint8Array,
  at: number,
  parts: readonly string[],
  value: unknown,
): boolean {
  if (!isObject(value) || parts.length > TCB_BYTES) return false;
  return parts.every((name, index) => name === '' || putNumber(report, at + index, 1, value[name]));
}

function isByte(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 0 && (value as number) <= 255;
}
