/**
 * Every code with which this package refuses something, in one closed table.
 *
 * A code is thrown by the parsers or returned in a verdict; it never changes its meaning. The text
 * here is constant; what was expected and found goes into the fields (invariant I10).
 */
import { CodedError, type ErrorFields } from '@witan/core';

const ERRORS = {
  DER_MALFORMED: 'bytes are not strict DER; get the object again from its source',
  DER_LIMIT_EXCEEDED: 'DER value exceeds a limit',
  X509_MALFORMED: 'bytes are not a certificate of the supported form',
  X509_TOO_LARGE: 'certificate exceeds 8 KiB; check where it came from',
  X509_DUPLICATE_EXTENSION: 'certificate carries an extension twice; discard it',
  CRL_MALFORMED: 'bytes are not a revocation list of the supported form; download it again',
  CRL_TOO_LARGE: 'revocation list exceeds a limit; check its source',
  PEM_MALFORMED: 'text is not a sequence of PEM blocks; check that the file was copied whole',
  PEM_TOO_LARGE: 'PEM text exceeds a limit; pass only the certificate chain',
  EVIDENCE_MALFORMED:
    'bytes are not encoded evidence; check that both sides run compatible versions',
  EVIDENCE_TOO_LARGE: 'evidence exceeds a limit',
  REFERENCE_VALUES_INVALID: 'reference values are not valid',
  APPRAISAL_NO_REFERENCE_VALUES:
    'no reference values to appraise against; list at least one set of reference values',
  APPRAISAL_TEE_MISMATCH:
    "evidence and reference values are for different TEEs; add an entry for the evidence's TEE",
  SNP_REPORT_LENGTH:
    'attestation report is not exactly 1184 bytes long; remove any certificate table first',
  SNP_REPORT_VERSION: 'attestation report version is not supported; update the verifier',
  SNP_SIGNATURE_ALGORITHM: 'report signature algorithm is not ECDSA P-384 with SHA-384',
  SNP_RESERVED_NOT_ZERO: 'reserved bytes of the report are not zero',
  SNP_SIGNATURE_ENCODING: 'padding of the report signature is not zero',
  SNP_POLICY_RESERVED: 'reserved bits of the guest policy have wrong values',
  SNP_SIGNING_KEY: 'report is not signed by a VCEK or VLEK',
  SNP_CHIP_KEY_MASKED:
    'the host masked the chip key, so the report is unsigned; ask the host for MASK_CHIP_KEY=0',
  SNP_KEY_INFO_RESERVED: 'reserved bits of KEY_INFO are set; update the verifier',
  SNP_PRODUCT_UNKNOWN: "processor's product line is not Milan, Genoa or Turin",
  SNP_ENDORSEMENT_MISSING: 'a certificate that the report needs is missing; fetch it from AMD KDS',
  SNP_ENDORSEMENT_MALFORMED: 'an endorsement cannot be parsed; fetch it again',
  SNP_CERTIFICATE_TABLE_MALFORMED:
    'certificate table of the extended report is malformed; omit it and fetch the certificates',
  SNP_ROOT_UNTRUSTED:
    'root certificate is not among the accepted ones of the product; refuse the evidence',
  SNP_ROOT_SIGNATURE: 'root certificate is not self-signed; fetch it again',
  SNP_INTERMEDIATE_ISSUER:
    "intermediate certificate's issuer is not the root; fetch the chain of the right product",
  SNP_INTERMEDIATE_SIGNATURE:
    'intermediate certificate is not signed by the root; refuse the evidence',
  SNP_CA_CONSTRAINTS: 'a certificate in the chain may not issue certificates; refuse the evidence',
  SNP_CA_KEY: 'CA key is not 4096-bit RSA; refuse the evidence',
  SNP_CA_VALIDITY:
    'CA certificate is expired or not yet valid; check the clock and fetch the chain again',
  SNP_CERTIFICATE_EXTENSION:
    'certificate carries an unknown critical extension; update the verifier',
  SNP_VEK_ISSUER:
    "endorsement key certificate's issuer is not the intermediate; fetch the chain for its type (VCEK or VLEK) and product",
  SNP_VEK_SIGNATURE:
    'endorsement key certificate is not signed by the intermediate; refuse the evidence',
  SNP_VEK_KEY: 'endorsement key is not an EC key on P-384; refuse the evidence',
  SNP_VEK_IDENTITY:
    "endorsement key certificate does not match the report's signing key type; fetch the right one",
  SNP_VEK_EXTENSIONS:
    'vendor extensions of the endorsement key certificate are malformed; fetch the certificate again',
  SNP_VEK_VALIDITY:
    'endorsement key certificate is expired or not yet valid; check the clock and fetch a current one',
  SNP_CRL_MISSING: 'revocation list is required but missing; fetch it from AMD KDS',
  SNP_CRL_ISSUER: 'revocation list is not issued by the root; fetch the CRL of the right product',
  SNP_CRL_SIGNATURE: 'revocation list is not signed by the root; discard it and fetch it again',
  SNP_CRL_VALIDITY:
    'revocation list is expired or not yet valid; check the clock and fetch a current one',
  SNP_CA_REVOKED: 'a certificate of the chain is revoked',
  SNP_CHIP_ID:
    'chip id of the report and of the certificate differ; fetch the certificate of the reporting chip',
  SNP_TCB_MISMATCH:
    'reported TCB and the TCB of the certificate differ; fetch the certificate for the reported TCB',
  SNP_PRODUCT_MISMATCH:
    'product of report and certificates differ; fetch the chain of the right product',
  SNP_REPORT_SIGNATURE: 'signature of the report is wrong; refuse the evidence',
  SNP_DEVELOPMENT_ROOT:
    'reference values do not list this development root; list the fingerprint only for development',
  SNP_PRODUCT_NOT_ALLOWED:
    'product line is not among the reference values; add it or move the guest',
  SNP_SIGNER_NOT_ALLOWED:
    'kind of signing key is not among the reference values; add it or move the guest',
  SNP_TCB_ORDER: 'TCB versions of the report contradict each other; refuse the evidence',
  SNP_FIRMWARE_PROVISIONAL:
    'firmware is provisional: it may still be rolled back; commit it or set `provisionalFirmware`',
  SNP_TCB_BELOW_MINIMUM: "TCB is below the required minimum; update the host's firmware",
  SNP_POLICY_DEBUG:
    'guest policy allows debugging, so the host can read its memory; launch the guest without DEBUG',
  SNP_POLICY_MIGRATION:
    'guest policy allows a migration agent; launch it without MIGRATE_MA or permit it',
  SNP_POLICY_DEMAND:
    'guest policy does not meet a requirement; launch the guest with another policy',
  SNP_PLATFORM_INFO: 'platform does not meet a requirement',
  SNP_MITIGATIONS: 'required firmware mitigations are not active; update the host and relaunch',
  SNP_VMPL:
    'report was requested at another privilege level; check `vmpl`: a kernel without a paravisor reports 0',
  SNP_MEASUREMENT:
    'launch digest is not among the reference values; add its launch digest or correct the image',
  SNP_HOST_DATA: 'host data differ from the reference value',
  SNP_ID_KEY: 'id key is not among the reference values',
  SNP_AUTHOR_KEY: 'author key is not among the reference values',
  SNP_IMAGE_IDENTITY: 'family id, image id or guest SVN do not meet the reference values',
  SNP_MIGRATION_AGENT: 'guest is bound to a migration agent; launch it without one or permit it',
  SNP_CHIP_NOT_ALLOWED: 'chip is not among the reference values',
  SNP_CSP_NOT_ALLOWED: 'cloud provider of the VLEK is not among the reference values',
  SNP_REPORT_DATA: 'report data differ from the expected ones',
  TDX_QUOTE_LENGTH: 'quote exceeds 16 KiB; check where it came from',
  TDX_TEE_TYPE: 'quote is not a TDX quote',
  TDX_QUOTE_VERSION: 'quote version is not supported; update the verifier',
  TDX_KEY_TYPE: 'attestation key is not ECDSA P-256',
  TDX_VENDOR_ID: "quoting enclave is not Intel's; refuse the evidence",
  TDX_BODY_TYPE: 'body of the quote is of an unknown type or size; update the verifier',
  TDX_CERTIFICATION_DATA:
    'quote does not carry a PCK certificate chain; configure the quoting service to include one',
  TDX_QUOTE_MALFORMED: 'lengths inside the quote contradict each other; get a new one',
  TDX_PCK_CHAIN: 'PCK certificate chain of the quote is malformed; get a new one',
  TDX_ROOT_UNTRUSTED: 'root certificate is not among the accepted ones; refuse the evidence',
  TDX_CHAIN_NAMES: "certificate names in the chain are not Intel's; refuse the evidence",
  TDX_CHAIN_SIGNATURE: 'a certificate of the chain is not signed by the next; refuse the evidence',
  TDX_CA_CONSTRAINTS: 'a certificate in the chain may not issue certificates; refuse the evidence',
  TDX_CHAIN_KEY: 'a key of the chain is not on P-256; refuse the evidence',
  TDX_CERTIFICATE_EXTENSION:
    'certificate carries an unknown critical extension; update the verifier',
  TDX_CA_VALIDITY: 'CA certificate is expired or not yet valid; check the clock',
  TDX_PCK_VALIDITY:
    'PCK certificate is expired or not yet valid; check the clock, or provision the platform again',
  TDX_PCK_EXTENSIONS: 'SGX extension of the PCK certificate is malformed; refuse the evidence',
  TDX_COLLATERAL_MISSING: "a part of Intel's collateral is missing; fetch it from Intel PCS",
  TDX_COLLATERAL_MALFORMED:
    "a part of Intel's collateral cannot be parsed; fetch it again, byte for byte",
  TDX_CRL_ISSUER:
    'revocation list has the wrong issuer; fetch the one of the right CA (platform or processor)',
  TDX_CRL_SIGNATURE: 'signature of a revocation list is wrong; discard it and fetch it again',
  TDX_CRL_VALIDITY:
    'revocation list is expired or not yet valid; check the clock and fetch a current one',
  TDX_CA_REVOKED: 'CA of the PCK certificate is revoked',
  TDX_PCK_REVOKED: 'PCK certificate is revoked',
  TDX_TCB_SIGNER:
    "signer of Intel's documents is not the TCB signing certificate; fetch the issuer chain again",
  TDX_TCB_SIGNER_VALIDITY:
    'TCB signing certificate is expired or not yet valid; fetch the current issuer chain',
  TDX_TCB_SIGNER_REVOKED: 'TCB signing certificate is revoked; fetch new collateral',
  TDX_TCB_INFO_SIGNATURE: 'signature of the TCB info is wrong; keep them exactly as they were sent',
  TDX_TCB_INFO_ID:
    'TCB info is not for TDX or of an unknown version; fetch it from the TDX path of Intel PCS version 4',
  TDX_TCB_INFO_VALIDITY:
    'TCB info is expired or not yet valid; check the clock and fetch a current one',
  TDX_FMSPC_MISMATCH: 'TCB info is for another platform family; fetch the right one',
  TDX_PCEID_MISMATCH: 'TCB info is for another provisioning enclave; fetch the right one',
  TDX_QE_IDENTITY_SIGNATURE:
    'signature of the quoting enclave identity is wrong; keep them exactly as they were sent',
  TDX_QE_IDENTITY_ID:
    'quoting enclave identity is not for TDX or of an unknown version; fetch it from the TDX path of Intel PCS version 4',
  TDX_QE_IDENTITY_VALIDITY:
    'quoting enclave identity is expired or not yet valid; check the clock and fetch a current one',
  TDX_MODULE_IDENTITY:
    'TCB info has no identity for the TDX module; fetch newer TCB info or refuse the evidence',
  TDX_MODULE_SIGNER: 'TDX module has an unexpected signer; refuse the evidence',
  TDX_MODULE_ATTRIBUTES:
    'attributes of the TDX module are not the expected ones; refuse the evidence',
  TDX_QE_REPORT_SIGNATURE:
    'report of the quoting enclave is not signed by the PCK; refuse the evidence',
  TDX_QE_REPORT_DATA: 'quoting enclave does not vouch for the attestation key; refuse the evidence',
  TDX_QE_MISMATCH: "quoting enclave does not have Intel's identity; refuse the evidence",
  TDX_QUOTE_SIGNATURE: 'signature of the quote is wrong; refuse the evidence',
  TDX_TCB_REVOKED: 'TCB of the platform is revoked; update the platform',
  TDX_TCB_NOT_SUPPORTED:
    'TCB of the platform is below every listed level; update the platform, or the collateral if the module is newer',
  TDX_DEVELOPMENT_ROOT:
    'reference values do not list this development root; list the fingerprint only for development',
  TDX_TCB_STATUS:
    'TCB status of the platform is not accepted; update the platform or list the status',
  TDX_ADVISORIES: 'an advisory applies that is not tolerated',
  TDX_TCB_EVALUATION_NUMBER:
    'collateral is from an older TCB recovery than required; fetch newer collateral',
  TDX_DEBUG: 'trust domain may be debugged or profiled; launch the TD without debug attributes',
  TDX_ATTRIBUTES_RESERVED: 'reserved bits of TDATTRIBUTES are set; update the verifier',
  TDX_ATTRIBUTES:
    'attributes of the trust domain do not meet the requirements; launch it with others or permit them',
  TDX_XFAM: 'extended features of the trust domain are not allowed; refuse the evidence',
  TDX_PLATFORM_FLAGS: 'flags of the platform do not meet the requirements',
  TDX_PLATFORM_NOT_ALLOWED: 'platform is not among the reference values',
  TDX_MRTD: 'MRTD is not among the reference values',
  TDX_RTMR: 'a run-time register is not among the reference values',
  TDX_MRSEAM: 'TDX module is not among the reference values',
  TDX_CONFIG_ID: 'MRCONFIGID differs from the reference value',
  TDX_OWNER: 'MROWNER or MROWNERCONFIG differ from the reference values',
  TDX_SERVICE_TD: 'bound service TDs are not among the reference values',
  TDX_REPORT_DATA: 'report data differ from the expected ones',
  LAUNCH_PLAN_INVALID:
    'a launch digest cannot be calculated from these inputs; correct the one that `expected` names',
  LAUNCH_FIRMWARE_MALFORMED:
    'firmware image is not built for this TEE; give an image that was built for the TEE',
  LAUNCH_KERNEL_MALFORMED:
    'kernel is not a 64-bit EFI executable; pass the compressed kernel (vmlinuz), built with the EFI stub',
  LAUNCH_IMAGE_UNSUPPORTED:
    'PCRs cannot be calculated for this file; pass the unified kernel image (EFI/BOOT/BOOTX64.EFI), built as `expected` says',
  AZURE_EVIDENCE_MALFORMED: 'document is not Azure evidence; collect the evidence again',
  AZURE_HCL_MALFORMED:
    "report of Azure's paravisor is malformed; refuse the evidence or update the verifier",
  AZURE_HCL_TYPE: "report of Azure's paravisor is for another TEE; use that TEE's verifier",
  AZURE_RUNTIME_DATA_MALFORMED:
    "runtime data of Azure's paravisor is malformed; refuse the evidence or update the verifier",
  AZURE_ATTESTATION_KEY:
    "runtime data of Azure's paravisor has no usable attestation key; refuse the evidence",
  AZURE_VMPL: 'hardware report on Azure is not from VMPL 0; refuse the evidence',
  AZURE_RUNTIME_DATA: "report data do not bind the paravisor's runtime data; refuse the evidence",
  AZURE_TD_REPORT: 'quote and TDREPORT are from different trust domains',
  AZURE_QUOTE_MALFORMED: "structure of the vTPM's quote is malformed; refuse the evidence",
  AZURE_QUOTE_TYPE: 'attested structure is not a quote of a TPM; refuse the evidence',
  AZURE_QUOTE_ALGORITHM:
    "vTPM's quote is not signed with RSASSA and SHA-256; have the guest quote with RSASSA and SHA-256",
  AZURE_QUOTE_SIGNATURE: "signature of the vTPM's quote is wrong; refuse the evidence",
  AZURE_PCR_SELECTION:
    "PCRs of the vTPM's quote do not match its selection; collect the evidence again",
  AZURE_PCR_DIGEST: 'PCRs of the evidence are not those that the vTPM quoted; refuse the evidence',
  AZURE_NONCE: "vTPM's quote is for another nonce",
  AZURE_USER_DATA:
    "user data in the paravisor's runtime data differ from the expected ones; collect again",
  AZURE_PCR: 'a PCR of the vTPM is not among the reference values',
  AZURE_INIT_DATA: 'PCR 8 of the vTPM does not match the initdata',
  AZURE_SECURE_BOOT:
    'paravisor does not report secure boot as enabled; enable secure boot, or set `secureBoot` to false and pin the PCRs',
  EVENT_LOG_TABLE_MALFORMED: 'CCEL table is malformed; read it from /sys/firmware/acpi/tables/CCEL',
  EVENT_LOG_MALFORMED: 'event log is malformed; read it from /sys/firmware/acpi/tables/data/CCEL',
  EVENT_LOG_TOO_LARGE: 'event log exceeds a limit',
  EVENT_LOG_REGISTER: 'event log does not replay to the registers of the evidence',
  GPU_EVIDENCE_MALFORMED:
    'GPU evidence is malformed; collect it again from /aa/additional-evidence of the guest components',
  GPU_REPORT_MALFORMED: 'GPU report is not an SPDM 1.1 measurement exchange; collect it again',
  GPU_REPORT_ENCODING:
    'GPU report has the NVDAOD encoding, which is not supported; use firmware with the earlier encoding',
  GPU_ROOT_UNTRUSTED: "root certificate is not NVIDIA's; refuse the evidence",
  GPU_CHAIN: 'NVIDIA certificate chain is incomplete or has an invalid link; refuse the evidence',
  GPU_CERTIFICATE_VALIDITY: 'NVIDIA certificate is expired or not yet valid; check the clock',
  GPU_REPORT_SIGNATURE: 'signature of the GPU report is wrong; refuse the evidence',
  GPU_NONCE: 'GPU report is for another nonce; collect fresh evidence',
  GPU_FWID: 'firmware digest of the GPU report differs from its certificate; refuse the evidence',
  GPU_DUPLICATE: 'one device appears more than once; refuse the evidence',
  GPU_COUNT:
    'wrong number of GPUs answered; check that each is passed through and in confidential mode',
  GPU_TOPOLOGY:
    'devices in protected PCIe mode are not 8 GPUs and 4 NVSwitches that name each other; refuse the evidence',
  GPU_PROTECTED_PCIE:
    'protected PCIe mode is not supported; use one Hopper GPU in confidential mode, or Blackwell GPUs',
  GPU_DRIVER:
    'GPU model and driver are not among the reference values; add them with witan evidence gpu-values',
  GPU_VBIOS:
    'GPU model and VBIOS are not among the reference values; add them with witan evidence gpu-values',
  GPU_MEASUREMENT:
    'GPU measurements differ from the reference values of their version; fetch the current RIM',
  GPU_RIM_MALFORMED: "reference integrity manifest (RIM) is not in NVIDIA's form; fetch it again",
  GPU_RIM_DIGEST: 'RIM was changed after it was signed; fetch it again',
  GPU_RIM_SIGNATURE: 'signature of the RIM is wrong; fetch it again',
  GPU_OCSP_MALFORMED: 'OCSP response is malformed or reports an error; fetch it again',
  GPU_OCSP_MISSING:
    "no OCSP response for an NVIDIA certificate; allow access to NVIDIA's responder or a mirror, or import a bundle",
  GPU_OCSP_SIGNATURE: 'OCSP response is not signed on behalf of the issuer; fetch it again',
  GPU_OCSP_STALE:
    'OCSP response is too old or not yet valid; check the clock and fetch a current one',
  GPU_REVOKED: 'NVIDIA certificate is revoked, on hold or unknown to NVIDIA; do not use it',
} as const;

/** The closed union of this package's codes. */
export type AttestationErrorCode = keyof typeof ERRORS;

/** All codes, so that tests can check that each one is produced. */
export const ATTESTATION_ERROR_CODES = Object.keys(ERRORS) as readonly AttestationErrorCode[];

/** Evidence, an endorsement or reference values that this package refuses. */
export class AttestationError extends CodedError<AttestationErrorCode> {
  constructor(code: AttestationErrorCode, fields: ErrorFields = {}, cause?: unknown) {
    super(code, ERRORS[code], cause === undefined ? { fields } : { fields, cause });
  }
}
