/** A human-readable diff of two manifests, for the owners who approve the change. */
import type { ManifestChange, ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import type { Output } from '../output/printer.ts';

const CHANGES_SHOWN = 40;
/** Characters shown at each end of a long value; enough to tell digests and keys apart. */
const END_CHARS = 12;
/** Matches a digest or PEM. Secret names and DNS labels are shorter than 64 characters. */
const OPAQUE = /^[0-9a-f]{64,}$|^\s*-----BEGIN /;

/**
 * @param shownMax maximum number of lines about workload reference values
 * @param from the baseline of the diff
 */
export function describeDiff(
  changes: readonly ManifestChange[],
  shownMax: number = CHANGES_SHOWN,
  from: string = 'the active manifest',
): string {
  if (changes.length === 0) return 'Only whitespace or order changed.\n';
  // Many new digests must not hide another change; the list of protections shows what is in them.
  const routine = changes.filter(({ path }) => /^workloads\.[^.]+\.referenceValues/.test(path));
  const hidden = new Set(routine.slice(shownMax));
  const lines = changes
    .filter((change) => !hidden.has(change))
    .map((change) => {
      const before = change.kind === 'added' ? '' : ` - ${short(change.before)}`;
      const after = change.kind === 'removed' ? '' : ` + ${short(change.after)}`;
      return `  ${change.kind} ${change.path}${before}${after}`;
    });
  const rest = changes.length - lines.length;
  const more = rest > 0 ? `  and ${rest} more\n` : '';
  return `Changes to ${from}:\n${lines.join('\n')}\n${more}`;
}

/** Shortens digests and keys alone: the names and secrets of a workload are shown in full. */
function short(value: unknown): string {
  return JSON.stringify(value, (_key, inner: unknown) =>
    typeof inner === 'string' && OPAQUE.test(inner) ? endsOf(inner) : inner,
  );
}

/** Shows both ends: keys start with their type, TDX digests end in zeros, PEM has armor lines. */
function endsOf(text: string): string {
  const body = text.replaceAll(/-----[^-]+-----/g, '').trim();
  return body.length > 2 * END_CHARS
    ? `${body.slice(0, END_CHARS)}…${body.slice(-END_CHARS)}`
    : text;
}

/**
 * Refuses a manifest that could never be updated, unless the user explicitly allows it.
 * @throws CliError CLI_LOCKS_OWNERS_OUT
 */
export function refuseLockout(
  manifest: Pick<ValidatedManifest, 'allowNoUpdates'>,
  allowed: boolean | undefined,
): void {
  if (!manifest.allowNoUpdates || allowed === true) return;
  const expected = 'an owner with the update role, or --allow-no-updates';
  const fields = { path: 'allowNoUpdates', expected, found: true };
  throw new CliError('CLI_LOCKS_OWNERS_OUT', { fields });
}

/** A change as JSON. Values are omitted: they may be long and are in the manifests. */
export function changeToJson({ kind, path }: ManifestChange): Output['Change'] {
  return { kind, path };
}
