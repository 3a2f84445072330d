/** The comparison does not excuse faults. */
import { describe, expect, it } from 'vitest';
import { exposedBy } from '../comparison.ts';
import { GeneratedValues, isIntended, optionForIgnored, withHookPassword } from '../differences.ts';
import { seededSequence } from '../sequences.ts';

const APP = 'StatefulSet/db spec.template.spec.containers[app]';

it.each([
  ['pod StatefulSet/db', 'starts', 'the initializer failed'],
  ['pod StatefulSet/db app variable PASSWORD', 'new', 'old'],
  ['pod StatefulSet/db app file /login/password', 'new', undefined],
  ['PersistentVolumeClaim/db kind', 'PersistentVolumeClaim', undefined],
  ['Secret/held data.password', 'new', undefined],
  ['Secret/plain data.password', 'new', ''],
  [`${APP}.image`, 'store:1', 'store:10@sha256:1'],
  [`${APP}.ports[sql].containerPort`, '1', '2'],
  ['revision db 2', 'failed', undefined],
])('reports %s with %s and %s', (place, helm, witan) => {
  const snapshot = new Map([['Secret/held metadata.annotations.witan.dev/held', 'true']]);
  expect(isIntended({ place, helm, witan }, snapshot)).toBe(false);
});

describe('generated values', () => {
  it.each([
    ['kept', true, 'token', 'h1', 'w1'],
    ['kept although Helm has a new one', true, 'token', 'h2', 'w1'],
    ['lost', false, 'token', 'h1', 'w2'],
    ['different in a copy', false, 'copy', 'h1', 'w2'],
    ['empty', false, 'token', 'h2', ''],
    ['a placeholder', false, 'token', 'h2', 'held-by-witan-1'],
    ['not generated', false, 'password', 'h2', 'w2'],
  ])('%s: accepted is %s', (_, isAccepted, place, helm, witan) => {
    const values = new GeneratedValues(['token', 'copy']);
    expect(values.explains({ place: 'token', helm: 'h1', witan: 'w1' })).toBe(true);
    expect(values.explains({ place, helm, witan })).toBe(isAccepted);
  });
});

it('accepts a stop for an ignored password only if Helm has ignored it', () => {
  const error = 'secret=shop/db/password found=an upgrade of this chart ignores the value password';
  const side = (value: string) => new Map([['Secret/db data.password', value]]);
  expect(optionForIgnored(error, side('old'), side('old'))).toBe('--keep-secret=shop/db');
  expect(optionForIgnored(error, side('old'), side('new'))).toBeUndefined();
  expect(optionForIgnored('secret=shop/db/password', side('old'), side('old'))).toBeUndefined();
});

it('expects the deployed password in a pre-upgrade hook only after a warning', () => {
  const helm = new Map([['pod Job/db-hook app variable PASSWORD', 'failed']]);
  const step = { name: 'upgrade', helm: [], deployedPassword: 'deployed' };
  const warning = 'Pre-upgrade hooks get the value of the last successful revision.';
  expect([...withHookPassword(helm, step, warning).values()]).toEqual(['deployed']);
  expect(withHookPassword(helm, step, '')).toBe(helm);
  expect(withHookPassword(helm, { name: 'post-upgrade', helm: [] }, warning)).toBe(helm);
});

it('reports a release that Witan does not protect', () => {
  const step = { name: 'install', helm: [], witan: ['install'], held: ['correct-horse'] };
  const metadata = { name: 'db' };
  const objects = [
    { kind: 'Secret', metadata, data: { password: btoa('correct-horse') } },
    { kind: 'Deployment', metadata, spec: { template: { spec: { containers: [] } } } },
  ];
  expect(new Set(exposedBy(step, objects))).toEqual(
    new Set(['Secret/db has the held value correct-horse', 'Deployment/db is not confidential']),
  );
});

it('derives a sequence from its seed alone', () => {
  for (let seed = 1; seed <= 30; seed += 1) {
    expect(seededSequence('db', seed, 30)).toEqual(seededSequence('db', seed, 30));
    expect(seededSequence('db', seed, 30)).not.toEqual(seededSequence('db', seed + 1, 30));
  }
});
