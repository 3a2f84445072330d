/** Size limits of manifests and signed records. Units are in each name or comment. */

/** Size of a manifest in bytes. */
export const MANIFEST_BYTES_MAX: number = 16 * 1024 * 1024;
/** Size limit of a manifest in the first release. */
export const FIRST_FORM_BYTES_MAX: number = 1024 * 1024;
/** Size of a measured initdata document in bytes, unpacked. */
export const INITDATA_BYTES_MAX: number = 1024 * 1024;
/** Nesting of JSON arrays and objects. */
export const JSON_DEPTH_MAX: number = 16;
/** Reference values in one list: of the Coordinators, or of one workload. */
export const REFERENCE_VALUES_MAX: number = 64;
/** Workloads in one manifest. */
export const WORKLOADS_MAX: number = 10_000;
/** Workload limit of the first release. */
export const FIRST_FORM_WORKLOADS_MAX: number = 1000;
/** Names, addresses or secrets of one workload, each. */
export const NAMES_PER_WORKLOAD_MAX: number = 64;
/** Encrypted volumes of one pod. */
export const VOLUMES_PER_WORKLOAD_MAX: number = 8;
/** Encrypted volumes in one manifest, counting each ordinal. */
export const VOLUMES_MAX: number = 16_384;
/** Highest ordinal of a pod. Kubernetes stores it as a 32-bit signed integer. */
export const ORDINAL_MAX: number = 2 ** 31 - 1;
/** Highest version of a secret. */
export const SECRET_VERSION_MAX: number = 1_000_000;
/** Maximum number of previous versions of a secret that are delivered. */
export const SECRET_KEEP_MAX: number = 16;
/** Default number of previous versions of a secret that are delivered. */
export const SECRET_KEEP_DEFAULT: number = 1;
/** Length of an imported secret's name. */
export const IMPORTED_NAME_CHARS_MAX: number = 253;
/** Size of an imported secret's value. */
export const IMPORTED_VALUE_BYTES_MAX: number = 1024 * 1024;
/** Imported secrets of one workload. */
export const IMPORTED_PER_WORKLOAD_MAX: number = 256;
/** Total size of one workload's imported secrets. */
export const IMPORTED_BYTES_PER_WORKLOAD_MAX: number = 4 * 1024 * 1024;
/** Total size of a cluster's imported secrets. */
export const IMPORTED_BYTES_MAX: number = 32 * 1024 * 1024;
/** Records of imported secrets. */
export const IMPORTED_NAMES_MAX: number = 32_768;
/** Secrets that one change sets or deletes. */
export const SECRETS_PER_CHANGE_MAX: number = 100;
/** Total size of the values in one change. With its approvals, it fits into one request. */
export const SECRET_CHANGE_BYTES_MAX: number = 3 * 1024 * 1024;
/** Length of the salt of a commitment to secret values. */
export const SECRET_SALT_BYTES: number = 32;
/** Entries in a manifest's `applications`. */
export const APPLICATIONS_MAX: number = 10_000;
/** Revisions of one application. */
export const REVISIONS_MAX: number = 64;
/** Documents, secrets or pods of one revision, each. */
export const REVISION_ITEMS_MAX: number = 4096;
/** Size of a revision record, or of one of its documents. */
export const DOCUMENT_BYTES_MAX: number = 1024 * 1024;
/** What each document or held value counts in addition to its size, for its objects in memory. */
export const CONTENT_OVERHEAD_BYTES: number = 512;
/** Total size of the documents and held values that one manifest update adds. */
export const ATTACHMENTS_BYTES_MAX: number = 9 * 1024 * 1024;
/** Values, volumes and transit keys that one change purges. */
export const PURGE_ITEMS_MAX: number = 256;
/** Latest rotation steps that are stored with their approvals. */
export const ROTATIONS_KEPT_MAX: number = 4096;
/** Latest slot changes that are stored. */
export const SLOT_CHANGES_KEPT_MAX: number = 1024;
/** Values that one request reads or compares. */
export const VALUES_PER_READ_MAX: number = 256;
/** How long an owner may read values after the other owners have approved it. */
export const READ_GRANT_HOURS: number = 8;
/** The `mesh` section as JSON without whitespace, in bytes. */
export const MESH_BYTES_MAX: number = 1024 * 1024;
/** Items of one list in the `mesh` section, such as a workload's calls or a Service's members. */
export const MESH_LIST_MAX: number = 256;
/** Highest ID of a virtual address in the mesh. */
export const MESH_ADDRESS_MAX: number = 65_535;
/** Owners in one manifest. */
export const OWNERS_MAX: number = 64;
/** Applications that have deploy keys. */
export const DEPLOYED_APPLICATIONS_MAX: number = 1024;
/** Deploy keys of one application. */
export const DEPLOY_KEYS_MAX: number = 8;
/** Applications that change on one basis. The next such change becomes the basis itself. */
export const SCOPE_BASES_MAX: number = 4096;
/** Approvals in one request or transition. */
export const APPROVALS_MAX: number = 64;
/** Shortest lifetime of a workload's certificate. */
export const CERTIFICATE_LIFETIME_SECONDS_MIN: number = 60;
/** Longest lifetime of a workload's certificate: 30 days. */
export const CERTIFICATE_LIFETIME_SECONDS_MAX: number = 30 * 24 * 60 * 60;
/** Default lifetime of a workload's certificate. */
export const CERTIFICATE_LIFETIME_SECONDS_DEFAULT: number = 24 * 60 * 60;
/** The default under a stable mesh CA. */
export const STABLE_CA_LIFETIME_SECONDS_DEFAULT: number = 7 * 24 * 60 * 60;
/** Number of latest manifests whose content is stored. */
export const MANIFESTS_KEPT_MAX: number = 64;
/** Total size of stored manifests. Holds `MANIFESTS_KEPT_MAX` of the first release's largest. */
export const MANIFESTS_KEPT_BYTES_MAX: number = 128 * 1024 * 1024;
/** The state version from which old rotation steps, slot changes and deleted names are pruned. */
export const PRUNING_SINCE: number = 5;
/** The last generation that releases up to 0.3.0 accept. A longer history is pruned. */
export const TRANSITIONS_MAX: number = 65_536;
/** The generations before that one which are kept for replacing pods of those releases. */
export const TRANSITIONS_RESERVE: number = TRANSITIONS_MAX / 64;
/** The newest transitions, which are never pruned, and which clients verify one by one. */
export const TRANSITIONS_KEPT: number = 4096;
/** Transitions in one list: a whole history, with room for the time until it is first pruned. */
export const TRANSITIONS_HELD_MAX: number = TRANSITIONS_MAX + 4 * TRANSITIONS_KEPT;
/** The highest generation that a client reads: an update every second for 68 years. */
export const GENERATION_MAX: number = 2 ** 31 - 1;
/** One approval as a detached JWS; an RSA key of 8192 bits makes about 1,550. */
export const APPROVAL_BYTES_MAX: number = 2048;
/** Maximum time from the leader's clock to an approval's expiry: 30 days. */
export const APPROVAL_LIFETIME_MS_MAX: number = 30 * 24 * 60 * 60 * 1000;
/** An encoded transition with its signature: 64 approvals, and the rest. */
export const SIGNED_TRANSITION_BYTES_MAX: number = 136 * 1024;
/** Full recoveries in the life of one cluster: one a day for eleven years. */
export const RECOVERIES_MAX: number = 4096;
/** Owners, participants or missing slots in one recovery, each. */
export const RECOVERY_MEMBERS_MAX: number = 64;
/** An encoded recovery with its signature: 64 owners, 64 participants, 64 slots, and the rest. */
export const SIGNED_RECOVERY_BYTES_MAX: number = 16 * 1024;
/** Compact JWE of one recovery share in characters; an RSA key of 8192 bits makes about 2,100. */
export const SHARE_JWE_CHARS_MAX: number = 4096;
/** An encoded recovery header: 64 such shares, and the rest. */
export const RECOVERY_HEADER_BYTES_MAX: number = 256 * 1024;
/** An encoded leaf of the audit log. */
export const LOG_LEAF_BYTES_MAX: number = 128 * 1024;
/** A receipt as a file. */
export const RECEIPT_BYTES_MAX: number = 512 * 1024;
/** Rotations of the seed in the life of one cluster. */
export const SEEDS_MAX: number = 1024;
/** An encoded link between two seeds: 64 approvals, and the rest. */
export const SEED_LINK_BYTES_MAX: number = 136 * 1024;

/** Maximum number of transit keys of one workload. */
export const TRANSIT_KEYS_PER_WORKLOAD_MAX = 8;

/** Number of slots in a cluster. */
export const SLOTS_MAX: number = 64;
