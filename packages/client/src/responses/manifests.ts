/** Fetches the manifests of a verified history that the cluster still retains. */
import type { Sha256Hex } from '@witan/core';
import { transitionHash, type ValidatedManifest, type VerifiedHistory } from '@witan/manifest';
import { unpackManifest } from '@witan/transport';
import type { Attempt } from '../connection/connector.ts';
import type { AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { readManifest } from './deployment.ts';
import { ClientError } from '../errors.ts';
import { askAsOwner, type AskHistory } from '../connection/history.ts';
import { transitionFromWire } from '../wire.ts';

/** The first and the last generation; by default, those of the whole history. */
export interface GenerationRange {
  readonly from?: number;
  readonly to?: number;
}

/** Manifests by the hash of the transition that set them. */
export type ManifestsOfHistory = Map<Sha256Hex, ValidatedManifest>;

/**
 * Adds the manifests that are not among `found` yet, from the newest down to the first one that the
 * replica does not keep. One request for each, because a manifest may fill half a message.
 *
 * @param history verified; manifests of transitions whose hashes it does not have are left out
 * @param oldest the lowest generation to fetch
 * @throws ClientError CLIENT_HISTORY_INVALID for a manifest that its transition does not name,
 *   CLIENT_MANIFEST_INVALID; RemoteError, TransportError
 */
export async function fetchManifests(
  { connection, timeoutMs }: Attempt,
  { hashes }: Pick<VerifiedHistory, 'hashes'>,
  found: ManifestsOfHistory,
  { crypto }: AppraisalSettings,
  ask: AskHistory = askAsOwner,
  oldest: number = 1,
): Promise<void> {
  const endsAtMs = performance.now() + timeoutMs;
  for (let generation = hashes.length; generation >= oldest; generation -= 1) {
    const hash = hashes[generation - 1];
    if (hash === undefined || found.has(hash)) continue;
    const number = BigInt(generation);
    const wire = await ask(
      connection,
      { fromGeneration: number, toGeneration: number, withManifests: true },
      { timeoutMs: Math.max(1, endsAtMs - performance.now()) },
    );
    const [record] = wire.records;
    if (record === undefined || record.manifest.byteLength === 0) return;
    const { transition } = transitionFromWire(record.transition);
    const check = `manifest of generation ${generation}`;
    refuseOther(check, hash, transitionHash(transition, crypto));
    const manifest = readManifest(await unpackManifest(record.manifest), crypto);
    refuseOther(check, transition.manifestDigest, manifest.digest);
    found.set(hash, manifest);
  }
}

function refuseOther(check: string, expected: string, found: string): void {
  if (expected === found) return;
  throw new ClientError('CLIENT_HISTORY_INVALID', { check, expected, found });
}
