/** Receives one upload at a time (I10). A new one displaces it, unless it has a lower rank. */
import { toHex } from '@witan/core';
import { readBackup, type Backup, type BackupHeader } from '@witan/manifest';
import type { RestoreBackupRequest, RestoreProof } from '@witan/protocol';
import { ReplicaError, type BackupLog } from '@witan/replica';
import { PublicError } from '@witan/transport';
import { gibToRestore } from '../../capacity.ts';
import { backupLog } from '../../recovery/backup-log.ts';
import { isValidProof } from '../../recovery/restore-proof.ts';
import type { ServiceContext } from '../context.ts';
import { BackupUpload } from './backup-upload.ts';

/** Interval for checking that an upload can still be used. */
const UPLOAD_CHECK_MS = 1_000;

interface Transfer {
  readonly isProven: boolean;
  /** 2 if it is proven, 1 with the host's token, and otherwise 0. */
  readonly rank: number;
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
    let isKnown = false;
    // A stalled upload must give up its memory once the replica needs that for a state of its own.
    const timer = setInterval(() => replica.isEmpty || this.#end(transfer), UPLOAD_CHECK_MS);
    try {
      for await (const { chunk, proof } of requests) {
        // A further owner's upload needs no memory, so nobody can displace it.
        isKnown ||= proof !== undefined && restore.hasBegun(idIn(proof));
        if (isKnown) continue;
        transfer = this.#proceed(transfer, proof);
        transfer.upload.add(chunk);
      }
      if (isKnown) return;
      transfer = this.#proceed(transfer);
      const file = transfer.upload.file();
      if (file !== undefined)
        restore.offer(this.#logOf(readBackup(file, crypto)), transfer.isProven);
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
    const { firstOwners, crypto, restore } = this.#context;
    const isProven = proof !== undefined && isValidProof(proof, firstOwners, crypto);
    const token = proof?.token ?? '';
    if (token !== '' && !restore.isToken(token)) throw wrongToken();
    const rank = isProven ? 2 : Number(token !== '');
    if (rank < (this.#current?.rank ?? 0)) throw busy();
    this.#end(this.#current);
    const proven = isProven ? idIn(proof) : undefined;
    const parts: Uint8Array[] = [];
    const upload = new BackupUpload(parts, crypto, (header) => this.#admit(header, proven));
    this.#current = { isProven, rank, parts, upload };
    return this.#current;
  }

  /** @param proven the ID in a valid proof */
  #admit(header: BackupHeader, proven: string | undefined): boolean {
    const { capacity, restore } = this.#context;
    const backup = this.#logOf({ header, state: new Uint8Array() });
    if (proven !== undefined && proven !== backup.claim.held.incarnation) {
      const fields = { expected: 'a proof for this backup', found: 'one for another' };
      throw new PublicError('INVALID_ARGUMENT', 'BACKUP_INVALID', 'invalid upload', fields);
    }
    if (header.stateBytes > capacity.restoreBytesMax) {
      throw new PublicError('FAILED_PRECONDITION', 'BACKUP_NEEDS_MEMORY', 'too little memory', {
        expected: `a memory limit of ${gibToRestore(header.stateBytes)}Gi`,
        found: `${Math.floor(capacity.limitBytes / 2 ** 20)}Mi`,
      });
    }
    return restore.admit(backup, proven !== undefined);
  }

  #logOf(backup: Backup): BackupLog {
    return backupLog(backup, this.#context.replica.peerStatus().self.incarnation);
  }

  #end(transfer: Transfer | undefined): void {
    transfer?.parts.splice(0);
    if (this.#current === transfer) this.#current = undefined;
  }
}

function idIn({ backupId }: RestoreProof): string {
  return toHex(backupId.subarray(0, 32));
}

function wrongToken(): PublicError {
  const fields = { expected: 'the token in WITAN_RESTORE_BACKUP', found: 'another' };
  return new PublicError('FAILED_PRECONDITION', 'BACKUP_NOT_SIGNED', 'wrong upload token', fields);
}

function busy(): PublicError {
  return new PublicError('UNAVAILABLE', 'BACKUP_BUSY', 'another backup is being transferred');
}
