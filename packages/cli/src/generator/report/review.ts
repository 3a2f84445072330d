/** The list of protections of a generated manifest, and the initdata that its signers will need. */
import { dirname, join } from 'node:path';
import { utf8 } from '@witan/core';
import type { DeployedWorkload } from '@witan/kubernetes';
import type { ValidatedManifest } from '@witan/manifest';
import { reviewOfChanged } from '../../applications/review.ts';
import { exists, writeOutput } from '../../files.ts';
import { launchRecordFiles } from '../../reference-values/guests.ts';
import {
  configurationOf,
  documentsOf,
  readDocuments,
  writeCoordinatorInitdata,
  type Documents,
} from '../../protections/documents.ts';
import { recordsFor } from '../../protections/launches.ts';
import { reviewOf, type Review } from '../../protections/review.ts';
import type { ReferenceValuesFile } from '../../reference-values/reference-values-file.ts';
import type { FormerOptions } from '../../manifests/former-manifest.ts';
import { parseStored, readManifest } from '../../manifests/manifest-file.ts';

/** What `generate` has made, and the files that it was given. */
export interface Generated {
  readonly manifest: ValidatedManifest;
  readonly workloads: readonly DeployedWorkload[];
  /** Where the manifest goes. */
  readonly path: string;
  readonly valuesPath: string;
  readonly values: ReferenceValuesFile;
}

/** A list, and the documents that it was made from. */
export interface Reviewed {
  readonly review: Review;
  readonly documents: Documents;
}

/** Compares with the manifest of `--keep`; a dry run without it, with the one it would replace. */
export async function reviewGenerated(
  { manifest, workloads, path, valuesPath, values }: Generated,
  { keep, dryRun, application }: FormerOptions & { readonly dryRun?: boolean },
  keptText?: string,
): Promise<Reviewed> {
  const former = keep ?? (dryRun === true && (await exists(path)) ? path : undefined);
  const earlier = former === undefined ? {} : { manifest: path, initdata: [dirname(former)] };
  const documents = new Map([
    ...(await readDocuments({ manifest: valuesPath })),
    ...(await readDocuments(earlier)),
    ...documentsOf(launchRecordFiles(values.guests)),
    ...documentsOf(workloads.map(({ initdata }) => initdata)),
  ]);
  if (former === undefined) return { review: reviewOf(manifest, documents), documents };
  const before = keptText === undefined ? await readManifest(former) : parseStored(utf8(keptText));
  return { review: reviewOfChanged(before, manifest, documents, application), documents };
}

/** Copies launch records and the initdata of Coordinators and former pods beside the manifest. */
export async function writeOtherInitdata(
  { manifest, workloads, path }: Generated,
  documents: Documents,
): Promise<void> {
  for (const digest of new Set(manifest.coordinators.map(configurationOf))) {
    const document = documents.get(digest);
    if (document !== undefined) await writeCoordinatorInitdata(path, document.bytes);
  }
  for (const { bytes } of recordsFor(manifest, documents))
    await writeCoordinatorInitdata(path, bytes);
  const written = new Set<string>(workloads.map(({ hostData }) => hostData));
  for (const { name, referenceValues } of manifest.workloads.values()) {
    for (const digest of referenceValues.map(configurationOf)) {
      const content = written.has(digest) ? undefined : documents.get(digest)?.bytes;
      const file = join(dirname(path), 'initdata', `${name}.${digest.slice(0, 12)}.toml`);
      if (content !== undefined && !(await exists(file)))
        await writeOutput({ path: file, content });
    }
  }
}
