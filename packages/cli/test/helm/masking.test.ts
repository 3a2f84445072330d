/** Held values in a chart's notes and errors. */
import { expect, it } from 'vitest';
import { masked } from '../../src/commands/helm/render/masking.ts';

it.each([
  ['password', 'pw1', 'Use pw1, -ppw1, cHcx or db://app:pw1@db', 'Use #, -p#, # or db://app:#@db'],
  ['password', 'a.(', 'a.( and ab(', '# and ab('],
  [
    'password',
    'postgres',
    'postgresql at shop-postgres: postgres',
    'postgresql at shop-postgres: #',
  ],
  ['password', 'postgres', 'postgres/templates/a.yaml', 'postgres/templates/a.yaml'],
  ['password', 'swordfish', 'a%3Aswordfish%40db "a\\nswordfish"', 'a%3A#%40db "a\\n#"'],
  ['username', 'postgres', 'psql -U postgres', 'psql -U postgres'],
  ['url', 'https://hooks/T0k3n', 'xhttps://hooks/T0k3nx', 'x#x'],
  ['password', '', 'nothing', 'nothing'],
])('masks the %s %j in %j', (key, value, text, expected) => {
  expect(masked(text, [[`shop/db/${key}`, value]])).toBe(
    expected.replaceAll('#', '<held-by-witan>'),
  );
});

it('leaves no part of a value that contains another', () => {
  const values = new Map([
    ['a/b/pin', 'held'],
    ['a/b/token', 'held:S3cret'],
  ]);
  expect(masked('held:S3cret', values)).toBe('<held-by-witan>');
});
