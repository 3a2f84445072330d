/** The replicated state machine with its commands, results and members. */
export * from './commands.ts';
export { contentOf, proposalId, ROLE_OF } from './approval-content.ts';
export { neededFor } from './approve.ts';
export * from './errors.ts';
export { requestKey, type RequestKey } from './fields.ts';
export * from './limits.ts';
export {
  checkConfiguration,
  decodeMember,
  encodeMember,
  nodeIdOf,
  type Configuration,
  type ConfigurationViolation,
  type MemberInfo,
  type MemberRecord,
  type MembershipChange,
} from './members.ts';
export { changesOwners, OWNER_CHANGES_SINCE, retainedManifest } from './owner-changes.ts';
export { liveApprovals, type Proposal, type ProposedAction, type Withdrawal } from './proposals.ts';
export type { GivenShares } from './recovery-shares.ts';
export type { PreparationCode, RefusalCode, Refused, StateRefusalCode } from './refusals.ts';
export { isAccepted, isResult, type CommandResult, type IssuedIdentity } from './results.ts';
export { transitionFor, type TransitionInput } from './set-manifest.ts';
export type { AuditLogView } from './audit-log.ts';
export * from './options.ts';
export type { HeldView, HoldersLeft } from './held-certificates.ts';
export type { Revocation } from './revocations.ts';
export { heldSinceBefore } from './rotate.ts';
export type { CaState, RootLink, RotationRecord, RotationsView } from './rotations.ts';
export { lossEpochOf, saltFor, saltOf, SALTS_SINCE } from './salts.ts';
export { seedDependencies, seedHoldersMissing, seedLinkFor } from './rotate-seed.ts';
export type { SeedCandidate, SeedRecord, SeedsView } from './seeds.ts';
export type { SlotChange } from './slot-changes.ts';
export * from './state-machine.ts';
export { STATE_VERSION_MAX, type MemberVersion, type VersionsView } from './versions.ts';
export * from './view.ts';
export { isHeldBy, mayCreate, refuseDisk, type VolumeRecord } from './volume-record.ts';
export type { PodInstance, VolumesView } from './volume-table.ts';
export { refuseInstance, refuseUnlisted, type VolumeStep, type VolumeUsed } from './use-volume.ts';
export type { SecretRecord, SecretsView } from './secret-table.ts';
export { transitKeyOf } from './transit-keys.ts';
