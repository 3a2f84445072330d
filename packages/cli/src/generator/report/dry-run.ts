/** `witan generate --dry-run`: compares the generated manifest with the existing one. */
import { diffManifests, type ValidatedManifest } from '@witan/manifest';
import { changeToJson, describeDiff } from '../../approvals/changes.ts';
import type { CommandContext } from '../../context.ts';
import { exists } from '../../files.ts';
import type { Written } from './report.ts';
import { readManifest } from '../../manifests/manifest-file.ts';

/** @throws CliError, ManifestError if the existing file is not a manifest */
export async function reportDryRun(
  { printer }: CommandContext,
  { manifest, deployments }: Written,
  next: ValidatedManifest,
): Promise<void> {
  const before = (await exists(manifest)) ? await readManifest(manifest) : undefined;
  const changes = before === undefined ? [] : diffManifests(before, next);
  const diff =
    before === undefined
      ? 'There is no manifest yet.\n'
      : describeDiff(changes, Infinity, manifest);
  const files = [manifest, ...deployments].map((path) => `  ${path}\n`).join('');
  printer.result<'Generate'>(
    {
      ok: true,
      dryRun: true,
      manifest,
      deployments,
      changes: changes.map(changeToJson),
    },
    `${diff}Dry run: these were not written:\n${files}`,
  );
}
