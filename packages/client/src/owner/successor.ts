/** Follows the owners' signatures from a trusted manifest to the active one, as pods do (I12). */
import type { Crypto } from '@witan/core';
import { transitionHash, type Transition, type ValidatedManifest } from '@witan/manifest';
import { unpackManifest } from '@witan/transport';
import type { Attempt } from '../connection/connector.ts';
import { askAsOwner, pagesOf } from '../connection/history.ts';
import { readManifest } from '../responses/deployment.ts';
import { readApproved } from '../trust/approved-builds.ts';
import { followOwners, newestRecord } from '../trust/owner-history.ts';

/** @throws as `followOwners` */
export async function fetchApprovedSuccessor(
  { connection, timeoutMs }: Attempt,
  transition: Transition,
  manifest: ValidatedManifest,
  crypto: Crypto,
): Promise<ValidatedManifest> {
  const ask = pagesOf(askAsOwner, connection, performance.now() + timeoutMs);
  const { clusterId, generation, epoch: checkpointEpoch } = transition;
  const checkpoint = { generation, transitionHash: transitionHash(transition, crypto) };
  const known = { ...readApproved(manifest.bytes, crypto), clusterId, checkpoint, checkpointEpoch };
  const newest = await newestRecord(ask);
  await followOwners(known, ask, crypto, newest);
  return readManifest(await unpackManifest(newest.manifest), crypto);
}
