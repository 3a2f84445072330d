/**
 * Receives a backup, which anybody can send (I10). Its header is checked before room is made for
 * the state, and the file is then held once.
 */
import {
  BACKUP_BYTES_MAX,
  BACKUP_CHUNK_BYTES,
  backupPrefixBytes,
  readBackupHeader,
  type BackupHeader,
} from '@witan/manifest';
import type { Crypto } from '@witan/core';
import { PublicError } from '@witan/transport';

export class BackupUpload {
  readonly #parts: Uint8Array[];
  readonly #crypto: Crypto;
  readonly #isNeeded: (header: BackupHeader) => boolean;
  #receivedBytes = 0;
  /** Known once the header is complete. */
  #fileBytes: number | undefined;
  #hasEnded = false;

  /**
   * @param parts holds all memory of the upload: first the chunks of the header, then the file
   * @param isNeeded if false, the state is discarded as it arrives
   */
  constructor(parts: Uint8Array[], crypto: Crypto, isNeeded: (header: BackupHeader) => boolean) {
    this.#parts = parts;
    this.#crypto = crypto;
    this.#isNeeded = isNeeded;
  }

  /** @throws PublicError or ManifestError BACKUP_INVALID; any error of `isNeeded` */
  add(chunk: Uint8Array): void {
    const at = this.#receivedBytes;
    this.#receivedBytes += chunk.byteLength;
    this.#checkSize();
    // Only the last chunk may be short, which bounds their number.
    this.#hasEnded = chunk.byteLength < BACKUP_CHUNK_BYTES;
    if (this.#fileBytes !== undefined) return this.#parts[0]?.set(chunk, at);
    // A copy, because the chunk is a view of a message that can be much larger.
    this.#parts.push(new Uint8Array(chunk));
    if (this.#receivedBytes >= backupPrefixBytes(this.#parts[0] ?? chunk)) this.#begin();
  }

  /** What has arrived, which may be incomplete; undefined if the file was not needed. */
  file(): Uint8Array | undefined {
    if (this.#fileBytes === undefined) return Buffer.concat(this.#parts);
    return this.#parts[0]?.subarray(0, this.#receivedBytes);
  }

  #begin(): void {
    const start = Buffer.concat(this.#parts.splice(0));
    const header = readBackupHeader(start, this.#crypto);
    const fileBytes = backupPrefixBytes(start) + header.stateBytes;
    if (fileBytes > BACKUP_BYTES_MAX) throw tooLarge(BACKUP_BYTES_MAX, fileBytes);
    if (start.byteLength > fileBytes) throw tooLarge(fileBytes, start.byteLength);
    this.#fileBytes = fileBytes;
    if (!this.#isNeeded(header)) return;
    const file = new Uint8Array(fileBytes);
    file.set(start);
    this.#parts.push(file);
  }

  #checkSize(): void {
    const bytesMax = this.#fileBytes ?? BACKUP_BYTES_MAX;
    if (this.#hasEnded || this.#receivedBytes > bytesMax)
      throw tooLarge(bytesMax, this.#receivedBytes);
  }
}

function tooLarge(bytesMax: number, found: number): PublicError {
  const fields = { expected: `at most ${bytesMax} bytes in full chunks`, found };
  return new PublicError('INVALID_ARGUMENT', 'BACKUP_INVALID', 'invalid upload', fields);
}
