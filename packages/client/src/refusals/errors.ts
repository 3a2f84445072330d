/**
 * The message and next step for each code that a Coordinator sends. Only the code and its fields
 * cross the wire. It arrives as the `remoteCode` or the `reason` of a `ClientError`.
 */
import { ATTESTATION_ERROR_CODES, AttestationError } from '@witan/attestation';
import { KEYS_TEXTS } from '@witan/keys';
import { MANIFEST_TEXTS } from '@witan/manifest';

/** Refusals of a pod’s request for a volume. */
export const VOLUME_ERRORS = {
  VOLUME_NOT_LISTED: 'the manifest does not list the volume; run witan generate and witan set',
  VOLUME_DISK_BLANK:
    'the volume is in use, but this disk is blank; attach its disk, or run witan volume reset',
  VOLUME_DISK_FOREIGN: 'the disk belongs to another volume; attach the expected disk',
  VOLUME_DISK_STALE:
    'the disk is an outdated copy of the volume; attach the latest one, or run witan volume accept',
  VOLUME_RECORD_BEHIND: "the cluster has no record of the disk's label; run witan volume accept",
  VOLUME_STATE_UNKNOWN:
    'a recovery lost state, so the volume may exist; attach its disk, or run witan volume reset',
  VOLUME_LABEL_INVALID: "the disk's label is damaged or forged; attach an intact copy",
  VOLUME_ESCROW_UNAVAILABLE:
    "the disk's key is under a seed that the cluster does not have; run witan volume restore",
  VOLUME_ERASED: 'the volume was erased; run witan volume reset, and attach a blank disk',
  VOLUMES_FULL: 'the cluster has reached its limit of volumes; delete unused ones with witan purge',
  VOLUME_CREATION_SUPERSEDED: 'another pod is creating the volume; run one pod for each ordinal',
  VOLUME_COUNTER_UNKNOWN: 'the label is not pending for this pod; request the next label',
  VOLUME_NOT_HOLDER:
    'another pod has opened the volume, or owners have changed it; delete this pod',
} as const;

const COORDINATOR_ERRORS = {
  // Availability
  NOT_FOUNDED:
    'the replica belongs to no cluster yet; the cluster bootstraps once all slots respond, so check them with witan status',
  SEALED:
    'the cluster is sealed; owners unseal it with witan recover, and --status shows their progress',
  NOT_LEADER: 'the replica is not the leader; retry, and check witan status if it persists',
  NO_MANIFEST:
    'the cluster has no manifest; set the first one with witan set, or restore a backup if it had one',
  OVERLOADED: 'the replica has too many requests; retry, and add replicas if it persists',
  MANIFEST_CHANGING: 'the manifest changed during the request; retry',
  MANIFEST_UNCONFIRMED: 'the cluster has recovered without its owners; run witan cluster confirm',
  MEMBER_VERSION_TOO_OLD:
    'a replica is too old for this change; finish upgrading the Coordinators with witan upgrade',
  INTERNAL: 'the replica failed unexpectedly; read its log',
  UNEXPECTED_RESULT:
    'the write had an unexpected result; check witan history before you retry, and report it',
  // Requests
  REQUEST_INVALID: 'the request has an invalid field; correct the field that the error names',
  REQUEST_MALFORMED:
    'the request is not a well-formed message; check that both sides run supported versions (docs/operate/version-skew.md)',
  REQUEST_TOO_COMPLEX: 'the request has too many fields or list items; split it',
  REQUEST_KEY_REUSED:
    'the request key belongs to another request; use a new random key for each request',
  // Manifests and approvals
  CONFLICT:
    'another update was applied first; review it with witan history, and run the command again',
  FIRST_OWNERS_DIFFER:
    'too few of the first owners approved the first manifest; sign it with the keys that the installation names',
  FOUNDERS_UNKNOWN:
    'this replica has not attested every holder of the seed; use another endpoint, or wait until all replicas are running',
  COORDINATOR_NOT_LISTED:
    'the manifest does not accept a running replica; add its reference values to the manifest, or replace it',
  QUORUM_WOULD_BE_LOST:
    'too few replicas would keep running; nothing was changed; update or restart the named replicas, or keep their Coordinator entries and slots; see docs/operate/cluster.md, "Changes that would lose the quorum"',
  APPROVAL_WITHDRAWN:
    'the owner has withdrawn this approval; have that owner approve again, with a later expiry than the error names',
  PROPOSAL_NEEDS_MANIFEST:
    'a cluster without a manifest stores no proposals; collect approvals with witan approve --out, and pass them to witan set',
  VALUES_NEED_MANIFEST:
    'a cluster without first owners takes no values with its first manifest; set a manifest without held values first, or install with --owner',
  OWNER_SIGNATURE_MISSING:
    'only an owner may do this; pass --owner-key with a key that the active manifest lists',
  HISTORY_PRUNED: 'the requested history was pruned; upgrade this client',
  LEAF_UNKNOWN:
    'the audit log entry does not exist or was pruned; check the number; witan history lists generations and epochs, and witan audit secret NAME lists certificate serial numbers',
  TOO_MANY_SERIALS: 'the request has too many serial numbers; split it',
  // Slots
  SLOTS_NEED_MANIFEST:
    'slots cannot change before the first manifest; set the first manifest with witan set',
  SLOTS_CHANGE_MIXED:
    'the change neither only appends slots nor only removes some; make separate changes',
  SLOTS_CHANGE_UNDER_WAY:
    'members are still leaving after the last change; wait until witan cluster members no longer lists them',
  SLOTS_COUNT_REFUSED: 'the number of slots is not supported; use 1, 3, 5 or 7',
  SLOTS_NUMBER_STALE:
    'the slots changed after the owners signed; check witan cluster members, and run the command again',
  // Rotations
  ROTATION_NEEDS_MANIFEST:
    'nothing can be rotated before the first manifest; set the first manifest with witan set',
  ROTATION_STEP_REFUSED:
    'the step does not fit the current phase; check witan rotate status, and run prepare, activate and retire in that order, for one key at a time',
  ROTATION_NUMBER_STALE:
    'another step was applied after the owners signed; check witan rotate status before you repeat the command',
  ROTATION_HOLDERS_LEFT:
    'some pods have not renewed since the last step; wait until witan rotate status lists none, or use --force if they no longer run',
  ROTATION_SECRET_UNKNOWN: 'no workload lists this secret; check its name in witan manifest',
  ROTATION_SEED_COMMITMENT:
    'the commitment is not that of the prepared seed; take it from witan rotate status, and compare it with the other owners',
  ROTATION_SEED_HOLDERS_MISSING:
    'some members lack the next seed; start the named replicas, or remove their slots',
  ROTATION_SEED_NEEDED:
    'keys in use still derive from the previous seed; first rotate those that witan rotate status lists',
  ROTATION_SEED_CANDIDATE_KNOWN: 'another seed is already prepared; check witan rotate status',
  // Deploy keys
  DEPLOYER_LIMIT_REACHED:
    "the application's deploy keys have reached a limit; wait, keep fewer revisions, or ask the owners",
  DEPLOYERS_ON_HOLD:
    "the application's deploy keys must wait for the owners; see witan approvals, or ask the owners",
  // Secrets and volumes
  SECRET_NOT_SET:
    'the secret has no value; check its name with witan secret list, or set it with witan secret set',
  SECRET_VALUE_DIFFERS:
    'the value is not the approved one; have all owners use the same value and salt',
  SECRET_VERSION_STALE:
    'the secret changed after the owners signed; check witan secret list, and run the command again',
  SECRETS_OF_WORKLOAD_TOO_LARGE:
    'the secrets of a workload exceed their total size limit; give it fewer or smaller ones',
  COMPARISONS_EXHAUSTED:
    'this owner has compared too many values that differ; sign with a threshold of owners, or have them approve witan secret get for the value',
  READ_NUMBER_STALE: 'another read was granted after the owners signed; run the command again',
  PURGE_ITEM_STALE:
    'an item is in use, is gone, or changed after the owners signed; list the items again with witan purge',
  VOLUME_NUMBER_STALE:
    'the volume changed after the owners signed; check witan volume list before you repeat the command',
  VOLUME_UNCHANGED: "the change does not apply to the volume's state; check witan volume list",
  VOLUME_RATE_EXCEEDED:
    'the volume is opened or grown too often; find out why its pod restarts, and wait',
  // Backups and recovery
  BACKUP_BUSY:
    'another backup is being transferred, or the seed has just changed; run the command again',
  BACKUP_NEEDS_MEMORY:
    'the replicas have too little memory for this backup; install them with the expected limit, using --memory',
  BACKUP_NOT_SIGNED:
    'no key given to witan install --owner signed the upload; let such an owner restore first, or see docs/operate/backup.md#restore-without-a-first-owner',
  BACKUP_TIMED_OUT: 'the transfer took too long; run the command closer to the cluster',
  NO_RECOVERY_OWNERS:
    'nobody could decrypt a backup; add an owner with the role recovery to the manifest',
  TOO_MANY_SHARES: 'too many shares were sent on one connection; run the command again',
  // Pods
  ORDINAL_NOT_LISTED:
    "the manifest does not list this pod's ordinal; set replicas in your files and deploy them again, or scale the StatefulSet back",
  WORKLOAD_AMBIGUOUS:
    'the evidence matches several workloads; name one in the request, or give each its own initdata',
  WORKLOAD_NOT_YOURS:
    'the evidence does not match the requested workload; apply the pods and the manifest from one run of witan generate',
  NOT_A_WORKLOAD: 'the caller is not a workload; call from a pod that the manifest lists',
  NO_EVIDENCE: 'the caller sent no evidence; call from a confidential pod',
  NOTHING_ASKED:
    'the request names no part of the history; check that both sides run supported versions (docs/operate/version-skew.md)',
  POSSESSION_NOT_PROVED: 'the request is not signed by the key to certify; sign it with that key',
  CALLS_MALFORMED:
    'the report of calls is invalid; check that both sides run supported versions (docs/operate/version-skew.md)',
  TRANSIT_KEY_NOT_LISTED:
    'the manifest does not list the transit key; add it to the workload, and deploy again',
  TRANSIT_KEY_STALE: 'the transit keys changed during the request; retry',
  // The key broker
  KEY_BROKER_DISABLED: 'the active manifest has no key broker; set one that has keyBroker',
  KEY_BROKER_EVIDENCE_REFUSED:
    "the guest's evidence is not accepted; find the reason in the Coordinator's log",
  KEY_BROKER_NOT_GRANTED:
    'the workload may not read this secret; add it to brokerSecrets in the manifest',
  KEY_BROKER_SECRET_UNSET: 'the secret has no value; set it with witan secret set',
  KEY_BROKER_SESSION_INVALID:
    "the session is missing or outdated; attest again, and check the replicas' clocks if it persists",
  KEY_BROKER_REQUEST_INVALID:
    'the request does not follow the protocol; use a guest with KBS protocol 0.4',
  KEY_BROKER_ROUTE_UNKNOWN:
    "there is no such route; check the resource's URL in the guest's settings",
  KEY_BROKER_BODY_TOO_LARGE: 'the request is too large; reduce the initdata',
  // Between replicas
  NOT_A_MEMBER:
    'only members may call this method; check witan cluster members, and restart a replica that was replaced',
  NOT_SIMILAR:
    'the replicas differ before the first manifest; start all slots with the same build and configuration',
  TOO_MANY_SNAPSHOTS: 'too many snapshots are being transferred; wait for the leader to retry',
  SNAPSHOT_UNEXPECTED:
    'a snapshot chunk does not match the transfer; check the logs of both replicas if it persists',
  TOO_MANY_REOPENINGS:
    'too many recovered states are being transferred; wait for the sender to retry',
  REOPENING_TOO_LARGE: 'the recovered state exceeds the size limit; keep all disks, and report it',
  REOPENING_UNEXPECTED:
    'a chunk of the recovered state does not match its header; check the logs of both replicas if it persists',
  // The leader prepared a change from a state that has changed since.
  APPROVALS_COMPLETE: 'another approval arrived at the same time; run the command again',
  FOUNDING_FIELDS_MISSING:
    "the first manifest was prepared without the cluster's keys; run the command again",
  FOUNDING_FIELDS_REPEATED: 'another first manifest arrived at the same time; check witan history',
  RECOVERY_HEADER_MISSING: 'the change was prepared without new shares; run the command again',
  RECOVERY_HEADER_UNFIT: 'the prepared shares do not match the owners; run the command again',
  RECOVERY_HEADER_UNDUE:
    'the change was prepared with shares that it does not need; run the command again',
  ROTATION_CERTIFICATES_UNFIT:
    'the prepared certificates do not match the step; run the command again',
  ROTATION_SEED_LINK_UNFIT: 'the prepared link to the next seed is invalid; run the command again',
  TRANSITION_SIGNATURE_INVALID:
    'the change was prepared with another history key; run the command again',
  VERSION_MEMBERS_DIFFER: 'the members changed during the request; run the command again',
  // Limits
  HISTORY_FULL: 'the history has reached the limit of earlier releases; upgrade all Coordinators',
  ISSUED_FULL:
    'the workload or the cluster has too many certificate records; stop pods that are recreated in a loop, or shorten their certificate lifetime, and wait for records to expire',
  PROPOSALS_FULL:
    'the owner has too many pending proposals; have them approved, or withdraw one (see witan approvals)',
  REVISIONS_FULL:
    'the revisions of all applications exceed their size limit; remove applications, also uninstalled ones, with witan application remove',
  ROTATIONS_FULL:
    'a limit of rotations is reached; upgrade all Coordinators, and run witan doctor to see which limit remains (docs/operate/limits.md)',
  SECRETS_FULL:
    'the cluster has too many imported secrets, or they are too large; delete unused ones with witan purge',
  SLOT_CHANGES_FULL:
    'the slot changes have reached the limit of earlier releases; upgrade all Coordinators',
  TRANSIT_KEYS_FULL: 'the cluster has too many transit keys; delete unused ones with witan purge',
  WITHDRAWALS_FULL:
    'the owner has withdrawn too many approvals under this manifest; update the manifest with --previous, which invalidates all pending approvals',
} as const;

/** Codes that the Coordinator's own packages define, as they concern a caller. */
const PASSED_ON = {
  REPLICA_NO_LEADER:
    'no leader is known; a majority of the replicas must run, so restart the unreachable ones on their disks; witan recover --status shows the state of each',
  REPLICA_NOT_LEADER:
    'the leader has changed; a majority of the replicas must run, so restart the unreachable ones on their disks; witan recover --status shows the state of each',
  REPLICA_TIMED_OUT:
    'no quorum has answered; a majority of the replicas must run, so restart the unreachable ones on their disks; witan recover --status shows the state of each',
  REPLICA_BUSY: 'the replica has too many pending requests; retry',
  REPLICA_STOPPED: 'the replica is stopping; retry with the endpoints of all replicas',
  REPLICA_OUTCOME_UNKNOWN:
    'the leader changed during the request; check whether the change was applied before you repeat it',
  REPLICA_MEMBERSHIP_REFUSED:
    'another membership change is in progress; wait, and check witan cluster members',
  REPLICA_NO_CLUSTER: 'the replica belongs to no cluster yet; check witan status',
  REPLICA_NO_SUCCESSOR: 'no other voter can take over; start the other replicas first',
  REPLICA_TERM_UNKNOWN: 'that term has not begun; use the one that witan cluster members shows',
  REPLICA_NOT_KEPT:
    'the floor keeper is behind; the change is applied, but the floor keeper has not stored it yet; see witan status',
  REPLICA_NOT_EMPTY:
    'the replica already has state or another backup; restore only into a new installation with empty volumes',
  REPLICA_NOT_RECOVERING: 'the replica has nothing to recover; check witan status',
  REPLICA_OTHER_CLUSTER:
    "the replica belongs to another cluster; check the endpoint and the replica's disk",
  REPLICA_RECORDS_UNREADABLE: 'the stored state is damaged; use another disk or backup',
  REPLICA_SEED_MISSING: 'the replica lacks the active seed; restart it, so that it joins again',
  REPLICA_SEEDS_MALFORMED: 'the replica received malformed seeds; read its log',
  IDENTITY_MISMATCH:
    'the sender is not the attested peer; check the logs of both replicas if it persists',
  EVIDENCE_REFUSED:
    'the active manifest does not accept this pod; find the reason with witan doctor',
  REQUEST_KEY_MALFORMED: 'the request key has the wrong length; send 16 random bytes',
  SNAPSHOT_TOO_LARGE: 'the state exceeds the size limit; see docs/operate/limits.md',
} as const;

const TABLES: readonly Readonly<Record<string, string>>[] = [
  VOLUME_ERRORS,
  COORDINATOR_ERRORS,
  PASSED_ON,
  MANIFEST_TEXTS,
  KEYS_TEXTS,
];

/** The codes of this file. A Coordinator also sends those of manifests, shares and evidence. */
export type WireCode =
  keyof typeof VOLUME_ERRORS | keyof typeof COORDINATOR_ERRORS | keyof typeof PASSED_ON;

/** @returns `message; next step`, or undefined for a code that this version does not know */
export function refusalText(code: unknown): string | undefined {
  if (typeof code !== 'string') return undefined;
  const check = ATTESTATION_ERROR_CODES.find((known) => known === code);
  if (check === undefined) return TABLES.find((table) => Object.hasOwn(table, code))?.[code];
  const { message, nextStep } = new AttestationError(check);
  return nextStep === undefined ? message : `${message}; ${nextStep}`;
}
