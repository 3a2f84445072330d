/**
 * A disk's claims: plaintext metadata with the last configuration and transition that its replica
 * knew. Replicas compare claims while none of them has the seed. Until then the claims are
 * unverified, and may be stale, foreign or forged. Even the seed only proves that a replica of the
 * cluster once wrote them, never that no newer state exists (I4).
 */
import {
  CanonicalReader,
  CanonicalWriter,
  field,
  incarnationId,
  sha256Hex,
  type Generation,
  type IncarnationId,
  type Sha256Hex,
  type SlotName,
} from '@witan/core';
import { RECOVERY_HEADER_BYTES_MAX, SLOT_LIST, SLOTS_MAX } from '@witan/manifest';

const LABEL = 'witan/disk-claims/v1';
/** Label of the format with trailing wrapped seeds. Used only if there are any. */
const LABEL_WITH_WRAPPED = 'witan/disk-claims/v2';
const WRAPPED_MAX = 4;
/** Largest seed as a sealing provider wraps it; `sealing/envelope.ts` makes none that is larger. */
const WRAPPED_BYTES_MAX = 8192;

/** The claims of one disk. */
export interface DiskClaims {
  /** Log index that the claims stand for. */
  readonly appliedIndex: number;
  /** Every slot of the cluster. */
  readonly slots: readonly SlotName[];
  /** The voters, including the outgoing half of a joint configuration. */
  readonly voters: readonly { readonly slot: SlotName; readonly incarnation: IncarnationId }[];
  readonly generation: Generation;
  /** Hash of the newest transition. */
  readonly transition: Sha256Hex;
  /** The wrapped seed and the shares; empty where there are none. See `keys`, recovery header. */
  readonly recoveryHeader: Uint8Array;
  /** The seed as sealing providers have wrapped it; see sealing/envelope.ts. At most 4. */
  readonly wrappedSeeds?: readonly Uint8Array[];
}

/** This format stores digests as text. */
const hexText = field.text(64);
const VOTER = field.struct({
  slot: field.slot,
  incarnation: field.checked(hexText, incarnationId),
});
const CLAIMS = field.struct<Omit<DiskClaims, 'wrappedSeeds'>>({
  appliedIndex: field.u64,
  slots: SLOT_LIST,
  voters: field.list(SLOTS_MAX * 2, VOTER),
  generation: field.generationNumber,
  transition: field.checked(hexText, sha256Hex),
  recoveryHeader: field.bytes(RECOVERY_HEADER_BYTES_MAX),
});

/** The canonical bytes of claims. */
export function encodeClaims(claims: DiskClaims): Uint8Array {
  const wrapped = claims.wrappedSeeds ?? [];
  const label = wrapped.length === 0 ? LABEL : LABEL_WITH_WRAPPED;
  const writer = new CanonicalWriter().text(label);
  CLAIMS.write(writer, claims);
  if (wrapped.length > 0) writer.list(wrapped, (to, bytes) => to.bytes(bytes));
  return writer.finish();
}

/** @throws CanonicalError or IdError for anything that `encodeClaims` did not write */
export function decodeClaims(bytes: Uint8Array): DiskClaims | undefined {
  const reader = new CanonicalReader(bytes);
  const label = reader.text(64);
  if (label !== LABEL && label !== LABEL_WITH_WRAPPED) return undefined;
  const claims = CLAIMS.read(reader);
  const wrappedSeeds =
    label === LABEL ? [] : reader.list(WRAPPED_MAX, (from) => from.bytes(WRAPPED_BYTES_MAX));
  reader.end();
  // An empty list is always written with the original label.
  if (label === LABEL_WITH_WRAPPED && wrappedSeeds.length === 0) return undefined;
  return wrappedSeeds.length === 0 ? claims : { ...claims, wrappedSeeds };
}
