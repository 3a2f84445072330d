/**
 * The commands `endorsements export`, `import` and `list`, as functions with structured results.
 * Printing, reading of arguments and exit codes belong to the command line.
 */
import type { SnpEvidence, TdxEvidence } from '@witan/attestation';
import type { ItemState } from '../acquire.ts';
import type { GatheredPart } from '../gather/choose.ts';
import { createEndorsementStore, type EndorsementStore } from './managed-store.ts';
import type { OcspChains } from '../gather/nvidia.ts';
import type { EndorsementKind, EndorsementRequest } from '../request.ts';
import type { EndorsementStoreOptions } from '../store.ts';
import type { ExportReport, ImportReport } from './transfer.ts';

/** Options of a store that has a cache directory. */
export type DirectoryStoreOptions = EndorsementStoreOptions & { readonly directory: string };

/** Options of `endorsements export`. */
export interface ExportCommandOptions {
  readonly store: DirectoryStoreOptions;
  /** Where the bundle is written. */
  readonly file: string;
  /** Fetches and exports only the endorsements that this evidence needs. */
  readonly evidence?: readonly (SnpEvidence | TdxEvidence)[];
  /** Fetches and exports the OCSP responses for these certificates of GPUs. */
  readonly ocspChains?: OcspChains;
  /** Specific endorsements to fetch and export. */
  readonly requests?: readonly EndorsementRequest[];
}

/** Result of `endorsements export`. */
export interface ExportCommandResult extends ExportReport {
  /** The requested endorsements, including missing ones; empty if the whole cache was exported. */
  readonly gathered: readonly GatheredPart[];
}

/** Options of `endorsements import`. */
export interface ImportCommandOptions {
  readonly store: DirectoryStoreOptions;
  readonly file: string;
}

/** Options of `endorsements list`. */
export interface ListCommandOptions {
  readonly store: DirectoryStoreOptions;
}

/** One line of the list. Times are ISO 8601. */
export interface ListedEndorsement {
  readonly key: string;
  readonly kind: EndorsementKind;
  readonly state: ItemState;
  readonly fetchedAt: string;
  readonly validFrom: string;
  readonly validUntil: string;
  readonly bytes: number;
  /** SHA-256 of the root certificate in hex. */
  readonly rootFingerprint: string;
  /** Of Intel's documents only. */
  readonly tcbEvaluationDataNumber: number | undefined;
}

/** Result of `endorsements list`. */
export interface ListCommandResult {
  readonly directory: string;
  readonly items: readonly ListedEndorsement[];
}

/**
 * Writes a bundle of the whole cache, or of the endorsements that some evidence needs.
 *
 * @throws EndorsementsError as `exportBundle` of the store
 */
export async function exportCommand(options: ExportCommandOptions): Promise<ExportCommandResult> {
  return withStore(options.store, async (store) => {
    const { file, evidence = [], requests = [], ocspChains = [] } = options;
    if (evidence.length + requests.length + ocspChains.length === 0) {
      return { ...(await store.exportBundle(file)), gathered: [] };
    }
    const parts: GatheredPart[] = [...(await store.obtain(requests))];
    parts.push(...(await store.ocspResponsesFor(ocspChains)).parts);
    for (const each of evidence) {
      // Drop the evidence's own endorsements, which would not end up in the cache.
      parts.push(...(await store.endorsementsFor({ ...each, endorsements: {} })).parts);
    }
    const gathered = [...new Map(parts.map((part) => [part.key, part])).values()];
    const held = gathered.filter(({ source }) => source === 'cache' || source === 'network');
    const report = await store.exportBundle(file, { keys: held.map(({ key }) => key) });
    return { ...report, gathered };
  });
}

/** Imports a bundle into the cache. Throws EndorsementsError as `importBundle` of the store. */
export async function importCommand(options: ImportCommandOptions): Promise<ImportReport> {
  return withStore(options.store, (store) => store.importBundle(options.file));
}

/** Lists the cache, omitting entries that are corrupt or do not chain to an accepted root. */
export async function listCommand(options: ListCommandOptions): Promise<ListCommandResult> {
  return withStore(options.store, async (store) => {
    const items = (await store.list()).map(({ item, fetchedAt, bytes, state }) => ({
      key: item.key,
      kind: item.request.kind,
      state,
      fetchedAt: isoOf(fetchedAt),
      validFrom: isoOf(item.notBefore),
      validUntil: isoOf(item.notAfter),
      bytes,
      rootFingerprint: item.rootFingerprint,
      tcbEvaluationDataNumber: item.version.tcbEvaluationDataNumber,
    }));
    return { directory: options.store.directory, items };
  });
}

async function withStore<Result>(
  options: EndorsementStoreOptions,
  run: (store: EndorsementStore) => Promise<Result>,
): Promise<Result> {
  const store = createEndorsementStore(options);
  try {
    return await run(store);
  } finally {
    store.close();
  }
}

/** A time outside the range of Date is shown as a number. */
function isoOf(millis: number): string {
  const date = new Date(millis);
  return Number.isNaN(date.getTime()) ? `${millis} ms` : date.toISOString();
}
