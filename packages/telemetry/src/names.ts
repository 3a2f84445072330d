/**
 * Names of log fields. A name has the same meaning in every line, so one query finds all lines
 * about a slot, an error or an incarnation. `level`, `time`, `name` and `msg` are reserved for the
 * logger.
 */

/** Every field with its description. docs/reference/telemetry.md is generated from it. */
export const FIELDS = {
  accepted: 'whether the peer accepted the request',
  address: 'host and port that this process connects to',
  answer: 'outcome of a request',
  at: 'slot that performed a cluster-wide operation',
  bytes: 'a size in bytes',
  closed: 'number of connections that were closed',
  clusterId: 'id of the cluster, 64 hex digits',
  code: 'a stable code (docs/reference/errors.md), or an exit code',
  digest: 'SHA-256 of a manifest, 64 hex digits',
  directory: 'path of a directory on the disk',
  durationMs: 'how long something took, in milliseconds',
  endorsement: 'key of a vendor endorsement, such as amd-crl/Milan/VCEK',
  entries: 'number of entries of a log',
  epoch: 'number of the cluster epoch',
  error: 'an error with its fields and the chain of its causes, on one line',
  expected: 'the expected value',
  found: 'the actual value',
  from: 'Raft node id of a sender',
  generation: 'number of a manifest in the history',
  incarnation: 'SHA-256 of an incarnation key, 64 hex digits',
  index: 'index in the Raft log',
  key: 'source of a seed: memory, shares or a provider',
  leader: 'slot of the leader, as known to this replica',
  learners: 'number of learners',
  measurement: 'launch measurement of a guest, in hex',
  members: 'number of voters',
  method: 'name of an RPC method',
  nodeId: 'Raft node id',
  number: 'number of a seed, from 1',
  outgoing: 'number of voters of the outgoing half of a joint configuration',
  owner: 'SHA-256 of an owner key, 64 hex digits',
  peer: 'slot of another replica',
  phase: 'lifecycle phase of a replica, as shown by witan status',
  port: 'TCP port that this process listens on',
  provider: 'name of a sealing provider',
  reason: 'a constant string that gives the cause',
  remoteAddress: 'host and port of the other end of a connection',
  sealedStateFound: 'whether an earlier incarnation left sealed state on disk',
  secret: 'name and version of an imported secret, as NAME@VERSION',
  simulated: 'whether the hardware is simulated and protects nothing',
  slot: 'name of a slot',
  slots: 'names of slots, separated by commas',
  tcbStatus: "the vendor's TCB status of the firmware",
  tee: 'kind of hardware: snp or tdx',
  term: 'Raft term',
  usableFrom: 'lowest number of a seed that may still be used',
  version: 'number of a state version',
  voters: 'number of voters in the active configuration',
  workload: 'name of a workload',
} as const;

/** Name of a log field. */
export type FieldName = keyof typeof FIELDS;
