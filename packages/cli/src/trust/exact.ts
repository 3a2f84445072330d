/** Trust in a cluster for a user who accepts the versions in several files, and no others. */
import { exactDifferences, formerBuilds } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { otherSettings } from '../applications/parts.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { missingOption, wrongOption } from '../errors.ts';
import { readManifestFile, type ManifestFile } from '../manifests/manifest-file.ts';
import { trustedWith, type Trusted } from './trust.ts';

/** The options of `witan connect` and `witan verify --exact`. */
export interface ExactOptions extends ClusterOptions {
  readonly manifest?: readonly string[];
  readonly followOwners?: boolean;
  readonly allowShared?: readonly string[];
  readonly trustBuildsUntil?: string;
}

/** @throws CliError CLI_USAGE */
export function buildsTrustedUntil({ trustBuildsUntil: found = '0' }: ExactOptions): number {
  if (/^\d{1,10}$/.test(found)) return Number(found);
  throw wrongOption({ option: '--trust-builds-until', expected: 'a generation', found });
}

/** Why a file that was correct can fail. */
export const STALE_FILE: string =
  "a file must have the cluster's current Coordinators, and on first contact its owners, so it " +
  'is stale after witan upgrade, scaling or a new minimum TCB: ask the owners for a new one';

/** A client, and the files that it was made from. */
export interface TrustedFiles extends Trusted {
  readonly files: readonly ManifestFile[];
  /** On first contact, only these tell the cluster from one that the host has set up (I12). */
  readonly settingsDiffer: (active: ValidatedManifest) => readonly string[];
}

/** @throws as `trusted` */
export async function trustedFiles(
  context: CommandContext,
  { manifest: paths = [], ...options }: ExactOptions,
): Promise<TrustedFiles> {
  const files = await Promise.all(paths.map(readManifestFile));
  const manifest = paths.at(-1);
  const listed = files.slice(0, -1).flatMap((file) => file.manifest.coordinators);
  const last = { ...options, ...(manifest !== undefined && { manifest }) };
  const trust = await trustedWith(context, last, files.at(-1), {
    listed,
    onlyListed: options.followOwners !== true,
  });
  const settingsDiffer = (active: ValidatedManifest): readonly string[] => {
    if (trust.pinned !== undefined) return [];
    const each = files.map((file) => otherSettings(active, file.manifest));
    if (each.some(({ length }) => length === 0)) return [];
    return [`${each.at(-1)?.join(', ')} (${STALE_FILE})`];
  };
  return { ...trust, files, settingsDiffer };
}

/** For `witan verify --exact`. @throws CliError CLI_USAGE, and as `trusted` */
export async function trustedExactly(
  context: CommandContext,
  options: ExactOptions,
): Promise<Trusted> {
  if (options.manifest === undefined) {
    throw missingOption({ option: '--exact', expected: '--manifest FILE', found: 'nothing' });
  }
  const until = buildsTrustedUntil(options);
  const { files, settingsDiffer, ...trust } = await trustedFiles(context, options);
  const name = trust.application?.name;
  const other = files.find(({ application }) => application !== name);
  if (other !== undefined) {
    const expected = 'files of one application, or only whole manifests';
    throw wrongOption({
      option: '--manifest',
      expected,
      found: other.application ?? 'a whole one',
    });
  }
  const manifests = files.map(({ manifest }) => manifest);
  const differencesFrom = (active: ValidatedManifest): readonly string[] => {
    if (name === undefined)
      return manifests.some(({ digest }) => digest === active.digest) ? [] : ['its digest'];
    return [
      ...exactDifferences(active, manifests, name, options.allowShared),
      ...settingsDiffer(active),
    ];
  };
  const formerDifferences = () => formerBuilds(trust.client, manifests, until);
  if (name === undefined && files.length === 1) return { ...trust, formerDifferences };
  const title =
    name === undefined ? 'one of the files' : `every pod and rule of application ${name}`;
  return { ...trust, formerDifferences, exact: { name: title, differencesFrom } };
}
