/** Downloads and uploads backup files. */
import { bytesEqual, type Crypto } from '@witan/core';
import {
  BACKUP_BYTES_MAX,
  BACKUP_CHUNK_BYTES,
  compareToFloor,
  ManifestError,
  readBackup,
  type BackupHeader,
} from '@witan/manifest';
import { BackupService } from '@witan/protocol';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { refuseBelow } from '../trust/refuse-below.ts';

/** A backup file and its verified header. */
export interface SavedBackup {
  readonly file: Uint8Array;
  readonly header: BackupHeader;
  /** For `confirmBackup`. Absent from Coordinators before version 0.4.0. */
  readonly receipt?: Uint8Array;
}

/** Gives an upload precedence over those of callers without a key. */
export interface RestoreProof {
  /** SHA-256 of the file's header with its length, followed by four zero bytes. */
  readonly backupId: Uint8Array;
  /** Detached JWS over `restoreBytes`, for an installation that names its first owners. */
  readonly signatures?: readonly Uint8Array[];
  /** Without a first owner's key: the token in the replicas' `WITAN_RESTORE_BACKUP`. */
  readonly token?: string | undefined;
}

/**
 * @param anchors must hold the cluster's history key
 * @throws ClientError; RemoteError, TransportError
 */
export async function fetchBackup(
  { connection, timeoutMs }: Attempt,
  anchors: Anchors,
  crypto: Crypto,
): Promise<SavedBackup> {
  const { floor } = anchors.known;
  const chunks: Uint8Array[] = [];
  let bytes = 0;
  let receipt: Uint8Array = new Uint8Array();
  const { saveBackup } = BackupService.method;
  for await (const part of connection.stream(saveBackup, streamOf([{ described: true }]), {
    timeoutMs,
  })) {
    const { chunk } = part;
    ({ receipt } = part);
    bytes += chunk.byteLength;
    if (chunk.byteLength === 0 || bytes > BACKUP_BYTES_MAX) throw malformed();
    chunks.push(chunk);
  }
  const file = Buffer.concat(chunks);
  const header = headerOf(file, crypto);
  anchors.checkCluster(header.floor.clusterId);
  const { historyPublicKey } = anchors.known;
  if (historyPublicKey === undefined || !bytesEqual(historyPublicKey, header.historyPublicKey)) {
    throw new ClientError('CLIENT_PIN_MISMATCH', { anchor: 'history key' });
  }
  if (floor !== undefined) refuseBelow(compareToFloor(header.floor, floor));
  return { file, header, ...(receipt.byteLength > 0 && { receipt }) };
}

/** @throws RemoteError, TransportError */
export async function sendReceipt(
  { connection, timeoutMs }: Attempt,
  receipt: Uint8Array,
): Promise<void> {
  await connection.unary(BackupService.method.confirmBackup, { receipt }, { timeoutMs });
}

/** @throws RemoteError, TransportError */
export async function sendBackup(
  { connection, timeoutMs }: Attempt,
  file: Uint8Array,
  given?: RestoreProof,
): Promise<void> {
  const proof = given && {
    backupId: given.backupId,
    signatures: [...(given.signatures ?? [])],
    token: given.token ?? '',
  };
  const chunks = Array.from(
    { length: Math.ceil(file.byteLength / BACKUP_CHUNK_BYTES) },
    (_, at) => ({
      chunk: file.subarray(at * BACKUP_CHUNK_BYTES, (at + 1) * BACKUP_CHUNK_BYTES),
      ...(at === 0 && proof && { proof }),
    }),
  );
  const call = connection.stream(BackupService.method.restoreBackup, streamOf(chunks), {
    timeoutMs,
  });
  for await (const _ of call) return;
  throw malformed();
}

function headerOf(file: Uint8Array, crypto: Crypto): BackupHeader {
  try {
    return readBackup(file, crypto).header;
  } catch (cause) {
    throw cause instanceof ManifestError ? malformed(cause) : cause;
  }
}

function malformed(cause?: unknown): ClientError {
  return new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'backup' }, cause);
}

async function* streamOf<Item>(items: readonly Item[]): AsyncGenerator<Item> {
  for (const item of items) yield await Promise.resolve(item);
}
