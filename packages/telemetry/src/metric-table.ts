/** Every metric of Witan, a row each. docs/reference/telemetry.md is generated from this table. */

/** Definition of a metric. */
export interface MetricRow {
  readonly kind: 'counter' | 'gauge' | 'histogram';
  /** Label values must be constants of the program, never input. */
  readonly labels?: readonly string[];
  /** One sentence for docs and for the text exposition. */
  readonly help: string;
}

/** Metrics by name. A counter `x` is exposed as `witan_x_total`, and any other as `witan_x`. */
export const METRICS = {
  applied_index: { kind: 'gauge', help: 'Highest log index applied by this replica.' },
  backup_needed: {
    kind: 'gauge',
    help: '1 if this replica knows of no stored backup with the current secrets and volume keys.',
  },
  backup_timestamp_seconds: {
    kind: 'gauge',
    help: 'When a caller last reported a stored backup to this process; 0 if none has.',
  },
  memory_limit_bytes: {
    kind: 'gauge',
    help: 'The memory limit that this replica divides up; 8 GiB if it is larger or unknown.',
  },
  memory_needed_bytes: {
    kind: 'gauge',
    help: 'The memory limit, in steps of 1 GiB, that fits the state, all connections and a flood.',
  },
  certificates_issued: {
    kind: 'counter',
    help: 'Workload certificates issued by this replica.',
  },
  channels_attested: {
    kind: 'counter',
    help: 'Connections that completed the attestation handshake.',
  },
  clones_refused: {
    kind: 'counter',
    help: 'Join requests rejected because a live incarnation has the slot.',
  },
  commit_index: {
    kind: 'gauge',
    help: 'Highest log index that this replica knows to be committed.',
  },
  connections_dropped: {
    kind: 'counter',
    help: 'Connections closed for failed reverification or a protocol violation.',
  },
  event_loop_delay_seconds: {
    kind: 'gauge',
    help: 'Longest event loop stall in the last one to two minutes, in seconds.',
  },
  epoch: { kind: 'gauge', help: 'Epoch of the cluster; more than 1 after a full recovery.' },
  foreign_clusters_refused: {
    kind: 'counter',
    help: 'Attested replicas rejected because they belong to another cluster.',
  },
  foreign_epochs_refused: {
    kind: 'counter',
    help: 'Attested replicas rejected because they belong to another epoch.',
  },
  foreign_slots_refused: {
    kind: 'counter',
    help: 'Join requests rejected for an unknown slot or a mismatched identity.',
  },
  generation: { kind: 'gauge', help: 'Generation of the manifest applied by this replica.' },
  handshake_duration_seconds: {
    kind: 'histogram',
    labels: ['role'],
    help: 'Duration of successful attestation handshakes, by role of the peer.',
  },
  handshakes_refused: {
    kind: 'counter',
    help: 'Handshakes that failed, for any reason, before evidence was accepted.',
  },
  journal_bytes: { kind: 'counter', help: 'Bytes written to the journal.' },
  journal_sync_duration_seconds: {
    kind: 'histogram',
    help: 'Duration of a write and flush of the journal.',
  },
  journal_syncs: { kind: 'counter', help: 'Times the journal was flushed to disk.' },
  journal_waiting: {
    kind: 'gauge',
    help: '1 while journal writes are paused because the volume is full, otherwise 0.',
  },
  leader: { kind: 'gauge', help: '1 while this replica is the leader, otherwise 0.' },
  leader_silent_seconds: {
    kind: 'gauge',
    help: 'Seconds since the last contact with a leader; 0 on the leader.',
  },
  manifests_set: { kind: 'counter', help: 'Manifests set through this replica.' },
  members: { kind: 'gauge', help: 'Voters of the current configuration.' },
  members_reachable: {
    kind: 'gauge',
    help: 'Voters reachable from the leader, itself included; only on the leader.',
  },
  mesh_ca_expiry_timestamp_seconds: {
    kind: 'gauge',
    help: 'Expiry of the active mesh CA, as a Unix timestamp.',
  },
  old_versions_refused: {
    kind: 'counter',
    help: 'Join requests rejected because the replica version is too old.',
  },
  ready: { kind: 'gauge', help: '1 while /readyz says that this replica is ready, otherwise 0.' },
  recovery_shares: {
    kind: 'counter',
    help: 'Recovery shares submitted to this replica and accepted.',
  },
  refusals: {
    kind: 'counter',
    labels: ['stage', 'reason'],
    help: 'Refused handshakes, attestations and requests, by stage and reason.',
  },
  request_duration_seconds: {
    kind: 'histogram',
    labels: ['method'],
    help: 'Duration of requests from pods and owners, by method.',
  },
  resident_memory_bytes: { kind: 'gauge', help: 'Resident memory size of this process, in bytes.' },
  floor_kept_age_seconds: {
    kind: 'gauge',
    help: 'Seconds since the checkpoint in the floor keeper was last confirmed.',
  },
  floor_kept_epoch: { kind: 'gauge', help: 'Epoch of the checkpoint in the floor keeper.' },
  floor_kept_index: { kind: 'gauge', help: 'Log index of the checkpoint in the floor keeper.' },
  reused_index: {
    kind: 'gauge',
    help: 'Log index up to which this replica reused the sealed log on its disk; 0 for none.',
  },
  root_ca_expiry_timestamp_seconds: {
    kind: 'gauge',
    help: 'Expiry of the active root CA, as a Unix timestamp.',
  },
  rotation_steps: { kind: 'counter', help: 'Rotation steps submitted through this replica.' },
  approvals_recorded: {
    kind: 'counter',
    help: 'Approvals of pending changes recorded through this replica.',
  },
  approvals_withdrawn: { kind: 'counter', help: 'Approvals withdrawn through this replica.' },
  sealing_success_timestamp_seconds: {
    kind: 'gauge',
    help: 'Last successful request to the sealing provider, as a Unix timestamp.',
  },
  sealing_token_expiry_timestamp_seconds: {
    kind: 'gauge',
    help: 'Expiry of a non-renewable sealing provider token, as a Unix timestamp.',
  },
  endorsements_fetch_timestamp_seconds: {
    kind: 'gauge',
    help: 'Oldest download among the vendor CRLs and collateral in use, as a Unix timestamp.',
  },
  endorsements_expiry_timestamp_seconds: {
    kind: 'gauge',
    help: 'First expiry among the vendor CRLs and collateral in use, as a Unix timestamp.',
  },
  simulated: {
    kind: 'gauge',
    help: '1 if the TEE is simulated and provides no protection, otherwise 0.',
  },
  slots_changed: { kind: 'counter', help: 'Slot changes submitted through this replica.' },
  snapshot_bytes_received: { kind: 'counter', help: 'Snapshot bytes received from a leader.' },
  term: { kind: 'gauge', help: 'Raft term of this replica.' },
  tokens_issued: { kind: 'counter', help: 'JWT-SVIDs issued by this replica.' },
  volume_bytes: { kind: 'gauge', help: 'Size of the volume that holds the journal, in bytes.' },
  volume_free_bytes: { kind: 'gauge', help: 'Free space on the journal volume, in bytes.' },
  imported_secret_changes: {
    kind: 'counter',
    help: "Owners' changes of imported secrets submitted through this replica.",
  },
  limit_used: {
    kind: 'gauge',
    labels: ['resource'],
    help: 'Current size of a limited resource.',
  },
  limit_max: { kind: 'gauge', labels: ['resource'], help: 'Maximum size of a limited resource.' },
  purges: { kind: 'counter', help: 'Deletions of unused data completed through this replica.' },
  secret_read_grants: {
    kind: 'counter',
    help: 'Approvals to read values that were completed through this replica.',
  },
  encrypted_volumes: {
    kind: 'gauge',
    help: 'Records of encrypted volumes, including erased ones.',
  },
  encrypted_volume_changes: {
    kind: 'counter',
    help: "Owners' changes of encrypted volumes submitted through this replica.",
  },
  encrypted_volume_opens: {
    kind: 'counter',
    help: 'Encrypted volumes opened through this replica.',
  },
  encrypted_volume_opens_refused: {
    kind: 'counter',
    help: 'Requests to open an encrypted volume that this replica refused.',
  },
  key_broker_requests_refused: {
    kind: 'counter',
    help: 'Key broker requests that this replica answered with an error.',
  },
  key_broker_secrets_released: {
    kind: 'counter',
    help: 'Secrets that this replica released through the key broker.',
  },
  workloads_refused: {
    kind: 'counter',
    help: 'Workload requests whose evidence matches no policy in the manifest.',
  },
  zombies_refused: {
    kind: 'counter',
    help: 'Replicas refused because they were replaced or lack the active seed.',
  },
} as const;

type NamesOfKind<Kind extends MetricRow['kind']> = {
  [Name in keyof typeof METRICS]: (typeof METRICS)[Name]['kind'] extends Kind ? Name : never;
}[keyof typeof METRICS];

/** Name of any metric. */
export type MetricName = keyof typeof METRICS;
/** Name of a counter. */
export type CounterName = NamesOfKind<'counter'>;
/** Name of a histogram. */
export type HistogramName = NamesOfKind<'histogram'>;
/** Name of a gauge. */
export type GaugeName = NamesOfKind<'gauge'>;
