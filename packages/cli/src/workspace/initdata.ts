/**
 * Keeps the initdata of a manifest in a directory, each document under its digest. A copy from
 * Kubernetes is as good as the original, because the manifest names the digest.
 */
import { readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import type { ValidatedManifest } from '@witan/manifest';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { initdataOf, type KubeObject } from '../kubernetes/objects.ts';
import type { Steps } from '../kubernetes/steps.ts';
import { exists, writeUnsynced } from '../files.ts';
import {
  configurationOf,
  documentsOf,
  readDocuments,
  type Documents,
} from '../protections/documents.ts';
import { recordsFor } from '../protections/launches.ts';
import { LAUNCH_RECORD } from '../kata/launch-record.ts';
import { launchRecordFiles } from '../reference-values/guests.ts';
import { readReferenceValues } from '../reference-values/reference-values-file.ts';
import { selectedContext, storedDirectory } from './stored.ts';
import { warningText } from '../output/warning-text.ts';

/** Documents of earlier generations that stay, for the review of a rollback. */
const UNLISTED_MAX = 100;
const KINDS = 'pods,deployments,statefulsets,daemonsets,jobs,cronjobs';

/** Stores the initdata of these pods and pod templates. */
export async function storeInitdata(
  directory: string,
  objects: readonly KubeObject[],
  isWanted: (digest: string) => boolean = () => true,
): Promise<void> {
  const found = objects
    .flatMap((one) => initdataOf(one) ?? [])
    .filter((one) => isWanted(one.digest));
  await storeDocuments(directory, new Map(found.map((one) => [one.digest, one])));
}

/** Stores each document under its digest. */
export async function storeDocuments(directory: string, documents: Documents): Promise<void> {
  for (const [digest, { bytes }] of documents) {
    const path = join(directory, 'initdata', digest);
    if (!(await exists(path))) await writeUnsynced({ path, content: bytes });
  }
}

/** Stores a manifest's documents with the selected context. A failure is only reported. */
export async function keepDocuments(
  context: CommandContext,
  options: ClusterOptions,
  manifest: ValidatedManifest,
  documents: Documents,
): Promise<void> {
  const records = new Set(recordsFor(manifest, documents));
  const listed = digestsIn(manifest);
  for (const [digest, document] of documents) if (records.has(document)) listed.add(digest);
  try {
    const named = await selectedContext(context, options);
    if (named === undefined) return;
    const directory = join(storedDirectory(context, options, named.name), 'initdata');
    await prune(directory, listed);
    for (const [digest, { bytes: content }] of documents) {
      const path = join(directory, digest);
      if (listed.has(digest) && !(await exists(path))) await writeUnsynced({ path, content });
    }
  } catch (error) {
    context.printer.note(`Warning: the initdata was not stored: ${warningText(error)}\n`);
  }
}

/**
 * Fetches the documents that are missing, such as those of another owner's updates. One that no
 * object has stays unknown, which the list of protections reports.
 *
 * @param namespaces where to look if the user may not list all namespaces
 */
export async function syncInitdata(
  steps: Steps,
  directory: string,
  manifest: ValidatedManifest,
  namespaces: readonly string[],
): Promise<void> {
  const listed = digestsIn(manifest);
  await prune(join(directory, 'initdata'), listed);
  const known = await readDocuments({ manifest: join(directory, 'manifest.json') });
  if ([...listed].every((digest) => known.has(digest))) return;
  const inEach = async (): Promise<readonly KubeObject[]> => {
    const lists = [...new Set(namespaces)].map((one) => steps.get(one, [KINDS]).catch(() => []));
    return (await Promise.all(lists)).flat();
  };
  const objects = await steps.get(undefined, [KINDS]).catch(inEach);
  await storeInitdata(directory, objects, (digest) => listed.has(digest));
}

/** The launch records among these documents and in those files of reference values that exist. */
export async function readLaunchRecords(
  documents: Documents,
  paths: readonly string[],
): Promise<Documents> {
  const records = [...documents].filter(([, { settings }]) => settings['kind'] === LAUNCH_RECORD);
  for (const path of paths) {
    if (!(await exists(path))) continue;
    const { guests } = await readReferenceValues(path);
    records.push(...documentsOf(launchRecordFiles(guests)));
  }
  return new Map(records);
}

function digestsIn({ coordinators, workloads }: ValidatedManifest): Set<string> {
  const ofPods = [...workloads.values()].flatMap(({ referenceValues }) => referenceValues);
  return new Set([...coordinators, ...ofPods].map(configurationOf));
}

async function prune(directory: string, listed: ReadonlySet<string>): Promise<void> {
  const names = await readdir(directory).catch(() => []);
  const unlisted = names.filter((name) => /^[0-9a-f]{64}$/.test(name) && !listed.has(name));
  if (unlisted.length <= UNLISTED_MAX) return;
  const files = await Promise.all(
    unlisted.map(async (name) => {
      const path = join(directory, name);
      return { path, timeMs: (await stat(path).catch(() => undefined))?.mtimeMs ?? 0 };
    }),
  );
  const oldest = files.toSorted((left, right) => right.timeMs - left.timeMs).slice(UNLISTED_MAX);
  for (const { path } of oldest) await rm(path, { force: true });
}
