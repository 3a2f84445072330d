/**
 * Takes snapshots in slices, yielding to the event loop in between: a 50 MiB state takes a second,
 * and followers start an election after 600 ms. A snapshot reflects the state at its first
 * slice, regardless of entries applied later.
 */
import { assert, joinPieces, type Slices } from '@witan/core';
import type { Snapshot } from 'raft-ts';
import type { Scheduler } from '../../scheduler.ts';
import type { StateSubscriber } from '../consensus-engine.ts';
import { goOn, SLICE_MS } from '../in-slices.ts';
import { withLink } from './log-chain.ts';

/** Dependencies of `SnapshotMaker`. */
export interface SnapshotMakerOptions {
  readonly subscriber: Pick<StateSubscriber, 'snapshot' | 'snapshotSlices'>;
  readonly scheduler: Pick<Scheduler, 'monotonicMs'>;
  /** The current log position and its hash link. */
  readonly place: () => { readonly metadata: Snapshot['metadata']; readonly link: Uint8Array };
}

interface PendingSnapshot extends ReturnType<SnapshotMakerOptions['place']> {
  readonly slices: Slices<Uint8Array>;
  isLong: boolean;
}

/** Makes one snapshot at a time, and keeps the newest. */
export class SnapshotMaker {
  readonly #options: SnapshotMakerOptions;
  #making: PendingSnapshot | undefined;
  /** The latest snapshot, and whether it took more than one loop iteration. */
  made: { readonly snapshot: Snapshot; readonly isLong: boolean } | undefined;

  constructor(options: SnapshotMakerOptions) {
    this.#options = options;
  }

  get isMaking(): boolean {
    return this.#making !== undefined;
  }

  /** Makes one of the state as it is now, however long that takes. */
  finish(): Snapshot {
    if (this.#making?.metadata.index !== this.#options.place().metadata.index) {
      this.#making = undefined;
    }
    const snapshot = this.goOn(Infinity);
    assert(snapshot !== undefined, 'it is whole when time does not end');
    return snapshot;
  }

  /** Discards snapshots after the state was replaced. */
  forget(): void {
    this.#making = undefined;
    this.made = undefined;
  }

  /** Runs one slice, starting a snapshot if necessary. @returns the snapshot once complete */
  goOn(forMs: number = SLICE_MS): Snapshot | undefined {
    const { place, scheduler } = this.#options;
    this.#making ??= this.#begin(place());
    const making = this.#making;
    const last = goOn(making.slices, scheduler, forMs);
    if (last === undefined) {
      making.isLong = true;
      return undefined;
    }
    const { metadata, isLong } = making;
    const snapshot = { data: last.value, metadata };
    this.#making = undefined;
    this.made = { snapshot, isLong };
    return snapshot;
  }

  #begin(place: ReturnType<SnapshotMakerOptions['place']>): PendingSnapshot {
    const { subscriber } = this.#options;
    const state = subscriber.snapshotSlices?.() ?? inOneSlice(subscriber.snapshot());
    return { ...place, slices: linked(state, place.link), isLong: false };
  }
}

/** Wraps the state of a subscriber that does not support slices. */
function* inOneSlice(state: Uint8Array): Slices<readonly Uint8Array[]> {
  yield;
  return [state];
}

function* linked(state: Slices<readonly Uint8Array[]>, link: Uint8Array): Slices<Uint8Array> {
  const pieces = yield* state;
  return yield* joinPieces(withLink(pieces, link));
}
