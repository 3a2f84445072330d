/**
 * The header of a sealed value: which subkey and nonce it was sealed with. Public, and part of what
 * the seal authenticates; a header that was only parsed proves nothing.
 *
 * Layout (58 bytes): version u8 | use u8 | generation u32 | epoch u64 | incarnation id 32 bytes |
 * nonce 12 bytes.
 */
import {
  CanonicalReader,
  CanonicalWriter,
  epoch,
  fromHex,
  incarnationId,
  toHex,
  type Epoch,
  type IncarnationId,
} from '@witan/core';
import type { SealUse } from '../derivations.ts';
import { KeysError } from '../errors.ts';

/** Length of the header that is written, in bytes. */
export const SEAL_HEADER_BYTES = 58;

/** The only version of sealed values; no release wrote version 1. */
export const SEAL_VERSION = 2;
const USE_CODES: Readonly<Record<SealUse, number>> = {
  'log-command': 1,
  'journal-record': 2,
  snapshot: 3,
  keyring: 4,
};
const USES: readonly SealUse[] = ['log-command', 'journal-record', 'snapshot', 'keyring'];

/** Unauthenticated metadata of a sealed value. */
export interface SealHeader {
  readonly use: SealUse;
  /** Generation of the sealing key; see sealing-generations.ts. */
  readonly generation: number;
  readonly epoch: Epoch;
  /** The incarnation that sealed it. */
  readonly incarnation: IncarnationId;
  /** 12 bytes. */
  readonly nonce: Uint8Array;
}

/** The canonical bytes of a header. */
export function writeSealHeader(header: SealHeader): Uint8Array<ArrayBuffer> {
  return new CanonicalWriter()
    .u8(SEAL_VERSION)
    .u8(USE_CODES[header.use])
    .u32(header.generation)
    .u64(header.epoch)
    .fixed(fromHex(header.incarnation))
    .fixed(header.nonce)
    .finish();
}

/**
 * Parses the header of a sealed value without decrypting it.
 *
 * @throws KeysError KEYS_SEAL_MALFORMED, KEYS_SEAL_VERSION_UNKNOWN
 */
export function parseSealHeader(sealed: Uint8Array): SealHeader {
  const version = sealed[0];
  if (version !== undefined && version !== SEAL_VERSION) {
    throw new KeysError('KEYS_SEAL_VERSION_UNKNOWN', {
      fields: { expected: SEAL_VERSION, found: version },
    });
  }
  try {
    const reader = new CanonicalReader(sealed.subarray(1, SEAL_HEADER_BYTES));
    const useCode = reader.u8();
    const header = {
      generation: reader.u32(),
      epoch: epoch(reader.u64()),
      incarnation: incarnationId(toHex(reader.fixed(32))),
      nonce: reader.fixed(12),
    };
    const use = USES.find((name) => USE_CODES[name] === useCode);
    if (use !== undefined) return { use, ...header };
  } catch (cause) {
    throw malformedHeader(sealed, cause);
  }
  throw malformedHeader(sealed);
}

function malformedHeader(sealed: Uint8Array, cause?: unknown): KeysError {
  const fields = { found: sealed.byteLength };
  return new KeysError('KEYS_SEAL_MALFORMED', { fields, cause });
}
