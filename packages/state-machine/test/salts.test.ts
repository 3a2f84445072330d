/** Which rotations get a salt. */
import { expect, it } from 'vitest';
import { NEWER_STATE_GIVEN_UP } from '@witan/manifest';
import { saltOf, SALTS_SINCE } from '../src/index.ts';
import { useVersion } from '../testing/approvals.ts';
import {
  applyNext,
  foundedState,
  key,
  reopened,
  reopenedWithout,
  restored,
  rotate,
  type State,
} from '../testing/support.ts';

function take(state: State, words: string): void {
  const requestKey = key(30_000 + state.appliedIndex);
  expect(applyNext(state, rotate(state, words, { requestKey })).result.kind).toBe('rotated');
}

it('salts only what is rotated after a loss, and keeps the salts in snapshots (I8, I9)', () => {
  const before = foundedState();
  useVersion(before);
  take(before, 'secret database');
  const state = reopenedWithout(before, [NEWER_STATE_GIVEN_UP]);
  take(state, 'secret database');
  take(state, 'mesh-ca prepare');
  for (const copy of [state, restored(state)]) {
    const salts = [1, 2, 3].map((version) => saltOf(copy, 'secret database', version));
    expect(salts).toEqual([undefined, undefined, state.recoveryHead]);
    expect(saltOf(copy, 'mesh-ca', 1)).toBe(state.recoveryHead);
    expect(saltOf(copy, 'root', 1)).toBeUndefined();
  }
});

it('salts nothing after a recovery without loss', () => {
  const state = reopened(foundedState());
  useVersion(state);
  take(state, 'secret database');
  expect(saltOf(state, 'secret database', 2)).toBeUndefined();
});

it('keeps the values that an earlier release created after a loss (I8)', () => {
  const state = reopenedWithout(foundedState(), [NEWER_STATE_GIVEN_UP]);
  useVersion(state, SALTS_SINCE - 1);
  take(state, 'secret database');
  useVersion(state, SALTS_SINCE);
  take(state, 'secret database');
  const salts = [2, 3].map((version) => saltOf(state, 'secret database', version));
  expect(salts).toEqual([undefined, state.recoveryHead]);
});
