/** Programs of a release, from the history of this repository. */
import { execFile } from 'node:child_process';
import { mkdir, readdir, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { REPOSITORY_ROOT, type ProgramSpec } from '@witan/tee-sim';

const run = promisify(execFile);

/** The state of a cluster when its files were recorded. */
export interface RecordedState {
  readonly epoch: number;
  /** The first 16 hex digits of each transition's hash. */
  readonly transitions: readonly string[];
  /** Rotation steps, as `witan rotate status` lists them. */
  readonly steps: readonly object[];
  /** Whether `cluster.backup` holds the same state. */
  readonly hasBackup?: boolean;
}

/** A shallow clone has no releases. */
export function hasCommit(commit: string): Promise<boolean> {
  return run('git', ['cat-file', '-e', commit], { cwd: REPOSITORY_ROOT }).then(
    () => true,
    () => false,
  );
}

/** Unpacks a release into the new directory `root`. @returns its Coordinator */
export function releasedCoordinator(commit: string, root: string): Promise<ProgramSpec> {
  return releasedProgram(commit, root, 'coordinator');
}

/** The same for any program of the simulated TEE. */
export async function releasedProgram(
  commit: string,
  root: string,
  wanted: string,
): Promise<ProgramSpec> {
  await unpackRelease(commit, root);
  const programs = (await import(join(root, 'packages/tee-sim/src/programs.ts'))) as {
    readonly PROGRAMS: readonly ProgramSpec[];
  };
  const program = programs.PROGRAMS.find(({ name }) => name === wanted);
  if (program === undefined) throw new Error(`the release has no ${wanted}`);
  return { ...program, root };
}

/** Unpacks the sources of a release into `root`, linked to this checkout's npm packages. */
export async function unpackRelease(commit: string, root: string): Promise<void> {
  const archive = `${root}.tar`;
  const parts = ['packages', 'deploy', 'package.json', 'package-lock.json', 'tsconfig.base.json'];
  await run('git', ['archive', '-o', archive, commit, ...parts], { cwd: REPOSITORY_ROOT });
  const own = join(root, 'node_modules', '@witan');
  await mkdir(own, { recursive: true });
  await run('tar', ['xf', archive, '-C', root]);
  const modules = join(REPOSITORY_ROOT, 'node_modules');
  for (const name of await readdir(modules)) {
    if (name === '@witan' || name === 'raft-ts') continue;
    await symlink(join(modules, name), join(root, 'node_modules', name));
  }
  await symlink('../packages/raft-ts', join(root, 'node_modules', 'raft-ts'));
  for (const name of await readdir(join(root, 'packages'))) {
    await symlink(`../../packages/${name}`, join(own, name));
  }
}
