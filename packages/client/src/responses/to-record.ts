/** Builds the record that a client saves after an operation. */
import { isDeepStrictEqual } from 'node:util';
import {
  REVISIONS_SINCE,
  type HighWaterMark,
  type ValidatedManifest,
  type Scopes,
} from '@witan/manifest';
import type { Expectations } from '../options.ts';
import type { CheckedState } from './response-guard.ts';
import type { PinnedDeployment } from '../store/store.ts';

/** A verified manifest, and the mark that came with it. */
export interface SeenManifest {
  readonly manifest: ValidatedManifest;
  readonly mark: HighWaterMark;
  readonly scopes?: Scopes;
}

/** What the client knows after an operation. */
export interface Learned {
  /** Already raised to the states. */
  readonly known: Expectations;
  readonly states: readonly CheckedState[];
  readonly seen: SeenManifest | undefined;
  readonly endpoints: readonly string[];
}

/** @returns undefined if nothing is new, or if a first record would lack the manifest or root CA */
export function recordOf(
  { known, states, seen, endpoints }: Learned,
  stored: PinnedDeployment | undefined,
): PinnedDeployment | undefined {
  const { historyPublicKey, formerHistoryKeys, floor, recovery, log, verified, lossEpoch } = known;
  const root = states.findLast((state) => state.rootCertificate !== undefined);
  const rootCertificate = (root === undefined ? stored : known)?.rootCertificate;
  const manifest = seen?.manifest.bytes ?? stored?.manifest;
  if (!manifest || !rootCertificate || !historyPublicKey || !floor) return undefined;
  const isSame = isDeepStrictEqual([floor, recovery], [stored?.floor, stored?.recovery]);
  if (isSame && seen === undefined && root === undefined) return undefined;
  const recovered = states.findLast(({ mark }) => mark.mark.epoch === floor.epoch)?.recovered;
  const { anchor } = seen?.scopes ?? {};
  const mayBeScoped =
    (seen?.manifest.stateVersion ?? 0) >= REVISIONS_SINCE ||
    anchor?.generation !== floor.generation;
  return {
    clusterId: floor.clusterId,
    rootCertificate,
    rootLinks: root?.rootLinks ?? [],
    historyPublicKey,
    floor,
    manifest,
    endpoints,
    unseen: [
      ...(seen?.mark.generation === floor.generation ? [] : ['manifest' as const]),
      ...(root === undefined ? ['rootCertificate' as const] : []),
    ],
    ...(anchor && mayBeScoped && { anchor }),
    ...(formerHistoryKeys && { formerHistoryKeys }),
    ...(recovery && { recovery }),
    ...(recovered && { recovered }),
    ...(lossEpoch && { lossEpoch }),
    ...(log && { log }),
    ...(verified && { verified }),
  };
}
