/** The interface to a source of evidence, which tests replace. */
import type { AnyEvidence, CollectOptions } from '@witan/evidence';

/** Where evidence may come from. */
export type EvidenceSource = 'auto' | 'configfs' | 'guest-components' | 'azure';

/** A provider of any kind, as far as the command needs it. */
export interface Collector {
  collect(reportData: Uint8Array, options?: CollectOptions): Promise<AnyEvidence>;
}

/** Makes a provider for a source. */
export type ProviderOf = (source: EvidenceSource) => Collector;
