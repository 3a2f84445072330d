/** Drives consensus for one replica: replica.ts has its lifecycle, engine/ the replicated log. */
export { generationsOfSnapshot, type CommandOutcome } from './cluster-state.ts';
export { Cluster } from './cluster.ts';
export type { PeerAppraisal } from './custody-types.ts';
export { decide, founderOf, type Decision, type WaitCode } from './discovery/decide.ts';
export type { Genesis, Reopening } from './discovery/genesis.ts';
export type { PeerStatus, PeerStatusKind } from './discovery/peer-status.ts';
export type {
  Applied,
  Configuration,
  ConsensusEngine,
  EngineStatus,
  MembershipChange,
  StateSubscriber,
  WaitOptions,
} from './engine/consensus-engine.ts';
export type { DurableLog } from './engine/storage/durable-log.ts';
export {
  DURABLE_RECORD_VERSION,
  decodeDurableRecord,
  encodeDurableRecord,
  markOfDurableRecord,
  replayDurableLog,
  type DurableRecord,
  type DurableState,
  type LogMark,
} from './engine/storage/durable-records.ts';
export { inTurns } from './engine/in-slices.ts';
export { LINK_BYTES, LogChain, type HashParts } from './engine/storage/log-chain.ts';
export type {
  Lane,
  MessageSink,
  SnapshotOutcome,
  SnapshotParcel,
  SnapshotTransfer,
} from './engine/message-sink.ts';
export type { RaftEngineOptions } from './engine/options.ts';
export type { ConnectionLoss } from './engine/leader-watch.ts';
export { RaftEngine } from './engine/raft-engine.ts';
export { DEFAULT_TUNING, type EngineTuning } from './engine/tuning.ts';
export { ReplicaError, stopped, type ReplicaErrorCode } from './errors.ts';
export {
  isSameInstance,
  type Answer,
  type ClusterInstance,
  type MessageOrigin,
  type PeerIdentity,
} from './identity.ts';
export type { JoinAnswer, JoinRefusal, JoinRequest } from './membership/join.ts';
export type { StopRefusal, StopVerdict } from './membership/judge-stop.ts';
export type { MemberReport, MembersReport, StepDown } from './membership/leader-queries.ts';
export { REFUSAL_EVENTS, type RefusalKind } from './membership/refusals.ts';
export { STOP_HELD_MS, StopMark } from './membership/stop-mark.ts';
export type { Lagging } from './membership/versions.ts';
export type { ArrivedSnapshot, PeerCalls, PeerSending } from './peer-calls.ts';
export type { ShareAuthorisation } from './recovery/authorisations.ts';
export {
  decideRecovery,
  type Authorisation,
  type LogExtent,
  type RecoveryDecision,
  type RecoveryObstacle,
  type Voter,
} from './recovery/decide-recovery.ts';
export { NEXT_MANIFESTS_MAX, type NextManifest } from './recovery/next-manifests.ts';
export type {
  ClaimedLog,
  PreviousJournals,
  OpenedLog,
  OpeningShares,
  PossibleSeed,
  RecoveryNotice,
  RecoveryPorts,
  RecoveryShares,
  SeedSource,
  ShareCount,
  ShareSubmission,
  BackupLog,
} from './recovery/ports.ts';
export { progressOf, type RecoveryProgress } from './recovery/progress.ts';
export type { ConfirmAnswer, ConfirmRefusal, ConfirmRequest } from './recovery/reuse.ts';
export { MARKS_MAX } from './recovery/reused-log.ts';
export { withoutRecovery } from './recovery/without-recovery.ts';
export type { Phase, ReplicaOptions } from './replica-options.ts';
export { Replica } from './replica.ts';
export { sleep, within } from './scheduler.ts';
export type { Scheduler } from './scheduler.ts';
export type { KeyGenerations, Keyring } from './seeds/keyring.ts';
export {
  SeedRing,
  decodeSeeds,
  encodeSeeds,
  seedDigest,
  activeSeedOf,
  type HeldSeed,
  type SeedChain,
} from './seeds/seed-chain.ts';
export type { SeedBundle } from './seeds/seed-chain.ts';
export type { SeedDelivery, SeedReceipt } from './seeds/seed-rotation.ts';
export {
  keepableState,
  type KeeperObstacle,
  type KeeperReading,
  type ReadFloorKeeper,
} from './recovery/floor-keeper.ts';
export type { MemberChange, QuorumLoss } from './membership/judge-change.ts';
