/** Bundled builds of Witan, which need much less CPU time than the sources. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { REPOSITORY_ROOT, type ProgramSpec } from '@witan/tee-sim';
import type * as Bundler from '../../scripts/build/bundle.ts';
import type * as Programs from '../../scripts/build/programs.ts';
import { unpackRelease } from '../support/release.ts';

/** The commit of version 0.3.0, which kept its revisions in Helm's storage. */
export const RELEASE_0_3_0 = '0da65d28';

/** The programs of one `dist` directory. */
export interface Build {
  readonly cli: string;
  readonly coordinator: ProgramSpec;
  readonly initializer: ProgramSpec & { readonly root: string };
  /** Stands for this build's initializer in a pod. No registry has it. */
  readonly initializerImage: string;
}

/** @param executable `dist/bin/witan.js` of a built checkout or an installed package */
export function buildAt(executable: string): Build {
  const cli = realpathSync(executable);
  const root = join(cli, '../..');
  const programs = JSON.parse(readFileSync(join(root, 'programs.json'), 'utf8')) as Readonly<
    Record<'simulated-coordinator' | 'simulated-initializer', Programs.BundledProgram>
  >;
  const digest = createHash('sha256').update(root).digest('hex');
  return {
    cli,
    coordinator: { name: 'coordinator', root, ...programs['simulated-coordinator'] },
    initializer: { name: 'initializer', root, ...programs['simulated-initializer'] },
    initializerImage: `registry.invalid/initializer@sha256:${digest}`,
  };
}

/** Bundles a checkout below `directory` with its own build scripts, without the SDK's types. */
export async function buildCheckout(directory: string, root = REPOSITORY_ROOT): Promise<Build> {
  const { bundleAll } = (await import(join(root, 'scripts/build/bundle.ts'))) as typeof Bundler;
  const { programsOf } = (await import(join(root, 'scripts/build/programs.ts'))) as typeof Programs;
  const out = join(directory, 'dist');
  const programs = programsOf(await bundleAll(root, out));
  writeFileSync(join(out, 'programs.json'), JSON.stringify(programs));
  writeFileSync(join(out, 'package.json'), JSON.stringify({ type: 'module' }));
  // It is among the measured files.
  writeFileSync(join(out, 'THIRD-PARTY-NOTICES.txt'), '');
  return buildAt(join(out, 'bin/witan.js'));
}

/** Builds a commit from the git history below `directory`. */
export async function buildCommit(directory: string, commit: string): Promise<Build> {
  const root = join(directory, commit);
  await unpackRelease(commit, root);
  const archive = `${root}.tar`;
  const parts = ['scripts', 'chaos'];
  execFileSync('git', ['archive', '-o', archive, commit, ...parts], { cwd: REPOSITORY_ROOT });
  execFileSync('tar', ['xf', archive, '-C', root]);
  for (const name of ['simulator', 'suite']) {
    symlinkSync(`../../chaos/${name}`, join(root, 'node_modules/@witan', name));
  }
  return await buildCheckout(root, root);
}
