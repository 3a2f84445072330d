/** A disk in memory and a pod that uses it, against the real state machine and label checks. */
import { createHash, randomBytes } from 'node:crypto';
import type { VolumeAuthority } from '@witan/coordinator/testing';
import { toHex, type Secret } from '@witan/core';
import { VOLUME_LAYOUT, volumeCapacityOf } from '@witan/keys';
import {
  advanceVolume,
  openVolume,
  type VolumePorts,
} from '../../packages/initializer/src/volumes/protocol.ts';

const { headBytes, superblockOffset, diskBytesMin } = VOLUME_LAYOUT;
/** Where a write tears: inside the label, which is short here. */
const TEAR = 64;
/** As Linux 6.12 writes it. */
const SUPERBLOCK = Buffer.from(
  '696e746567727400040f30007c000000986d03000000000008000000030c0000',
  'hex',
);

/** The start of a disk as bytes, and a summary of the rest. */
export class TestDisk {
  head: Buffer = Buffer.alloc(headBytes);
  size: number = diskBytesMin;
  /** The file system: its key, its initialized size and its files. */
  body: { key: string; initialized: number; files: string[]; loads: number } | undefined;

  copy(): TestDisk {
    const { head, size, body } = this;
    return Object.assign(new TestDisk(), {
      head: Buffer.from(head),
      size,
      body: structuredClone(body),
    });
  }

  digest(): string {
    return createHash('sha256')
      .update(this.head)
      .update(`${JSON.stringify(this.body)}`)
      .digest('hex');
  }
}

/** How a step fails. `repeated` delivers a request twice and does not fail. */
export const FAULTS = ['before', 'after', 'torn-start', 'torn-end', 'repeated'] as const;
export type Fault = readonly [step: number, kind: (typeof FAULTS)[number]];

/** The process died, or a response was lost. */
export class Interrupted extends Error {}

/** A pod with a token of its own. Each call to one of its ports is a step. */
export class TestPod {
  readonly ref: VolumePorts['ref'];
  steps = 0;
  #fault: Fault | undefined;
  readonly #authority: VolumeAuthority;
  readonly #disk: TestDisk;

  constructor(authority: VolumeAuthority, disk: TestDisk, ordinal = 0, volume = 'data') {
    this.ref = { volume, ordinal, token: randomBytes(32) };
    this.#authority = authority;
    this.#disk = disk;
  }

  /** @param replace overrides ports, to let something happen between two steps */
  async open(fault?: Fault, replace: Partial<VolumePorts> = {}): Promise<number> {
    return await openVolume({ ...this.ports(fault), ...replace });
  }

  async advance(fault?: Fault): Promise<void> {
    const sizeBytes = volumeCapacityOf(this.#disk.size);
    await advanceVolume(this.ports(fault), sizeBytes, () => this.#step(() => undefined));
  }

  ports(fault?: Fault): VolumePorts {
    [this.steps, this.#fault] = [0, fault];
    const [disk, authority] = [this.#disk, this.#authority];
    return {
      ref: this.ref,
      disk: {
        size: () => Promise.resolve(disk.size),
        read: (offset, length) => Promise.resolve(disk.head.subarray(offset, offset + length)),
        write: (offset, bytes) =>
          this.#step(
            () => disk.head.set(bytes, offset),
            (isStart) =>
              isStart
                ? disk.head.set(bytes.subarray(0, TEAR), offset)
                : disk.head.set(bytes.subarray(TEAR), offset + TEAR),
          ),
      },
      kernel: {
        format: (key, size) =>
          this.#step(
            () => this.#format(key, size),
            () => this.#format(key, 0),
          ),
        attach: (key, size) => this.#step(() => this.#attach(key, size)),
        prepareGrowth: (from, to) => this.#step(() => this.#grow(from, to)),
      },
      coordinator: {
        openVolume: (request) => this.#step(() => authority.openVolume(request)),
        markVolumeReady: (request) => this.#step(() => authority.markVolumeReady(request)),
        advanceVolume: (request) => this.#step(() => authority.advanceVolume(request)),
        confirmVolume: (request) => this.#step(() => authority.confirmVolume(request)),
      },
    };
  }

  /** Does what the sidecar and an application do after `open`. */
  use(sizeBytes: number, file: string): void {
    const { body } = this.#disk;
    if (body === undefined || body.initialized < sizeBytes) throw new Error('not initialized');
    body.files.push(`${file} up to ${sizeBytes}`);
  }

  #format(key: Secret, initialized: number): void {
    this.#disk.head.set(SUPERBLOCK, superblockOffset);
    this.#disk.body = { key: toHex(key.expose()), initialized, files: [], loads: 0 };
  }

  #attach(key: Secret, sizeBytes: number): void {
    const { body, size } = this.#disk;
    if (body?.key !== toHex(key.expose()) || sizeBytes > size) throw new Error('a wrong table');
    body.loads += 1;
  }

  #grow(fromBytes: number, toBytes: number): void {
    const { body } = this.#disk;
    if (body === undefined || fromBytes > body.initialized) throw new Error('growth leaves a gap');
    body.files = body.files.filter((file) => Number(file.split(' ').at(-1)) <= fromBytes);
    body.initialized = toBytes;
  }

  async #step<Value>(
    run: () => Value | Promise<Value>,
    tear?: (isStart: boolean) => void,
  ): Promise<Value> {
    const kind = this.#fault?.[0] === this.steps ? this.#fault[1] : undefined;
    this.steps += 1;
    if (kind === 'after' || kind === 'repeated') await run();
    if (kind === undefined || kind === 'repeated') return await run();
    if (kind.startsWith('torn')) tear?.(kind === 'torn-start');
    throw new Interrupted();
  }
}
