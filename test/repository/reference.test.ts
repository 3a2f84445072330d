import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { referenceFindings, referencePages } from '../../scripts/reference/pages.ts';
import { coverageFindings, SETTING_KINDS } from '../../scripts/reference/settings.ts';
import { tree } from './fixture.ts';

const SOURCE = 'packages/a/src/a.ts';
const USES = "env['WITAN_A']; 'witan.dev/a'; 'witan.dev/v1'; /WITAN_SIM_.*/;\n";

function descriptions(name: string): string {
  const entries = [{ name, default: 'none', description: 'An example.' }];
  return JSON.stringify([{ title: 'Examples', introduction: 'Some examples.', entries }]);
}

function project(source: string): string {
  return tree({
    [SOURCE]: source,
    'docs/reference/README.md': '# Manual\n',
    'scripts/reference/environment.json': descriptions('WITAN_A'),
    'scripts/reference/annotations.json': descriptions('witan.dev/a'),
  });
}

function coverage(source: string): readonly string[] {
  const root = project(source);
  return SETTING_KINDS.flatMap((kind) => coverageFindings(root, kind)).map((one) => one.message);
}

describe('the generated reference pages', () => {
  it('reports the pages that were edited, and only those', () => {
    const root = project(USES);
    for (const [path, text] of referencePages(root)) writeFileSync(join(root, path), text);
    const cli = readFileSync(join(root, 'docs/reference/cli.md'), 'utf8');
    for (const heading of ['### witan cluster can-stop', '## witan quickstart']) {
      expect(cli).toContain(`\n${heading}\n`);
    }
    const sdk = readFileSync(join(root, 'docs/reference/sdk.md'), 'utf8');
    expect(sdk).toMatch(/### createClient\n\n\w[^#]+function createClient\(/);
    expect(sdk).toMatch(/### Client\n[^#]+ getDeployment\(\)[^#]+\n\}\n```/);
    writeFileSync(join(root, 'docs/reference/cli.md'), cli.replace('--strict', '--lenient'));
    writeFileSync(join(root, 'docs/reference/annotations.md'), '# Annotations\n');
    const files = referenceFindings(root).map((finding) => finding.file);
    expect(files).toEqual(['docs/reference/cli.md', 'docs/reference/annotations.md']);
  }, 120_000);

  it('reports variables and annotations without a description', () => {
    expect(coverage(`${USES} const b = 'WITAN_B'; env['EDITOR']; 'witan.dev/b-c';`)).toEqual([
      'describe WITAN_B in scripts/reference/environment.json',
      'describe EDITOR in scripts/reference/environment.json',
      'describe witan.dev/b-c in scripts/reference/annotations.json',
    ]);
  });

  it('reports descriptions of settings that no longer exist', () => {
    expect(coverage('')).toEqual([
      'no shipped source uses WITAN_A',
      'no shipped source uses witan.dev/a',
    ]);
  });
});
