import { expect, it } from 'vitest';
import type { Slices } from '@witan/core';
import { EngineStorage } from '../src/engine/storage/engine-storage.ts';
import { ONE_VOTER } from './engines.ts';

/** A state of 20 slices, each of which takes a whole turn. */
function slowState(clock: { nowMs: number }) {
  return {
    snapshot: () => new Uint8Array(1),
    *snapshotSlices(): Slices<readonly Uint8Array[]> {
      for (let slice = 0; slice < 20; slice += 1) {
        clock.nowMs += 20;
        yield;
      }
      return [new Uint8Array(1)];
    },
  };
}

it('a snapshot is made by one slice a turn, however often it is asked for', () => {
  const clock = { nowMs: 0 };
  const storage = new EngineStorage({
    appliedIndex: () => 1,
    confState: () => ONE_VOTER,
    subscriber: slowState(clock),
    scheduler: { monotonicMs: () => clock.nowMs },
  });
  storage.bootstrap({ snapshot: new Uint8Array(1) });
  for (let asked = 0; asked < 10; asked += 1) {
    expect(() => storage.snapshot()).toThrow('being made');
  }
  expect(clock.nowMs).toBe(20);
  for (let turn = 0; turn < 20; turn += 1) storage.goOn();
  expect(storage.snapshot().metadata.index).toBe(1);
});
