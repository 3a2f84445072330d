/** Checks for the steps of a seed rotation. */
import type { Crypto, IncarnationId } from '@witan/core';
import {
  isSeedLinkSignatureValid,
  versionsOf,
  SECRET_VERSION_MAX,
  rotationText,
  type Approval,
  type RotationStep,
  type SeedLink,
} from '@witan/manifest';
import type { ActivatedSeed } from '../lifecycle.ts';
import { nextShares } from '../tables/recovery-shares.ts';
import { refused, type Refused } from '../refusals.ts';
import type { RotateCommand } from './rotate.ts';
import { phaseFor } from '../tables/rotations.ts';
import type { StateView } from '../view.ts';

type SeedStep = RotationStep & { readonly target: 'seed' };

/** The state that these checks read. */
export type SeedView = Pick<
  StateView,
  | 'clusterId'
  | 'epoch'
  | 'generation'
  | 'head'
  | 'historyPublicKey'
  | 'manifest'
  | 'members'
  | 'rotations'
  | 'shares'
>;

/** Returns the slots of the members that have not confirmed that they hold the next seed. */
export function seedHoldersMissing({
  members,
  rotations,
}: Pick<SeedView, 'members' | 'rotations'>): readonly string[] {
  const holders = new Set<IncarnationId>(rotations.seeds.candidate?.holders ?? []);
  const lacking = members.filter(({ incarnation }) => !holders.has(incarnation));
  return [...new Set(lacking.map(({ slot }) => slot))].toSorted();
}

/** Returns the names of the CAs and secrets that still derive from a previous seed. */
export function seedDependencies({
  generation,
  manifest,
  rotations,
}: Pick<SeedView, 'generation' | 'manifest' | 'rotations'>): readonly string[] {
  const { seeds, root, meshCa } = rotations;
  const isFormer = (number: number): boolean => number < seeds.number;
  const needed: string[] = [];
  if (isFormer(rotations.seedOfRoot(root.active)) || root.phase !== 'idle') needed.push('root');
  const ofMeshCa = rotations.seedOfMeshCa(generation, meshCa.active);
  if (isFormer(ofMeshCa) || meshCa.phase !== 'idle') needed.push('mesh-ca');
  const secrets = new Set<string>();
  for (const { secrets: grants } of manifest?.workloads.values() ?? []) {
    for (const grant of grants) {
      const { name } = grant;
      const least = seeds.leastVersion(name);
      const versions = versionsOf(grant, rotations.secretVersion(name), least);
      if (versions.some((version) => isFormer(seeds.ofSecret(name, version)))) secrets.add(name);
    }
  }
  return [...needed, ...[...secrets].toSorted().map((name) => `secret ${name}`)];
}

/** Refuses a step that is out of order or names a different seed than the members hold. */
export function refuseSeedStep(
  { seeds, root, meshCa }: SeedView['rotations'],
  step: SeedStep,
): Refused | undefined {
  const [ca] = [root, meshCa].filter(({ phase }) => phase !== 'idle');
  if (seeds.phase !== phaseFor(step.step) || ca !== undefined) {
    const found = ca === undefined ? seeds.phase : `a CA ${ca.phase}`;
    return refused('ROTATION_STEP_REFUSED', rotationText(step), phaseFor(step.step), found);
  }
  const { candidate } = seeds;
  if (step.step !== 'activate' || step.commitment === candidate?.commitment) return undefined;
  const expected = candidate?.commitment ?? 'a candidate that all members hold';
  return refused('ROTATION_SEED_COMMITMENT', 'seed', expected, step.commitment);
}

/** Refuses a step while a member lacks the next seed, or a key still needs the previous one. */
export function refuseSeedLeft(view: SeedView, step: SeedStep): Refused | undefined {
  if (step.step === 'prepare') return undefined;
  if (step.step === 'retire') {
    const needed = seedDependencies(view);
    if (needed.length === 0) return undefined;
    const expected = 'nothing that derives from the former seed';
    return refused('ROTATION_SEED_NEEDED', 'seed retire', expected, needed.join(', '));
  }
  const missing = seedHoldersMissing(view);
  if (missing.length > 0) {
    const held = 'the next seed at every member';
    return refused('ROTATION_SEED_HOLDERS_MISSING', missing.join(', '), held, missing.length);
  }
  const versions = [...firstVersionsOf(view).values()];
  if (versions.every((version) => version <= SECRET_VERSION_MAX)) return undefined;
  return refused('ROTATIONS_FULL', 'secrets', SECRET_VERSION_MAX, SECRET_VERSION_MAX + 1);
}

/** Returns the link that the leader signs. @param approvals already verified and sorted */
export function seedLinkFor(
  view: SeedView,
  { step, timeMs }: Pick<RotateCommand, 'step' | 'timeMs'>,
  approvals: readonly Approval[],
): SeedLink | undefined {
  const { candidate } = view.rotations.seeds;
  if (step.target !== 'seed' || step.step !== 'activate' || candidate === undefined) {
    return undefined;
  }
  const { clusterId, epoch, generation, head: previousTransition, rotations } = view;
  const { number, digest: seedDigest, historyPublicKey } = candidate;
  const steps = rotations.count;
  const place = { clusterId, epoch, generation, previousTransition, steps };
  return { ...place, number, seedDigest, historyPublicKey, approvals, timeMs };
}

/**
 * Returns the seed that a step activates. This is the last check, so that a leader creates recovery
 * shares only for approved steps.
 *
 * @returns undefined for any step other than `seed activate`
 */
export function activatedSeed(
  view: SeedView,
  command: RotateCommand,
  of: { readonly approvals: readonly Approval[]; readonly index: number; readonly crypto: Crypto },
): ActivatedSeed | Refused | undefined {
  const link = seedLinkFor(view, command, of.approvals);
  const { manifest, historyPublicKey } = view;
  const unfit = (found: string): Refused =>
    refused('ROTATION_SEED_LINK_UNFIT', 'seed', 'a link by the former history key', found);
  if (link === undefined) {
    return command.seed === undefined ? undefined : unfit('a link for another step');
  }
  if (manifest === undefined || historyPublicKey === undefined || command.seed === undefined) {
    return unfit('none');
  }
  const { linkSignature: signature, recoveryHeader } = command.seed;
  const signed = { link, signature };
  if (!isSeedLinkSignatureValid(signed, historyPublicKey, of.crypto)) return unfit('another');
  const shares = nextShares(view.clusterId, view.shares, manifest, recoveryHeader, true);
  if ('kind' in shares) return shares;
  const firstVersions = firstVersionsOf(view);
  return { record: { signed, index: of.index, firstVersions }, shares };
}

/** Returns the next version of every secret in the manifest, sorted by name. */
function firstVersionsOf({
  manifest,
  rotations,
}: Pick<SeedView, 'manifest' | 'rotations'>): ReadonlyMap<string, number> {
  const current = new Map<string, number>();
  for (const { secrets } of manifest?.workloads.values() ?? []) {
    for (const { name, version } of secrets) {
      current.set(name, Math.max(current.get(name) ?? 0, version, rotations.secretVersion(name)));
    }
  }
  const next = [...current].map(([name, version]): readonly [string, number] => [
    name,
    version + 1,
  ]);
  return new Map(next.toSorted(([left], [right]) => (left < right ? -1 : 1)));
}
