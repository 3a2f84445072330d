/** Returns an application to an earlier revision, and finishes a rollout without Kubernetes. */
import type { SettledDeployment } from '@witan/client';
import { generationIn, openHistory } from '../applications/history.ts';
import { isActive, withRevisions } from '../applications/merge.ts';
import { newestPods, partOf, type Part } from '../applications/parts.ts';
import type { Plan, Target } from '../applications/plan.ts';
import { change, partAt, planRetirement, planRollback } from '../approvals/application-update.ts';
import type { RollbackOptions, Updated, UpdateOptions } from '../approvals/application-update.ts';
import type { CommandContext } from '../context.ts';
import { CliError, missingOption } from '../errors.ts';
import type { KubeObject } from '../kubernetes/objects.ts';
import { readManifestFile, type ManifestFile } from '../manifests/manifest-file.ts';
import { readDocuments, type Documents } from '../protections/documents.ts';
import { refuseDowngrades, weakerGuests } from '../protections/downgrades.ts';
import { readRevisions } from '../revisions/deployed.ts';
import { describeRevision } from '../revisions/describe.ts';
import { restoreHeld, type HeldOptions, type Recorded } from '../revisions/held-values.ts';
import type { Revision } from '../revisions/revision.ts';
import type { NewRevision, Revisions } from '../revisions/store.ts';
import { StoredValues } from '../revisions/stored-values.ts';
import type { Reader } from '../approvals/read-values.ts';
import { REFERENCE_VALUES } from '../workspace/file-names.ts';
import { readLaunchRecords } from '../workspace/initdata.ts';
import { storedReferenceValues, withStoredInitdata } from '../workspace/stored.ts';
import { adviceOnAuthor, changedClaims, changedInheritance, requireConsent } from './deployers.ts';
import { podsIn, settledPart } from './old-pods.ts';
import { revisionOfPart } from './recorded.ts';
import { assignAuthor, planRevision, requireValues, type Next } from './revision-steps.ts';
import {
  droppedProtections,
  refuseWeakenings,
  refuseWeakerRevision,
  type WeakeningOptions,
} from './weakening.ts';

/** The options that name what a rollback may undo. */
export type RestoreOptions = HeldOptions & WeakeningOptions & Next['allowed'];

interface Restorable extends Recorded {
  /** From local files. A revision that was made from existing pods has none of its own. */
  readonly launchRecords?: Documents;
}

/**
 * A new revision with the contents of an earlier one.
 *
 * @param objects its Kubernetes objects, if they are known
 * @throws CliError CLI_PROTECTION_DROPPED, CLI_NAMESPACE_CHANGED, CLI_HELD_VALUE_CONFLICT
 */
export async function restoreRevision(
  { launchRecords = new Map(), ...recorded }: Restorable,
  earlier: NewRevision | Revision,
  options: RestoreOptions,
  objects?: readonly KubeObject[],
): Promise<Next> {
  const { revisions } = recorded;
  const stored = 'digest' in earlier ? earlier : undefined;
  if (stored?.isIgnored) {
    const message = 'a deployer’s record of that revision is invalid; name another revision';
    throw new CliError('CLI_REVISION_UNREADABLE', message, { fields: { path: stored.digest } });
  }
  // Deployers can also set pods without a record.
  const isDeployed = stored ? !revisions.isApproved(stored) : revisions.distrustsDeployers;
  const content = { ...earlier, ...restoreHeld(recorded, earlier, options) };
  const revision = revisions.add(content, isDeployed);
  const { current = revision, accepted } = revisions;
  const initdata = await revisions.initdata([revision, current, ...accepted]);
  const documents = new Map([...launchRecords, ...initdata]);
  const next = { ...recorded, revision, documents, allowed: options, isDeployed };
  // A deployer's record names its own predecessor, and so chooses the default target.
  if (stored && !revisions.isTrusted(stored)) {
    const inherited = isDeployed ? [] : await changedInheritance(next);
    requireConsent([...changedClaims(next), ...inherited], options);
  }
  const { unprotected = objects === undefined ? onlyIn(current, revision) : [] } = revision;
  refuseWeakerRevision(next, options, objects ?? [], unprotected);
  return next;
}

/** The workloads and held keys that an earlier revision either lacked or did not protect. */
function onlyIn(current: NewRevision, { part, secrets }: NewRevision): readonly string[] {
  return [
    ...[...current.objects].flatMap(([name, title]) => (part.workloads.has(name) ? [] : title)),
    ...[...current.secrets.keys()].filter((name) => !secrets.has(name)),
  ];
}

/** `witan rollback`. Running pods stay valid, with their held values, until they are retired. */
export function rollBackApplication(
  context: CommandContext,
  application: string,
  options: RollbackOptions & RestoreOptions,
): Promise<Updated> {
  return change(context, options, async (target) => {
    const revisions = await revisionsOf(target, application);
    const { current, accepted } = revisions;
    const documents = await readDocuments(await withStoredInitdata(context, options));
    const paths = [REFERENCE_VALUES, (await storedReferenceValues(context, options)) ?? []].flat();
    const launchRecords = await readLaunchRecords(documents, options.allowDowngrade ? [] : paths);
    if (current === undefined) {
      if (target.deployment.manifest.applications.has(application))
        throw new CliError('CLI_REVISION_UNREADABLE', { fields: { application } });
      const plan = await planRollback(target, application, options);
      const { manifest } = target.deployment;
      if (!options.allowDowngrade)
        refuseDowngrades(weakerGuests(manifest, plan.manifest, launchRecords));
      refuseWeakenings(
        droppedProtections(manifest, plan.manifest, application, documents),
        options,
      );
      return plan;
    }
    const recorded = { revisions, stored: await StoredValues.of(revisions), launchRecords };
    const earlier = await chooseRevision(target, revisions, options.to);
    const next = await restoreRevision(recorded, earlier, options);
    requireValues(next);
    assignAuthor(next);
    const active = partOf(target.deployment.manifest, application);
    const { part } = settledPart(next.revision.part, active, podsIn(active), false);
    const list = revisions.listWith(next.revision, next.revision, [current, ...accepted]);
    return await planRevision(target, next, { part, list });
  });
}

/** `witan application retire`. It also makes an unfinished revision the current one. */
export async function retireApplication(
  context: CommandContext,
  application: string,
  options: UpdateOptions,
): Promise<Updated> {
  const file =
    options.manifest === undefined ? undefined : await readManifestFile(options.manifest);
  return await change(context, options, (target) => planRetiring(target, application, file));
}

/** @param file as for `planRetirement` */
export async function planRetiring(
  target: Reader,
  application: string,
  file?: ManifestFile,
): Promise<Plan> {
  const active = target.deployment.manifest;
  const listed = active.applications.get(application);
  if (listed?.current === listed?.revisions[0]) return planRetirement(active, application, file);
  const revisions = await revisionsOf(target, application);
  const { unfinished } = revisions;
  const now = partOf(active, application);
  if (unfinished === undefined || !hasNewestPods(unfinished, now))
    return planRetirement(active, application, file);
  // The entries in a deployer's record need not be those that it could put into the manifest.
  const isOwn =
    !unfinished.isIgnored &&
    (!revisions.distrustsDeployers || unfinished === revisions.approved[0]);
  const { part } = settledPart(
    isOwn ? unfinished.part : newestPods(now),
    now,
    new Set(),
    file?.application === application,
  );
  const list = revisions.listWith(unfinished, unfinished, []);
  const manifest = withRevisions(active, application, { part, list });
  return {
    manifest,
    application,
    advice: [
      ...adviceOnAuthor(revisions, unfinished),
      ...describeRevision(revisions.current, unfinished, manifest),
    ],
  };
}

/** `witan set` can add pods that no revision has. */
function hasNewestPods({ part }: NewRevision, active: Part): boolean {
  const newest = podsIn(newestPods(active));
  return [...podsIn(part)].every((digest) => newest.has(digest));
}

function revisionsOf(reader: Reader, application: string): Promise<Revisions> {
  if (reader.signers.length > 0 || !reader.deployment.manifest.applications.has(application))
    return readRevisions(application, reader);
  const expected = 'the key of an owner or deployer, which reads the application’s revisions';
  throw missingOption({ option: '--owner-key', expected, found: 'nothing' });
}

async function chooseRevision(
  {
    context,
    options,
    client,
    deployment,
  }: Target<SettledDeployment> & { readonly options: UpdateOptions },
  revisions: Revisions,
  to: string | undefined,
): Promise<NewRevision> {
  const {
    application,
    unfinished,
    successful: [current, previous],
  } = revisions;
  const fields = { application };
  if (to === undefined) {
    const isSettled =
      !unfinished && current && isActive(deployment.manifest, application, current.part);
    const wanted = isSettled === true ? previous : current;
    const found = current?.isIgnored || wanted?.isIgnored ? revisions.approved[0] : wanted;
    if (found !== undefined) return found;
    const message = 'the application has not changed since its first revision; pass --to';
    throw new CliError('CLI_USAGE', message, { fields });
  }
  const history = await openHistory(context, options, client);
  const generation = generationIn(history, '--to', to);
  const { part, source } = await partAt(history, generation, application);
  const [digest] = source.applications.get(application)?.revisions ?? [];
  const found = revisions.all.find((one) => one.digest === digest);
  if (found !== undefined && hasNewestPods(found, part)) return found;
  if (found === undefined && digest !== undefined) {
    const message = 'the revision of that generation is no longer kept; deploy its sources again';
    throw new CliError('CLI_MANIFEST_NOT_RETAINED', message, { fields: { ...fields, generation } });
  }
  // Those pods were set without a record, and used the current values.
  const { secrets, held, options: kept } = current ?? {};
  const own = revisionOfPart(revisions, part, await readDocuments(options));
  return { ...own, ...(secrets && held && kept && { secrets, held, options: kept }) };
}
