/** Derives the secrets that the active manifest grants to an attested workload. */
import { toHex, utf8, type ClusterId, type Sha256Hex } from '@witan/core';
import { deriveSecret, type SecretOwner, type Seed } from '@witan/keys';
import { versionsOf, type Workload } from '@witan/manifest';
import type { RotationsView } from '@witan/state-machine';
import { salted } from '../../commands/key-seeds.ts';

const ALPHABET = '0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
const PASSWORD_CHARS = 32;

/** A secret in one version. */
export interface ReleasedSecret {
  readonly name: string;
  readonly version: number;
  readonly value: Uint8Array;
}

/** Inputs for deriving secrets. */
export interface SecretSource {
  readonly clusterId: ClusterId;
  /** Which versions there are, and what each derives from. */
  readonly rotations: Pick<RotationsView, 'secretVersion' | 'seeds'>;
  /** A seed by its number; undefined where it is not held any more. */
  readonly seedOf: (number: number) => Seed | undefined;
  /** The salt of a version that was created after a loss. */
  readonly saltOf?: (name: string, version: number) => Sha256Hex | undefined;
}

/**
 * Each secret's current version, followed by the older versions that the manifest retains.
 *
 * @param spkiSha256 the pod's certified key, of which it proved possession
 */
export function releasedSecrets(
  workload: Pick<Workload, 'name' | 'secrets'>,
  spkiSha256: Sha256Hex,
  { clusterId, rotations, seedOf, saltOf }: SecretSource,
): readonly ReleasedSecret[] {
  return workload.secrets.flatMap((grant) => {
    const { name, kind } = grant;
    const owner: SecretOwner =
      kind === 'shared' ? { kind } : { kind, workload: workload.name, spkiSha256 };
    const { seeds } = rotations;
    const versions = versionsOf(grant, rotations.secretVersion(name), seeds.leastVersion(name));
    return versions.flatMap((version) => {
      const seed = seedOf(seeds.ofSecret(name, version));
      if (seed === undefined) return [];
      const source = salted(seed, { clusterId }, saltOf?.(name, version));
      const bytes = deriveSecret(source, clusterId, owner, name, version).expose();
      const value = grant.format === 'text' ? passwordOf(bytes) : bytes;
      return [{ name, version, value }];
    });
  });
}

/** The lowest 32 base-62 digits of a 256-bit number: 190 bits that need no quoting anywhere. */
function passwordOf(bytes: Uint8Array): Uint8Array {
  const base = BigInt(ALPHABET.length);
  let rest = BigInt(`0x${toHex(bytes)}`);
  let text = '';
  for (; text.length < PASSWORD_CHARS; rest /= base) text += ALPHABET.charAt(Number(rest % base));
  return utf8(text);
}
