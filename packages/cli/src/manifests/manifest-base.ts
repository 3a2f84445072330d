/**
 * Records the manifests that `generate --keep` built a manifest on, in a file beside it. It cannot
 * be a field of the manifest, because earlier Coordinators reject fields that they do not know.
 */
import { rm } from 'node:fs/promises';
import { CodedError, JsonField, sha256Hex, type Sha256Hex } from '@witan/core';
import { CliError, wrongOption } from '../errors.ts';
import { exists, readText, writeOutput } from '../files.ts';

/** The contents of the file. */
export interface ManifestBase {
  /** Digest of the manifest that the file describes. */
  readonly manifest: Sha256Hex;
  /**
   * Digests of the kept manifest, then of those that it was built on, newest first. For an
   * application file, the application's revisions in them; empty without `--keep`.
   */
  readonly builtOn: readonly Sha256Hex[];
  /** Whether `--allow-downgrade` was given. */
  readonly allowDowngrade: boolean;
  /** Whether the reference values have the guest images of the kept manifest. */
  readonly sameGuestImages: boolean;
  /** For an application file: the measurements of all pod sizes in the reference values. */
  readonly guestImages?: readonly string[];
  /** For an application file: the options that take effect when it is merged. */
  readonly upgradeDone?: boolean;
  readonly adopt?: boolean;
  readonly shareSecret?: readonly string[];
}

/** More runs of `generate` than anybody makes between two updates. */
const BUILT_ON_MAX = 100;

/** The file that belongs to a manifest. kubectl ignores it, because of its extension. */
export function basePathOf(manifestPath: string): string {
  return `${manifestPath}.base`;
}

/** @returns undefined if the manifest has no such file @throws CliError if it is damaged */
export async function readBase(manifestPath: string): Promise<ManifestBase | undefined> {
  const path = basePathOf(manifestPath);
  if (!(await exists(path))) return undefined;
  const text = await readText(path, 'base of the manifest');
  const expected = 'the file that witan generate wrote; delete it, and generate again';
  const damaged = (): CliError => wrongOption({ option: path, expected, found: 'another content' });
  try {
    const top = new JsonField(JSON.parse(text), '', damaged).object();
    const builtOn = top.field('builtOn').list(0, BUILT_ON_MAX);
    const texts = (name: string): readonly string[] =>
      top
        .field(name, [])
        .list(0, Number.MAX_SAFE_INTEGER)
        .map((item) => item.string());
    return {
      manifest: sha256Hex(top.field('manifest').string()),
      builtOn: builtOn.map((digest) => sha256Hex(digest.string())),
      allowDowngrade: top.field('allowDowngrade').value === true,
      sameGuestImages: top.field('sameGuestImages').value === true,
      ...(top.optional('upgradeDone') && {
        guestImages: texts('guestImages'),
        upgradeDone: top.field('upgradeDone').value === true,
        adopt: top.field('adopt').value === true,
        shareSecret: texts('shareSecret'),
      }),
    };
  } catch (error) {
    throw error instanceof CodedError || error instanceof SyntaxError ? damaged() : error;
  }
}

/** @param base undefined removes the file @throws CliError CLI_FILE_NOT_WRITTEN */
export async function writeBase(
  manifestPath: string,
  base: ManifestBase | undefined,
): Promise<void> {
  const path = basePathOf(manifestPath);
  if (base === undefined) {
    await rm(path, { force: true }).catch((cause: unknown) => {
      throw new CliError('CLI_FILE_NOT_WRITTEN', { fields: { path }, cause });
    });
    return;
  }
  const builtOn = [...new Set(base.builtOn)].slice(0, BUILT_ON_MAX);
  await writeOutput({ path, content: `${JSON.stringify({ ...base, builtOn }, null, 2)}\n` });
}
