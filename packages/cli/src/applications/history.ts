/**
 * Earlier manifests. The cluster keeps only its latest ones, so the CLI also stores those that it
 * sets or replaces. A stored file counts only if the verified history names its digest.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { gunzipSync, gzipSync } from 'node:zlib';
import type { Client } from '@witan/client';
import { describeError } from '@witan/core';
import { MANIFEST_BYTES_MAX, type ValidatedManifest } from '@witan/manifest';
import { parseStored, type ClusterOptions, type CommandContext } from '../context.ts';
import { settingsDirectory } from '../contexts/find.ts';
import { CliError, wrongOption } from '../errors.ts';
import { exists, writeOutput } from '../files.ts';

/** The manifests of a verified history, each read when it is first needed. */
export interface ManifestHistory {
  /** The transition hash of each generation, from the first. */
  readonly hashes: readonly string[];
  /** @returns undefined if neither the cluster nor this machine has it */
  readonly find: (generation: number) => Promise<ValidatedManifest | undefined>;
}

/** @throws ClientError */
export async function openHistory(
  context: CommandContext,
  options: ClusterOptions,
  client: Client,
): Promise<ManifestHistory> {
  const { transitions, hashes } = (await client.getHistory()).history;
  const find = async (generation: number): Promise<ValidatedManifest | undefined> => {
    const digest = transitions[generation - 1]?.manifestDigest;
    if (digest === undefined) return undefined;
    const stored = await readStored(pathOf(context, options, digest));
    if (stored?.digest === digest) return stored;
    const [fetched] = await client.getManifests({ from: generation, to: generation });
    return fetched?.digest === digest ? fetched : undefined;
  };
  return { hashes, find };
}

/** @throws CliError CLI_MANIFEST_NOT_RETAINED; ClientError */
export async function manifestAt(
  { hashes, find }: ManifestHistory,
  generation: number,
): Promise<ValidatedManifest> {
  const manifest = await find(generation);
  if (manifest !== undefined) return manifest;
  throw new CliError('CLI_MANIFEST_NOT_RETAINED', {
    fields: { generation, latest: hashes.length },
  });
}

/** @throws CliError CLI_USAGE unless the history has this generation */
export function generationIn({ hashes }: ManifestHistory, option: string, text: string): number {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= hashes.length) return Number(text);
  const expected = `a generation from 1 to ${hashes.length}; see witan history`;
  throw wrongOption({ option, expected, found: text.slice(0, 80) });
}

/** The manifests before a generation, newest first, up to the first one that nobody has. */
export async function* manifestsBefore(
  { find }: ManifestHistory,
  end: number,
): AsyncGenerator<{ readonly generation: number; readonly manifest: ValidatedManifest }> {
  for (let generation = end - 1; generation >= 1; generation -= 1) {
    const manifest = await find(generation);
    if (manifest === undefined) return;
    yield { generation, manifest };
  }
}

/** A failure is only reported, because the change has already taken effect. */
export async function storeManifest(
  context: CommandContext,
  options: ClusterOptions,
  { digest, bytes }: ValidatedManifest,
): Promise<void> {
  const path = pathOf(context, options, digest);
  if (await exists(path)) return;
  await writeOutput({ path, content: gzipSync(bytes), mode: 0o600 }).catch((error: unknown) => {
    context.printer.note(`Warning: no copy of the manifest was stored: ${describeError(error)}\n`);
  });
}

function pathOf(context: CommandContext, options: ClusterOptions, digest: string): string {
  return join(settingsDirectory(context, options), 'manifests', `${digest}.json.gz`);
}

/** A missing or damaged file is no error, because the cluster may still have the manifest. */
async function readStored(path: string): Promise<ValidatedManifest | undefined> {
  return await readFile(path)
    .then((packed) => parseStored(gunzipSync(packed, { maxOutputLength: MANIFEST_BYTES_MAX })))
    .catch(() => undefined);
}
