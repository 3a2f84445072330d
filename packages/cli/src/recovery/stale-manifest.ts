/**
 * Keeps an outdated file from undoing changes in a recovery (I15, I16). A sealed cluster has no
 * history to tell such a file from an edited one, so only its Coordinators may differ by default.
 */
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { utf8 } from '@witan/core';
import { diffManifests, type ValidatedManifest } from '@witan/manifest';
import { refuseWiderGrants } from '../applications/grants.ts';
import { refuseDropping } from '../applications/merge.ts';
import { applicationsOf, contentsOf, documentOf, type Fields } from '../applications/parts.ts';
import { describeDiff } from '../approvals/changes.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { settingsDirectory } from '../contexts/find.ts';
import { CliError } from '../errors.ts';
import { writeOutput } from '../files.ts';
import { readBase } from '../manifests/manifest-base.ts';
import { parseStored } from '../manifests/manifest-file.ts';
import { formatManifest } from '../manifests/manifest-text.ts';
import { shellWord } from '../output/shell-word.ts';
import { isLater, type Position, type RecoveredState } from './recovered-state.ts';

/** What a manifest file is compared with. */
export interface Comparison {
  readonly file: ValidatedManifest;
  readonly state: RecoveredState;
  /** The last manifest that this machine has verified. */
  readonly verified: (Position & { readonly manifest: ValidatedManifest }) | undefined;
}

type Options = ClusterOptions & { readonly manifest: string; readonly previous?: string };

/** @throws CliError CLI_TRANSITION_STALE, CLI_APPLICATION_DROPPED, and of files */
export async function refuseStaleManifest(
  context: CommandContext,
  options: Options,
  { file, state, verified }: Comparison,
): Promise<void> {
  const { transitionHash, position, manifest: recovered } = state;
  const { previous } = options;
  if (previous !== undefined && previous !== transitionHash) {
    const message = 'the recovered state has another transition; rerun without --previous';
    const fields = { expected: previous, found: transitionHash };
    throw new CliError('CLI_TRANSITION_STALE', message, { fields });
  }
  const later = verified && position && isLater(verified, position) ? verified.manifest : undefined;
  const latest = later ?? recovered;
  const base = await readBase(options.manifest);
  const builtOn = base?.manifest === file.digest ? base.builtOn : [];
  const source = [later, recovered].find(
    (one) =>
      one !== undefined &&
      (builtOn.includes(one.digest) ||
        isDeepStrictEqual(withCoordinators(one, file), withCoordinators(file, file))),
  );
  if (source === undefined && previous === undefined) {
    if (latest === undefined) throw unknownManifest(transitionHash);
    await offerCurrent(context, options, { file, latest }, transitionHash);
    const listed = applicationsOf(file);
    const dropped = applicationsOf(latest).filter((name) => !listed.includes(name));
    const code = dropped.length > 0 ? 'CLI_APPLICATION_DROPPED' : 'CLI_TRANSITION_STALE';
    const message = 'the manifest may undo later changes, so nothing was signed; see above';
    const fields = {
      latestTransition: transitionHash,
      ...(dropped.length > 0 && { applications: dropped.join(', ') }),
    };
    throw new CliError(code, message, { fields });
  }
  // Only a machine that has seen this state or a later one knows which keys were revoked.
  const isBehind = verified && position && isLater(position, verified);
  if (verified !== undefined) refuseWiderGrants((isBehind && recovered) || verified.manifest, file);
  if (source !== undefined) refuseDropping(source, file);
}

function withCoordinators(manifest: ValidatedManifest, from: ValidatedManifest): Fields {
  const { coordinators } = contentsOf(from).settings;
  return { ...documentOf(contentsOf(manifest)), coordinators };
}

/** Writes a manifest that undoes nothing. Owners with different files get the same bytes. */
async function offerCurrent(
  context: CommandContext,
  options: Options,
  { file, latest }: Readonly<Record<'file' | 'latest', ValidatedManifest>>,
  transitionHash: string,
): Promise<void> {
  const current = parseStored(utf8(formatManifest(withCoordinators(latest, file))));
  const name = `manifest-${current.digest.slice(0, 12)}.json`;
  const path = join(settingsDirectory(context, options), 'recovery', name);
  await writeOutput({ path, content: current.bytes });
  context.printer.note(
    describeDiff(
      diffManifests(current, file),
      undefined,
      'the latest manifest, besides its Coordinators',
    ) +
      `Wrote the latest manifest with the Coordinators of ${options.manifest}.\n` +
      `Next: rerun with --manifest ${shellWord(path)}\n` +
      `To make the changes above instead, add --previous ${transitionHash}. That deletes the ` +
      'held values of removed revisions.\n',
  );
}

function unknownManifest(latestTransition: string): CliError {
  const message =
    'this machine has not seen the recovered manifest, and the replicas or the backup are too ' +
    'old to show it, so nothing was signed; omit --owner-key, use the machine that made the last ' +
    'change, or give up all changes since the file with --previous';
  return new CliError('CLI_TRANSITION_STALE', message, { fields: { latestTransition } });
}
