/**
 * Compiles the C programs. Their executables are committed, so only a change of a source needs a
 * compiler. With Debian 12's gcc and binutils, the result is the same on every machine.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { createHash } from 'node:crypto';

/** A C program, and the module that exports its executable under `name`. */
export interface NativeProgram {
  readonly name: string;
  readonly source: string;
  readonly module: string;
}

const PACKAGES = join(import.meta.dirname, '../../packages');

export const NATIVE_PROGRAMS: readonly NativeProgram[] = [
  {
    name: 'LAUNCHER',
    source: join(PACKAGES, 'initializer/launcher/launcher.c'),
    module: join(PACKAGES, 'initializer/src/gen/launcher.ts'),
  },
  {
    name: 'DERIVE_KEY',
    source: join(PACKAGES, 'coordinator/derive-key/derive-key.c'),
    module: join(PACKAGES, 'coordinator/src/gen/derive-key.ts'),
  },
];

const FLAGS: readonly string[] = [
  ['-std=c11', '-O1', '-Wall', '-Wextra', '-Werror'],
  ['-ffreestanding', '-nostdlib', '-static', '-no-pie', '-fno-pie', '-fno-stack-protector'],
  // Leaves out everything that names the machine or the compiler's patch level.
  ['-s', '-fno-ident', '-fno-asynchronous-unwind-tables', '-Wl,--build-id=none'],
  ['-Wl,-z,noexecstack', '-Wl,-z,noseparate-code'],
].flat();

/** Whether this machine has the compiler that gives the committed bytes. */
export function hasLauncherCompiler(): boolean {
  const { stderr } = spawnSync('gcc', ['-v'], { encoding: 'utf8' });
  return /Target: x86_64-linux-gnu.*\(Debian 12\.2\.0-/s.test(stderr ?? '');
}

/** The SHA-256 of the source, which the module records. */
export function sourceDigest(source: string): string {
  return createHash('sha256').update(readFileSync(source)).digest('hex');
}

/** The text of a program's module. */
export function compiledModule({ name, source }: NativeProgram): string {
  if (!hasLauncherCompiler()) throw new Error('the launcher needs gcc of Debian 12 for x86-64');
  const directory = mkdtempSync(join(tmpdir(), 'witan-launcher-'));
  try {
    const output = join(directory, 'launcher');
    execFileSync('gcc', [...FLAGS, '-o', output, source], { stdio: 'inherit' });
    return `/** Made from ${basename(source)} by \`npm run generate -- --launcher\`. */

// SHA-256 of the source: ${sourceDigest(source)}

/** The executable, in base64. */
export const ${name}: string = '${readFileSync(output).toString('base64')}';
`;
  } finally {
    rmSync(directory, { recursive: true });
  }
}
