/** Limits of the replicated state. Each unit is in the name or the comment. */
import {
  ATTACHMENTS_BYTES_MAX,
  MANIFEST_BYTES_MAX,
  RECOVERY_HEADER_BYTES_MAX,
} from '@witan/manifest';

export { MANIFESTS_KEPT_BYTES_MAX, MANIFESTS_KEPT_MAX, PRUNING_SINCE } from '@witan/manifest';

/** Length of a request key in bytes. */
export const REQUEST_KEY_BYTES: number = 16;
/** Number of request keys whose results are stored. The oldest by log index is evicted first. */
export const REQUESTS_MAX: number = 65_536;
/** Number of recorded removals of each kind. */
export const REMOVALS_KEPT_MAX: number = 16_384;
/** Number of manifests that are also stored because they changed who may approve updates. */
export const OWNER_CHANGES_MAX: number = 256;
/** Total size of those manifests. */
export const OWNER_CHANGES_BYTES_MAX: number = 32 * 1024 * 1024;
/** Total size of the manifests that are also stored because an owner has approved none since. */
export const LAST_APPROVED_BYTES_MAX: number = 32 * 1024 * 1024;
/** Number of records of issued certificates. */
export const ISSUED_MAX: number = 262_144;
/** Number of entries that the CRL of a stable mesh CA is planned for. */
export const CRL_ENTRIES_PLANNED: number = 65_536;
/** Retention of a record after its certificate expires, by the timestamps of later commands. */
export const ISSUED_GRACE_MS: number = 24 * 60 * 60 * 1000;
/** Number of consecutive commands whose timestamps must agree before a record is pruned. */
export const ISSUED_WITNESSES: number = 1024;
/**
 * Number of latest audit log leaves that are stored in full: two for each certificate that can be
 * valid at one time. Their hashes have the same retention; see `LOG_LIMITS`.
 */
export const LOG_LEAVES_KEPT_MAX: number = 524_288;
/** Total size of the stored leaves. */
export const LOG_LEAVES_BYTES_MAX: number = 128 * 1024 * 1024;
/** Total size of the owners' changes among earlier leaves, with their proofs. */
export const LOG_ARCHIVE_BYTES_MAX: number = 32 * 1024 * 1024;
/** Size of the measurement in a workload's evidence. */
export const MEASUREMENT_BYTES_MAX: number = 64;
/** Length of a certificate's serial number in bytes. */
export const SERIAL_BYTES: number = 16;
/** Size of a DER certificate. */
export const CERTIFICATE_BYTES_MAX: number = 16 * 1024;
/** Size of a DER SubjectPublicKeyInfo. */
export const PUBLIC_KEY_BYTES_MAX: number = 1024;
/** Records of deleted secrets, and of erased volumes, that stay while their table has room. */
export const DELETED_KEPT_MAX: number = 1024;
/** Number of secrets and CAs whose versions come from pruned rotation steps. */
export const ROTATED_NAMES_MAX: number = 16_384;
/** Number of root CA rotations. Clients follow this many links from the root that they pinned. */
export const ROOT_LINKS_MAX: number = 4096;
/** Number of rotation steps before `PRUNING_SINCE`. */
export const ROTATIONS_MAX: number = 4096;
/** Number of certificates in one rotation step. */
export const ROTATION_CERTIFICATES_MAX: number = 2;
/** Number of distinct secrets in one manifest; follows from the manifest size limit. */
export const SECRET_NAMES_MAX: number = 65_536;
/** Length of a secret's name. */
export const SECRET_NAME_BYTES_MAX: number = 63;
/** Number of pending proposals that one owner may have open. */
export const PROPOSALS_PER_OWNER_MAX: number = 2;
/**
 * Total size of the manifests and attachments in pending proposals, equal to the most that the
 * first release can store. Each owner gets an equal share.
 */
export const PROPOSALS_BYTES_MAX: number = 128 * 1024 * 1024;
/** Further room for the proposals of deployers. Each application gets an equal share. */
export const DEPLOYER_PROPOSALS_BYTES_MAX: number = 32 * 1024 * 1024;
/** Changes that the deployers of one application may make without waiting. */
export const DEPLOYER_BURST: number = 128;
/** The time after which they may make one more. */
export const DEPLOYER_INTERVAL_MS: number = 60_000;
/** Number of proposals from which one owner may withdraw under one manifest. */
export const WITHDRAWALS_PER_OWNER_MAX: number = 16;
/** Total size of the documents and held values of all revisions. */
export const REVISIONS_BYTES_MAX: number = 128 * 1024 * 1024;
/** Further room for updates that remove workloads, which may add a revision to record that. */
export const REVISIONS_RESERVE_BYTES: number = 16 * 1024 * 1024;
/** Number of values that single owners were allowed to read. The oldest grant is evicted first. */
export const READ_GRANTS_MAX: number = 4096;
/** Accesses to values that one owner may add to the audit log between updates by the owners. */
export const LOGGED_ACCESSES_MAX: number = 8192;
/** Different guesses that one owner may make at one value, for as long as it is stored. */
export const GUESSES_MAX: number = 64;
/** Number of pairs of an owner and a value whose guesses are recorded. */
export const GUESSED_VALUES_MAX: number = 65_536;
/** Length of an encrypted volume's key. */
export const VOLUME_KEY_BYTES: number = 32;
/** Number of volume records. */
export const VOLUME_RECORDS_MAX: number = 65_536;
/** Number of slot changes before `PRUNING_SINCE`. */
export const SLOT_CHANGES_MAX: number = 1024;
/** Total number of voters, outgoing voters and learners. */
export const MEMBERS_MAX: number = 256;
/** Length of a member's address in UTF-8. */
export const ADDRESS_BYTES_MAX: number = 300;
/** Length of a workload's name. */
export const WORKLOAD_NAME_BYTES_MAX: number = 63;
/** Length of each string in a result. */
export const RESULT_TEXT_CHARACTERS_MAX: number = 160;
/**
 * Size of a command: a manifest with its attachments, 64 approvals, two certificates, a recovery
 * header and overhead.
 */
export const COMMAND_BYTES_MAX: number =
  MANIFEST_BYTES_MAX + ATTACHMENTS_BYTES_MAX + 256 * 1024 + RECOVERY_HEADER_BYTES_MAX;
/** Size of a snapshot. */
export const SNAPSHOT_BYTES_MAX: number = 512 * 1024 * 1024;
