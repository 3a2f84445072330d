/** What the writer and the reader of encrypted logs share; see docs/reference/log-format.md. */
import { createHash } from 'node:crypto';

/** Starts every record, and so separates its signature from other uses of the pod's key. */
export const LOG_PREFIX = 'witan-log.v1';
export const KEY_TYPE = 'witan-log-key+jwe';
/** The index is the first byte of an entry. */
export const KINDS = ['output', 'start', 'dropped', 'heartbeat', 'end'] as const;
/** The kind, the time, and the lengths of the container's name and of the data. */
export const ENTRY_HEAD_BYTES = 10;

/** The plaintext of a numbered record. */
export interface LogEntry {
  readonly kind: (typeof KINDS)[number];
  /** Unix milliseconds on the guest's clock. */
  readonly time: number;
  /** Empty for `heartbeat` and `end`. */
  readonly container: string;
  /** For `dropped`, the number of bytes in decimal. */
  readonly data: Buffer;
}

/** A stream is named after its key record, so nobody else can claim the name. */
export function streamIdOf(keyBody: string): string {
  return createHash('sha256').update(keyBody).digest().toString('base64url', 0, 18);
}

/** The key is random and never leaves its process, so no counter repeats (I9). */
export function nonceOf(sequence: number): Buffer {
  const nonce = Buffer.alloc(12);
  nonce.writeBigUInt64BE(BigInt(sequence), 4);
  return nonce;
}
