/** The line in a key file that names the key's cluster. PEM readers ignore text after the key. */
import { appendFile, realpath } from 'node:fs/promises';
import { clusterId, type ClusterId } from '@witan/core';
import { CliError } from '../errors.ts';
import { readText, writeOutput } from '../files.ts';

const LABEL = 'Witan-Cluster:';

/** The line to append to a PEM file. */
export function clusterLine(id: ClusterId): string {
  return `${LABEL} ${id}\n`;
}

/**
 * The cluster that a key file names. A damaged line is an error, because ignoring it would let the
 * key accept other clusters (I13).
 *
 * @throws CliError CLI_KEY_CLUSTER_INVALID
 */
export function clusterIn(text: string, path: string): ClusterId | undefined {
  const ids = new Set(
    text
      .split(LABEL)
      .slice(1)
      .map((rest) => rest.split('\n', 1).join().trim()),
  );
  const [id] = ids;
  if (id === undefined) return undefined;
  if (ids.size === 1 && /^[0-9a-f]{64}$/.test(id)) return clusterId(id);
  // The line is not quoted, because it may have been joined with a line of the key.
  const found = ids.size === 1 ? 'other text' : 'different lines';
  const expected = `one line "${LABEL} ID" with 64 hex digits`;
  throw new CliError('CLI_KEY_CLUSTER_INVALID', { fields: { path, expected, found } });
}

/** Adds the line to a PEM file that has none. @throws CliError CLI_FILE_NOT_WRITTEN */
export async function recordCluster(path: string, id: ClusterId): Promise<void> {
  const text = await readText(path, 'owner key');
  if (!text.includes('-----END ') || clusterIn(text, path) !== undefined) return;
  try {
    await appendFile(path, (text.endsWith('\n') ? '' : '\n') + clusterLine(id), { flush: true });
  } catch (cause) {
    throw new CliError('CLI_FILE_NOT_WRITTEN', { fields: { path }, cause });
  }
}

/** As `recordCluster`, but also for a key whose cluster has been replaced. */
export async function moveToCluster(path: string, id: ClusterId): Promise<void> {
  const text = await readText(path, 'owner key');
  const former = clusterIn(text, path);
  if (former === undefined || former === id) return await recordCluster(path, id);
  // Replacing a link would leave a copy of the private key in its place.
  const content = text.replaceAll(former, id);
  await writeOutput({ path: await realpath(path), content, mode: 0o600 });
}
