/** The Coordinator's own errors, such as startup failures, each with the next step to take. */
import { CodedError, type ErrorDetails } from '@witan/core';

const ERRORS = {
  COORDINATOR_SUPERSEDED:
    "another recovery of this cluster is active, so this replica exits to prevent split brain; restart it in the recovered cluster, or delete the floor keeper's checkpoint if it is wrong",
  COORDINATOR_FIRST_OWNERS_DIFFER:
    "the measured first owners did not approve this cluster's first manifest; if the cluster is yours, pass the keys that approved generation 1 to witan install --owner FILE",
  COORDINATOR_USAGE: 'a setting is missing or invalid; see --help',
  COORDINATOR_INITDATA_UNREADABLE: 'cannot read the initdata; check --initdata',
  COORDINATOR_INITDATA_INVALID:
    'the measured configuration is not valid; correct it and launch the guest again',
  COORDINATOR_INITDATA_NOT_MEASURED:
    'the initdata in use is not the one that was measured at launch; launch the guest with this initdata',
  COORDINATOR_EVIDENCE_UNUSABLE:
    "this machine's own evidence fails verification; check the platform's firmware, or that the initdata lists the development root",
  COORDINATOR_DATA_DIRECTORY_UNUSABLE:
    'the data directory cannot be used; check its owner and mode, stop the other process that uses it, or choose another',
  COORDINATOR_PEER_UNREACHABLE: 'the peer is unreachable',
  COORDINATOR_SEALED_LOG_UNREADABLE:
    'the sealed log has a missing, reordered, duplicate or unknown record; let the replica catch up from live replicas, or use another disk',
  COORDINATOR_SEALING_UNREACHABLE:
    'the sealing service is unreachable; check its address, its CA and the network, or recover with shares',
  COORDINATOR_SEALING_TIMEOUT: 'the request to the sealing service timed out',
  COORDINATOR_SEALING_TOO_LARGE:
    "the sealing service's response exceeds the size limit; check that the address points to Vault or OpenBao",
  COORDINATOR_SEALING_REDIRECT_REFUSED:
    'the sealing service redirected to an address that is not in the initdata; add the address, or let standby nodes forward requests',
  COORDINATOR_SEALING_TOKEN_UNREADABLE:
    'cannot read the credential for the sealing service; check the component that provides the file or URL in the initdata',
  COORDINATOR_SEALING_LOGIN_REFUSED:
    "the sealing service rejected the login; check the auth method, the role, and the role's constraints on the credential",
  COORDINATOR_SEALING_FORBIDDEN:
    'the sealing service rejected the token; grant it read on keys/NAME, and update on encrypt/NAME and decrypt/NAME',
  COORDINATOR_SEALING_SERVICE_SEALED:
    'the sealing service is sealed or down for maintenance; unseal it',
  COORDINATOR_SEALING_KEY_MISSING:
    'the sealing service has no such key or mount; check their names in the initdata, or recover with shares if the key was deleted',
  COORDINATOR_SEALING_KEY_UNSUITABLE:
    'the transit key was not created with derived=true; create such a key, and put its name in the initdata',
  COORDINATOR_SEALING_KEY_VERSION_ARCHIVED:
    'the key version that wrapped the seed was archived; lower min_decryption_version, or recover with shares',
  COORDINATOR_SEALING_CIPHERTEXT_REFUSED:
    'the sealing service cannot decrypt the wrapped seed, which was modified or belongs to another key or cluster; recover with shares',
  COORDINATOR_SEALING_ANSWER_UNUSABLE:
    "the sealing service's response does not follow the transit API; check that the address points to Vault or OpenBao",
  COORDINATOR_SEALING_HTTP_STATUS: 'the sealing service returned an unexpected HTTP status',
  COORDINATOR_SEALING_NO_PROCESSOR_KEY:
    'the processor gave no derived key; check that the pod has /dev/sev-guest, that the VCEK is enabled and that the firmware was not downgraded, or recover with shares',
  COORDINATOR_SEALING_OTHER_GUEST:
    'the seed was wrapped on another processor, or by another build or configuration; return one replica to its previous node, or recover with shares',
  COORDINATOR_SEALING_WRAPPED_MALFORMED:
    'the data is not a seed that this provider wrapped for this cluster; recover with shares',
  COORDINATOR_WIRE_MALFORMED:
    'a peer sent a malformed message; check whether it runs a different version',
} as const;

/** Error codes for fatal conditions and rejected messages. */
export type CoordinatorErrorCode = keyof typeof ERRORS;

/** A Coordinator error, such as a startup failure or a malformed peer message. */
export class CoordinatorError extends CodedError<CoordinatorErrorCode> {
  constructor(code: CoordinatorErrorCode, ...details: ErrorDetails) {
    super(code, ERRORS[code], ...details);
  }
}
