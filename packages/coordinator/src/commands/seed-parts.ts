/** The seed-derived parts of commands: shares, and the link from one seed to the next. */
import type { ClusterId, Secret, Sha256Hex, UnixMillis } from '@witan/core';
import {
  dealShares,
  deriveHistorySigningKey,
  seedFromBytes,
  signP256,
  spkiOf,
  type Seed,
} from '@witan/keys';
import {
  distinctApprovals,
  encodeRecoveryHeader,
  seedLinkBytes,
  shareHolders,
  type Approval,
  type RotationStep,
  type ValidatedManifest,
} from '@witan/manifest';
import { seedInUse } from './authorities.ts';
import { seedLinkFor, type SeedParts, type StateMachine } from '@witan/state-machine';
import type { Cluster } from '@witan/replica';

/** The state, and the seeds that it names. */
export interface SeedSource {
  /** A seed by its number; undefined where it is not held. */
  readonly seedOf: (number: number) => Seed | undefined;
  /** Looks up a candidate seed. */
  readonly candidateOf: (number: number, digest: Sha256Hex) => Seed | undefined;
  readonly view: StateMachine;
}

/**
 * The link to the next seed, and that seed's shares. Call it only after verifying the owners'
 * approvals, or a client could have the next seed encrypted to keys of its choice.
 *
 * @returns undefined if this leader does not hold the next seed, or it is not recorded
 */
export async function seedParts(
  { step, approvals }: { readonly step: RotationStep; readonly approvals: readonly Approval[] },
  timeMs: UnixMillis,
  options: SeedSource,
): Promise<SeedParts | undefined> {
  const { view, candidateOf } = options;
  const { candidate } = view.rotations.seeds;
  const link = seedLinkFor(view, { step, timeMs }, distinctApprovals(approvals));
  const next = candidate && candidateOf(candidate.number, candidate.digest);
  if (link === undefined || next === undefined || view.manifest === undefined) return undefined;
  const historyKey = deriveHistorySigningKey(activeStateOf(options), view.clusterId);
  const linkSignature = signP256(historyKey, seedLinkBytes(link));
  return { linkSignature, recoveryHeader: await dealNext(view.manifest, next, view) };
}

/** The active seed, which signs and is split into shares. */
export function activeStateOf({ seedOf, view }: Omit<SeedSource, 'candidateOf'>): Seed {
  return seedInUse(seedOf, view.rotations.seeds.number);
}

/** Splits a seed into shares for the manifest's recovery owners, under the next set number. */
export async function dealNext(
  manifest: ValidatedManifest,
  seed: Seed,
  view: SeedSource['view'],
): Promise<Uint8Array | undefined> {
  const holders = shareHolders(manifest);
  if (holders === undefined) return undefined;
  const header = await dealShares({
    seed,
    clusterId: view.clusterId,
    resharing: view.shares.resharing + 1,
    threshold: holders.threshold,
    owners: holders.owners.map(({ publicKey }) => publicKey),
  });
  return encodeRecoveryHeader(header);
}

/**
 * A seed by its number, as the state has them.
 *
 * @returns undefined where it is retired
 */
export function seedOf({ seeds }: Pick<Cluster, 'seeds'>, number: number): Seed | undefined {
  const seed = seeds.of(number);
  return seed === undefined ? undefined : seedFromBytes(seed.expose());
}

/** DER SubjectPublicKeyInfo of the key that signs a seed's history. */
export function historyPublicKey(seed: Secret, cluster: ClusterId): Uint8Array {
  return spkiOf(deriveHistorySigningKey(seedFromBytes(seed.expose()), cluster));
}
