/** Encodes SEV-SNP reports for simulated hardware and tests. `report.ts` parses them. */
import { SNP_COMPONENT_BYTES, SNP_OFFSETS as AT, SNP_REPORT_BYTES } from './layout.ts';
import type { SnpReport } from './report.ts';

/**
 * Writes a report: the exact inverse of `parseSnpReport`, signature included. Nothing is checked,
 * so that tests and the simulated hardware can also write reports that a verifier must refuse.
 */
export function serializeSnpReport(report: SnpReport): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(SNP_REPORT_BYTES);
  const view = new DataView(bytes.buffer);
  view.setUint32(AT.version, report.version, true);
  view.setUint32(AT.guestSvn, report.guestSvn, true);
  view.setBigUint64(AT.policy, report.policy, true);
  bytes.set(report.familyId, AT.familyId);
  bytes.set(report.imageId, AT.imageId);
  view.setUint32(AT.vmpl, report.vmpl, true);
  view.setUint32(AT.signatureAlgorithm, report.signatureAlgorithm, true);
  bytes.set(report.currentTcb, AT.currentTcb);
  view.setBigUint64(AT.platformInfo, report.platformInfo, true);
  const flags = (report.authorKeyEnabled ? 1 : 0) | (report.chipKeyMasked ? 2 : 0);
  view.setUint32(AT.keyInfo, flags | (report.signingKey << 2), true);
  bytes.set(report.reportData, AT.reportData);
  bytes.set(report.measurement, AT.measurement);
  bytes.set(report.hostData, AT.hostData);
  bytes.set(report.idKeyDigest, AT.idKeyDigest);
  bytes.set(report.authorKeyDigest, AT.authorKeyDigest);
  bytes.set(report.reportId, AT.reportId);
  bytes.set(report.reportIdMigrationAgent, AT.reportIdMigrationAgent);
  bytes.set(report.reportedTcb, AT.reportedTcb);
  const cpuid = report.cpuid;
  if (cpuid !== undefined) bytes.set([cpuid.family, cpuid.model, cpuid.stepping], AT.cpuid);
  bytes.set(report.chipId, AT.chipId);
  bytes.set(report.committedTcb, AT.committedTcb);
  const { currentFirmware: current, committedFirmware: committed } = report;
  bytes.set([current.build, current.minor, current.major], AT.currentFirmware);
  bytes.set([committed.build, committed.minor, committed.major], AT.committedFirmware);
  bytes.set(report.launchTcb, AT.launchTcb);
  view.setBigUint64(AT.launchMitigations, report.launchMitigations, true);
  view.setBigUint64(AT.currentMitigations, report.currentMitigations, true);
  bytes.set(report.signature.slice(0, SNP_COMPONENT_BYTES).reverse(), AT.signatureR);
  bytes.set(report.signature.slice(SNP_COMPONENT_BYTES).reverse(), AT.signatureS);
  return bytes;
}
