/** The replicated state machine with its commands, results and members. */
export * from './state/commands/commands.ts';
export { claimedContent, contentOf, proposalId } from './state/commands/approval-content.ts';
export { commandTypeFor, neededFor, tally } from './state/commands/approve.ts';
export type { ApprovedRequest } from './state/commands/approved-command.ts';
export { manifestIn } from './decide.ts';
export * from './errors.ts';
export { requestKey, type RequestKey } from './encoding/request-key.ts';
export * from './limits.ts';
export {
  checkConfiguration,
  nodeIdOf,
  type Configuration,
  type ConfigurationViolation,
  type MemberInfo,
  type MemberRecord,
  type MembershipChange,
} from './state/tables/members.ts';
export { changesOwners, OWNER_CHANGES_SINCE } from './state/tables/owner-changes.ts';
export { liveApprovals, type Proposal, type Withdrawal } from './state/tables/proposals.ts';
export type { GivenShares } from './state/tables/recovery-shares.ts';
export type { PreparationCode, RefusalCode, Refused, StateRefusalCode } from './state/refusals.ts';
export { isAccepted, isResult, type CommandResult, type IssuedIdentity } from './state/results.ts';
export { transitionFor, type TransitionInput } from './state/commands/set-manifest.ts';
export type { AuditLogView } from './state/tables/audit-log.ts';
export * from './state/options.ts';
export type { UnrenewedView, HoldersLeft } from './state/tables/unrenewed-certificates.ts';
export type { Revocation } from './state/tables/revocations.ts';
export { unrenewedSince } from './state/commands/rotate.ts';
export type { CaState, RootLink, RotationRecord, RotationsView } from './state/tables/rotations.ts';
export { lossEpochOf, saltFor, saltOf, SALTS_SINCE } from './state/tables/salts.ts';
export { seedDependencies, seedHoldersMissing, seedLinkFor } from './state/commands/rotate-seed.ts';
export type { SeedCandidate, SeedRecord, SeedsView } from './state/tables/seeds.ts';
export type { SlotChange } from './state/commands/change-slots.ts';
export * from './state-machine.ts';
export {
  STATE_VERSION_MAX,
  type MemberVersion,
  type VersionsView,
} from './state/commands/versions.ts';
export * from './state/view.ts';
export { isPruningDue, usageOf, type Usage } from './state/usage.ts';
export {
  isHeldBy,
  mayCreate,
  refuseDisk,
  type VolumeRecord,
} from './state/tables/volume-record.ts';
export type { PodInstance, VolumesView } from './state/tables/volume-table.ts';
export {
  refuseInstance,
  refuseUnlisted,
  type VolumeStep,
  type VolumeUsed,
} from './state/commands/use-volume.ts';
export type { SecretRecord, SecretsView } from './state/tables/secret-table.ts';
export { contentIn, contentKnownTo, secretsOwnedBy } from './state/deployers/records.ts';
export { findContent, findValue } from './state/revisions/content.ts';
export { revisionsInUse, secretsOfPod } from './state/revisions/secrets.ts';
export { isGranted, readNumber } from './state/commands/grant-read.ts';
export { transitKeyOf, transitSaltOf } from './state/commands/transit-keys.ts';
export { unusedItems } from './state/commands/purge.ts';
export { forgottenVersion, nextSecretVersion } from './state/tables/deleted-secrets.ts';

export { SLOTS_MAX, type ProposedAction } from '@witan/manifest';
export { activeMeshCa, hasStableCa, lifetimeSecondsOf } from './state/certificates/mesh-cas.ts';
export { certificatesOf, oldestGeneration } from './state/certificates/migration.ts';
export { reachedQuota } from './state/certificates/quotas.ts';
export { isCrowded, mergedInto } from './state/certificates/records.ts';
export { isSimulated } from './state/certificates/simulated.ts';
export {
  CERTIFICATES_SINCE,
  type CertificatesView,
  type MeshCa,
  type MeshCaKey,
} from './state/certificates/table.ts';
export {
  milestonesOf,
  retainedManifest,
  type HistoryRetention,
} from './state/tables/milestones.ts';
export { PROCESSOR_KEYS } from './state/commands/use-processor-key.ts';
export { REMOVALS } from './state/tables/removal-table.ts';
