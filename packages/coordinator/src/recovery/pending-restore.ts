/**
 * Keeps an uploaded backup away from the replica until it is known to be an owner's, because a
 * restore binds the process to that cluster for life (I12). Shares that wait here go only to
 * twins that founded the same empty cluster, and at which the same backup waits.
 */
import { bytesEqual, epoch, Secret, type Sha256Hex } from '@witan/core';
import { changesAfter } from '@witan/manifest';
import {
  progressOf,
  ReplicaError,
  type BackupLog,
  type PeerCalls,
  type RecoveryNotice,
  type RecoveryProgress,
  type Replica,
  type ShareSubmission,
} from '@witan/replica';
import { CollectedShares } from './collected-shares.ts';
import { RANK, type Rank } from './restore-proof.ts';

const POLL_INTERVAL_MS = 500;
const SUBMISSIONS_MAX = 128;
const MANIFESTS_MAX = 2;

interface Pending {
  readonly backup: BackupLog;
  rank: Rank;
  readonly shares: CollectedShares;
  readonly submissions: ShareSubmission[];
  /** Why a threshold of shares did not restore it. */
  obstacle?: RecoveryProgress['obstacle'];
}

const idOf = ({ claim }: BackupLog): string => claim.held.incarnation;

export class PendingRestore {
  readonly #replica: Replica;
  readonly #peers: Pick<PeerCalls, 'recover'>;
  readonly #hasFirstOwners: boolean;
  #pending: Pending | undefined;
  /** The ID of the backup that the replica has. */
  #begun: string | undefined;
  #isWatching = false;

  constructor(replica: Replica, peers: Pick<PeerCalls, 'recover'>, hasFirstOwners: boolean) {
    this.#peers = peers;
    this.#replica = replica;
    this.#hasFirstOwners = hasFirstOwners;
  }

  get isWaiting(): boolean {
    return this.#current() !== undefined;
  }

  /**
   * Makes room for an upload, of which only the header is needed.
   *
   * @returns false if that backup is here already
   * @throws ReplicaError REPLICA_NOT_EMPTY
   */
  admit(backup: BackupLog, rank: Rank): boolean {
    if (idOf(backup) === this.#begun) return false;
    const pending = this.#current();
    if (pending !== undefined && idOf(pending.backup) === idOf(backup)) {
      this.#raise(pending, rank);
      return false;
    }
    const needed = this.#begun === undefined ? (pending?.rank ?? RANK.anonymous) : RANK.owner;
    if (rank < needed || !this.#replica.mayRestore(backup))
      throw new ReplicaError('REPLICA_NOT_EMPTY');
    this.drop();
    return true;
  }

  /** Takes a complete upload. @throws ReplicaError REPLICA_NOT_EMPTY */
  offer(backup: BackupLog, rank: Rank): void {
    if (!this.admit(backup, rank)) return;
    const shares = new CollectedShares();
    shares.learn(backup.claim.header);
    this.#pending = { backup, rank, shares, submissions: [] };
    this.#raise(this.#pending, rank);
    if (!this.#isWatching) this.#watch();
  }

  /** As `Replica.submitShare`, which gets the share unless a backup is waiting. */
  submitShare(submission: ShareSubmission): { readonly owner: Sha256Hex } {
    const pending = this.#current();
    if (pending === undefined) return this.#replica.submitShare(submission);
    const { backup, shares, submissions } = pending;
    // Backups of one cluster have the same shares, and anybody could have swapped the file.
    const named = submission.acceptMissing.filter((name) => name.startsWith('after-'));
    const found = changesAfter(backup.claim.held);
    if (named.length > 0 && !named.includes(found)) {
      const message = 'another upload has replaced the backup; restore it again';
      throw new ReplicaError('REPLICA_NOT_EMPTY', message, { fields: { expected: named, found } });
    }
    const nextManifest = withinLimits(submissions, submission);
    const { owner } = shares.add(submission.share);
    submissions.push({ ...submission, nextManifest, share: new Secret(submission.share.expose()) });
    const isOwn = !this.#hasFirstOwners || this.#opens(pending);
    this.#raise(pending, isOwn ? RANK.owner : RANK.shareholder);
    return { owner };
  }

  /** @returns undefined unless the sender asks for the waiting shares, and may have them */
  answer({ self, boundTo, held }: RecoveryNotice): RecoveryNotice | undefined {
    const pending = this.#current();
    if (pending === undefined || boundTo !== undefined) return undefined;
    if (held[0]?.incarnation !== idOf(pending.backup)) return undefined;
    if (!this.#replica.mayTryShares(self.incarnation)) return undefined;
    if (pending.submissions.some(({ noForwarding }) => noForwarding === true)) return undefined;
    return { ...this.#noticeOf(pending), shares: pending.shares.shares() };
  }

  /** That of the waiting backup, or else of the replica. */
  recoveryProgress(): RecoveryProgress | undefined {
    const pending = this.#current();
    if (pending === undefined) return this.#replica.recoveryProgress();
    const progress = progressOf({
      share: pending.shares.count(),
      headers: pending.shares.headers(),
      self: this.#replica.peerStatus().self,
      held: [pending.backup.claim.held],
      notices: [],
      authorisations: [],
      seed: undefined,
      boundTo: undefined,
      decision: undefined,
    });
    return { ...progress, obstacle: pending.obstacle ?? progress.obstacle };
  }

  /** Forgets the waiting backup, and wipes its shares. */
  drop(): void {
    this.#pending?.shares.wipe();
    for (const { share } of this.#pending?.submissions ?? []) share.wipe();
    this.#pending = undefined;
  }

  #current(): Pending | undefined {
    const pending = this.#pending;
    if (pending === undefined || this.#replica.mayRestore(pending.backup)) return pending;
    // It stays while a replica that has left its empty cluster learns what the others recover.
    const { clusterId } = pending.backup.claim.held;
    if (!this.#replica.isEmpty || (this.#replica.boundTo ?? clusterId) !== clusterId) this.drop();
    return undefined;
  }

  /** Whether the shares decrypt a state that the first owners began. */
  #opens(pending: Pending): boolean {
    const [seed] = pending.shares.seeds();
    if (seed === undefined) return false;
    pending.obstacle ??= this.#replica.tryBackup(pending.backup, seed);
    return pending.obstacle === undefined;
  }

  #raise(pending: Pending, rank: Rank): void {
    if (rank > pending.rank) pending.rank = rank;
    if (rank !== RANK.owner) return;
    try {
      this.#replica.restore(pending.backup);
      this.#begun = idOf(pending.backup);
      for (const submission of pending.submissions) this.#replica.submitShare(submission);
    } finally {
      this.drop();
    }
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
    const isBegun = await this.#replica.isRestoredByPeer(pending.backup);
    if (!isBegun && pending.submissions.length > 0) await this.#gatherShares(pending);
    if (pending !== this.#current()) return;
    if (isBegun || this.#opens(pending)) this.#raise(pending, RANK.owner);
  }

  /** Each owner may have reached another replica. What they authorise stays there for now. */
  async #gatherShares(pending: Pending): Promise<void> {
    const notice = this.#noticeOf(pending);
    const members = this.#replica.cluster?.members() ?? [];
    const asked = members
      .filter(({ slot }) => slot !== notice.self.slot)
      .map(async ({ slot, incarnation }) => {
        const { shares } = (await this.#peers.recover(slot, incarnation, notice)).value;
        try {
          if (pending === this.#current()) for (const share of shares) pending.shares.add(share);
        } finally {
          for (const share of shares) share.wipe();
        }
      });
    await Promise.allSettled(asked);
  }

  #noticeOf({ backup }: Pending): RecoveryNotice {
    const { self } = this.#replica.peerStatus();
    const nothing = { headers: [], shares: [], authorisations: [], nextManifests: [] };
    return { ...nothing, self, opened: false, held: [backup.claim.held], promised: epoch(1) };
  }
}

/**
 * @returns the submission's next manifest, which shares the bytes of an equal one (I10)
 * @throws ReplicaError REPLICA_BUSY
 */
function withinLimits(
  earlier: readonly ShareSubmission[],
  { nextManifest: next }: ShareSubmission,
): ShareSubmission['nextManifest'] {
  const held = new Set(earlier.flatMap((one) => one.nextManifest?.manifest ?? []));
  const same = next && [...held].find((one) => bytesEqual(one, next.manifest));
  const isAnother = next !== undefined && same === undefined;
  if (earlier.length >= SUBMISSIONS_MAX || (isAnother && held.size >= MANIFESTS_MAX)) {
    throw new ReplicaError('REPLICA_BUSY', 'this replica holds too many shares or manifests');
  }
  // A copy, because the approvals are views of a message that can be much larger.
  const approvals = (next?.approvals ?? []).map((one) => ({
    ...one,
    signature: Uint8Array.from(one.signature),
  }));
  return next && { ...next, approvals, manifest: same ?? next.manifest };
}
