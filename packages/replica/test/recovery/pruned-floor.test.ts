/** A recovery with an owner's floor whose transition was pruned (I6). */
import {
  applyNext,
  foundedState,
  key,
  nodeCrypto,
  owner,
  parse,
  reopened,
  restored,
  setManifest,
  type State,
} from '@witan/state-machine/testing';
import { expect, it } from 'vitest';
import { forkedFloor, isConfirmed } from '../../src/recovery/confirmation.ts';
import type { Authorisation } from '../../src/recovery/decide-recovery.ts';

const OPTIONS = { crypto: nodeCrypto, machine: { crypto: nodeCrypto, parseManifest: parse } };

function updated(state: State): State {
  applyNext(state, setManifest(state, undefined, { requestKey: key(state.generation) }));
  return state;
}

it('accepts the history that the floor is part of, and refuses a fork from before it', () => {
  const before = foundedState();
  const seen = updated(restored(before));
  const given = [{ owner: owner.fingerprint, floor: seen.floor() } as Authorisation];
  const obstacleOf = (state: State) => {
    const { clusterId, generation, transitions, recoveries, historyKeys, sections } = state;
    const pruned = { transitions: transitions.toSpliced(1, 1), manifestBytes: () => undefined };
    const history = { clusterId, generation, recoveries, historyKeys, sections, ...pruned };
    const witnesses = { keeper: undefined, authorisations: given, unproven: [], shareThreshold: 1 };
    expect(isConfirmed(history, witnesses, OPTIONS)).toBe(false);
    return forkedFloor(history, given, OPTIONS);
  };
  expect(obstacleOf(updated(reopened(seen)))).toBeUndefined();
  expect(obstacleOf(updated(updated(reopened(before))))).toMatchObject({ code: 'BELOW_FLOOR' });
});
