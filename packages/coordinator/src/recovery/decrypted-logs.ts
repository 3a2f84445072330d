/** Remembers where this replica's decrypted logs end, because a peer's log may be further. */
import type { ValidatedManifest } from '@witan/manifest';
import type { OpenedLog, Replica } from '@witan/replica';

export class DecryptedLogs {
  #ends: readonly string[] = [];

  /** Takes the logs that a seed has decrypted. */
  note(logs: readonly OpenedLog[]): void {
    if (logs.length === 0) return;
    this.#ends = logs.map(({ epoch, state: { mark } }) => [epoch, mark?.term, mark?.index].join());
  }

  /** The manifest with which the best state would continue, if that state is here. */
  manifestOf(replica: Replica, transitionHash: string): ValidatedManifest | undefined {
    const { best, verified } = replica.recoveryProgress() ?? {};
    if (verified !== true || best?.transitionHash !== transitionHash) return undefined;
    const isInMemory = best.incarnation === replica.peerStatus().self.incarnation;
    const isOnDisk = this.#ends.includes([best.epoch, best.term, best.index].join());
    return isInMemory || isOnDisk ? replica.activeManifest : undefined;
  }
}
