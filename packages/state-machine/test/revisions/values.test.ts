/** Which value a secret has, for owners and for each pod. */
import { expect, it, vi } from 'vitest';
import { fromUtf8 } from '@witan/core';
import { secretsOfPod } from '../../src/index.ts';
import type { AuditLog } from '../../src/state/tables/audit-log.ts';
import { revisionOf } from '../../testing/revisions.ts';
import { deleteSecret, setSecrets } from '../../testing/secrets.ts';
import { issue, restored, type State } from '../../testing/support.ts';
import { BOTH, run, stateWith, update, valueOf } from './support.ts';

const first = revisionOf('shop', {
  secrets: { a: [1, 'a1'], b: [1, 'b1'] },
  pods: { old: ['a', 'b'], both: ['a'] },
});
const second = revisionOf('shop', {
  secrets: { a: [2, 'a2'], c: [1, 'c1'] },
  pods: { new: ['a', 'c', 'd', 'ungranted'], both: ['a'] },
});

function valuesOf(state: State, pod: string): string {
  return secretsOfPod(state, 'web', pod)
    .map(({ value }) => (value ? fromUtf8(value) : '-'))
    .join(' ');
}

function rollingOut(): State {
  const state = stateWith(first);
  run(state, setSecrets(state, { d: 'd1', ungranted: 'x' }, BOTH));
  update(state, [first], { accepted: [second] });
  return state;
}

it.for([
  ['old', 'a1 b1'],
  ['new', 'a2 c1 d1'],
  ['both', 'a1'],
  ['unlisted', 'a1 b1 c1 d1 -'],
] as const)('gives the pod %s its own values during a rollout', ([pod, values]) => {
  expect(valuesOf(rollingOut(), pod)).toBe(values);
});

it('logs the versions that the pod receives', () => {
  const state = rollingOut();
  const append = vi.spyOn(state.log as AuditLog, 'append');
  run(state, issue(state, { initdata: 'new' }));
  const secrets = [{ name: 'a', version: 2 }, { name: 'c' }, { name: 'd' }];
  expect(append.mock.lastCall?.[0]).toMatchObject({ kind: 'release', secrets });
});

it('keeps the values of retiring pods, and restores them in a rollback', () => {
  const state = rollingOut();
  update(state, [second], { accepted: [first] });
  expect([valueOf(state, 'a'), valuesOf(state, 'old')]).toEqual(['a2', 'a1 b1']);
  update(state, [first, second], { sent: [] });
  expect(state.secrets.get('a')).toMatchObject({ version: 1, given: { application: 'shop' } });
  expect(valueOf(state, 'a')).toBe('a1');
});

it('lets secret set and delete outrank the revisions', () => {
  const state = rollingOut();
  run(state, setSecrets(state, { a: 'set' }, BOTH));
  run(state, deleteSecret(state, 'b', BOTH));
  expect([valuesOf(state, 'old'), valuesOf(state, 'new')]).toEqual(['set -', 'set c1 d1']);
  update(state, []);
  expect([valueOf(state, 'a'), valueOf(state, 'b')]).toEqual(['set', undefined]);
  expect(state.secrets.get('a').leftOver).toBeUndefined();
});

it('returns to an imported value in a rollback', () => {
  const adopted = revisionOf('shop', { secrets: { a: undefined }, pods: { old: ['a'] } });
  const state = stateWith(adopted);
  run(state, setSecrets(state, { a: 'imported' }, BOTH));
  update(state, [second], { accepted: [adopted] });
  expect([valueOf(state, 'a'), valuesOf(state, 'old')]).toEqual(['a2', 'imported']);
  update(state, [adopted, second]);
  expect(valueOf(state, 'a')).toBe('imported');
});

it('leaves the values of a removed application for the others (I16)', () => {
  const blog = revisionOf('blog', { secrets: { a: undefined } });
  const state = stateWith(first, blog);
  const leftOver = () =>
    restored(state)
      .secrets.records()
      .filter((one) => one.leftOver === true)
      .map(({ name }) => name);
  update(state, [blog]);
  expect([valueOf(state, 'a'), valueOf(state, 'b'), leftOver()]).toEqual(['a1', 'b1', ['b']]);
  update(state, []);
  run(state, setSecrets(state, { b: 'set' }, BOTH));
  expect(leftOver()).toEqual(['a']);
});
