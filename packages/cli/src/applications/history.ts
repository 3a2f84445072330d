/**
 * Earlier manifests. The cluster keeps only its latest ones, so the CLI also stores those that it
 * sets or replaces. A stored file counts only if the verified history names its digest.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { Client, Deployment } from '@witan/client';
import { nodeCrypto } from '@witan/keys';
import {
  MANIFEST_BYTES_MAX,
  manifestDigest,
  scopeOf,
  TRANSITIONS_KEPT,
  type ValidatedManifest,
  type Transition,
} from '@witan/manifest';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { settingsDirectory } from '../contexts/find.ts';
import { CliError, wrongOption } from '../errors.ts';
import { exists, writeOutput } from '../files.ts';
import { NO_PART, partOf, type ManifestBytes, type Part } from './parts.ts';
import { parseStored } from '../manifests/manifest-file.ts';
import { SEARCHED_MAX } from '../checks/removals.ts';
import { warningText } from '../output/warning-text.ts';

/** The manifests of a verified history, each read when it is needed. */
export interface ManifestHistory {
  /** The hash of generation n is at index n-1, at the latest once its manifest was read. */
  readonly hashes: readonly string[];
  /**
   * Does not parse a stored copy, which takes far longer than reading it.
   * @returns undefined if neither the cluster nor this machine has it
   */
  readonly read: (generation: number) => Promise<ManifestBytes | undefined>;
  /** False if the generation is known to be signed for another scope. */
  readonly mayChange: (generation: number, application: string) => Promise<boolean>;
}

/** A manifest and its place in the history. */
export interface EarlierManifest<Manifest> {
  readonly generation: number;
  readonly manifest: Manifest;
}

/** @throws ClientError */
export async function openHistory(
  context: CommandContext,
  options: ClusterOptions,
  client: Client,
): Promise<ManifestHistory> {
  let { history } = await client.getHistory({ recent: true });
  let isWhole = false;
  const index = (): ReadonlyMap<number, Transition> =>
    new Map(history.transitions.map((one) => [one.generation, one]));
  let transitions = index();
  const find = async (generation: number): Promise<Transition | undefined> => {
    if (!isWhole && generation > 0 && generation <= (history.omittedUpTo ?? 0)) {
      ({ history } = await client.getHistory());
      [transitions, isWhole] = [index(), true];
    }
    return transitions.get(generation);
  };
  const read = async (generation: number): Promise<ManifestBytes | undefined> => {
    const transition = await find(generation);
    if (transition === undefined) return undefined;
    const { manifestDigest: digest } = transition;
    // Version 0.3.0 named every copy by its digest.
    for (const name of new Set([nameOf(transition), digest])) {
      const bytes = await readStored(pathOf(context, options, name));
      if (bytes !== undefined && manifestDigest(bytes, nodeCrypto) === digest) return { bytes };
    }
    const [fetched] = await client.getManifests({ from: generation, to: generation });
    return fetched?.digest === digest ? fetched : undefined;
  };
  return {
    get hashes() {
      return history.hashes;
    },
    read,
    async mayChange(generation, application) {
      const transition = await find(generation);
      return ((transition && scopeOf(transition)) ?? application) === application;
    },
  };
}

/** @throws CliError CLI_MANIFEST_NOT_RETAINED; ClientError */
export async function bytesAt(
  { hashes, read }: ManifestHistory,
  generation: number,
): Promise<ManifestBytes> {
  const manifest = await read(generation);
  if (manifest !== undefined) return manifest;
  const fields = { generation, latest: hashes.length };
  throw new CliError('CLI_MANIFEST_NOT_RETAINED', { fields });
}

/** As `bytesAt`, parsed. */
export async function manifestAt(
  history: ManifestHistory,
  generation: number,
): Promise<ValidatedManifest> {
  return parseStored((await bytesAt(history, generation)).bytes);
}

/** @throws CliError CLI_USAGE unless the history has this generation */
export function generationIn({ hashes }: ManifestHistory, option: string, text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= hashes.length) return Number(text);
  const expected = `a generation from 1 to ${hashes.length}; see witan history`;
  throw wrongOption({ option, expected, found: text.slice(0, 80) });
}

/** The latest manifests before a generation, newest first, until one is not available. */
export async function* bytesBefore(
  { read }: ManifestHistory,
  end: number,
): AsyncGenerator<EarlierManifest<ManifestBytes>> {
  for (let generation = end - 1; generation >= Math.max(1, end - SEARCHED_MAX); generation -= 1) {
    const manifest = await read(generation);
    if (manifest === undefined) return;
    yield { generation, manifest };
  }
}

/** As `bytesBefore`, parsed. */
export async function* manifestsBefore(
  history: ManifestHistory,
  end: number,
): AsyncGenerator<EarlierManifest<ValidatedManifest>> {
  for await (const { generation, manifest } of bytesBefore(history, end))
    yield { generation, manifest: parseStored(manifest.bytes) };
}

/**
 * The generations that changed an application.
 * @returns also the oldest generation whose manifest is available; earlier ones are unknown
 */
export async function generationsOf(
  { hashes, read, mayChange }: ManifestHistory,
  application: string,
): Promise<{ readonly changed: ReadonlySet<number>; readonly oldest: number }> {
  const changed = new Set<number>();
  let later: Part | undefined;
  for (let generation = hashes.length; generation >= 0; generation -= 1) {
    if (!(await mayChange(generation + 1, application))) continue;
    const manifest = await read(generation);
    if (manifest === undefined && generation > 0) return { changed, oldest: generation + 1 };
    const part = manifest === undefined ? NO_PART : partOf(manifest, application);
    if (later !== undefined && !isDeepStrictEqual(part, later)) changed.add(generation + 1);
    later = part;
  }
  return { changed, oldest: 1 };
}

/**
 * Stores a deployment's active manifest, or its successor. A failure is only reported, because the
 * cluster has the manifest too.
 */
export async function storeManifest(
  context: CommandContext,
  options: ClusterOptions,
  deployment: Deployment,
  { digest, bytes }: ValidatedManifest,
): Promise<void> {
  const active = deployment.kind === 'settled' ? deployment : undefined;
  const generation = (active?.mark.generation ?? 0) + (active?.manifest.digest === digest ? 0 : 1);
  const name = nameOf({ clusterId: deployment.clusterId, generation, manifestDigest: digest });
  const path = pathOf(context, options, name);
  if (name === digest && (await exists(path))) return;
  await writeOutput({ path, content: gzipSync(bytes), mode: 0o600 }).catch((error: unknown) => {
    context.printer.note(`Warning: no copy of the manifest was stored: ${warningText(error)}\n`);
  });
}

/** Later generations share a ring of files, so a cluster's copies stop growing (I17). */
function nameOf(
  of: Pick<Transition, 'clusterId' | 'manifestDigest'> & { readonly generation: number },
): string {
  if (of.generation <= TRANSITIONS_KEPT) return of.manifestDigest;
  return `${of.clusterId}-${of.generation % TRANSITIONS_KEPT}`;
}

function pathOf(context: CommandContext, options: ClusterOptions, name: string): string {
  return join(settingsDirectory(context, options), 'manifests', `${name}.json.gz`);
}

/** A missing or damaged file is no error, because the cluster may still have the manifest. */
async function readStored(path: string): Promise<Uint8Array | undefined> {
  return await readFile(path)
    .then((packed) => gunzipSync(packed, { maxOutputLength: MANIFEST_BYTES_MAX }))
    .catch(() => undefined);
}
