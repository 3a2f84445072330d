/**
 * The replica's DurableLog port: seals every record and snapshot, then hands it to the journal
 * (I4). The journal opens with the first record, so a cluster without a manifest leaves nothing on
 * disk. What is written is never read back by this process (I2); former-log.ts reads it for a later
 * one.
 */
import {
  byteLengthOf,
  type ClusterId,
  type Epoch,
  type IncarnationId,
  type Slices,
} from '@witan/core';
import {
  journalFsAt,
  openJournal,
  type DiskJournal,
  type JournalFs,
  type JournalWait,
  type SnapshotToSave,
} from '@witan/journal';
import { createSealer, type SealingGenerations } from '@witan/keys';
import { inTurns, markOfDurableRecord, type DurableLog, type LogMark } from '@witan/replica';
import { nodeScheduler } from '../scheduler.ts';
import { encodeClaims, type DiskClaims } from './disk-metadata.ts';
import { encodeOwner } from './journal-owner.ts';
import { anySeedOf, sealGenerations } from './keyring.ts';
import { sealPieces, sealRecord, type SealedRecordKind } from './sealed-record.ts';

const NOTHING = new Uint8Array(0);
/**
 * Maximum size of one write. After a long wait for free space, the backlog may exceed the journal's
 * limit for a single append.
 */
const PART_BYTES: number = 8 * 1024 * 1024;
/** Allowance for a snapshot's seals, keys and claims, and for file system overhead. */
const BESIDE_SNAPSHOT_BYTES: number = 1024 * 1024;

export interface SealedLogOptions {
  readonly directory: string;
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly incarnation: IncarnationId;
  /** Shared with the keyring: values are sealed in the newest one. */
  readonly generations: SealingGenerations;
  /** Called once, when the journal holds its first record. */
  readonly onOpen: () => void;
  readonly onSync: (sync: { readonly durationMs: number; readonly bytes: number }) => void;
  /** Called when writes pause on a full disk, and when they resume. */
  readonly onWait?: (wait: JournalWait) => void;
  /** Called with the size of each snapshot before it is written. */
  readonly onSnapshot?: (byteLength: number) => void;
  readonly fs?: JournalFs;
}

export class SealedLog implements DurableLog {
  readonly #options: SealedLogOptions;
  readonly #sealer: ReturnType<typeof createSealer>;
  #journal: Promise<DiskJournal> | undefined;
  #started: Promise<DiskJournal> | undefined;
  #sequence = 0;
  /** The newest generation that is written. */
  #generationsKept = 0;
  #isOpen = false;
  /** Rewritten after every snapshot, which replaces the record that held them. */
  #claims: Uint8Array = NOTHING;

  constructor(options: SealedLogOptions) {
    this.#options = options;
    const seed = anySeedOf(options.generations);
    this.#sealer = createSealer({ ...options, seed, use: 'journal-record' });
  }

  /** Whether a record or snapshot of this incarnation is on disk. */
  get isOpen(): boolean {
    return this.#isOpen;
  }

  async append(records: readonly Uint8Array[]): Promise<void> {
    const journal = await this.#start();
    for (const part of partsOf(records)) {
      await journal.append([
        ...this.#sealedKeys(),
        ...part.map((record) => this.#sealEntries(record)),
      ]);
    }
    if (this.#isOpen) return;
    this.#isOpen = true;
    await journal.append(this.#sealedClaims());
  }

  async saveSnapshot(
    label: { readonly index: number; readonly term: number },
    snapshot: readonly Uint8Array[],
    tail: readonly Uint8Array[],
  ): Promise<void> {
    const byteLength = byteLengthOf(snapshot);
    this.#options.onSnapshot?.(byteLength);
    const journal = await this.#start();
    const claims = this.#claims;
    const first = this.#repeatNumbers(1 + tail.length + (claims.byteLength > 0 ? 1 : 0));
    await journal.saveLater(byteLength + byteLengthOf(tail), async () => ({
      index: label.index,
      term: label.term,
      ...(await inTurns(this.#sealAll(first, snapshot, tail, claims), nodeScheduler)),
    }));
    const wasOpen = this.#isOpen;
    this.#isOpen = true;
    if (!wasOpen && claims !== this.#claims) await journal.append(this.#sealedClaims());
  }

  async hasRoomFor(byteLength: number): Promise<boolean> {
    const journal = await this.#open();
    return await journal.hasRoomFor(byteLength + BESIDE_SNAPSHOT_BYTES);
  }

  /**
   * Writes the disk's plaintext metadata, once the journal is open. Resolves when it is durable;
   * nothing waits for that.
   */
  async note(claims: DiskClaims): Promise<void> {
    this.#claims = encodeClaims(claims);
    if (!this.#isOpen) return;
    const journal = await this.#start();
    await journal.append([...this.#sealedKeys(), ...this.#sealedClaims()]);
  }

  async close(): Promise<void> {
    const journal = await this.#journal;
    await journal?.close();
  }

  /**
   * The values in a snapshot file reuse the last sequence numbers before it. Later records then
   * follow on from both the snapshot and the records that it replaces, in case the process exits
   * before the snapshot is complete.
   *
   * @returns the first of `count` numbers
   */
  #repeatNumbers(count: number): number {
    const isBlank = this.#sequence < count - 1;
    if (isBlank) this.#sequence = count;
    return this.#sequence - count + 1;
  }

  /** The list of key generations is sealed last, because it must cover all the other values. */
  *#sealAll(
    first: number,
    snapshot: readonly Uint8Array[],
    entries: readonly Uint8Array[],
    claims: Uint8Array,
  ): Slices<Pick<SnapshotToSave, 'data' | 'tail'>> {
    const tail: Uint8Array[] = [];
    for (const record of entries) {
      const mark = markOfDurableRecord(record);
      const head = { kind: 'entries', sequence: first + 1 + tail.length, mark } as const;
      tail.push(sealRecord(this.#sealer, { ...head, publicPart: NOTHING }, record));
      yield;
    }
    if (claims.byteLength > 0) {
      const head = { kind: 'claims', sequence: first + 1 + tail.length, mark: undefined } as const;
      tail.push(sealRecord(this.#sealer, { ...head, publicPart: claims }, NOTHING));
    }
    const publicPart = sealGenerations(this.#options);
    const head = { kind: 'snapshot', sequence: first, mark: undefined, publicPart } as const;
    return { data: yield* sealPieces(this.#sealer, head, snapshot), tail };
  }

  #sealEntries(record: Uint8Array): Uint8Array {
    return this.#seal('entries', markOfDurableRecord(record), NOTHING, record);
  }

  /** The list of generations, where the disk does not hold the newest one yet. */
  #sealedKeys(): readonly Uint8Array[] {
    if (this.#options.generations.current === this.#generationsKept) return [];
    this.#generationsKept = this.#options.generations.current;
    return [this.#seal('keys', undefined, sealGenerations(this.#options), NOTHING)];
  }

  #sealedClaims(): readonly Uint8Array[] {
    if (this.#claims.byteLength === 0) return [];
    return [this.#seal('claims', undefined, this.#claims, NOTHING)];
  }

  /** Pass the result to the journal synchronously, so that sequence numbers match write order. */
  #seal(
    kind: SealedRecordKind,
    mark: LogMark | undefined,
    publicPart: Uint8Array,
    secret: Uint8Array,
  ): Uint8Array {
    this.#sequence += 1;
    return sealRecord(this.#sealer, { kind, sequence: this.#sequence, mark, publicPart }, secret);
  }

  #open(): Promise<DiskJournal> {
    const { directory, onSync, onWait, fs = journalFsAt(directory) } = this.#options;
    const options = { directory, onSync, fs, ...(onWait === undefined ? {} : { onWait }) };
    this.#journal ??= openJournal(options).then(({ journal }) => journal);
    return this.#journal;
  }

  /** The first segment may have to wait for free space; the journal can be closed meanwhile. */
  #start(): Promise<DiskJournal> {
    this.#started ??= this.#open().then(async (journal) => {
      await journal.startSegment(encodeOwner(this.#options));
      this.#options.onOpen();
      return journal;
    });
    return this.#started;
  }
}

/** @returns at least one part, which may be empty */
function partsOf(records: readonly Uint8Array[]): readonly (readonly Uint8Array[])[] {
  let part: Uint8Array[] = [];
  const parts = [part];
  let byteLength = 0;
  for (const record of records) {
    if (part.length > 0 && byteLength + record.byteLength > PART_BYTES) {
      part = [];
      parts.push(part);
      byteLength = 0;
    }
    part.push(record);
    byteLength += record.byteLength;
  }
  return parts;
}
