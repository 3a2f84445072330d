/** Follows the owners' signatures from a trusted manifest to the active one, as pods do (I12). */
import type { Crypto } from '@witan/core';
import {
  transitionHash,
  changesAuthority,
  statementIn,
  type Transition,
  type ValidatedManifest,
} from '@witan/manifest';
import { unpackManifest } from '@witan/transport';
import type { Attempt } from '../connection/connector.ts';
import { askAsOwner, pagesOf } from '../connection/history.ts';
import { readManifest } from '../responses/deployment.ts';
import { readApproved } from '../trust/approved-builds.ts';
import { followOwners, newestRecord } from '../trust/owner-history.ts';
import { ClientError } from '../errors.ts';
import { transitionFromWire } from '../wire.ts';

/**
 * After scoped updates, this proves only the owners and Coordinators of the result. The caller has
 * one of those Coordinators confirm the rest.
 *
 * @throws as `followOwners`
 */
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
  const read = async (record: typeof newest): Promise<ValidatedManifest> =>
    readManifest(await unpackManifest(record.manifest), crypto);
  const anchor = statementIn(transitionFromWire(newest.transition).transition)?.anchor;
  if (anchor === undefined) {
    await followOwners(known, ask, crypto, newest);
    return await read(newest);
  }
  let approved = manifest;
  if (anchor > generation) {
    const [record = newest] = (await ask(anchor, anchor, true)).records;
    await followOwners(known, ask, crypto, record);
    approved = await read(record);
  }
  const active = await read(newest);
  if (!changesAuthority(approved, active)) return active;
  const expected = "the anchor's owners and Coordinators";
  throw new ClientError('CLIENT_HISTORY_UNAPPROVED', {
    generation: anchor,
    expected,
    found: 'others',
  });
}
