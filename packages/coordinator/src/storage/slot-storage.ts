/**
 * A replica's data on its slot's volume: the current journal, its plaintext metadata, and the
 * journals of earlier incarnations for as long as a recovery may need them (I4).
 */
import { describeError, type ClusterId, type Epoch, type IncarnationId } from '@witan/core';
import type { Cluster, DurableLog, Keyring, Phase, SeedBundle } from '@witan/replica';
import type { EventLog } from '@witan/telemetry';
import { DiskMetadataWriter } from './disk-metadata-writer.ts';
import type { DataDirectory } from './data-directory.ts';
import { SealedLog } from './durable-log.ts';
import { createKeyring, generationsOf, type KeyringOptions } from './keyring.ts';
import type { VolumeWatch } from './volume-watch.ts';

/** Dependencies of `SlotStorage`. */
export interface SlotStorageOptions {
  readonly directory: DataDirectory;
  readonly volume: VolumeWatch;
  readonly incarnation: IncarnationId;
  readonly log: EventLog;
}

export class SlotStorage {
  readonly #options: SlotStorageOptions;
  #journal: SealedLog | undefined;
  #claims: DiskMetadataWriter | undefined;
  #keys: KeyringOptions | undefined;
  #droppedEarlier = false;

  constructor(options: SlotStorageOptions) {
    this.#options = options;
  }

  /** The writer of the disk's metadata; undefined while there is no journal. */
  get claims(): DiskMetadataWriter | undefined {
    return this.#claims;
  }

  openKeyring(seed: SeedBundle, clusterId: ClusterId, epoch: Epoch): Keyring {
    this.#keys = this.#keysOf(seed, clusterId, epoch);
    return createKeyring(this.#keys);
  }

  /** Opens a journal; another one when this process enters the next epoch, or another cluster. */
  openJournal(seed: SeedBundle, clusterId: ClusterId, epoch: Epoch): DurableLog {
    const { directory, volume, log } = this.#options;
    this.#journal?.close().catch((error: unknown) => {
      log.warn('closing the journal failed', { error: describeError(error) });
    });
    this.#droppedEarlier = false;
    const journal = new SealedLog({
      // The keyring is opened first: its generations of keys are the journal's too.
      ...(this.#keys ?? this.#keysOf(seed, clusterId, epoch)),
      directory: directory.nextJournal(),
      ...volume.listeners(),
    });
    this.#journal = journal;
    this.#claims = new DiskMetadataWriter(journal, (error) => {
      log.warn('writing the disk metadata failed', {
        error: describeError(error),
      });
    });
    return journal;
  }

  /**
   * Deletes the earlier journals once they are redundant: this replica votes and has written to
   * disk, and its cluster has committed an entry in this epoch. Until then a recovery may have to
   * be repeated.
   */
  dropEarlier(phase: Phase, cluster: Cluster | undefined): void {
    const isKept = cluster?.hasCommitted === true && this.#journal?.isOpen === true;
    if (phase !== 'serving' || this.#droppedEarlier || !isKept) return;
    this.#droppedEarlier = true;
    const { directory, log } = this.#options;
    directory.dropEarlier().catch((error: unknown) => {
      log.warn('removing previous journals failed', { error: describeError(error) });
    });
  }

  async close(): Promise<void> {
    await this.#journal?.close();
    this.#options.volume.stop();
    await this.#options.directory.release();
  }

  #keysOf(seed: SeedBundle, clusterId: ClusterId, epoch: Epoch): KeyringOptions {
    const generations = generationsOf(seed, clusterId);
    return { clusterId, epoch, incarnation: this.#options.incarnation, generations };
  }
}
