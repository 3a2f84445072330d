/** The endorsement store of the CLI, which also lists, fills, exports and imports its cache. */
import { stateOf, type ItemState } from '../acquire.ts';
import { listItems, type ListedItem } from '../keys.ts';
import type { GatheredPart } from '../gather/choose.ts';
import { NVIDIA_OCSP } from '../gather/nvidia.ts';
import { obtain } from './obtain.ts';
import type { EndorsementRequest } from '../request.ts';
import { openGatherer, type EndorsementGatherer, type EndorsementStoreOptions } from '../store.ts';
import { exportBundle, importBundle } from './transfer.ts';
import type { BundleSelection, ExportReport, ImportReport } from './transfer.ts';

/** An endorsement in the cache directory. */
export interface StoredItem extends ListedItem {
  readonly state: ItemState;
}

/** Endorsements for evidence, and the management of their cache. */
export interface EndorsementStore extends EndorsementGatherer {
  /**
   * Fetches specific endorsements into the cache, issuer chains first. Never throws for network or
   * disk failures.
   */
  obtain(requests: readonly EndorsementRequest[]): Promise<readonly GatheredPart[]>;
  /** Lists the cache directory, ordered by key. */
  list(): Promise<readonly StoredItem[]>;
  /** Writes a bundle. Throws EndorsementsError as `transfer.ts` says. */
  exportBundle(file: string, selection?: BundleSelection): Promise<ExportReport>;
  /** Imports a bundle. Throws EndorsementsError as `transfer.ts` says. */
  importBundle(file: string): Promise<ImportReport>;
}

/**
 * Creates a store. It does no I/O until first use.
 *
 * @throws EndorsementsError ENDORSEMENTS_OPTION_INVALID
 */
export function createEndorsementStore(options: EndorsementStoreOptions): EndorsementStore {
  const { gatherer, context, ages } = openGatherer(options, NVIDIA_OCSP);
  const { keeper, trust, clock } = context;
  return {
    ...gatherer,
    list: async () => {
      const items = await listItems(keeper);
      return items.map((each) => ({ ...each, state: stateOf(each, clock.now(), ages) }));
    },
    obtain: (requests) => obtain(requests, context),
    exportBundle: (file, selection) => exportBundle(keeper, trust, file, selection),
    importBundle: (file) => importBundle(keeper, trust, clock, file),
  };
}
