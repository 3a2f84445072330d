/** Shows the records of a proposed manifest to the other owners, who have none of its files. */
import { isDeepStrictEqual } from 'node:util';
import type { ValidatedManifest } from '@witan/manifest';
import type { Plan } from '../applications/plan.ts';
import { CliError } from '../errors.ts';
import type { Reader } from '../approvals/read-values.ts';
import { isWellFormed, readRevisions } from './deployed.ts';
import {
  describeBindingChange,
  describeInherited,
  describeRendering,
  describeRevision,
  describeValues,
} from './describe.ts';
import type { Revision } from './revision.ts';
import { isInManifest } from './store.ts';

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
    const before = await readRevisions(application, reader);
    const after = await readRevisions(application, reader, plan.manifest);
    const isIn = (list: readonly (Revision | undefined)[], { digest }: Revision): boolean =>
      list.some((one) => one?.digest === digest);
    const added = after.all.filter(
      (one) => !isIn(before.all, one) || (after.isApproved(one) && !before.isApproved(one)),
    );
    const isUnlisted = plan.manifest.applications.get(application)?.approved === undefined;
    for (const revision of added) {
      if (revision.isIgnored || !(await isWellFormed(after, revision, plan.manifest)))
        throw refusal(revision, 'is invalid');
      if (before.distrustsDeployers && isUnlisted) throw refusal(revision, 'hides who wrote it');
      refuseHidden([plan.manifest, active], revision);
    }
    // Owners have not seen what deployers changed since their own last revision.
    const seen = before.inherited.current;
    const next = after.inherited.current;
    if (seen && !next) throw refusal(seen, 'of the owners is dropped, and none replaces it');
    if (before.distrustsDeployers)
      advice.push(...describeBindingChange(await before.binding(seen), await after.binding(next)));
    const base = seen && { ...seen, secrets: before.current?.secrets ?? seen.secrets };
    const shown = after.all.filter(
      (one) =>
        (one === after.current && !isIn([before.current], one)) ||
        (one === next && !isIn([seen], one)) ||
        added.includes(one) ||
        (isIn(after.accepted, one) && !isIn(before.accepted, one)),
    );
    for (const revision of shown)
      advice.push(
        ...(after.isApproved(revision) ? [] : ['A deployer wrote this revision.']),
        ...describeInherited(seen, revision),
        ...describeRevision(base, revision, plan.manifest),
        ...describeValues(seen, revision),
      );
    for (const revision of added) advice.push(...(await describeRendering(after, seen, revision)));
    const earlier = [before.current ?? [], before.accepted].flat();
    for (const entry of await after.initdata([...earlier, ...shown])) documents.set(...entry);
  }
  return { ...plan, advice, documents };
}

/** A rollback signs the entries of a record, so signers must have seen them in a manifest. */
function refuseHidden(manifests: readonly ValidatedManifest[], revision: Revision): void {
  if (manifests.some((one) => isInManifest(one, revision))) return;
  throw refusal(revision, 'has pods or rules that the proposed manifest does not show');
}

function refusal({ application, digest: path }: Revision, reason: string): CliError {
  const message = `a record ${reason}; do not approve it`;
  return new CliError('CLI_REVISION_UNREADABLE', message, { fields: { application, path } });
}
