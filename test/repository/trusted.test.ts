import { expect, it } from 'vitest';
import { checkTrusted } from '../../scripts/gates/trusted.ts';
import { rendered, tree } from './fixture.ts';

const SOURCES = {
  'pod/main.ts': "import { one } from '../lib/index.ts';\nimport 'small';\nconsole.log(one());\n",
  'lib/package.json': '{ "sideEffects": false }',
  'lib/index.ts': "export * from './one.ts';\nexport * from './owner/shamir.ts';\n",
  'lib/one.ts': 'export const one = () => 1;\n',
  'lib/owner/shamir.ts': 'export const split = () => 2;\n',
  'node_modules/small/index.js': "console.log('small');\n",
  'node_modules/@big/parser/index.js': "console.log('big');\n",
};

async function check(changes: Readonly<Record<string, string>>, npmMax = 100) {
  const bytesMax = { own: 100, npm: npmMax };
  const pod = { entry: 'pod/main.ts', bytesMax, own: ['pod/**'], npm: ['small'] };
  const scope = JSON.stringify({ shared: { own: ['lib/*'], npm: [] }, programs: { pod } });
  return await checkTrusted(tree({ ...SOURCES, 'scripts/trusted-scope.json': scope, ...changes }));
}

it('counts bundled bytes, without comments and unused code', async () => {
  const report = await check({}, 22);
  expect(report.figures).toEqual(['pod: 39 own bytes, budget 100', 'pod: 22 npm bytes, budget 22']);
  expect(rendered(report)).toEqual([]);
  const padded = `/** A comment. */\n${SOURCES['lib/one.ts']}export const unused = () => 3;\n`;
  expect((await check({ 'lib/one.ts': padded }, 22)).figures).toEqual(report.figures);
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
    `export const one = () => '${'x'.repeat(100)}';\n`,
    'own bytes, budget 100',
  ],
])('finds %s', async (_, one, finding) => {
  expect(rendered(await check({ 'lib/one.ts': one }))).toEqual([expect.stringContaining(finding)]);
});

it('finds an exceeded budget for npm', async () => {
  expect(rendered(await check({}, 0))).toEqual([expect.stringContaining('npm bytes, budget 0')]);
});

it('finds an entry of the scope that is no longer needed', async () => {
  const report = await check({ 'pod/main.ts': "import 'small';\nconsole.log(1);\n" });
  expect(rendered(report)).toEqual([expect.stringContaining('no code from lib/*')]);
});
