/**
 * Appraisal of hardware evidence: a pure function of evidence, endorsements, reference values and
 * time.
 */
export {
  appraise,
  establishEvidence,
  type AnyReferenceValues,
  type AppraisalContext,
  type AppraisalResult,
  type Claims,
  type Refusal,
} from './appraise.ts';
export * from './claims.ts';
export * from './config-digest.ts';
export { describeRefusal, failedCheckCodes, measurementHint, refusalStep } from './describe.ts';
export * from './errors.ts';
export * from './evidence.ts';
export * from './limits.ts';
export * from './reference-values.ts';
export * from './snp/claims.ts';
export * from './snp/flags.ts';
export * from './snp/layout.ts';
export * from './snp/options.ts';
export * from './snp/product.ts';
export * from './snp/reference-values.ts';
export * from './snp/report.ts';
export { serializeSnpReport } from './snp/write-report.ts';
export * from './snp/roots.ts';
export * from './snp/tcb.ts';
export { DER_TAG, DerReader, contextTag } from './der/reader.ts';
export * from './x509/algorithm.ts';
export * from './x509/certificate.ts';
export * from './x509/crl.ts';
export * from './x509/extension.ts';
export * from './x509/name.ts';
export * from './x509/pem.ts';
export { parseCertificateTable, type SnpCertificateTable } from './snp/certificate-table.ts';
export { amdRootCertificate } from './snp/ark-certificates.ts';
export { amdIntermediateCertificate } from './snp/intermediate-certificates.ts';
export * from './snp/chain-cache.ts';
export { rememberingSignatures } from './remembered-signatures.ts';
export type { SnpChain } from './snp/chain.ts';
export { concludeSnp, establishSnp, type EstablishedSnp, type SnpVerdict } from './snp/verify.ts';
export { readVekExtensions, type VekExtensions } from './snp/vek.ts';
export * from './hex64.ts';
export * from './tdx/attributes.ts';
export * from './tdx/claims.ts';
export * from './tdx/options.ts';
export * from './tdx/reference-values.ts';
export { parseQeIdentity, parseTcbInfo, type QeIdentity, type TcbInfo } from './tdx/collateral.ts';
export { readPckExtensions, type PckExtensions } from './tdx/pck.ts';
export * from './tdx/quote.ts';
export { mergeTcbStatus, rateTdx, type TdxRating, type TdxTcbStatus } from './tdx/tcb.ts';
export { concludeTdx, establishTdx, type EstablishedTdx, type TdxVerdict } from './tdx/verify.ts';
export * from './verify.ts';
export {
  measureFirmware,
  snpFirmwareDigest,
  snpLaunchDigests,
  snpLaunchDigestsOf,
  type MeasuredFirmware,
  type SnpLaunchDigest,
  type SnpLaunchPlan,
} from './snp/launch/digest.ts';
export { CPU_SIGNATURES, cpuSignature } from './snp/launch-digest/vmsa.ts';
export type { DirectBoot } from './snp/launch/kernel-hashes.ts';
export type { VmmKind } from './snp/launch-digest/vmsa.ts';
export { parseTdvf, tdxMrTd, type TdvfSection } from './tdx/launch/firmware.ts';
export { kernelImageDigest } from './tdx/launch/kernel.ts';
export { rtmrOf, tdxRtmr1, tdxRtmr2, utf16 } from './tdx/launch/registers.ts';
export type { AzureClaims } from './azure-claims.ts';
export * from './batch.ts';
export { azureEvidenceOf, parseAzureEvidence, tpmQuoteOf } from './azure/evidence.ts';
export type { AzSnpEvidence, AzTdxEvidence, AzureEvidence } from './azure/evidence.ts';
export * from './azure/files.ts';
export { HCL_MAGIC, parseHclReport, type HclReport } from './azure/hcl-report.ts';
export { HCL_OFFSETS } from './azure/hcl-offsets.ts';
export {
  azureExpectationOf,
  appraiseAzureFreshness,
  type AzureExpectation,
} from './azure/policy.ts';
export { measureUnifiedImage, type MeasuredImage } from './azure/launch/pcrs.ts';
export * from './azure/pod-rules.ts';
export * from './azure/reference-values.ts';
export { parseRuntimeData, type RsaPublicKey, type RuntimeData } from './azure/runtime-data.ts';
export { TDREPORT_OFFSETS } from './azure/td-report.ts';
export { parseTpmAttest, type TpmAttest, type TpmClock, type TpmQuote } from './azure/tpm-quote.ts';
export * from './azure/verify.ts';
export { CCEL_SIGNATURE, parseCcelTable, type CcelTable } from './event-log/ccel-table.ts';
export {
  EV_NO_ACTION,
  looksLikeEventLog,
  parseEventLog,
  type EventLog,
  type LogEvent,
} from './event-log/log.ts';
export { checkEventLog, isEventDataHashed, replayEventLog } from './event-log/replay.ts';
export { CheckList } from './check-list.ts';
export { checkNvidiaChain, NVIDIA_DEVICE_ROOT, NVIDIA_RIM_ROOT } from './nvidia/chain.ts';
export * from './nvidia/evidence.ts';
export {
  OCSP_CLOCK_SKEW_MS,
  ocspId,
  ocspSigner,
  parseOcspResponse,
  type OcspResponse,
  type OcspStatus,
} from './nvidia/ocsp.ts';
export * from './nvidia/nonce.ts';
export * from './nvidia/reference-values.ts';
export * from './nvidia/report.ts';
export * from './nvidia/verify.ts';
