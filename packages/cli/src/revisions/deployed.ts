/**
 * Reads an application's revisions. The Coordinators do not look into a record's documents, so a
 * deployer can write anything there. That must not stop the next command (I10).
 */
import { ClientError } from '@witan/client';
import { isLabel, type ValidatedManifest } from '@witan/manifest';
import { withRevisions } from '../applications/merge.ts';
import { initdataIn, partOf } from '../applications/parts.ts';
import type { Reader } from '../approvals/read-values.ts';
import { describeRendering, describeRevision, describeValues } from './describe.ts';
import type { Revision } from './revision.ts';
import { Revisions } from './store.ts';

/** Later records copy the salt, and count on from the serial numbers. */
const SALT_CHARS_MAX = 64;
const SERIAL_MAX = 2 ** 32;

/** @throws CliError CLI_REVISION_UNREADABLE for a record that owners approved; ClientError */
export async function readRevisions(
  application: string,
  reader: Reader | undefined,
  manifest: ValidatedManifest | undefined = reader?.deployment.manifest,
): Promise<Revisions> {
  const store = await Revisions.of(application, reader, manifest);
  if (manifest === undefined) return store;
  for (const revision of store.all.filter((one) => !store.isApproved(one) && !one.isIgnored)) {
    const isUsable = isInPlace(store, revision) && (await isWellFormed(store, revision, manifest));
    if (!isUsable) store.ignore(revision);
  }
  return store;
}

/** Only owners move an application to another namespace or release. */
function isInPlace({ approved }: Revisions, { namespaces, helm }: Revision): boolean {
  const matches = (one: Revision): boolean =>
    one.namespaces.join() === namespaces.join() &&
    one.helm?.release === helm?.release &&
    one.helm?.namespace === helm?.namespace;
  return approved.length === 0 || approved.some(matches);
}

/** Tries what commands do with a record. They open the files of older ones only for a rollback. */
export async function isWellFormed(
  store: Revisions,
  revision: Revision,
  manifest: ValidatedManifest,
): Promise<boolean> {
  const { application, part, salt, held, namespaces } = revision;
  try {
    for (const one of part.workloads.values()) one.referenceValues.forEach(initdataIn);
    describeRevision(undefined, revision, manifest);
    describeValues(undefined, revision);
    if (revision === store.current || store.accepted.includes(revision)) {
      if (partOf(manifest, application).workloads.size > 0)
        withRevisions(manifest, application, { part, list: undefined });
      await store.initdata([revision]);
      await describeRendering(store, undefined, revision);
    }
  } catch (error) {
    if (error instanceof ClientError) throw error;
    return false;
  }
  return (
    salt.length <= SALT_CHARS_MAX &&
    namespaces.every(isLabel) &&
    [...held.values()].every(({ serial }) => serial < SERIAL_MAX)
  );
}
