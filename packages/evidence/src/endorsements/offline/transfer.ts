/** Export and import of bundles: between the cache directory and one file. */
import { decodeTextFile, utf8, type Clock, type UnixMillis } from '@witan/core';
import { errnoOf, readBounded, writeAtomically } from '@witan/downloads';
import type { HeldItem } from '../cache/memory.ts';
import { decodeBundle, encodeBundle, type ManifestEntry } from './bundle.ts';
import { digestOf } from '../content.ts';
import { EndorsementsError } from '../errors.ts';
import type { EndorsementCache } from '../endorsement-cache.ts';
import { BUNDLE_BYTES_MAX } from '../limits.ts';
import type { EndorsementKind } from '../request.ts';
import { refuseRollback } from '../verify/item.ts';
import type { Trust } from '../verify/trust.ts';
import { listItems } from '../keys.ts';

/** All kinds, in display order. */
const ENDORSEMENT_KINDS: readonly EndorsementKind[] = [
  'amd-vcek',
  'amd-chain',
  'amd-crl',
  'intel-tcb-info',
  'intel-qe-identity',
  'intel-pck-crl',
  'intel-root-crl',
  'nvidia-ocsp',
];

/** Selects the items of a bundle; everything by default. */
export interface BundleSelection {
  readonly kinds?: readonly EndorsementKind[];
  /** Keys as `list` shows them. Each must be there. */
  readonly keys?: readonly string[];
}

/** Result of an export. */
export interface ExportReport {
  readonly file: string;
  readonly bytes: number;
  /** Hex digest of the whole file, to compare after transfer. */
  readonly sha256: string;
  readonly manifest: readonly ManifestEntry[];
}

/** Result of an import. */
export interface ImportReport {
  readonly file: string;
  /** Now in the cache. */
  readonly imported: readonly string[];
  /** Left out: the cache has newer ones. */
  readonly keptNewer: readonly string[];
  /** Left out: not valid at this time. */
  readonly expired: readonly string[];
}

/** World-readable, because bundles contain only public data. */
const BUNDLE_MODE = 0o644;

/**
 * Writes a bundle from the cache directory.
 *
 * @throws EndorsementsError ENDORSEMENTS_FILE, ENDORSEMENTS_OFFLINE for a key that is not cached,
 *   ENDORSEMENTS_OPTION_INVALID or ENDORSEMENTS_TOO_LARGE
 */
export async function exportBundle(
  keeper: EndorsementCache,
  trust: Trust,
  file: string,
  selection: BundleSelection = {},
): Promise<ExportReport> {
  const chosen = select(await listItems(keeper), selection);
  const { bytes, manifest } = encodeBundle(chosen, trust);
  try {
    await writeAtomically(file, bytes, BUNDLE_MODE);
  } catch (error) {
    throw fileError(file, error);
  }
  return { file, bytes: bytes.byteLength, sha256: digestOf(trust.crypto, bytes), manifest };
}

/**
 * Imports a bundle into the cache directory. Nothing is imported unless every item verifies.
 *
 * @throws EndorsementsError ENDORSEMENTS_FILE, ENDORSEMENTS_CACHE_UNWRITABLE, and the errors of
 *   `decodeBundle`
 */
export async function importBundle(
  keeper: EndorsementCache,
  trust: Trust,
  clock: Clock,
  file: string,
): Promise<ImportReport> {
  const items = decodeBundle(await readBundle(file), trust);
  const now = clock.now();
  const imported: string[] = [];
  const keptNewer: string[] = [];
  const expired: string[] = [];
  for (const { item, fetchedAt } of items) {
    // The manifest can accept an OCSP response after its expiry.
    const isExpired = now > item.notAfter && item.request.kind !== 'nvidia-ocsp';
    if (now < item.notBefore || isExpired) {
      expired.push(item.key);
    } else if (await isNewerKept(keeper, { item, fetchedAt })) {
      keptNewer.push(item.key);
    } else {
      // The bundle's fetch time is untrusted, so it is capped at the current time.
      await keeper.write({ item, fetchedAt: Math.min(fetchedAt, now) as UnixMillis });
      imported.push(item.key);
    }
  }
  if (imported.length > 0) await keeper.prune();
  return { file, imported, keptNewer, expired };
}

async function isNewerKept(
  keeper: EndorsementCache,
  { item, fetchedAt }: HeldItem,
): Promise<boolean> {
  const kept = await keeper.findNewest(item.request);
  if (kept === undefined || kept.item.rootFingerprint !== item.rootFingerprint) return false;
  try {
    refuseRollback(kept.item.version, item.version);
    // An identical item with an earlier fetch time must not make the cached one look older.
    return Buffer.compare(kept.item.body, item.body) === 0 && kept.fetchedAt > fetchedAt;
  } catch (error) {
    if (error instanceof EndorsementsError) return true;
    throw error;
  }
}

function select(all: readonly HeldItem[], { kinds, keys }: BundleSelection): readonly HeldItem[] {
  const unknown = kinds?.find((kind) => !ENDORSEMENT_KINDS.includes(kind));
  if (unknown !== undefined) {
    const fields = { option: 'kinds', expected: [...ENDORSEMENT_KINDS], found: unknown };
    throw new EndorsementsError('ENDORSEMENTS_OPTION_INVALID', { fields });
  }
  const have = new Set(all.map(({ item }) => item.key));
  const absent = keys?.find((key) => !have.has(key));
  if (absent !== undefined) {
    throw new EndorsementsError('ENDORSEMENTS_OFFLINE', { fields: { key: absent.slice(0, 80) } });
  }
  return all.filter(
    ({ item }) =>
      (kinds === undefined || kinds.includes(item.request.kind)) &&
      (keys === undefined || keys.includes(item.key)),
  );
}

/** A bundle is one line of text, so its encoding and line break can be restored. */
export async function readBundle(file: string): Promise<Uint8Array> {
  try {
    const bytes = await readBounded(file, BUNDLE_BYTES_MAX);
    if (bytes !== undefined) return utf8(`${decodeTextFile(bytes)?.trim() ?? ''}\n`);
  } catch (error) {
    throw fileError(file, error);
  }
  const fields = { path: file, expected: `at most ${BUNDLE_BYTES_MAX} bytes` };
  throw new EndorsementsError('ENDORSEMENTS_TOO_LARGE', { fields });
}

function fileError(path: string, cause: unknown): EndorsementsError {
  const fields = { path, reason: errnoOf(cause) ?? 'unknown' };
  return new EndorsementsError('ENDORSEMENTS_FILE', { fields, cause });
}
