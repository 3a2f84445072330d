/**
 * Compiles the launcher. The executable is committed, so only a change of its source needs a
 * compiler. With Debian 12's gcc and binutils, the result is the same on every machine.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createHash } from 'node:crypto';

const PACKAGE = join(import.meta.dirname, '../../packages/initializer');
const SOURCE = join(PACKAGE, 'launcher/launcher.c');
/** The module that holds the executable. */
export const LAUNCHER_MODULE: string = join(PACKAGE, 'src/gen/launcher.ts');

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
export function launcherSourceDigest(): string {
  return createHash('sha256').update(readFileSync(SOURCE)).digest('hex');
}

/** The text of `LAUNCHER_MODULE`. */
export function launcherModule(): string {
  if (!hasLauncherCompiler()) throw new Error('the launcher needs gcc of Debian 12 for x86-64');
  const directory = mkdtempSync(join(tmpdir(), 'witan-launcher-'));
  try {
    const output = join(directory, 'launcher');
    execFileSync('gcc', [...FLAGS, '-o', output, SOURCE], { stdio: 'inherit' });
    return `/** Made from launcher.c by \`npm run generate -- --launcher\`. */

// SHA-256 of the source: ${launcherSourceDigest()}

/** The executable, in base64. */
export const LAUNCHER: string = '${readFileSync(output).toString('base64')}';
`;
  } finally {
    rmSync(directory, { recursive: true });
  }
}
