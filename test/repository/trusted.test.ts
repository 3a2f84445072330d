import { expect, it } from 'vitest';
import { checkTrusted } from '../../scripts/gates/trusted.ts';
import { rendered, tree } from './fixture.ts';

const SOURCES = {
  'pod/main.ts': "import { one } from '../lib/index.ts';\nimport 'small';\nconsole.log(one());\n",
  'lib/package.json': '{ "sideEffects": false }',
  'lib/index.ts': "export * from './one.ts';\nexport * from './owner/shamir.ts';\n",
  'lib/one.ts': '/** Comments count. */\nexport const one = () => 1;\n',
  'lib/owner/shamir.ts': 'export const split = () => 2;\n',
  'node_modules/small/index.js': "console.log('small');\n",
  'node_modules/@big/parser/index.js': "console.log('big');\n",
};

async function check(changes: Readonly<Record<string, string>>, npmMax = 9) {
  const linesMax = { own: 9, npm: npmMax };
  const pod = { entry: 'pod/main.ts', linesMax, own: ['pod/**'], npm: ['small'] };
  const scope = JSON.stringify({ shared: { own: ['lib/*'], npm: [] }, programs: { pod } });
  return await checkTrusted(tree({ ...SOURCES, 'scripts/trusted-scope.json': scope, ...changes }));
}

it('counts whole files, but only those that contribute code', async () => {
  const report = await check({}, 1);
  expect(report.figures).toEqual(['pod: 5 own lines, budget 9', 'pod: 1 npm lines, budget 1']);
  expect(rendered(report)).toEqual([]);
});

it.each([
  [
    'a folder outside the scope',
    "import { split } from './owner/shamir.ts';\nexport const one = () => split();\n",
    'lib/owner shamir.ts: outside the scope of the pod',
  ],
  [
    'a package that is loaded later',
    "export const one = () => import('@big/parser');\n",
    '@big/parser index.js: outside the scope of the pod',
  ],
  [
    'an exceeded budget',
    `${'\n'.repeat(6)}export const one = () => 1;\n`,
    '10 own lines, budget 9',
  ],
])('finds %s', async (_, one, finding) => {
  expect(rendered(await check({ 'lib/one.ts': one }))).toEqual([expect.stringContaining(finding)]);
});

it('finds an exceeded budget for npm', async () => {
  expect(rendered(await check({}, 0))).toEqual([expect.stringContaining('1 npm lines, budget 0')]);
});

it('finds an entry of the scope that is no longer needed', async () => {
  const report = await check({ 'pod/main.ts': "import 'small';\nconsole.log(1);\n" });
  expect(rendered(report)).toEqual([expect.stringContaining('no code from lib/*')]);
});
