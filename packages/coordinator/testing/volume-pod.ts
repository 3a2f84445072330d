/** A pod's side of the volume protocol, on a disk that has only labels. */
import { randomBytes } from 'node:crypto';
import { CodedError, toHex } from '@witan/core';
import type { VolumeAuthority } from './volume-authority.ts';

export const SIZE: number = 1 << 20;

type Calls = Pick<
  VolumeAuthority,
  'openVolume' | 'markVolumeReady' | 'advanceVolume' | 'confirmVolume'
>;

export interface Disk {
  labels: readonly Uint8Array[];
}

export class VolumePod {
  readonly token: Uint8Array = randomBytes(32);
  readonly volume: string = 'data';
  readonly ordinal: number;
  readonly disk: Disk;
  readonly #calls: Calls;

  constructor(calls: Calls, disk: Disk = { labels: [] }, ordinal = 0) {
    this.#calls = calls;
    this.disk = disk;
    this.ordinal = ordinal;
  }

  get ref(): { volume: string; ordinal: number; token: Uint8Array } {
    return { volume: this.volume, ordinal: this.ordinal, token: this.token };
  }

  open(): ReturnType<Calls['openVolume']> {
    return this.#calls.openVolume({ ...this.ref, labels: this.disk.labels });
  }

  /** Formats the disk if it may, and opens it. @returns the data key as hex */
  async mount(): Promise<string> {
    let opened = await this.open();
    if (opened.kind === 'format') {
      this.disk.labels = [opened.label];
      await this.#calls.markVolumeReady({ ...this.ref, id: opened.id, sizeBytes: SIZE });
      opened = await this.open();
    }
    await this.store(opened);
    return toHex(opened.dataKey.expose());
  }

  async advance(sizeBytes: number = SIZE): Promise<void> {
    await this.store(await this.#calls.advanceVolume({ ...this.ref, sizeBytes }));
  }

  async store({ label, counter }: { label: Uint8Array; counter: number }): Promise<void> {
    this.disk.labels = [...this.disk.labels.slice(-1), label];
    await this.#calls.confirmVolume({ ...this.ref, counter });
  }
}

/** The code of the Coordinator's refusal, or `none`. */
export function refusalOf(call: Promise<unknown>): Promise<string> {
  return call.then(
    () => 'none',
    (error: unknown) => {
      if (!(error instanceof CodedError)) throw error;
      return String(error.fields['remoteCode'] ?? error.code);
    },
  );
}
