/** Receives one upload at a time (I10). A new one displaces it, unless it has a lower rank. */
import { bytesEqual } from '@witan/core';
import { readBackup, type Backup, type BackupHeader } from '@witan/manifest';
import type { RestoreBackupRequest, RestoreProof } from '@witan/protocol';
import { ReplicaError, type BackupLog } from '@witan/replica';
import { PublicError } from '@witan/transport';
import { gibToRestore } from '../../capacity.ts';
import { backupLog } from '../../recovery/backup-log.ts';
import { rankOf, type Rank } from '../../recovery/restore-proof.ts';
import type { ServiceContext } from '../context.ts';
import { BackupUpload } from './backup-upload.ts';

/** Interval for checking that an upload can still be used. */
const UPLOAD_CHECK_MS = 1_000;

interface Transfer {
  readonly rank: Rank;
  /** All of its memory. */
  readonly parts: Uint8Array[];
  readonly upload: BackupUpload;
}

export class BackupReceiver {
  readonly #context: ServiceContext;
  #current: Transfer | undefined;

  constructor(context: ServiceContext) {
    this.#context = context;
  }

  /** @throws PublicError, ManifestError, ReplicaError, KeysError */
  async receive(requests: AsyncIterable<RestoreBackupRequest>): Promise<void> {
    const { replica, restore, crypto } = this.#context;
    let transfer: Transfer | undefined;
    // A stalled upload must give up its memory once the replica needs that for a state of its own.
    const timer = setInterval(() => replica.isEmpty || this.#end(transfer), UPLOAD_CHECK_MS);
    try {
      for await (const { chunk, proof } of requests) {
        transfer = this.#proceed(transfer, proof);
        transfer.upload.add(chunk);
      }
      transfer = this.#proceed(transfer);
      const file = transfer.upload.file();
      if (file !== undefined) restore.offer(this.#logOf(readBackup(file, crypto)), transfer.rank);
    } finally {
      clearInterval(timer);
      this.#end(transfer);
    }
  }

  #proceed(transfer: Transfer | undefined, proof?: RestoreProof): Transfer {
    if (!this.#context.replica.isEmpty) throw new ReplicaError('REPLICA_NOT_EMPTY');
    if (transfer === undefined) return this.#begin(proof);
    if (transfer !== this.#current) throw busy();
    return transfer;
  }

  #begin(proof: RestoreProof | undefined): Transfer {
    const { firstOwners, crypto } = this.#context;
    const rank = rankOf(proof, firstOwners, crypto);
    if (this.#current !== undefined && rank < this.#current.rank) throw busy();
    this.#end(this.#current);
    const proven = proof && crypto.hash('sha256', proof.recoveryHeader);
    const parts: Uint8Array[] = [];
    const upload = new BackupUpload(parts, crypto, (header) => this.#admit(header, rank, proven));
    this.#current = { rank, parts, upload };
    return this.#current;
  }

  /** @param proven the digest of the recovery header that the proof is for */
  #admit(header: BackupHeader, rank: Rank, proven: Uint8Array | undefined): boolean {
    const { capacity, restore, crypto } = this.#context;
    if (proven !== undefined && !bytesEqual(proven, crypto.hash('sha256', header.recoveryHeader))) {
      const fields = { expected: 'a proof for this backup', found: 'one for another' };
      throw new PublicError('INVALID_ARGUMENT', 'BACKUP_INVALID', 'invalid upload', fields);
    }
    if (header.stateBytes > capacity.restoreBytesMax) {
      throw new PublicError('FAILED_PRECONDITION', 'BACKUP_NEEDS_MEMORY', 'too little memory', {
        expected: `a memory limit of ${gibToRestore(header.stateBytes)}Gi`,
        found: `${Math.floor(capacity.limitBytes / 2 ** 20)}Mi`,
      });
    }
    return restore.admit(this.#logOf({ header, state: new Uint8Array() }), rank);
  }

  #logOf(backup: Backup): BackupLog {
    return backupLog(backup, this.#context.replica.peerStatus().self.incarnation);
  }

  #end(transfer: Transfer | undefined): void {
    transfer?.parts.splice(0);
    if (this.#current === transfer) this.#current = undefined;
  }
}

function busy(): PublicError {
  return new PublicError('UNAVAILABLE', 'BACKUP_BUSY', 'another backup is being transferred');
}
