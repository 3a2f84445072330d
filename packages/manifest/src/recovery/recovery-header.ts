/**
 * The recovery header: the wrapped seed, and one encrypted share for each owner with the role
 * `recovery`. It is replicated and stored outside the encrypted state on every disk. This file has
 * its canonical encoding and the checks that need no key; `keys` creates and decrypts it.
 */
import { CanonicalWriter, field, type ClusterId, type Sha256Hex } from '@witan/core';
import { ManifestError } from '../errors.ts';
import { OWNERS_MAX, RECOVERY_HEADER_BYTES_MAX, SHARE_JWE_CHARS_MAX } from '../limits.ts';
import { decodeRecord, labelled } from '../records.ts';
import type { ManifestContent, Owner } from '../document/types.ts';

/** Nonce, seed and tag. */
const WRAPPED_SEED_BYTES = 12 + 32 + 16;

/** One share, encrypted to its owner. */
export interface DealtShare {
  /** 1 to the number of shares. */
  readonly index: number;
  /** SHA-256 of the owner's DER SubjectPublicKeyInfo. */
  readonly owner: Sha256Hex;
  /** SHA-256 of the share's bytes; see `keys`. */
  readonly commitment: Sha256Hex;
  /** Compact JWE to the owner's key. */
  readonly jwe: string;
}

/** The wrapped seed and the encrypted shares, as they are replicated. */
export interface RecoveryHeader {
  readonly clusterId: ClusterId;
  /** 1 for a cluster's first shares, incremented by each resharing. */
  readonly resharing: number;
  /** Number of shares needed to unwrap the seed. */
  readonly threshold: number;
  /** In order of `index`, from 1. */
  readonly shares: readonly DealtShare[];
  /** Nonce, ciphertext and tag of the seed under the recovery key. */
  readonly wrappedSeed: Uint8Array;
}

/** The share holders and their threshold. */
export interface ShareHolders {
  /** Ascending by fingerprint: the share of index n is for the owner at n-1. */
  readonly owners: readonly Owner[];
  readonly threshold: number;
}

/** The owners of a manifest with the role `recovery`; undefined where there are none. */
export function shareHolders(
  manifest: Pick<ManifestContent, 'owners' | 'recoveryThreshold'>,
): ShareHolders | undefined {
  const owners = manifest.owners.filter(({ roles }) => roles.includes('recovery'));
  if (owners.length === 0) return undefined;
  const byFingerprint = (left: Owner, right: Owner): number =>
    left.fingerprint < right.fingerprint ? -1 : 1;
  return { owners: owners.toSorted(byFingerprint), threshold: manifest.recoveryThreshold };
}

/** Whether a header's shares are for exactly these owners, with this threshold. */
export function isDealtTo(header: RecoveryHeader, holders: ShareHolders): boolean {
  const { owners, threshold } = holders;
  return (
    header.threshold === threshold &&
    header.shares.length === owners.length &&
    header.shares.every(({ owner }, at) => owner === owners[at]?.fingerprint)
  );
}

const SHARE = field.struct<DealtShare>({
  index: field.u8,
  owner: field.digest,
  commitment: field.digest,
  jwe: field.text(SHARE_JWE_CHARS_MAX),
});
const OPEN_PART = labelled<Omit<RecoveryHeader, 'wrappedSeed'>>('witan/recovery-header/v1', {
  clusterId: field.clusterId,
  resharing: field.u32,
  threshold: field.u8,
  shares: field.list(OWNERS_MAX, SHARE),
});

/** The canonical bytes of a header. */
export function encodeRecoveryHeader(header: RecoveryHeader): Uint8Array {
  return new CanonicalWriter()
    .fixed(recoveryHeaderOpenPart(header))
    .bytes(header.wrappedSeed)
    .finish();
}

/** The header without the wrapped seed; authenticated as associated data of the wrapping. */
export function recoveryHeaderOpenPart(header: Omit<RecoveryHeader, 'wrappedSeed'>): Uint8Array {
  return field.encode(OPEN_PART, header);
}

/**
 * Decodes a header and checks its consistency. It is authenticated only when the seed is unwrapped.
 *
 * @throws ManifestError RECORD_MALFORMED
 */
export function decodeRecoveryHeaderUnverified(bytes: Uint8Array): RecoveryHeader {
  return decodeRecord('recovery header', bytes, RECOVERY_HEADER_BYTES_MAX, (reader) => {
    const header = { ...OPEN_PART.read(reader), wrappedSeed: reader.bytes(WRAPPED_SEED_BYTES) };
    checkHeader(header);
    return header;
  });
}

function checkHeader({ shares, threshold, resharing, wrappedSeed }: RecoveryHeader): void {
  if (threshold < 1 || threshold > shares.length) {
    throw malformed('threshold', `1 to ${shares.length}`, threshold);
  }
  if (resharing < 1) throw malformed('resharing', 'at least 1', resharing);
  const misplaced = shares.find(({ index }, at) => index !== at + 1);
  if (misplaced !== undefined) throw malformed('index', '1, 2, 3, …', misplaced.index);
  if (new Set(shares.map(({ owner }) => owner)).size < shares.length) {
    throw malformed('owner', 'one share for each owner', 'two');
  }
  if (wrappedSeed.byteLength !== WRAPPED_SEED_BYTES) {
    throw malformed('wrappedSeed', WRAPPED_SEED_BYTES, wrappedSeed.byteLength);
  }
}

function malformed(part: string, expected: string | number, found: string | number): ManifestError {
  const fields = { path: `recovery header.${part}`, expected, found };
  return new ManifestError('RECORD_MALFORMED', fields);
}
