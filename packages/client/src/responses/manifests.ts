/** Fetches the manifests of a verified history that the cluster still retains. */
import type { Crypto, Sha256Hex } from '@witan/core';
import {
  manifestDigest,
  transitionHash,
  checkHistorySignature,
  generationsIn,
  GENERATION_MAX,
  releasedIn,
  type ValidatedManifest,
  type VerifiedHistory,
} from '@witan/manifest';
import { unpackManifest } from '@witan/transport';
import type { Attempt } from '../connection/connector.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { readManifest } from './deployment.ts';
import { ClientError } from '../errors.ts';
import { askAsOwner, keysOf, verified, type AskHistory } from '../connection/history.ts';
import { transitionFromWire, markFromWire } from '../wire.ts';

/** The first and the last generation; by default, those of the whole history. */
export interface GenerationRange {
  readonly from?: number;
  readonly to?: number;
}

/** Manifests by the hash of the transition that set them. */
export type ManifestsOfHistory = Map<Sha256Hex, ValidatedManifest>;

/** How manifests are fetched, and what is kept of each. */
interface Reading<Part> {
  readonly ask: AskHistory;
  readonly read: (bytes: Uint8Array, crypto: Crypto) => Part;
  /** The lowest generation to fetch. */
  readonly oldest: number | undefined;
  /** Whether deployers of the later manifest set a generation. */
  readonly isRelease?: (generation: number, later: Part | undefined) => boolean;
}

/** `fetchManifestParts` for an owner, who reads whole manifests. */
export function fetchManifests(
  attempt: Attempt,
  history: VerifiedHistory,
  found: ManifestsOfHistory,
  settings: AppraisalSettings,
  read: Reading<ValidatedManifest>['read'] = readManifest,
): Promise<void> {
  const transitions = new Map(history.transitions.map((one) => [Number(one.generation), one]));
  return fetchManifestParts(attempt, history, found, settings, {
    ask: askAsOwner,
    read,
    oldest: undefined,
    isRelease(generation, later) {
      const transition = transitions.get(generation);
      return transition !== undefined && releasedIn(transition, later) !== undefined;
    },
  });
}

/**
 * Adds the manifests that are not among `found` yet, from the newest down to the first one that the
 * replica does not keep. One request for each, because a manifest may fill half a message.
 * Pruned releases are skipped, because the owners' manifests before them are retained (I17).
 *
 * @param history verified; manifests of transitions whose hashes it does not have are left out
 * @throws ClientError CLIENT_HISTORY_INVALID for a manifest that its transition does not name,
 *   CLIENT_MANIFEST_INVALID; RemoteError, TransportError
 */
export async function fetchManifestParts<Part>(
  { connection, timeoutMs }: Attempt,
  { hashes }: Pick<VerifiedHistory, 'hashes'>,
  found: Map<Sha256Hex, Part>,
  { crypto }: AppraisalSettings,
  { ask, read, oldest = 1, isRelease }: Reading<Part>,
): Promise<void> {
  const endsAtMs = performance.now() + timeoutMs;
  let later: Part | undefined;
  let isInGap = false;
  for (const generation of generationsIn({ hashes }).toReversed()) {
    if (generation < oldest) return;
    const hash = hashes[generation - 1];
    if (hash === undefined || (isInGap && isRelease?.(generation, later) === true)) continue;
    isInGap = false;
    later = found.get(hash) ?? later;
    if (found.has(hash)) continue;
    const number = BigInt(generation);
    const wire = await ask(
      connection,
      { fromGeneration: number, toGeneration: number, withManifests: true },
      { timeoutMs: Math.max(1, endsAtMs - performance.now()) },
    );
    const [record] = wire.records;
    if (record === undefined || record.manifest.byteLength === 0) {
      if (isRelease?.(generation, later) !== true) return;
      isInGap = true;
      continue;
    }
    const { transition } = transitionFromWire(record.transition);
    const check = `manifest of generation ${generation}`;
    refuseOther(check, hash, transitionHash(transition, crypto));
    const bytes = await unpackManifest(record.manifest);
    refuseOther(check, transition.manifestDigest, manifestDigest(bytes, crypto));
    later = read(bytes, crypto);
    found.set(hash, later);
  }
}

/**
 * Fetches manifests without the history, newest first, until one is not retained. Each transition
 * is signed by the history key of its time, and linked to the next one or to the mark.
 *
 * @param attempt guarded, so that the marks and keys of its responses are verified
 * @throws as `fetchManifestParts`
 */
export async function fetchManifestRange(
  { connection, timeoutMs }: Attempt,
  { from = 1, to = Infinity }: GenerationRange,
  { crypto }: AppraisalSettings,
): Promise<ValidatedManifest[]> {
  const endsAtMs = performance.now() + timeoutMs;
  const ask = (at: number) =>
    askAsOwner(
      connection,
      { fromGeneration: BigInt(at), toGeneration: BigInt(at), withManifests: true },
      { timeoutMs: Math.max(1, endsAtMs - performance.now()) },
    );
  const state = await ask(GENERATION_MAX + 1);
  const { mark } = markFromWire(state.highWaterMark);
  const keys = verified(() => keysOf(state, mark.clusterId, crypto));
  let hash = to >= mark.generation ? mark.transitionHash : undefined;
  const manifests: ValidatedManifest[] = [];
  for (let at = Math.min(to, mark.generation); at >= Math.max(1, from); at -= 1) {
    const [record] = (await ask(at)).records;
    if (record === undefined || record.manifest.byteLength === 0) break;
    const signed = transitionFromWire(record.transition);
    const { transition } = signed;
    const check = `manifest of generation ${at}`;
    refuseOther(check, String(at), String(transition.generation));
    verified(() => checkHistorySignature(signed, keys, crypto));
    if (hash !== undefined) refuseOther(check, hash, transitionHash(transition, crypto));
    hash = transition.previous;
    const bytes = await unpackManifest(record.manifest);
    refuseOther(check, transition.manifestDigest, manifestDigest(bytes, crypto));
    manifests.push(readManifest(bytes, crypto));
  }
  return manifests;
}

function refuseOther(check: string, expected: string, found: string): void {
  if (expected === found) return;
  throw new ClientError('CLIENT_HISTORY_INVALID', { check, expected, found });
}
