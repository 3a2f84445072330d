/** Reads Kubernetes deployments, derives policies and initdata, and adds the initializer. */
export {
  coordinatorProblems,
  keepsEvidenceFirewall,
  unmetConditions,
  usesOfVolume,
  type UnmetConditions,
} from './conditions/index.ts';
export { KubernetesError, type KubernetesErrorCode, type KubernetesErrorFields } from './errors.ts';
export { INITDATA_ANNOTATION, hostDataOf, type CoordinatorSettings } from './initdata.ts';
export { isLocalhostFixed } from './inject/hosts-check.ts';
export { WORKLOAD_NAME } from './inject/credentials/certificate.ts';
export { annotationKeys, isOwnContainer, manifestFields } from './inject/index.ts';
export {
  ADMISSION_POLICY,
  ADMISSION_POLICY_MINOR,
  ALLOW_UNPROTECTED,
  admissionPolicy,
} from './install/admission-policy.ts';
export { helmChart } from './install/helm.ts';
export { installation, type Installation } from './install/installation.ts';
export { deployFiles } from './install/kustomize.ts';
export {
  CREDENTIALS_DIRECTORY,
  GRPC_PORT,
  KUBERNETES_MINOR,
  REPLICAS,
  SERVICE_ACCOUNT_TOKEN,
  SIMULATED_RUNTIME,
  SIMULATED_SECRET,
  STORAGE,
  type InstallSettings,
  type InstallTee,
  isOnAzure,
  type Placement,
  type Toleration,
} from './install/settings.ts';
export * from './limits.ts';
export { describeLostWrites, lostWritesOf } from './inject/volumes/lost-writes.ts';
export {
  HYPERVISOR_ANNOTATION,
  limitsFor,
  machineSize,
  machineSizes,
  MIB,
  podDemand,
  stockSizing,
  type MachineSize,
  type PodDemand,
  type Sizing,
} from './objects/machine-size.ts';
export { measuredSecretKeys } from './held/measured.ts';
export { EMPTY_GUEST_FILE, INITIALIZER_NAME, LOGS_NAME, OUTPUT_PATH } from './objects/names.ts';
export {
  CONTAINER as COORDINATOR_NAME,
  coordinatorDemand,
  coordinatorTexts,
  RUNTIME_CLASSES,
} from './install/stateful-set.ts';
export * from './objects/network.ts';
export { KEY_BROKER_PORT } from './install/key-broker.ts';
export { probePod, type Probe } from './install/probe-pod.ts';
export { objectsOf } from './objects/objects.ts';
export { readSources, type DeploymentFile, type Source } from './yaml/source.ts';
export { isPinned } from './policy.ts';
export { asMillis } from './objects/quantity.ts';
export { isPeerPodClass, PEER_POD_CLASS } from './objects/peer-pods.ts';
export { BACKUPS_KEPT, backupSchedule } from './install/backups.ts';
export { unsoundCloud, unsupportedGuests } from './objects/runtime-classes.ts';
export { toYaml } from './yaml/to-yaml.ts';
export { answersOf, readRequests, type Answer, type RecordedRequest } from './policy/explain.ts';
export { describePolicy, diffPolicies, type PolicyChange } from './policy/describe.ts';
export { SANDBOX, type PodPolicy } from './policy/document.ts';
export { hostInputsOf, type HostInput } from './host-inputs.ts';
export { rulesOf, type Rules } from './policy/known-rules.ts';
export { findPolicies, policyIn, type FoundPolicy } from './policy/find.ts';
export { knownImages, type KnownImages } from './policy/known-images.ts';
export type { ReadPolicy } from './policy/rego.ts';
export { type Images } from './inject/policy-inputs.ts';
export {
  transformDeployment,
  type DeployedWorkload,
  type TransformSettings,
  type TransformedDeployment,
} from './transform.ts';
export { ImageLock } from './image-lock.ts';
export { readConfig, type WorkloadRule } from './adapt/config.ts';
export { encryptClaims, type ClaimHistory } from './adapt/claims.ts';
export { checkCustomResources } from './adapt/custom-resources.ts';
export { findCopies } from './held/copies/index.ts';
export { withoutHeld, withSecretValues } from './held/edit-values.ts';
export { externalSecrets, holdExternal } from './held/external.ts';
export type { HeldKeys } from './policy/contents.ts';
export { holdAll } from './held/hold-all.ts';
export { imagesForLauncher } from './held/entrypoints.ts';
export { markHeld, type SecretRule } from './held/secrets.ts';
export { placeholderIn, SOPS, type Placeholder } from './objects/placeholders.ts';
export { secretKeysIn, type SecretKey } from './held/values.ts';
export { imagesOfDeployment, imageUses, withImages } from './adapt/image-uses.ts';
export { selectPods } from './adapt/select.ts';
export { parseSelector } from './adapt/selector.ts';
export { inspectDeployment } from './adapt/warnings.ts';
export { PLACEHOLDER_IMAGE, withPlaceholder } from './problems/diagnose.ts';
export { locatorOf, type Locate } from './problems/locate.ts';
export type { Position, Report } from './report.ts';
export { keyBrokerEndpointOf } from './install/key-broker.ts';
export { addressAllocator } from './mesh/addresses.ts';
export { CLOSED_PROXY_URL } from './objects/image-pull.ts';
