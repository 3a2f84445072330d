/** A large command takes long to open, so what was opened to read it ahead is applied too. */
import { finishSlices } from '@witan/core';
import type { StateMachine } from '@witan/state-machine';
import { expect, it } from 'vitest';
import { ClusterState, type ClusterStateOptions } from '../src/cluster-state.ts';

it('opens a command once, and each command for itself', () => {
  const opened: number[] = [];
  const applied: number[] = [];
  const options = {
    keyring: {
      openCommand: (sealed: Uint8Array) => {
        opened.push(sealed[0] ?? 0);
        return sealed.subarray(0);
      },
    },
    takeGeneration: () => false,
    onApplied: () => undefined,
  } as unknown as ClusterStateOptions;
  const machine = {
    versions: { inUse: 0 },
    *readAhead() {
      yield;
    },
    apply: (_index: number, command: Uint8Array) => {
      applied.push(command[0] ?? 0);
      return { isSeedNew: false };
    },
  } as unknown as StateMachine;
  const state = new ClusterState(options, machine);
  const [one, two] = [Uint8Array.of(1), Uint8Array.of(2)];
  finishSlices(state.readAhead(one));
  state.apply(1, one);
  // A snapshot may come between the two; then something else is applied.
  finishSlices(state.readAhead(one));
  state.apply(2, two);
  state.apply(3, one);
  expect(opened).toEqual([1, 1, 2, 1]);
  expect(applied).toEqual([1, 2, 1]);
});
