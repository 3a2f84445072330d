import { describe, expect, it } from 'vitest';
import { checkTidy } from '../../scripts/gates/tidy.ts';
import { rendered, tree } from './fixture.ts';

const header = '/** A module. */\n';
const body = (lineCount: number): string => '  f();\n'.repeat(lineCount);

function findings(files: Readonly<Record<string, string>>): string {
  return rendered(checkTidy(tree(files))).join('\n');
}

describe('the tidy gate', () => {
  it.each([
    ['a function', `function f(): void {\n${body(69)}}\n`],
    ['an arrow function', `const f = (): void => {\n${body(69)}};\n`],
    ['a method', `class C {\n  m(): void {\n${body(69)}  }\n}\n`],
    ['a constructor', `class C {\n  constructor() {\n${body(69)}  }\n}\n`],
  ])('refuses %s of 71 lines', (_, source) => {
    expect(findings({ 'packages/a/src/a.ts': header + source })).toContain('function of 71 lines');
  });

  it('allows a function of 70 lines, and any length for a suite of tests', () => {
    const ok = `${header}function f(): void {\n${body(68)}}\n`;
    const suite = `describe.each([1])('x', () => {\n${body(200)}});\n`;
    expect(findings({ 'packages/a/src/a.ts': ok, 'packages/a/test/a.test.ts': suite })).toBe('');
  });

  it('allows a longer function where its comment says why, and only there', () => {
    const long = `function f(): void {\n${body(100)}}\n`;
    const found = (comment: string): string =>
      findings({ 'packages/a/src/a.ts': `${header}\n${comment}\n${long}` });
    expect(found('/** In one piece: a table of cases. */')).toBe('');
    expect(found('// Does much.\n// In one piece: a table of cases.')).toBe('');
    expect(found('/** Does much. */')).toContain('function of 102 lines');
    expect(found('/** In one piece: g. */\nfunction g(): void {}\n')).toContain('102 lines');
  });

  it('refuses a line of 101 columns', () => {
    const long = `${header}// ${'x'.repeat(98)}\n`;
    expect(findings({ 'packages/a/src/a.ts': long })).toContain(
      ':2 line has more than 100 columns',
    );
  });

  it('allows a longer line only for the text of an error', () => {
    const text = `${header}const ERRORS = {\n  A:\n    '${'x'.repeat(120)}',\n};\n`;
    expect(findings({ 'packages/a/src/errors.ts': text })).toBe('');
    expect(findings({ 'packages/a/src/a.ts': text })).toContain('more than 100 columns');
  });

  it.each([
    ['a path of one machine', ['', 'home', 'ada', 'x'].join('/')],
    ['a package registry', ['https://registry', 'npmjs', 'org'].join('.')],
    ['a trailer of a co-author', ['Co', 'Authored', 'By: Ada'].join('-')],
  ])('refuses %s in any text file', (_, text) => {
    expect(checkTidy(tree({ 'docs/a.md': `Hello\n${text}\n` })).findings).toHaveLength(1);
    expect(checkTidy(tree({ 'packages/a/src/a.ts': `// ${text}\n` })).findings).toHaveLength(1);
  });

  it('refuses a lock file that lacks a package for another platform', () => {
    const packages = { 'node_modules/a': { optionalDependencies: { 'a-win32-x64': '1.0.0' } } };
    const files = { 'package-lock.json': JSON.stringify({ packages }) };
    expect(findings(files)).toContain('lacks a-win32-x64');
  });

  it('refuses a lock file that does not know a package of the repository', () => {
    const packages = { 'packages/a': {} };
    const files = {
      'package-lock.json': JSON.stringify({ packages }),
      'packages/a/package.json': '{}',
      'packages/b/package.json': '{}',
    };
    expect(findings(files)).toContain('lacks packages/b');
    expect(findings(files)).not.toContain('packages/a');
  });

  it('refuses a lock file that differs from a package.json in a dependency', () => {
    const packages = {
      '': { devDependencies: { tool: '1.0.0' } },
      'packages/a': { dependencies: { '@witan/b': '*', gone: '1' } },
    };
    const files = {
      'package-lock.json': JSON.stringify({ packages }),
      'package.json': '{ "devDependencies": { "tool": "2.0.0" } }',
      'packages/a/package.json': '{ "dependencies": { "@witan/b": "*", "@witan/c": "*" } }',
    };
    expect(findings(files)).toContain('differs from package.json in tool');
    expect(findings(files)).toContain('differs from packages/a/package.json in @witan/c');
    expect(findings(files)).toContain('differs from packages/a/package.json in gone');
    expect(findings(files)).not.toContain('@witan/b');
  });

  it('refuses a lock file that says where packages came from', () => {
    const text = '{ "packages": {}, "x": {\n"resolved": "https://host.example/a.tgz" } }';
    expect(findings({ 'package-lock.json': text })).toContain('names a package registry');
  });
});

describe('the rule of explained exports', () => {
  const index = 'packages/a/src/index.ts';
  const manifest = { 'packages/a/package.json': '{}' };

  it.each([
    ['function', 'export function bare(): void {}'],
    ['class', 'export class bare {}'],
    ['constant', 'export const bare = 1;'],
    ['type', 'export type bare = 1;'],
    ['interface', 'export interface bare {}'],
    ['plain comment', '// not for readers of the API\nexport type bare = 1;'],
  ])('refuses an exported %s that nothing explains, through two re-exports', (_, source) => {
    const text = findings({
      ...manifest,
      [index]: "/** Index. */\nexport * from './a.ts';\n",
      'packages/a/src/a.ts': "/** A. */\nexport { bare as renamed } from './b.ts';\n",
      'packages/a/src/b.ts': `import './c.ts';\n${source}\nexport const inner = 1;\n`,
    });
    expect(text).toContain('nothing explains exported bare');
    expect(text).not.toContain('inner');
  });

  it.each([
    ['the header of its file', `${header}export type Fine = 1;\n`],
    ['a comment of its own', `import './b.ts';\n/** Fine. */\nexport type Fine = 1;\n`],
  ])('accepts %s', (_, source) => {
    expect(findings({ ...manifest, [index]: source })).toBe('');
  });
});
