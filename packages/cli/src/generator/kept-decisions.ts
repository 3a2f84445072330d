/** Keeps stale input files from undoing what owners decided in the manifest of `--keep` (I15). */
import { utf8 } from '@witan/core';
import { measurementsOf, type ValidatedManifest } from '@witan/manifest';
import { readBase, type ManifestBase } from '../manifests/manifest-base.ts';
import { configurationOf } from '../protections/documents.ts';
import { loosenedBy, refuseDowngrades } from '../protections/downgrades.ts';
import type { ReferenceValuesFile } from '../reference-values/reference-values-file.ts';
import type { FormerManifest, FormerOptions } from '../manifests/former-manifest.ts';
import { parseStored } from '../manifests/manifest-file.ts';

/**
 * @returns what `set` and `approve` need to check the rest; undefined if nothing was kept
 * @throws CliError CLI_DOWNGRADE_REFUSED
 */
export async function checkKeptDecisions(
  next: ValidatedManifest,
  former: FormerManifest | undefined,
  values: ReferenceValuesFile,
  options: FormerOptions & { readonly newCluster?: string },
): Promise<ManifestBase | undefined> {
  const { keep, newCluster, allowDowngrade = false } = options;
  // The first manifest of another cluster undoes nothing there.
  if (former === undefined || keep === undefined || newCluster !== undefined) return undefined;
  const kept = parseStored(utf8(former.text));
  if (!allowDowngrade) refuseDowngrades([...olderBuilds(kept, values), ...loosenedBy(kept, next)]);
  // The kept manifest may be the output of an earlier run that was never set.
  const earlier = await readBase(keep);
  const isUnchanged = earlier?.manifest === next.digest && kept.digest === next.digest;
  if (isUnchanged) return { ...earlier, allowDowngrade: allowDowngrade || earlier.allowDowngrade };
  const listed = JSON.stringify([values.workloads, values.guests]);
  const images = [...kept.workloads.values()].flatMap(({ referenceValues }) =>
    referenceValues.slice(0, 1).flatMap(measurementsOf),
  );
  const isContinued = earlier?.manifest === kept.digest;
  return {
    manifest: next.digest,
    builtOn: [kept.digest, ...(earlier ? [earlier.manifest, ...earlier.builtOn] : [])],
    allowDowngrade,
    sameGuestImages:
      images.every((digest) => listed.includes(digest)) &&
      (!isContinued || earlier.sameGuestImages),
  };
}

/**
 * `witan install` puts new Coordinators before those that they replace, so any other entry that the
 * manifest lacks is from before an upgrade. In other files, only the history can tell old from new.
 */
function olderBuilds(kept: ValidatedManifest, values: ReferenceValuesFile): readonly string[] {
  if (values.isInstalled !== true) return [];
  const listed = new Set(kept.coordinators.map(configurationOf));
  const digests = [...new Set(values.coordinatorValues.map(configurationOf))];
  return digests
    .slice(digests.findIndex((digest) => listed.has(digest)) + 1)
    .filter((digest) => !listed.has(digest))
    .map(
      (digest) =>
        `the reference values list the Coordinator build ${digest.slice(0, 12)}, which is ` +
        'neither in the kept manifest nor an upgrade of a build in it',
    );
}
