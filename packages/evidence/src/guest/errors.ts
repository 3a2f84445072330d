/** The errors of this package. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  ATTESTER_REPORT_DATA_SIZE: 'report data has the wrong size',
  ATTESTER_PRIVLEVEL_RANGE:
    'the privilege level is not a VMPL; set an integer from 0 to 3 or omit it',
  ATTESTER_NO_TSM: 'this system has no configfs-tsm; see docs/concepts/attestation.md',
  ATTESTER_NO_TEE:
    'the kernel has detected no TEE; start the VM as an SEV-SNP or TDX guest and load the module sev-guest or tdx-guest',
  ATTESTER_PROVIDER_UNKNOWN:
    'the TEE type is not accepted; run it on a host with one of the types in the fields',
  ATTESTER_KIND_UNKNOWN:
    'the kind of evidence is not known yet; collect evidence first, or accept only one kind',
  ATTESTER_FORBIDDEN:
    'no permission to request evidence; run as UID 0 with the volume writable, or boot the guest with agent.guest_components_rest_api=attestation',
  ATTESTER_PRIVLEVEL_REFUSED:
    "the TEE refuses the privilege level; ask for one that is not below the item's privlevel_floor",
  ATTESTER_BUSY:
    'the TEE stayed busy through all attempts; retry later, and check whether the host limits the rate of guest requests',
  ATTESTER_CONTENDED:
    'another process in this guest keeps writing to the report item; find and stop it',
  ATTESTER_REPORT_SIZE: "the report is too short; check the guest's kernel log",
  ATTESTER_REPORT_DATA_MISMATCH: 'the report does not contain the requested report data',
  ATTESTER_BLOB_TOO_LARGE:
    "the kernel's report or certificate table is larger than anything SEV-SNP or TDX defines; check the kernel and the host's certificate table",
  ATTESTER_CLEANUP_FAILED:
    'the report item cannot be removed; remove the named directory with rmdir, because each one leaks kernel memory',
  ATTESTER_TPM_REFUSED:
    "the vTPM refused a command with the named response code; check that this is a confidential VM of Azure and that the owner's authorisation is as Azure set it",
  ATTESTER_TPM_MALFORMED: "the TPM returned a malformed response; check the guest's kernel log",
  ATTESTER_HCL_MALFORMED: 'the hardware report binds different runtime data',
  ATTESTER_VTPM_STALE:
    'the paravisor did not renew its report; retry, and check for another program that writes to NV index 0x01400002',
  ATTESTER_IMDS:
    'the metadata service returned no usable response; check that the guest can reach it',
  ATTESTER_REST_ABSENT: 'nothing listens on 127.0.0.1:8006 in this pod',
  ATTESTER_REST_WITHOUT_EVIDENCE: 'the guest components serve resources but no evidence',
  ATTESTER_REST_FAILED:
    "the guest components returned an error or an unusable response, shown in the fields; check the attestation agent's log, and use guest components of May 2026 or later (Kata 4.0)",
  ATTESTER_VMPCK_DISABLED:
    'the kernel has disabled its key to the SEV firmware; restart the pod in a new VM, and check whether the host is delaying guest requests',
  ATTESTER_REGISTER_MISSING:
    'the kernel does not show MRCONFIGID, so the initdata cannot be verified; use a guest kernel of Linux 6.16 or newer with /sys mounted, or accept the risk with WITAN_ALLOW_OLD_TDX_KERNEL=true',
  ATTESTER_LOOPBACK_EXPOSED:
    'the network settings of this peer pod expose its loopback interface; check the CNI plugin and cloud-api-adaptor',
  ATTESTER_ABORTED: 'the caller cancelled the request',
  ATTESTER_IO: "the TEE interface failed with the named errno; check the guest's kernel log",
} as const;

/** Error codes for collecting evidence. */
export type AttesterErrorCode = keyof typeof ERRORS;

/**
 * Evidence could not be collected. `fields.nextStep` says what the operator can do, if anything.
 */
export class AttesterError extends CodedError<AttesterErrorCode> {
  constructor(code: AttesterErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}
