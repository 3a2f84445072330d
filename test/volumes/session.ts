/** Sets up and removes the directory and the cluster of a test or benchmark run. */
import { spawnSync } from 'node:child_process';
import { rmSync } from 'node:fs';
import { chmod, mkdir, mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { deploy, type Deployment } from './deployment.ts';
import { LOCAL_WRAPPER } from './machine.ts';

/** Help for the option `--wrapper`. */
export const WRAPPER_USAGE: string =
  '  --wrapper COMMAND  run the pods in a VM through this command; see CONTRIBUTING.md\n' +
  '                     (default: on this machine, which needs root and device mapper)';

/** Exits with code 2 if there is neither a wrapper nor a suitable kernel. */
export function wrapperOf(option: string | undefined): readonly string[] {
  if (option !== undefined) return option.trim().split(/\s+/);
  if (spawnSync('/sbin/dmsetup', ['target-version', 'integrity']).status === 0)
    return LOCAL_WRAPPER;
  console.error('not run: this needs root, dmsetup and a kernel with dm-integrity, or --wrapper');
  return process.exit(2);
}

/** Starts a cluster that is stopped and removed when this process exits. */
export async function startSession(isKept: boolean): Promise<Deployment> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-volumes-'));
  // PostgreSQL runs as another user.
  await chmod(directory, 0o755);
  await mkdir(join(directory, 'memory'));
  process.on('exit', () => {
    const program = join(directory, 'dist/bin/witan.js');
    spawnSync(process.execPath, [program, 'dev', 'down'], { cwd: directory });
    if (isKept) console.log(`files are in ${directory}`);
    else rmSync(directory, { recursive: true, force: true });
  });
  for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(1));
  return await deploy(directory);
}
