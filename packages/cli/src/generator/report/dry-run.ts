/** `witan generate --dry-run`: compares the generated manifest with the existing one. */
import { diffManifests, type ValidatedManifest } from '@witan/manifest';
import { changeToJson, describeDiff } from '../../approvals/changes.ts';
import type { Result } from '../../output/printer.ts';
import { exists } from '../../files.ts';
import type { Written } from './report.ts';
import { readManifest } from '../../manifests/manifest-file.ts';

/** @throws CliError, ManifestError if the existing file is not a manifest */
export async function reportDryRun(
  { manifest, deployments }: Written,
  next: ValidatedManifest,
): Promise<Result<'Generate'>> {
  const before = (await exists(manifest)) ? await readManifest(manifest) : undefined;
  const changes = before === undefined ? [] : diffManifests(before, next);
  const diff =
    before === undefined
      ? 'There is no manifest yet.\n'
      : describeDiff(changes, Infinity, manifest);
  const files = [manifest, ...deployments].map((path) => `  ${path}\n`).join('');
  return {
    value: { ok: true, dryRun: true, manifest, deployments, changes: changes.map(changeToJson) },
    text: `${diff}Dry run: these were not written:\n${files}`,
  };
}
