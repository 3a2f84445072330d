/** The backup service. Callers are not authenticated, so each transfer is bounded (I10). */
import { createHash } from 'node:crypto';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { promisify } from 'node:util';
import { deflateRaw } from 'node:zlib';
import {
  BACKUP_BYTES_MAX,
  BACKUP_CHUNK_BYTES,
  encodeRecoveryHeader,
  ManifestError,
  readBackup,
  type Backup,
  type BackupHeader,
} from '@witan/manifest';
import { BackupService } from '@witan/protocol';
import { inTurns, ReplicaError, type BackupLog } from '@witan/replica';
import { PublicError, serviceRegistration, type ServiceRegistration } from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { describeState } from '../../recovery/backup-description.ts';
import { backupLog } from '../../recovery/backup-log.ts';
import { nodeScheduler } from '../../scheduler.ts';
import { BackupRounds, type BackupFiles } from './backup-rounds.ts';
import { BackupUpload } from './backup-upload.ts';
import { clusterOf, currentView, type ServiceContext } from '../context.ts';

/** An upload that takes longer gives way to the next one. */
const TRANSFER_MS_MAX = 120_000;
/** Interval for checking that an upload can still be used. */
const UPLOAD_CHECK_MS = 1_000;

/** One upload at a time, because each holds a copy of the state. */
class Transfer {
  #current: { readonly startedMs: number; parts: Uint8Array[] } | undefined;

  /** @returns the buffer of the new transfer; it is emptied if another one takes over */
  begin(): Uint8Array[] {
    const startedMs = performance.now();
    if (this.#current !== undefined && startedMs - this.#current.startedMs < TRANSFER_MS_MAX) {
      throw new PublicError('UNAVAILABLE', 'BACKUP_BUSY', 'another backup is being transferred');
    }
    this.#current?.parts.splice(0);
    this.#current = { startedMs, parts: [] };
    return this.#current.parts;
  }

  check(parts: readonly Uint8Array[]): void {
    if (this.#current?.parts === parts) return;
    throw new PublicError('ABORTED', 'BACKUP_TIMED_OUT', 'the transfer took too long');
  }

  end(parts: Uint8Array[]): void {
    parts.splice(0);
    if (this.#current?.parts === parts) this.#current = undefined;
  }
}

export function backupService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  const rounds = new BackupRounds(() => takeBackup(context));
  const transfer = new Transfer();
  const { replica } = context;
  const logOf = (backup: Backup): BackupLog =>
    backupLog(backup, replica.peerStatus().self.incarnation);
  /** The last upload that was accepted. */
  let accepted: { readonly id: string; readonly bytes: number } | undefined;
  const isNeeded = (header: BackupHeader): boolean => {
    if (accepted === undefined) return true;
    if (logOf({ header, state: new Uint8Array() }).claim.held.incarnation === accepted.id)
      return false;
    // Both are in memory until the new one replaces it.
    if (accepted.bytes + header.stateBytes <= BACKUP_BYTES_MAX) return true;
    throw new ReplicaError('REPLICA_NOT_EMPTY');
  };
  return serviceRegistration<typeof BackupService, PeerClaims>(BackupService, {
    saveBackup: ({ described }) => rounds.read(described ? 'described' : 'plain'),

    restoreBackup: async (requests) => {
      withPublicErrors(() => replica.checkEmpty());
      await receiveBackup(context, transfer, requests, isNeeded, (file) => {
        const log = logOf(readBackup(file, context.crypto));
        replica.restore(log);
        accepted = { id: log.claim.held.incarnation, bytes: file.byteLength };
      });
      return {};
    },
  });
}

/** @param restore takes the complete file, unless `isNeeded` has turned it down */
async function receiveBackup(
  { replica, crypto }: ServiceContext,
  transfer: Transfer,
  requests: AsyncIterable<{ readonly chunk: Uint8Array }>,
  isNeeded: (header: BackupHeader) => boolean,
  restore: (file: Uint8Array) => void,
): Promise<void> {
  const parts = transfer.begin();
  const upload = new BackupUpload(parts, crypto, isNeeded);
  const step = (run: () => void): void =>
    withPublicErrors(() => {
      replica.checkEmpty();
      transfer.check(parts);
      run();
    });
  // A stalled upload must give up its memory once the replica needs that for a state of its own.
  const timer = setInterval(() => {
    try {
      replica.checkEmpty();
    } catch {
      transfer.end(parts);
    }
  }, UPLOAD_CHECK_MS);
  try {
    for await (const { chunk } of requests) step(() => upload.add(chunk));
    step(() => {
      const file = upload.file();
      if (file !== undefined) restore(file);
    });
  } finally {
    clearInterval(timer);
    transfer.end(parts);
  }
}

async function takeBackup(context: ServiceContext): Promise<BackupFiles> {
  await currentView(context);
  const cluster = clusterOf(context);
  const { machine } = cluster.state;
  const { header } = machine.shares;
  if (header === undefined) {
    const code = machine.generation === 0 ? 'NO_MANIFEST' : 'NO_RECOVERY_OWNERS';
    throw new PublicError('FAILED_PRECONDITION', code, 'nobody could decrypt a backup');
  }
  const position = { floor: machine.floor(), term: cluster.status().term, slots: machine.slots };
  const seedNumber = machine.rotations.seeds.number;
  const description = describeState(machine, context.initdata);
  const state = await inTurns(cluster.state.snapshotSlices(), nodeScheduler);
  const hash = createHash('sha256');
  const parts: Uint8Array[] = [];
  let stateBytes = 0;
  for (const piece of state) {
    for (const chunk of chunksOf(piece)) {
      hash.update(chunk);
      stateBytes += chunk.byteLength;
      if (parts.push(chunk) % 64 === 0) await nextTurn();
    }
  }
  const packed = await promisify(deflateRaw)(description);
  // After a seed rotation, the shares above would not decrypt this state.
  if (clusterOf(context).state.machine.rotations.seeds.number !== seedNumber) {
    throw new PublicError('UNAVAILABLE', 'BACKUP_BUSY', 'the seed was rotated meanwhile');
  }
  const common = {
    ...position,
    recoveryHeader: encodeRecoveryHeader(header),
    stateBytes,
    stateSha256: hash.digest(),
  };
  const fileWith = (given: Uint8Array | undefined): readonly Uint8Array[] => [
    ...chunksOf(context.signing.backupPrefix(cluster, { ...common, description: given })),
    ...parts,
  ];
  return { described: fileWith(packed), plain: fileWith(undefined) };
}

function* chunksOf(bytes: Uint8Array): Generator<Uint8Array> {
  for (let at = 0; at < bytes.byteLength; at += BACKUP_CHUNK_BYTES) {
    yield bytes.subarray(at, at + BACKUP_CHUNK_BYTES);
  }
}

function withPublicErrors(run: () => void): void {
  try {
    run();
  } catch (error) {
    if (!(error instanceof ReplicaError) && !(error instanceof ManifestError)) throw error;
    const status = error instanceof ReplicaError ? 'FAILED_PRECONDITION' : 'INVALID_ARGUMENT';
    throw new PublicError(status, error.code, error.message, error.fields, error);
  }
}
