/**
 * Decides when an upload begins a restore, which binds the process to that cluster for life (I12).
 * Anybody can forge a backup and its shares, so with first owners, one of them or the host must
 * name the backup. Without them, an upload that has no proof waits here for its first share.
 */
import { hash, timingSafeEqual } from 'node:crypto';
import type { Sha256Hex } from '@witan/core';
import { changesAfter } from '@witan/manifest';
import {
  progressOf,
  ReplicaError,
  type BackupLog,
  type RecoveryProgress,
  type Replica,
  type ShareSubmission,
} from '@witan/replica';
import { PublicError } from '@witan/transport';
import { checkShare, CollectedShares } from './collected-shares.ts';

const POLL_INTERVAL_MS = 500;

const idOf = ({ claim }: BackupLog): string => claim.held.incarnation;
const digestOf = (text: string): Uint8Array => hash('sha256', text, 'buffer');

export class PendingRestore {
  readonly #replica: Replica;
  readonly #hasFirstOwners: boolean;
  readonly #allowed: string | undefined;
  readonly #token: string | undefined;
  #pending: BackupLog | undefined;
  /** The ID of the backup that the replica has. */
  #begun: string | undefined;
  #isWatching = false;

  /** @param allowed `ID[:TOKEN]` of a backup that the host names; it could supply any disk */
  constructor(replica: Replica, hasFirstOwners: boolean, allowed?: string) {
    this.#replica = replica;
    this.#hasFirstOwners = hasFirstOwners;
    [this.#allowed, this.#token] = allowed?.split(':') ?? [];
  }

  get isWaiting(): boolean {
    return this.#current() !== undefined;
  }

  /** The ID cannot serve as the token: anybody may have downloaded the same backup. */
  isToken(given: string): boolean {
    return this.#token !== undefined && timingSafeEqual(digestOf(given), digestOf(this.#token));
  }

  hasBegun(id: string): boolean {
    return id === this.#begun && this.#replica.isEmpty;
  }

  /**
   * Makes room for an upload, of which only the header is needed.
   *
   * @returns false if that backup is here already
   * @throws ReplicaError REPLICA_NOT_EMPTY; PublicError BACKUP_NOT_SIGNED
   */
  admit(backup: BackupLog, isProven: boolean): boolean {
    const id = idOf(backup);
    if (this.hasBegun(id)) return false;
    if ((this.#begun !== undefined && !isProven) || !this.#replica.mayRestore(backup))
      throw new ReplicaError('REPLICA_NOT_EMPTY');
    // A replica that has restarted takes the backup that its peers are restoring.
    const known = [this.#allowed, this.#replica.recoveryProgress()?.best?.incarnation];
    if (this.#hasFirstOwners && !isProven && !known.includes(id)) throw notSigned(id);
    const pending = this.#current();
    if (!isProven && pending !== undefined && idOf(pending) === id) return false;
    this.drop();
    return true;
  }

  /** Takes a complete upload. @throws as `admit` */
  offer(backup: BackupLog, isProven: boolean): void {
    if (!this.admit(backup, isProven)) return;
    if (isProven || this.#hasFirstOwners) return this.#begin(backup);
    this.#pending = backup;
    if (!this.#isWatching) this.#watch();
  }

  /** As `Replica.submitShare`. A share of the waiting backup first begins its restore. */
  submitShare(submission: ShareSubmission): { readonly owner: Sha256Hex } {
    const backup = this.#current();
    if (backup === undefined) return this.#replica.submitShare(submission);
    // Backups of one cluster have the same shares, and anybody could have swapped the file.
    const named = submission.acceptMissing.filter((name) => name.startsWith('after-'));
    const found = changesAfter(backup.claim.held);
    if (named.length > 0 && !named.includes(found)) {
      const message = 'another upload has replaced the backup; restore it again';
      throw new ReplicaError('REPLICA_NOT_EMPTY', message, { fields: { expected: named, found } });
    }
    checkShare([backup.claim.header], submission.share);
    this.#begin(backup);
    return this.#replica.submitShare(submission);
  }

  /** That of the waiting backup, or else of the replica. */
  recoveryProgress(): RecoveryProgress | undefined {
    const pending = this.#current();
    if (pending === undefined) return this.#replica.recoveryProgress();
    const none = new CollectedShares();
    none.learn(pending.claim.header);
    return progressOf({
      share: none.count(),
      headers: none.headers(),
      self: this.#replica.peerStatus().self,
      held: [pending.claim.held],
      notices: [],
      authorisations: [],
      seed: undefined,
      boundTo: undefined,
      decision: undefined,
    });
  }

  /** Forgets the waiting backup. */
  drop(): void {
    this.#pending = undefined;
  }

  #current(): BackupLog | undefined {
    const pending = this.#pending;
    if (pending === undefined || this.#replica.mayRestore(pending)) return pending;
    // It stays while a replica that has left its empty cluster learns what the others recover.
    const { clusterId } = pending.claim.held;
    if (!this.#replica.isEmpty || (this.#replica.boundTo ?? clusterId) !== clusterId) this.drop();
    return undefined;
  }

  #begin(backup: BackupLog): void {
    this.drop();
    this.#replica.restore(backup);
    this.#begun = idOf(backup);
  }

  /** Owners may give their shares to only one replica, so the others follow it. */
  #watch(): void {
    this.#isWatching = this.#pending !== undefined;
    if (!this.#isWatching) return;
    // A backup that the replica refuses is dropped, and no caller waits for that error.
    const again = (): void => this.#watch();
    setTimeout(() => void this.#followPeers().then(again, again), POLL_INTERVAL_MS).unref();
  }

  async #followPeers(): Promise<void> {
    const pending = this.#current();
    if (pending === undefined) return;
    const isBegun = await this.#replica.isRestoredByPeer(pending);
    if (isBegun && pending === this.#current()) this.#begin(pending);
  }
}

/** The fields have the next step too, because clients of version 0.3.0 do not know the code. */
function notSigned(id: string): PublicError {
  return new PublicError('FAILED_PRECONDITION', 'BACKUP_NOT_SIGNED', 'the upload is not signed', {
    expected: 'a signature by a key of install --owner, or this ID in WITAN_RESTORE_BACKUP',
    found: id,
  });
}
