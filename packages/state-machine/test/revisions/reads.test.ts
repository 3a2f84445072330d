/** Approvals that let one owner read values. */
import { randomBytes } from 'node:crypto';
import { expect, it } from 'vitest';
import { READ_GRANT_HOURS, VALUES_PER_READ_MAX, type ReadAction } from '@witan/manifest';
import {
  contentOf,
  findValue,
  isGranted,
  READ_GRANTS_MAX,
  readNumber,
  requestKey,
  LOGGED_ACCESSES_MAX,
  GUESSES_MAX,
} from '../../src/index.ts';
import { CLOCK_MS, jwsApproval } from '../../testing/approvals.ts';
import { revisionOf } from '../../testing/revisions.ts';
import { setSecrets } from '../../testing/secrets.ts';
import { nodeCrypto, owner, reopened, restored, type State } from '../../testing/support.ts';
import { bob, BOTH, propose, run, stateWith, update } from './support.ts';

const first = revisionOf('shop', { secrets: { a: [1, 'a1'], b: [1, 'b1'] } });

function readOf(state: State, ...names: readonly string[]): ReadAction {
  const [reader, values] = [owner.fingerprint, names.map((name) => ({ name }))];
  return { kind: 'read', reader, number: readNumber(state, reader, values), values };
}

/** @param change is not signed */
function grant(state: State, action: ReadAction, by = BOTH, change: object = {}): string {
  const approvals = by.map((one) => jwsApproval(one, contentOf(state, action, nodeCrypto)));
  const request = { requestKey: requestKey(randomBytes(16)), previousTransition: state.head };
  return run(state, {
    ...action,
    ...request,
    kind: 'grant-read',
    approvals,
    timeMs: CLOCK_MS,
    ...change,
  });
}

function mayRead(state: State, name = 'a', by = owner, nowMs: number = CLOCK_MS): boolean {
  const found = findValue(state, { name }, nodeCrypto);
  return found !== undefined && isGranted(state, by.fingerprint, [found], nowMs);
}

function granted(): State {
  const state = stateWith(first);
  grant(state, readOf(state, 'a'));
  return state;
}

it('needs the threshold for this reader and these values', () => {
  const state = stateWith(first);
  const action = readOf(state, 'a');
  expect(propose(state, action)).toBe('approval-recorded');
  expect(grant(state, action, [owner, owner])).toBe('APPROVALS_TOO_FEW');
  for (const change of [{ reader: bob.fingerprint }, { values: [{ name: 'b' }] }])
    expect(grant(state, action, BOTH, change)).toBe('APPROVAL_SIGNATURE_INVALID');
  expect(grant(state, readOf(state, 'c'))).toBe('SECRET_NOT_SET');
  expect(mayRead(state)).toBe(false);
});

it('lasts across snapshots and updates, for one reader and a limited time', () => {
  const state = restored(granted());
  update(state, [first, revisionOf('blog')]);
  expect([mayRead(state), mayRead(state, 'b'), mayRead(state, 'a', bob)]).toEqual([
    true,
    false,
    false,
  ]);
  expect(mayRead(state, 'a', owner, CLOCK_MS + READ_GRANT_HOURS * 3_600_000 + 1)).toBe(false);
  expect(mayRead(reopened(state))).toBe(false);
});

it.for<[string, (state: State) => string]>([
  ['secret set', (state) => run(state, setSecrets(state, { a: 'x' }, BOTH))],
  [
    'another value of the same version',
    (state) => update(state, [revisionOf('shop', { secrets: { a: [1, 'x'] } })]),
  ],
  ['a change of the owners', (state) => update(state, [first], { edits: { updateThreshold: 1 } })],
])('ends with %s', ([, change]) => {
  const state = granted();
  change(state);
  expect(mayRead(state)).toBe(false);
});

it('cannot be replayed, also after it was evicted, and leaves other proposals alone', () => {
  const state = stateWith(first);
  const [one, other] = [readOf(state, 'a'), readOf(state, 'b')];
  for (const action of [one, other]) propose(state, action);
  expect([grant(state, one), grant(state, one)]).toEqual(['read-granted', 'READ_NUMBER_STALE']);
  expect(restored(state).proposals).toMatchObject([{ action: other }]);
  const many = Array.from({ length: VALUES_PER_READ_MAX }, () => 'b');
  for (let at = 0; at < READ_GRANTS_MAX; at += many.length) grant(state, readOf(state, ...many));
  expect([mayRead(state), grant(restored(state), one)]).toEqual([false, 'READ_NUMBER_STALE']);
});

it('renews an owner’s share of the audit log, as an update does, and a recovery does not', () => {
  const state = stateWith(first);
  const secrets = Array.from({ length: VALUES_PER_READ_MAX }, () => ({ name: 'new', version: 0 }));
  const attempts = [{ name: 'new', id: 'withdrawn', tag: '00'.repeat(8), isKnown: true }];
  const guess = (at: State, by = owner): string => {
    const access = { owners: [by.fingerprint], purpose: 'compare', secrets, attempts };
    const results = Array.from({ length: LOGGED_ACCESSES_MAX / secrets.length }, () =>
      run(at, { kind: 'record-access', ...access, timeMs: CLOCK_MS }),
    );
    return [...new Set(results)].join();
  };
  const once = ['access-recorded', 'COMPARISONS_EXHAUSTED'];
  expect([guess(state), guess(reopened(state))]).toEqual(once);
  expect([guess(state, bob), guess(state)]).toEqual(once);
  grant(state, readOf(state, 'a'));
  expect([guess(state), guess(state, bob)]).toEqual(once);
  update(state, [first]);
  expect([guess(state), guess(state)]).toEqual(once);
});

it('renews the guesses at the granted value only', () => {
  const state = stateWith(first);
  const { id } = findValue(state, { name: 'a' }, nodeCrypto) ?? expect.fail();
  const guess = (at: State, from: number): string => {
    const tags = Array.from({ length: GUESSES_MAX }, (_, n) => `${from + n}`.padStart(16, '0'));
    const attempts = tags.map((tag) => ({ name: 'a', id, tag, isKnown: false }));
    const access = { owners: [owner.fingerprint], purpose: 'compare', secrets: [] };
    return run(at, { kind: 'record-access', ...access, attempts, timeMs: CLOCK_MS });
  };
  expect(guess(state, 0)).toBe('access-recorded');
  grant(state, readOf(state, 'b'));
  expect(guess(reopened(state), 1)).toBe('COMPARISONS_EXHAUSTED');
  grant(state, readOf(state, 'a'));
  expect(guess(state, 1)).toBe('access-recorded');
});
