/**
 * Every derivation from the seed, in one table (I9).
 *
 * HKDF-SHA-256 (RFC 5869) with the seed as input key, no salt (the seed is uniformly random, RFC
 * 5869 section 3.1) except for 'seal/generation', and an `info` that is the canonical encoding of
 *
 *     text 'witan/v1/' + label | 32 bytes cluster id | typed context parts
 *
 * A label fixes the number and the types of its parts, and each part is written behind a type byte,
 * so no two derivations share an `info`. Labels are never reused or given another meaning.
 */
import { hkdfSync, type KeyObject } from 'node:crypto';
import {
  CanonicalWriter,
  Secret,
  fromHex,
  type ClusterId,
  type Epoch,
  type Generation,
  type IncarnationId,
  type Sha256Hex,
} from '@witan/core';
import { P256_SEED_BYTES, p256KeyFromUniformBytes } from './derive-p256.ts';
import { KeysError } from './errors.ts';
import { RSA_PRIME_BYTES, rsaKeyFromUniformBytes } from './rsa.ts';
import { seedFromBytes, type Seed } from './seed.ts';

type PartKind = 'number' | 'digest' | 'text';

/** One row of the table: the inputs and output length of a label. */
export interface Derivation {
  /** Types of the context parts, in order. */
  readonly parts: readonly PartKind[];
  /** Length of the output in bytes. */
  readonly byteLength: number;
  readonly purpose: string;
}

/** The context parts of each label; `DERIVATIONS` says how they are written. */
export interface DerivationContexts {
  readonly 'seal/log-command': readonly [Epoch, IncarnationId];
  readonly 'seal/journal-record': readonly [Epoch, IncarnationId];
  readonly 'seal/snapshot': readonly [Epoch, IncarnationId];
  readonly 'seal/keyring': readonly [Epoch, IncarnationId];
  readonly 'seal/generation': readonly [generation: number];
  readonly 'seed/salted': readonly [recovery: Sha256Hex];
  readonly 'ca/root': readonly [];
  readonly 'ca/mesh': readonly [Generation, Sha256Hex];
  readonly 'key-broker/session': readonly [Epoch, transition: Sha256Hex, rotationSteps: number];
  readonly 'history/signing': readonly [];
  readonly 'workload/secret': readonly [workload: string, secretName: string, version: number];
  readonly 'shared/secret': readonly [secretName: string, version: number];
  readonly 'pod/secret': readonly [
    workload: string,
    secretName: string,
    version: number,
    spkiSha256: Sha256Hex,
  ];
  readonly 'ca/root-rotated': readonly [number: number];
  readonly 'ca/mesh-rotated': readonly [Generation, Sha256Hex, number: number];
  readonly 'ca/floor-keeper': readonly [number: number];
  readonly 'token/signing': readonly [number: number];
  readonly 'token/signing-rsa': readonly [number: number, counter: number];
  readonly 'workload/transit': readonly [workload: string, keyName: string];
  readonly 'volume/escrow': readonly [volumeId: string];
  readonly 'volume/data': readonly [volumeId: string];
  readonly 'volume/label': readonly [volumeId: string];
}

/** A label of the table. */
export type DerivationLabel = keyof DerivationContexts;

/** All derivations by label. Adding a use means adding a row. */
export const DERIVATIONS: Readonly<Record<DerivationLabel, Derivation>> = {
  'seal/log-command': {
    parts: ['number', 'digest'],
    byteLength: 32,
    purpose: 'AES-256-GCM subkey of one incarnation in one epoch for replicated commands',
  },
  'seal/journal-record': {
    parts: ['number', 'digest'],
    byteLength: 32,
    purpose: 'AES-256-GCM subkey of one incarnation in one epoch for its journal records',
  },
  'seal/snapshot': {
    parts: ['number', 'digest'],
    byteLength: 32,
    purpose: 'AES-256-GCM subkey of one incarnation in one epoch for snapshots',
  },
  'seal/keyring': {
    parts: ['number', 'digest'],
    byteLength: 32,
    purpose: 'AES-256-GCM subkey of one incarnation in one epoch for the list of generations',
  },
  'seal/generation': {
    parts: ['number'],
    byteLength: 32,
    purpose: 'what the sealing subkeys of a later generation derive from, with its entropy as salt',
  },
  'seed/salted': {
    parts: ['digest'],
    byteLength: 32,
    purpose: 'replaces the seed for CAs and secrets rotated after a recovery that lost changes',
  },
  'ca/root': {
    parts: [],
    byteLength: P256_SEED_BYTES,
    purpose: 'P-256 key of the root CA, the same for the life of the cluster (I8)',
  },
  'ca/mesh': {
    parts: ['number', 'digest'],
    byteLength: P256_SEED_BYTES,
    purpose: 'P-256 key of the mesh CA of one manifest generation and transition (I8)',
  },
  'key-broker/session': {
    parts: ['number', 'digest', 'number'],
    byteLength: 32,
    purpose: "HMAC key of the key broker's tickets, until a recovery, manifest or rotation step",
  },
  'history/signing': {
    parts: [],
    byteLength: P256_SEED_BYTES,
    purpose: 'P-256 key that signs transitions and high-water marks (I6)',
  },
  'workload/secret': {
    parts: ['text', 'text', 'number'],
    byteLength: 32,
    purpose: 'secret that all pods of one workload hold, by name and version',
  },
  'shared/secret': {
    parts: ['text', 'number'],
    byteLength: 32,
    purpose: 'secret that all workloads hold that list it, by name and version',
  },
  'pod/secret': {
    parts: ['text', 'text', 'number', 'digest'],
    byteLength: 32,
    purpose: 'secret of one pod alone: of the attested key that it had certified',
  },
  'ca/root-rotated': {
    parts: ['number'],
    byteLength: P256_SEED_BYTES,
    purpose: 'P-256 key of the root CA after so many rotations, from 1',
  },
  'ca/mesh-rotated': {
    parts: ['number', 'digest', 'number'],
    byteLength: P256_SEED_BYTES,
    purpose: 'P-256 key of the mesh CA of one generation, by the number of the rotation',
  },
  'ca/floor-keeper': {
    parts: ['number'],
    byteLength: P256_SEED_BYTES,
    purpose: 'P-256 key of the CA of clients of the floor keeper, by the number of the root',
  },
  'token/signing': {
    parts: ['number'],
    byteLength: P256_SEED_BYTES,
    purpose: 'P-256 key that signs JWT-SVIDs, by the number of the root',
  },
  'token/signing-rsa': {
    parts: ['number', 'number'],
    byteLength: RSA_PRIME_BYTES,
    purpose: 'candidate for a prime of the RSA key that signs JWT-SVIDs, by the number of the root',
  },
  'workload/transit': {
    parts: ['text', 'text'],
    byteLength: 32,
    purpose: 'AES-256-GCM key of the transit API; stored in the state at its first use',
  },
  'volume/escrow': {
    parts: ['text'],
    byteLength: 32,
    purpose: "AES-256-GCM key that wraps one encrypted volume's key in its labels",
  },
  'volume/data': {
    parts: ['text'],
    byteLength: 96,
    purpose: 'dm-crypt key of one encrypted volume; derived from the volume key, not the seed',
  },
  'volume/label': {
    parts: ['text'],
    byteLength: 32,
    purpose: "HMAC key of one encrypted volume's labels; derived from the volume key, not the seed",
  },
};

/** Longest name in a context, in bytes of UTF-8; Node limits `info` to 1024 bytes in all. */
const CONTEXT_TEXT_BYTES_MAX = 256;

const NO_SALT = new Uint8Array(0);

/** Marks each part's type in `info`. */
const PART_TAGS: Readonly<Record<PartKind, number>> = { number: 1, digest: 2, text: 3 };

/**
 * Derives the bytes of one row. Not exported from the package: callers use the functions below.
 *
 * @throws KeysError KEYS_CONTEXT_INVALID for an empty or over-long name
 */
export function derive<Label extends DerivationLabel>(
  seed: Seed,
  clusterId: ClusterId,
  label: Label,
  context: DerivationContexts[Label],
  salt: Uint8Array = NO_SALT,
): Secret {
  const info = derivationInfo(clusterId, label, context);
  const byteLength = DERIVATIONS[label].byteLength;
  const output = new Uint8Array(hkdfSync('sha256', seed.expose(), salt, info, byteLength));
  return Secret.take(output);
}

/** The `info` of a derivation; public, and unique to label, cluster and context. */
export function derivationInfo<Label extends DerivationLabel>(
  clusterId: ClusterId,
  label: Label,
  context: DerivationContexts[Label],
): Uint8Array<ArrayBuffer> {
  const row = DERIVATIONS[label];
  const values: readonly (number | string)[] = context;
  const writer = new CanonicalWriter().text(`witan/v1/${label}`).fixed(fromHex(clusterId));
  row.parts.forEach((kind, index) => {
    writer.u8(PART_TAGS[kind]);
    writePart(writer, kind, values[index]);
  });
  return writer.finish();
}

function writePart(writer: CanonicalWriter, kind: PartKind, value: unknown): void {
  if (kind === 'number' && typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) {
    writer.u64(value);
  } else if (kind === 'digest' && typeof value === 'string' && /^[0-9a-f]{64}$/.test(value)) {
    writer.fixed(fromHex(value));
  } else if (kind === 'text' && typeof value === 'string' && textFits(value)) {
    writer.text(value);
  } else {
    const fields = { expected: kind, bytesMax: CONTEXT_TEXT_BYTES_MAX };
    throw new KeysError('KEYS_CONTEXT_INVALID', {
      fields,
    });
  }
}

function textFits(text: string): boolean {
  // An unpaired surrogate would be written as U+FFFD, so that two names would share one secret.
  return (
    text.length > 0 && text.isWellFormed() && Buffer.byteLength(text) <= CONTEXT_TEXT_BYTES_MAX
  );
}

/** Purpose of a sealing key. */
export type SealUse = 'log-command' | 'journal-record' | 'snapshot' | 'keyring';

/** The AES-256-GCM key of one incarnation for one use. Every seed holder can derive it. */
export function deriveSealingKey(
  seed: Seed,
  clusterId: ClusterId,
  use: SealUse,
  epoch: Epoch,
  incarnation: IncarnationId,
): Secret {
  return derive(seed, clusterId, `seal/${use}`, [epoch, incarnation]);
}

/**
 * The root from which a later generation's sealing keys derive, instead of the seed.
 *
 * @param entropy 32 random bytes generated when the generation began
 */
export function deriveSealingRoot(
  seed: Seed,
  clusterId: ClusterId,
  generation: number,
  entropy: Secret,
): Seed {
  const root = derive(seed, clusterId, 'seal/generation', [generation], entropy.expose());
  try {
    return seedFromBytes(root.expose());
  } finally {
    root.wipe();
  }
}

/**
 * Replaces the seed for a CA or secret whose number may have been used in lost history.
 *
 * @param recovery hash of the latest recovery at the time of the rotation
 */
export function deriveSaltedSeed(seed: Seed, clusterId: ClusterId, recovery: Sha256Hex): Seed {
  const bytes = derive(seed, clusterId, 'seed/salted', [recovery]);
  try {
    return seedFromBytes(bytes.expose());
  } finally {
    bytes.wipe();
  }
}

/**
 * The root CA's private key.
 *
 * @param rotation number of root rotations so far; 0 at bootstrap
 */
export function deriveRootCaKey(seed: Seed, clusterId: ClusterId, rotation = 0): KeyObject {
  const bytes =
    rotation === 0
      ? derive(seed, clusterId, 'ca/root', [])
      : derive(seed, clusterId, 'ca/root-rotated', [rotation]);
  return p256KeyFromUniformBytes(bytes);
}

/**
 * A mesh CA's private key. A new manifest generation is a new mesh CA, so workloads of an older
 * generation are no longer trusted by newer ones.
 *
 * @param transition hash of the transition that set this generation
 * @param rotation number of the rotation that made it; 0 for the one that came with the generation
 */
export function deriveMeshCaKey(
  seed: Seed,
  clusterId: ClusterId,
  generation: Generation,
  transition: Sha256Hex,
  rotation = 0,
): KeyObject {
  const bytes =
    rotation === 0
      ? derive(seed, clusterId, 'ca/mesh', [generation, transition])
      : derive(seed, clusterId, 'ca/mesh-rotated', [generation, transition, rotation]);
  return p256KeyFromUniformBytes(bytes);
}

/**
 * The private key of the client CA with which a floor keeper authenticates replicas. It changes
 * only when the root is rotated, because the floor keeper's operators must install the new CA.
 *
 * @param rotation number of root rotations so far; 0 at bootstrap
 */
export function deriveFloorKeeperCaKey(
  seed: Seed,
  clusterId: ClusterId,
  rotation: number,
): KeyObject {
  return p256KeyFromUniformBytes(derive(seed, clusterId, 'ca/floor-keeper', [rotation]));
}

/**
 * The private key that signs JWT-SVIDs.
 *
 * @param rotation number of root rotations so far; 0 at bootstrap
 */
export function deriveTokenSigningKey(
  seed: Seed,
  clusterId: ClusterId,
  rotation: number,
): KeyObject {
  return p256KeyFromUniformBytes(derive(seed, clusterId, 'token/signing', [rotation]));
}

/** The private key that signs JWT-SVIDs with RS256. Takes a few hundred milliseconds. */
export function deriveRsaTokenSigningKey(
  seed: Seed,
  clusterId: ClusterId,
  rotation: number,
): Promise<KeyObject> {
  return rsaKeyFromUniformBytes((counter) =>
    derive(seed, clusterId, 'token/signing-rsa', [rotation, counter]),
  );
}

/**
 * A workload's transit key. It is derived rather than random, so that a cluster restored from a
 * backup older than the key creates the same key again.
 */
export function deriveTransitKey(
  seed: Seed,
  clusterId: ClusterId,
  workload: string,
  name: string,
): Secret {
  return derive(seed, clusterId, 'workload/transit', [workload, name]);
}

/** The key that authenticates the key broker's nonces and tokens in one state. */
export function deriveKeyBrokerKey(
  seed: Seed,
  clusterId: ClusterId,
  state: DerivationContexts['key-broker/session'],
): Secret {
  return derive(seed, clusterId, 'key-broker/session', state);
}

/** The private key that signs transitions and high-water marks. */
export function deriveHistorySigningKey(seed: Seed, clusterId: ClusterId): KeyObject {
  return p256KeyFromUniformBytes(derive(seed, clusterId, 'history/signing', []));
}

/** Scope of a secret: all workloads that list it, all pods of one workload, or one pod. */
export type SecretOwner =
  | { readonly kind: 'shared' }
  | { readonly kind: 'workload'; readonly workload: string }
  | { readonly kind: 'pod'; readonly workload: string; readonly spkiSha256: Sha256Hex };

/**
 * Derives a 32-byte secret. Different scopes never share a secret, whatever their names (I9).
 *
 * @param owner the scope; its workload name has 1 to 256 bytes of UTF-8
 * @param secretName 1 to 256 bytes of UTF-8
 * @param version a non-negative integer
 * @throws KeysError KEYS_CONTEXT_INVALID
 */
export function deriveSecret(
  seed: Seed,
  clusterId: ClusterId,
  owner: SecretOwner,
  secretName: string,
  version: number,
): Secret {
  switch (owner.kind) {
    case 'shared':
      return derive(seed, clusterId, 'shared/secret', [secretName, version]);
    case 'workload':
      return derive(seed, clusterId, 'workload/secret', [owner.workload, secretName, version]);
    case 'pod': {
      const context = [owner.workload, secretName, version, owner.spkiSha256] as const;
      return derive(seed, clusterId, 'pod/secret', context);
    }
    default:
      return owner satisfies never;
  }
}
