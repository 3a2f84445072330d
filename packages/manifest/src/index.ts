/**
 * The manifest and everything that owners and the cluster sign about it, by subject. Each folder
 * imports only from those before it: document, mesh, approvals, seeds, recovery, merkle, history,
 * audit log.
 */
export * from './errors.ts';
export {
  AGENT_POLICY_ENTRY,
  GUEST_ENTRIES,
  POLICY_ENTRY,
  SETTINGS_ENTRY,
  measuredBytesOf,
  readInitdata,
  unpackInitdata,
} from './initdata.ts';
export * from './write-initdata.ts';
export * from './limits.ts';
export { NO_TRANSITION, SIGNATURE_BYTES } from './records.ts';

export { diffManifests, type ManifestChange } from './document/diff.ts';
export type { JsonArray, JsonObject, JsonValue } from './document/json.ts';
export { privateMemberOf } from './document/jwk.ts';
export { parseKnownPart } from './document/known-part.ts';
export { manifestDigest, parseManifest, type ParseOptions } from './document/parse.ts';
export { ipAddressKey, isDnsName, isLabel, isWildcard } from './document/names.ts';
export { dnsNamesOf, hasOrdinal, SINGLE_ORDINAL } from './document/instances.ts';
export { manifestFor } from './document/excerpt.ts';
export { REVISIONS_SINCE } from './document/applications.ts';
export {
  deployerOf,
  exclusiveSecrets,
  listedSecrets,
  type Deployer,
} from './document/deployers.ts';
export { changedFields, ownerOnlyFields } from './document/release.ts';
export { DEPLOYERS_SCOPE, jsonOf, scopePart, withScope } from './document/scopes.ts';
export * from './document/remember.ts';
export * from './document/revision.ts';
export {
  certificateSecrets,
  heldName,
  isHeldName,
  isImportedName,
  versionsOf,
} from './document/secrets.ts';
export * from './document/types.ts';
export * from './document/accepted.ts';
export {
  changesAuthority,
  losesNames,
  narrowedWorkloads,
  withdrawnWorkloads,
} from './document/withdrawn.ts';
export { generationOfSerial, workloadSerial } from './serial.ts';

export { addressRangeOf, coveredServices } from './document/mesh-names.ts';
export { egressCovers, egressSynonyms } from './mesh/egress-names.ts';
export { isEgressName, qualifiedNames } from './document/mesh-names.ts';
export * from './document/mesh-types.ts';
export { DEFAULT_CLUSTER_DOMAIN, endpointText, parseEndpoint, readMesh } from './document/mesh.ts';
export * from './mesh/application.ts';
export { meshExcerpt } from './mesh/excerpt.ts';
export { mayCallAnyPort } from './mesh/application.ts';
export { areInOtherNamespaces, newOverlaps, type WorkloadClaim } from './document/overlaps.ts';
export { MESH_VERSION, workloadsBehind } from './mesh/services.ts';
export * from './mesh/observed-calls.ts';
export * from './mesh/settings.ts';
export * from './mesh/view.ts';
export * from './mesh/write.ts';

export * from './approvals/approvals.ts';
export type { ChangeType } from './approvals/change-type.ts';
export * from './approvals/changes.ts';
export * from './approvals/jws.ts';
export * from './approvals/manifest-change.ts';
export * from './approvals/purge.ts';
export * from './approvals/read-change.ts';
export * from './approvals/rotation.ts';
export * from './approvals/scoped.ts';
export * from './approvals/statement.ts';
export * from './approvals/secret-change.ts';
export * from './approvals/slot-change.ts';
export * from './approvals/volume-change.ts';
export {
  VOLUME_CHANGE_CHARS_MAX,
  VOLUME_ID_BYTES,
  volumeNameOfText,
  volumeNameText,
  type VolumeName,
} from './volume-name.ts';

export * from './seeds/seed-link.ts';

export * from './recovery/recovery-header.ts';
export * from './recovery/recovery.ts';

export * from './merkle/index.ts';

export * from './history/backup-description.ts';
export * from './history/backup.ts';
export * from './history/chain.ts';
export * from './history/verify-history.ts';
export * from './history/cluster-binding.ts';
export * from './history/first-owners.ts';
export * from './history/high-water-mark.ts';
export * from './history/floor-checkpoint.ts';
export * from './history/recorded-changes.ts';
export * from './history/removals.ts';
export * from './history/retained.ts';
export * from './history/transition.ts';
export * from './history/whole-history.ts';

export * from './audit-log/leaf.ts';
export * from './audit-log/receipt.ts';
export * from './log-settings.ts';
