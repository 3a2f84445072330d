import { describe, expect, it } from 'vitest';
import { checkImports } from '../../scripts/gates/imports.ts';
import { rendered, tree } from './fixture.ts';

function core(source: string, place = 'src/index.ts'): string {
  return tree({
    'packages/core/package.json': '{}',
    [`packages/core/${place}`]: source,
  });
}

function replica(source: string): string {
  const manifest = JSON.stringify({ dependencies: { '@witan/core': '*' } });
  return tree({
    'packages/replica/package.json': manifest,
    'packages/replica/src/index.ts': source,
  });
}

describe('the import gate', () => {
  it.each([
    ["import { x } from '@witan/replica';", 'core may not import @witan/replica'],
    ["export * from '@witan/replica';", 'core may not import @witan/replica'],
    ["import type { X } from '@witan/keys';", 'core may not import @witan/keys'],
    ["export type X = import('@witan/keys').X;", 'core may not import @witan/keys'],
    ["export const x = await import('@witan/keys');", 'core may not import @witan/keys'],
    ["import 'node:fs';", 'a pure package may not import node:fs'],
    ["import 'fs';", 'write node:fs'],
    ["import 'pino';", 'pino is not among the outside packages that core may use'],
    ["import '@grpc/grpc-js/build';", '@grpc/grpc-js is not among the outside packages'],
    ["import '../../keys/src/index.ts';", 'leaves the package'],
    ["import '../test/support.ts';", 'leads out of src, into test code'],
    ['export const x = await import(name);', '(computed import) is not among'],
  ])('refuses %s in a pure package', (source, message) => {
    const report = checkImports(core(`// A file.\n${source}\n`));
    expect(rendered(report)).toHaveLength(1);
    expect(rendered(report)[0]).toContain('packages/core/src/index.ts:2');
    expect(rendered(report)[0]).toContain(message);
  });

  it('refuses a path inside another package', () => {
    const report = checkImports(replica("import { x } from '@witan/core/src/bytes.ts';"));
    expect(rendered(report).join()).toContain('reaches inside another package');
  });

  it('allows the parts of a package that the table names, and no others', () => {
    const found = (part: string): readonly string[] => {
      const manifest = JSON.stringify({ dependencies: { '@witan/cli': '*' } });
      const source = `import { x } from '@witan/cli/${part}';`;
      const files = { 'package.json': manifest, 'src/index.ts': source };
      const places = Object.entries(files).map(([path, text]) => [
        `packages/devcluster/${path}`,
        text,
      ]);
      return rendered(checkImports(tree(Object.fromEntries(places) as Record<string, string>)));
    };
    expect(found('define')).toEqual([]);
    expect(found('printer').join()).toContain('reaches inside another package');
  });

  it('refuses a development package in shipped code, and allows it in a test', () => {
    const source = "import { x } from '@witan/testkit';";
    expect(checkImports(core(source)).findings).toHaveLength(1);
    expect(checkImports(core(source, 'test/x.test.ts')).findings).toHaveLength(0);
  });

  it('allows what the table lists', () => {
    const report = checkImports(replica("import { x } from '@witan/core';"));
    expect(report).toMatchObject({ checkedCount: 1, findings: [] });
  });

  it('refuses an import that package.json does not declare', () => {
    const report = checkImports(replica("import { x } from '@witan/manifest';"));
    expect(rendered(report).join()).toContain('@witan/manifest is not among the dependencies in');
  });

  it('refuses a dependency that the table does not list', () => {
    const manifest = JSON.stringify({ dependencies: { pino: '1.0.0', '@witan/keys': '*' } });
    const report = checkImports(tree({ 'packages/core/package.json': manifest }));
    expect(report.findings).toHaveLength(2);
    expect(report.checkedCount).toBe(0);
  });

  it.each(['packages', 'chaos', 'test'])('refuses an unknown package in %s', (top) => {
    const report = checkImports(tree({ [`${top}/surprise/package.json`]: '{}' }));
    expect(rendered(report).join()).toContain('surprise is not in the import table');
  });

  it('judges what proves the product as it judges the product', () => {
    const report = checkImports(
      tree({
        'test/bench/package.json': '{}',
        'test/bench/src/index.ts': "import '../../../packages/keys/src/index.ts';\n",
      }),
    );
    expect(rendered(report).join()).toContain('leaves the package');
  });

  it('refuses folders that import each other in a circle, by types too', () => {
    const sources = {
      'packages/replica/package.json': '{}',
      'packages/replica/src/index.ts': "export * from './seeds/ring.ts';\n",
      'packages/replica/src/seeds/ring.ts': "import '../engine/log.ts';\n",
      'packages/replica/src/engine/log.ts': "import '../clock.ts';\n",
    };
    expect(checkImports(tree(sources)).findings).toEqual([]);
    const clock = "\nimport type { Ring } from './seeds/ring.ts';\n";
    const report = checkImports(tree({ ...sources, 'packages/replica/src/clock.ts': clock }));
    expect(rendered(report)).toEqual([
      'packages/replica/src/engine/log.ts:1 folders import each other in a circle: ' +
        'engine -> clock.ts -> seeds -> engine',
    ]);
  });

  it('lets files in a circle that lie side by side, and exempts no package', () => {
    const files = {
      'packages/core/package.json': '{}',
      'packages/core/src/a.ts': "import './b.ts';\n",
      'packages/core/src/b.ts': "import './a.ts';\n",
    };
    expect(checkImports(tree(files)).findings).toEqual([]);
    const folders = {
      'packages/attestation/package.json': '{}',
      'packages/attestation/src/run.ts': "import './commands/all.ts';\n",
      'packages/attestation/src/commands/all.ts': "import '../run.ts';\n",
    };
    expect(rendered(checkImports(tree(folders))).join()).toContain(
      'commands -> run.ts -> commands',
    );
  });

  it('finds a circle between sibling folders at any depth', () => {
    const sources = {
      'packages/core/package.json': '{}',
      'packages/core/src/a/b/all.ts': "import './one/deep/x.ts';\n",
      'packages/core/src/a/b/one/deep/x.ts': "import '../../two/x.ts';\n",
      'packages/core/src/a/b/two/x.ts': "import '../three/x.ts';\nimport '../all.ts';\n",
      'packages/core/src/c/two/x.ts': "import '../one/x.ts';\n",
    };
    expect(checkImports(tree(sources)).findings).toEqual([]);
    const back = { 'packages/core/src/a/b/three/x.ts': "await import('../one/y.ts');\n" };
    expect(rendered(checkImports(tree({ ...sources, ...back })))).toEqual([
      'packages/core/src/a/b/one/deep/x.ts:1 folders import each other in a circle: ' +
        'one -> two -> three -> one',
    ]);
  });

  it('refuses a command folder as a library', () => {
    const allowed = {
      'commands/index.ts': "import './log/command.ts';",
      'commands/log/deep/x.ts': "import '../command.ts';\nimport '../../flags.ts';",
      'program.ts': "import './commands/log/command.ts';",
    };
    const refused = {
      'commands/flags.ts': "export * from './log/command.ts';",
      'commands/logs/lazy.ts': "await import('../log/deep/x.ts');",
      'commands/logs/type.ts': "import type { X } from '../log/command.ts';",
      'files.ts': "import './commands/log/command.ts';",
      'rollout/flags.ts': "import '../commands/flags.ts';",
      'rollout/wait.ts': "import '../commands/log/command.ts';",
    };
    const sources = Object.entries({ ...allowed, ...refused }).map(
      ([file, text]) => [`packages/cli/src/${file}`, text] as const,
    );
    const root = tree({ 'packages/cli/package.json': '{}', ...Object.fromEntries(sources) });
    const found = rendered(checkImports(root)).map(
      (line) => /src\/(.*):1 .* not a library/.exec(line)?.[1] ?? line,
    );
    expect(found.toSorted()).toEqual(Object.keys(refused));
  });
});
