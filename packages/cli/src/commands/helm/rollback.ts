/**
 * `witan helm rollback`. The pods and values come from the application's records. Helm's stored
 * objects are never signed, because the host can change them.
 */
import { dirname, join } from 'node:path';
import { openHistory } from '../../applications/history.ts';
import { partAt, previousGeneration } from '../../approvals/application-update.ts';
import type { Reader } from '../../approvals/read-values.ts';
import type { CommandContext } from '../../context.ts';
import { CliError, wrongOption } from '../../errors.ts';
import { initdataOf, podOf, type KubeObject } from '../../kubernetes/objects.ts';
import { readDocuments } from '../../protections/documents.ts';
import type { Recorded } from '../../revisions/held-values.ts';
import type { NewRevision } from '../../revisions/store.ts';
import { digestOf, podsIn } from '../../rollout/old-pods.ts';
import { revisionOfPart } from '../../rollout/recorded.ts';
import { RevisionSteps } from '../../rollout/revision-steps.ts';
import { restoreRevision } from '../../rollout/rollback.ts';
import { rollOut } from '../../rollout/rollout.ts';
import { withReader } from '../../rollout/session.ts';
import { readLaunchRecords } from '../../workspace/initdata.ts';
import {
  findApplication,
  report,
  requireOwn,
  storedObjects,
  validate,
  waits,
} from './application.ts';
import { wordsOf } from './arguments.ts';
import { checkFlags } from './install.ts';
import { describes, migrate, migrateLatest, readStored } from './migration.ts';
import { progressFor, startRun, tracked, type Start } from './progress.ts';
import { isHook, withRelease, type Invocation, type ReleaseJob } from './release.ts';

/** A revision in Helm's storage, with its record. */
interface Target {
  readonly number: number;
  readonly record: NewRevision;
  readonly objects: readonly KubeObject[];
}

const OPERANDS = { counts: [1, 2], expected: 'RELEASE, and optionally REVISION' };

/** @throws CliError, ClientError */
export async function helmRollback(context: CommandContext, invocation: Invocation): Promise<void> {
  await withRelease(context, invocation, OPERANDS, async (job) => {
    const { session, helm, given, options, isDryRun } = job;
    const { release, namespace } = helm;
    await checkFlags(job, 'rollback');
    const history = await helm.history();
    const command = `rollback ${given.operands[1] ?? '0'}`;
    const { directory, referenceValues } = session.workspace;
    const local = await readDocuments({
      manifest: join(directory, 'manifest.json'),
      initdata: [dirname(referenceValues)],
    });
    const launchRecords = await readLaunchRecords(local, [referenceValues]);
    const { start, target, next } = await withReader(session, async (reader) => {
      const recorded = { ...(await findApplication(job, reader, history)), launchRecords };
      requireOwn(job, recorded.revisions);
      const begun = await startRun(job, history, recorded.revisions, true);
      const isRemoved = await beginRemoved(job, recorded, begun);
      const chosen = await chooseTarget(job, recorded, begun, command);
      const { record, objects } = chosen;
      const revision = (begun.history.at(-1)?.revision ?? 0) + 1;
      const resumed = command === 'rollback 0' ? chosen.number : undefined;
      const copy = {
        ...record,
        helm: record.helm && { ...record.helm, revision, target: resumed },
      };
      if (isRemoved) {
        // It serves only for the checks: other owners refuse a record whose pods no manifest shows.
        await restoreRevision(recorded, copy, options, objects);
        recorded.revisions.clear();
      }
      return {
        start: begun,
        target: chosen,
        next: await restoreRevision(recorded, copy, options, objects),
      };
    });
    const { number, objects } = target;
    const { application, digest } = next.revision;
    const progress = progressFor(start, command, digest);
    const last = start.history.at(-1);
    const isCurrent = last?.revision === number && last.status === 'deployed';
    const isApplied = isCurrent || (start.isApplied && progress === start.unfinished);
    const reason = start.history.length === 1 ? ', because it has no earlier one' : '';
    const what = isCurrent
      ? `stays at revision ${number}${reason}`
      : `returns to revision ${number}`;
    session.steps.noteOnce(`Release ${namespace}/${release} ${what}.`);
    const regular = objects.filter((one) => !isHook(one));
    const argv = ['rollback', release, String(number), job.timeout, ...wordsOf(given.flags)];
    const done = await tracked(job, { ...progress, target: number }, () =>
      rollOut(session, new RevisionSteps(session, next), {
        isDryRun,
        isSimulated: false,
        waits: waits(job),
        hooks: objects.filter(isHook),
        validate: async () =>
          isApplied ? { apply: regular, recreate: [] } : await validate(job, regular),
        apply: async () => {
          if (!isApplied) await helm.show(argv);
        },
      }),
    );
    await report(job, done, { application, revision: isCurrent ? number : progress.base + 1 });
  });
}

/**
 * An uninstalled release of 0.3.0 has no revision, so this makes one from its last manifest.
 *
 * @returns false for any other release
 */
async function beginRemoved(
  job: ReleaseJob,
  recorded: Recorded,
  { history }: Start,
): Promise<boolean> {
  const { revisions } = recorded;
  const { application, current, reader } = revisions;
  const revision = history.at(-1)?.revision;
  if (current !== undefined || reader === undefined || revision === undefined) return false;
  const { record } = await readStored(job, revision);
  if (record?.application !== application) return false;
  const draft = await draftAt(job, recorded, reader, await storedObjects(job.helm, revision));
  revisions.begin(await migrateLatest(job, recorded, draft, { ...record, revision }));
  return true;
}

/**
 * By default, the revision before the last change. Unlike Helm, it skips revisions that failed.
 *
 * @throws CliError CLI_USAGE, CLI_HELM_REVISION_UNSIGNED
 */
async function chooseTarget(
  job: ReleaseJob,
  recorded: Recorded,
  { history, unfinished }: Start,
  command: string,
): Promise<Target> {
  const { release, namespace } = job.helm;
  const { revisions } = recorded;
  // A repeated command continues its rollback, also on another machine, unless Helm has failed.
  const begun =
    history.at(-1)?.status === 'failed' ? undefined : revisions.unfinished?.helm?.target;
  const named = command === 'rollback 0' ? begun : job.given.operands[1];
  const wanted = String((unfinished?.command === command ? unfinished.target : named) ?? 0);
  const usable = history.filter(({ status }) =>
    ['superseded', 'deployed', 'uninstalled'].includes(status),
  );
  if (wanted !== '0' && history.length > 0) {
    const expected = `one of ${history.map(({ revision }) => revision).join(', ')}`;
    if (!history.some(({ revision }) => String(revision) === wanted))
      throw wrongOption({ option: 'REVISION', expected, found: wanted.slice(0, 20) });
    const found = await targetAt(job, recorded, Number(wanted));
    if (found !== undefined) return found;
    throw new CliError('CLI_HELM_REVISION_UNSIGNED', { fields: { release, revision: wanted } });
  }
  if (usable.length === 0)
    throw new CliError('CLI_USAGE', 'no revision of this release was ever deployed', {
      fields: { release, namespace },
    });
  const isSettled =
    revisions.unfinished === undefined && usable.at(-1) === history.at(-1) && usable.length > 1;
  // The host numbers the revisions, and must not choose an older one (I15).
  const allowed: readonly NewRevision[] = revisions.successful.slice(0, isSettled ? 2 : 1);
  const candidates = usable.slice(0, isSettled ? -1 : undefined).toReversed();
  for (const { revision } of candidates) {
    const after = isSettled && allowed.length === 1 ? usable.at(-1)?.revision : 0;
    const found = await targetAt(job, recorded, revision, after);
    if (found === undefined) break;
    if (allowed.includes(found.record) || !('digest' in found.record)) return found;
  }
  const revision = candidates[0]?.revision ?? 0;
  throw new CliError('CLI_HELM_REVISION_UNSIGNED', { fields: { release, revision } });
}

/**
 * A revision that changed nothing, such as Helm's own rollback of a failed upgrade, has the record
 * of an earlier one.
 *
 * @param after if the user has named no revision: the one that is rolled back, or 0 if the target
 *   must have a record in the Coordinators
 */
async function targetAt(
  job: ReleaseJob,
  recorded: Recorded,
  number: number,
  after?: number,
): Promise<Target | undefined> {
  const { helm, session } = job;
  const { revisions } = recorded;
  const objects = await storedObjects(helm, number);
  const numberOf = (one: NewRevision): number => one.helm?.revision ?? Infinity;
  const earlier = revisions.all.filter((one) => numberOf(one) <= number);
  const [latest] = earlier.toSorted((one, other) => numberOf(other) - numberOf(one));
  const settled = revisions.successful.find((one) => earlier.includes(one));
  const pods = objects
    .filter(podOf)
    .map(digestOf)
    .filter((digest) => digest !== '');
  const matches = ({ part }: NewRevision): boolean => {
    const accepted = podsIn(part);
    return pods.every((digest) => accepted.has(digest));
  };
  const candidates = latest && numberOf(latest) === number ? [latest, settled] : [settled, latest];
  // A deployer's record can claim any number.
  const approved = revisions.approved.find((one) => numberOf(one) === number);
  const record = [approved, ...candidates].find((one) => one !== undefined && matches(one));
  if (record !== undefined) return { number, record, objects };
  if (settled !== undefined || after === 0 || revisions.reader === undefined) return undefined;
  // The revision is from 0.3.0, so its pods come from the history of manifests.
  const { record: signed } = await readStored(job, number);
  const { record: later } = await readStored(job, after);
  const isPrevious =
    later &&
    revisions.current &&
    describes(later, revisions.current) &&
    (signed?.generation ?? 0) >= later.previous;
  if (
    signed?.application !== revisions.application ||
    !(after ? isPrevious : signed.revision === number)
  )
    return undefined;
  const draft = await draftAt(job, recorded, revisions.reader, objects, signed.generation);
  return matches(draft)
    ? { number, objects, record: await migrate(session, recorded, draft, signed) }
    : undefined;
}

/**
 * The application as an earlier manifest had it.
 *
 * @param objects supply the initdata
 * @param generation by default, the one before the application's last change
 */
async function draftAt(
  { session }: ReleaseJob,
  { revisions }: Recorded,
  { context, client, deployment }: Reader,
  objects: readonly KubeObject[],
  generation?: number,
): Promise<NewRevision> {
  const { application } = revisions;
  const history = await openHistory(context, session.workspace.cluster, client);
  const wanted = generation ?? (await previousGeneration(history, deployment, application));
  const { part } = await partAt(history, wanted, application);
  const documents = objects.flatMap((one) => initdataOf(one) ?? []);
  return revisionOfPart(revisions, part, new Map(documents.map((one) => [one.digest, one])));
}
