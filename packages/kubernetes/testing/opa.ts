/** The Open Policy Agent's command line: `opa`, or what the variable OPA names. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';

const program = process.env['OPA'] ?? 'opa';

/** Whether it is there. */
export function hasOpa(): boolean {
  return spawnSync(program, ['version'], { stdio: 'ignore' }).status === 0;
}

/** Runs it. @throws Error with what it said */
export function opa(argv: readonly string[], cwd: string): string {
  const { status, stdout, stderr, error } = spawnSync(program, [...argv], {
    cwd,
    encoding: 'utf8',
    maxBuffer: 64 * 1024 * 1024,
  });
  if (status === 0) return stdout;
  throw new Error(`${program} ${argv[0]}: ${stderr}${stdout}`, { cause: error });
}

/**
 * WebAssembly of rules whose pod comes as data.
 *
 * @param rules text of rules.rego, or of a variant
 */
export function compileRules(rules: string): Uint8Array {
  const directory = mkdtempSync(join(tmpdir(), 'witan-rules-'));
  try {
    writeFileSync(join(directory, 'rules.rego'), `${rules}\npod := data.pod\n`);
    const entrypoints = [
      ...[...rules.matchAll(/^default (\w+) :=/gm)].map(([, name = '']) => name),
      ...[...rules.matchAll(/^(\w+_refused_by) :=/gm)].map(([, name = '']) => name),
    ].flatMap((name) => ['-e', `agent_policy/${name}`]);
    opa(['build', '-t', 'wasm', ...entrypoints, '-o', 'rules.tar.gz', 'rules.rego'], directory);
    const { status } = spawnSync('tar', ['xzf', 'rules.tar.gz', '/policy.wasm'], {
      cwd: directory,
    });
    if (status !== 0) throw new Error('tar found no policy.wasm in what opa built');
    return new Uint8Array(readFileSync(join(directory, 'policy.wasm')));
  } finally {
    rmSync(directory, { recursive: true, force: true });
  }
}

/** The text of src/policy/gen/rules.ts for these rules. */
export function rulesModule(rules: string): string {
  const compiled = Buffer.from(gzipSync(compileRules(rules), { level: 9 })).toString('base64');
  return `/** Made from rules.rego by \`npm run generate -- --policy\`. */

/** The text of rules.rego. */
export const RULES: string = ${JSON.stringify(rules)};

/** The same, compiled: WebAssembly, packed with gzip, in base64. */
export const COMPILED_RULES: string = '${compiled}';
`;
}
