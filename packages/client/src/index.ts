/** SDK: find a replica, verify it, follow the leader, retry safely, keep the floor. */
export type { CallReport } from './runner/calls.ts';
export type { ListCallsRequest, ObservedCalls } from './owner/calls.ts';
export type { FetchedLeaves, LeafRange, NumberedLeaf, ReceiptOf } from './owner/audit-log.ts';
export type {
  ApprovedAction,
  ApproveRequest,
  ApproveResult,
  PendingChange,
  PendingChanges,
  WithdrawRequest,
} from './owner/approvals.ts';
export type { KeptState } from './owner/floor-wait.ts';
export { pause } from './connection/backoff.ts';
export { SharedConnection } from './shared-connection.ts';
export { createClient, type Client, type EndpointStatus } from './client.ts';
export { createPodClient, type PodClient } from './pod/pod-client.ts';
export type {
  ChangeSlotsRequest,
  ClusterMember,
  MembersAnswer,
  RecordedSlotChange,
  StepDownAnswer,
  StopAnswer,
  WorkloadCertificates,
} from './owner/cluster.ts';
export type { Credentials, CredentialsRequest } from './workload/credentials.ts';
export type {
  AnsweringReplica,
  Deployment,
  FoundedDeployment,
  SettledDeployment,
} from './responses/deployment.ts';
export { isSimulated } from './responses/deployment.ts';
export { ClientError, isTrustFailure, type ClientErrorCode } from './errors.ts';
export { refusalText, type WireCode } from './refusals/errors.ts';
export { isAddress } from './connection/failures.ts';
export type { FetchedHistory } from './connection/history.ts';
export type { RecordedIdentity } from './owner/identities.ts';
export type { ClientEvent, ClientOptions, Expectations } from './options.ts';
export type {
  RecoveryObstacleView,
  RecoveryView,
  ShareSubmission,
  SubmittedShare,
} from './owner/recovery.ts';
export type { GenerationRange } from './responses/manifests.ts';
export type { ExpectedPart } from './verify/facts.ts';
export type {
  CheckManifestRequest,
  SetManifestRequest,
  SetManifestResult,
} from './owner/set-manifest.ts';
export type {
  RefusedAttestation,
  ReplicaMember,
  ReplicaStatus,
  FloorKeeperView,
  SealingView,
  StatusMark,
} from './owner/status.ts';
export type { ReplicaPhase } from './connection/why-not-served.ts';
export { fileFloorStore } from './store/file-store.ts';
export { configDirectory } from './owner/config-directory.ts';
export { decodeRecord, encodeRecord } from './store/record.ts';
export type { FloorStore, PinnedDeployment } from './store/store.ts';
export { memoryFloorStore } from './store/memory-store.ts';
export type { FollowedLog } from './verify/follow-log.ts';
export {
  recoveriesOf,
  type VerifiedRecovery,
  type VerifiedReplica,
  type VerifyCheck,
  type VerifyCheckName,
  type VerifyReport,
} from './verify/report.ts';
export type {
  CaProgress,
  SeedProgress,
  RecordedRotation,
  RotateRequest,
  RootCertificates,
  RotationsAnswer,
} from './owner/rotations.ts';
export type { Candidate, ReadResult, SignedRequest } from './owner/revisions.ts';
export type { RevocationsAnswer, RevokedIdentity } from './pod/revocations.ts';
export {
  prepareSecrets,
  type ChangeSecretsRequest,
  type PreparedSecrets,
  type PublicCertificate,
  type SecretList,
  type SecretStatus,
} from './owner/secrets.ts';
export type { RestoreProof, SavedBackup } from './owner/backup.ts';
export type { ChangeVolumeRequest, VolumeList, VolumeStatus } from './owner/volume-admin.ts';
export {
  volumeRefusalOf,
  volumeRefusalText,
  type IssuedLabel,
  type OpenedVolume,
  type VolumeCalls,
  type VolumeRef,
  type VolumeRefusal,
} from './workload/volumes.ts';
export type { Trust, TrustRequest } from './workload/trust.ts';
export { ApprovedBuilds } from './trust/approved-builds.ts';
export type { Removals } from './owner/removals.ts';
export { pushEndorsements, type PushResult } from './owner/endorsements.ts';
export { createDialer } from './dialer/dialer.ts';
export { exactDifferences } from './dialer/exact.ts';
export { formerBuilds } from './dialer/former-builds.ts';
export type { DialedSocket, Dialer, DialerEvent, DialerOptions } from './dialer/types.ts';
