/** Shows the records of a proposed manifest to the other owners, who have none of its files. */
import { isDeepStrictEqual } from 'node:util';
import type { ValidatedManifest } from '@witan/manifest';
import { withRevisions } from '../applications/merge.ts';
import { overlapOf } from '../applications/overlap.ts';
import { contentsOf, partOf } from '../applications/parts.ts';
import type { Plan } from '../applications/plan.ts';
import { CliError } from '../errors.ts';
import type { Reader } from '../approvals/read-values.ts';
import { describeRendering, describeRevision, describeValues } from './describe.ts';
import type { Revision } from './revision.ts';
import { Revisions } from './store.ts';

const UNREAD =
  'Warning: the change has revision records, which set held values. They are shown only to an ' +
  'owner who passes --owner-key.';

/** @throws CliError CLI_REVISION_UNREADABLE; ClientError */
export async function withRecords(reader: Reader, plan: Plan): Promise<Plan> {
  const active = reader.deployment.manifest;
  const changed = [...plan.manifest.applications].filter(
    ([name, list]) => !isDeepStrictEqual(list, active.applications.get(name)),
  );
  if (changed.length === 0) return plan;
  if (reader.signers.length === 0) return { ...plan, advice: [...plan.advice, UNREAD] };
  const [advice, documents] = [[...plan.advice], new Map(plan.documents)];
  for (const [application] of changed) {
    const before = await Revisions.of(application, reader);
    const after = await Revisions.of(application, reader, plan.manifest);
    const isIn = (list: readonly (Revision | undefined)[], { digest }: Revision): boolean =>
      list.some((one) => one?.digest === digest);
    const added = after.all.filter((one) => !isIn(before.all, one));
    for (const revision of added) refuseHidden([plan.manifest, active], revision);
    const shown = after.all.filter(
      (one) =>
        one === after.current ||
        added.includes(one) ||
        (isIn(after.accepted, one) && !isIn(before.accepted, one)),
    );
    for (const revision of shown)
      advice.push(
        ...describeRevision(before.current, revision, plan.manifest),
        ...describeValues(before.current, revision),
      );
    for (const revision of added)
      advice.push(...(await describeRendering(after, before.current, revision)));
    const earlier = [before.current ?? [], before.accepted].flat();
    for (const entry of await after.initdata([...earlier, ...shown])) documents.set(...entry);
  }
  return { ...plan, advice, documents };
}

/** A rollback signs the entries of a record, so signers must have seen them in a manifest. */
function refuseHidden(
  manifests: readonly ValidatedManifest[],
  { application, part, digest }: Revision,
): void {
  const isShown = (manifest: ValidatedManifest): boolean => {
    const list = contentsOf(manifest).applications.get(application);
    const both = overlapOf(part, partOf(manifest, application));
    return withRevisions(manifest, application, { part: both, list }) === manifest;
  };
  if (manifests.some(isShown)) return;
  const message =
    'a record has pods or rules that the proposed manifest does not show; do not approve it';
  throw new CliError('CLI_REVISION_UNREADABLE', message, { fields: { application, path: digest } });
}
