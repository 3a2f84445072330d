/**
 * Collects the evidence of the guest that a program runs in, and fetches, verifies, caches and
 * bundles the hardware vendors' endorsements. `@witan/attestation` appraises both. Simulated
 * hardware is in `@witan/tee-sim`.
 */
export { AttesterError, type AttesterErrorCode } from './guest/errors.ts';
export * from './guest/provider.ts';
export * from './guest/prover.ts';
export * from './guest/guest-provider.ts';
export * from './guest/tsm-provider.ts';
export { nodeTsmFileSystem, type TsmFileSystem } from './guest/file-system.ts';
export * from './guest/detect.ts';
export * from './guest/td-measurements.ts';
export * from './guest/guest-components/gpus.ts';
export * from './guest/guest-components/provider.ts';
export * from './guest/guest-components/snp-json.ts';
export * from './guest/guest-components/vtpm.ts';
export * from './guest/azure/provider.ts';
export * from './guest/azure/tpm-device.ts';
export { nodeImds, type Imds, type ImdsRequest, type ImdsResponse } from './guest/azure/imds.ts';
export { parseFlags, type FlagValues } from './flags.ts';
export { NVIDIA_OCSP } from './endorsements/gather/nvidia.ts';
export { hasMissedSigterm } from './guest/missed-signal.ts';
export { REPORT_DATA_BYTES } from './guest/report-data.ts';
export type { RetryOptions } from './guest/retry.ts';

export { EndorsementsError, type EndorsementsErrorCode } from './endorsements/errors.ts';
export type { ItemState } from './endorsements/acquire.ts';
export * from './endorsements/offline/cli-commands.ts';
export type { EndorsementEvent, OnEndorsementEvent } from './endorsements/events.ts';
export type { Gathered, GatheredPart, PartSource } from './endorsements/gather/choose.ts';
export type { DownloadOptions } from './endorsements/net/download.ts';
export {
  createHttpFetch,
  type HttpAnswer,
  type HttpFetch,
  type HttpFetchOptions,
  type HttpRequest,
} from './endorsements/net/http.ts';
export type { RateLimiterOptions } from './endorsements/net/rate-limiter.ts';
export { parseKey } from './endorsements/keys.ts';
export * from './endorsements/request.ts';
export { VENDOR_URLS, type BaseUrls } from './endorsements/sources.ts';
export {
  createEndorsementStore,
  type EndorsementStore,
  type StoredItem,
} from './endorsements/offline/managed-store.ts';
export type { EndorsementStoreOptions, GatherOptions } from './endorsements/store.ts';
export type {
  BundleSelection,
  ExportReport,
  ImportReport,
} from './endorsements/offline/transfer.ts';
export {
  isBundle,
  readBundleItems,
  readBundleUnverified,
  type ManifestEntry,
} from './endorsements/offline/bundle.ts';
export { BUNDLE_BYTES_MAX } from './endorsements/limits.ts';
export { decodeContent as readCachedUnverified, type Content } from './endorsements/content.ts';
export * from './endorsements/settings.ts';
export {
  endorsedProvider,
  endorsementSource,
  hardwareEvidence,
  type EndorsementSource,
} from './endorsements/source.ts';
export type { Timer } from './endorsements/net/timer.ts';
export type { VerifiedItem } from './endorsements/verify/trust.ts';
export * from './endorsements/program.ts';
export * from './endorsements/inventory.ts';
export * from './endorsements/list.ts';
export type { CachedItem } from './endorsements/cache/disk.ts';
export { readBundle } from './endorsements/offline/transfer.ts';
