/**
 * `npm run generate` writes all generated files: the protocol's types from proto/,
 * docs/reference/errors.md from each package's error table, the other reference pages
 * (scripts/reference), and the output of `witan install` in deploy/. `--baseline` also records
 * proto/ as the version that later changes must not break; use it at a release, or state a reason.
 * `--policy` also compiles rules.rego, which needs `opa`, and `--launcher` the C programs, which
 * need gcc.
 */
import { mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { deployFiles } from '@witan/kubernetes';
import { compiledModule, NATIVE_PROGRAMS } from './build/launcher.ts';
import { errorsPage } from './gates/error-codes.ts';
import { runTool } from './gates/gate.ts';
import { referencePages } from './reference/pages.ts';

const root = join(import.meta.dirname, '..');
const proto = join(root, 'proto');

function buf(...argv: readonly string[]): void {
  const result = runTool('buf', argv, proto);
  process.stderr.write(result.stdout + result.stderr);
  if (result.status !== 0) throw new Error(`buf ${argv.join(' ')} failed`);
}

buf('format', '--write');
rmSync(join(root, 'packages/protocol/src/gen'), { recursive: true, force: true });
buf('generate');
if (process.argv.includes('--baseline')) buf('build', '-o', 'baseline.binpb');
if (process.argv.includes('--policy')) {
  await import('../packages/kubernetes/testing/compile-rules-main.ts');
}
if (process.argv.includes('--launcher')) {
  for (const program of NATIVE_PROGRAMS) writeFileSync(program.module, compiledModule(program));
}
writeFileSync(join(root, 'docs/reference/errors.md'), errorsPage(root));
for (const [path, text] of referencePages(root)) writeFileSync(join(root, path), text);
for (const [path, text] of Object.entries(deployFiles())) {
  const file = join(root, 'deploy', path);
  mkdirSync(dirname(file), { recursive: true });
  writeFileSync(file, text);
}
