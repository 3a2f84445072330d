/** SEV-SNP evidence as the guest components write it. */
import { SNP_OFFSETS as AT } from '@witan/attestation';

/** A report field by field, as the crate `sev` writes it. */
export function snpJson(report: Uint8Array, chain: readonly object[] | null = null): string {
  const view = new DataView(report.buffer, report.byteOffset, report.byteLength);
  const bytes = (at: number, length: number): number[] => [...report.subarray(at, at + length)];
  const number64 = (at: number): number => Number(view.getBigUint64(at, true));
  const isTurin = report[AT.cpuid] === 0x1a;
  const tcb = (at: number): object => ({
    fmc: isTurin ? report[at] : null,
    bootloader: report[at + (isTurin ? 1 : 0)],
    tee: report[at + (isTurin ? 2 : 1)],
    snp: report[at + (isTurin ? 3 : 6)],
    microcode: report[at + 7],
  });
  const firmware = (at: number): object => ({
    major: report[at + 2],
    minor: report[at + 1],
    build: report[at],
  });
  return JSON.stringify({
    attestation_report: {
      version: view.getUint32(AT.version, true),
      guest_svn: view.getUint32(AT.guestSvn, true),
      policy: number64(AT.policy),
      family_id: bytes(AT.familyId, 16),
      image_id: bytes(AT.imageId, 16),
      vmpl: view.getUint32(AT.vmpl, true),
      sig_algo: view.getUint32(AT.signatureAlgorithm, true),
      current_tcb: tcb(AT.currentTcb),
      plat_info: number64(AT.platformInfo),
      key_info: view.getUint32(AT.keyInfo, true),
      report_data: bytes(AT.reportData, 64),
      measurement: bytes(AT.measurement, 48),
      host_data: bytes(AT.hostData, 32),
      id_key_digest: bytes(AT.idKeyDigest, 48),
      author_key_digest: bytes(AT.authorKeyDigest, 48),
      report_id: bytes(AT.reportId, 32),
      report_id_ma: bytes(AT.reportIdMigrationAgent, 32),
      reported_tcb: tcb(AT.reportedTcb),
      cpuid_fam_id: report[AT.cpuid],
      cpuid_mod_id: report[AT.cpuid + 1],
      cpuid_step: report[AT.cpuid + 2],
      chip_id: bytes(AT.chipId, 64),
      committed_tcb: tcb(AT.committedTcb),
      current: firmware(AT.currentFirmware),
      committed: firmware(AT.committedFirmware),
      launch_tcb: tcb(AT.launchTcb),
      launch_mit_vector: number64(AT.launchMitigations),
      current_mit_vector: number64(AT.currentMitigations),
      signature: { r: bytes(AT.signatureR, 72), s: bytes(AT.signatureR + 72, 72) },
    },
    cert_chain: chain,
  });
}
