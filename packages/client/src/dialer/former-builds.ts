/** Finds Coordinator builds that owners have added after those of a user's files. */
import { nodeCrypto } from '@witan/keys';
import { BUILDS_LISTED_MAX, buildKey, buildsOf, type ValidatedManifest } from '@witan/manifest';
import type { Client } from '../client.ts';

/**
 * Such a build could obtain the seed, so removing it again does not help. Call this after reading
 * the active manifest.
 *
 * @param trustedUntil the generation up to which the user accepts every build
 * @returns the difference in words, if there is one
 * @throws ClientError
 */
export async function formerBuilds(
  client: Pick<Client, 'getAddedBuilds'>,
  files: readonly ValidatedManifest[],
  trustedUntil: number = 0,
): Promise<readonly string[]> {
  const accepted = files.flatMap(buildsOf);
  const added = await client.getAddedBuilds();
  const own = added.filter(({ key, generation }) =>
    accepted.some((id) => buildKey(id, generation, nodeCrypto) === key),
  );
  // A full list may have lost its start, so its first generation stands for unknown builds.
  const isFull = added.length >= BUILDS_LISTED_MAX;
  const since = isFull ? 0 : (own[0]?.generation ?? 0);
  const last = added.findLast((one, at) => !own.includes(one) || (isFull && at === 0))?.generation;
  if (last === undefined || last < since || last <= trustedUntil) return [];
  return [
    `generation ${last} added a Coordinator build that no file has ` +
      `(--trust-builds-until ${last} accepts it and all earlier ones)`,
  ];
}
