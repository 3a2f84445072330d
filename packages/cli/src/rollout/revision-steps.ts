/** The manifest updates that take an application from one revision to the next. */
import { dirname } from 'node:path';
import type { Deployment } from '@witan/client';
import { checkAttachments, diffManifests, type ValidatedManifest } from '@witan/manifest';
import { adviceOnCalls } from '../applications/calls.ts';
import { withRevisions } from '../applications/merge.ts';
import { overlapOf } from '../applications/overlap.ts';
import {
  applicationsOf,
  contentsOf,
  initdataIn,
  isSameIn,
  NO_PART,
  partOf,
} from '../applications/parts.ts';
import type { Part, RevisionList } from '../applications/parts.ts';
import { adviceOnSettings, checkedPlan, type Plan, type Target } from '../applications/plan.ts';
import { change } from '../approvals/application-update.ts';
import { describeDiff } from '../approvals/changes.ts';
import { submit, type Updated } from '../approvals/submit.ts';
import { refuseDroppedCrl } from '../checks/lost-records.ts';
import { CliError } from '../errors.ts';
import { titleOf, type KubeObject } from '../kubernetes/objects.ts';
import type { ManifestBase } from '../manifests/manifest-base.ts';
import type { Documents } from '../protections/documents.ts';
import { adviceOnVolumes } from '../protections/volume-items.ts';
import { describeRevision } from '../revisions/describe.ts';
import { overriddenIn, type Recorded } from '../revisions/held-values.ts';
import type { Revision } from '../revisions/revision.ts';
import { adviceOnAuthor, leftToOwners } from './deployers.ts';
import { deleteStuckPods, digestOf, podsIn, remainingPods, settledPart } from './old-pods.ts';
import type { ManifestSteps, Retired } from './rollout.ts';
import { requireSecrets, requireStored } from './secrets.ts';
import { requireApproved, signingOptions, writeActive, type Session } from './session.ts';

/** A revision that is about to be rolled out. */
export interface Next extends Recorded {
  readonly revision: Revision;
  /** The initdata of the old and the new pods. */
  readonly documents: Documents;
  /** The application file, which has the settings of a cluster's first manifest. */
  readonly source?: ValidatedManifest | undefined;
  /** Set for a rollback to a deployer's revision, which does not become the owners' own. */
  readonly isDeployed?: boolean;
  /** The exceptions that options have named. */
  readonly allowed: Partial<Omit<ManifestBase, 'manifest' | 'builtOn'>>;
}

/** An application in the manifest. */
interface Entry {
  readonly part: Part;
  readonly list: RevisionList | undefined;
}

/** The plan for a manifest with a new revision. @throws as `checkedPlan` */
export async function planRevision(
  { deployment, ...target }: Target,
  next: Next,
  entry: Entry,
): Promise<Plan> {
  const { revisions, revision, source, documents, allowed } = next;
  const { application, current } = revisions;
  const before = deployment.kind === 'settled' ? deployment.manifest : source;
  if (before === undefined)
    throw new CliError('CLI_USAGE', 'the cluster has no manifest; run witan install --apply');
  const manifest = withRevisions(before, application, { ...entry, source }, allowed);
  const checked =
    deployment.kind === 'settled'
      ? await checkedPlan({ ...target, deployment }, { manifest, application }, allowed)
      : { advice: adviceOnCalls(undefined, manifest) };
  const overridden = overriddenIn(next, revision).join(', ');
  const advice = [
    ...adviceOnAuthor(revisions, revision),
    ...describeRevision(current, revision, manifest),
    ...(overridden === ''
      ? []
      : [`These values are from witan secret set, and stay: ${overridden}`]),
    ...checked.advice,
    ...(source === undefined ? [] : adviceOnSettings(before, source)),
  ];
  const attachments = entry.list && revisions.attachmentsFor(entry.list);
  if (attachments !== undefined) checkAttachments(attachments);
  return { manifest, application, advice, attachments, documents };
}

/** Lists the revision as the owners' if they sign it. @returns what a deploy key leaves to them */
export function assignAuthor(next: Next): readonly string[] {
  const { revisions, revision, isDeployed = false } = next;
  const fields = leftToOwners(next);
  if (revisions.isDeployer ? fields.length > 0 : !isDeployed) revisions.approve(revision);
  return fields;
}

/** @throws CliError CLI_SECRETS_MISSING if a pod of the revision could not start */
export function requireValues({ revision, stored }: Next): void {
  const own = [...revision.secrets].filter(
    ([name, entry]) => (entry?.version ?? 0) > (stored.statuses.get(name)?.version ?? 0),
  );
  requireSecrets(revision.part, [...stored.names, ...own.map(([name]) => name)]);
}

export class RevisionSteps implements ManifestSteps {
  readonly application: string;
  readonly pods: ReadonlyMap<string, string>;
  readonly isDeployer: boolean;
  readonly #next: Next;
  /** The application before this command. */
  readonly #before: Part;
  readonly #listed: RevisionList | undefined;
  /** The manifest that the next update builds on, and its generation. */
  #last: { readonly manifest?: ValidatedManifest; readonly generation?: number };

  constructor({ active }: Session, next: Next) {
    const { application, part, objects, namespaces } = next.revision;
    this.application = application;
    this.isDeployer = next.revisions.isDeployer;
    this.#next = next;
    this.#before = active === undefined ? NO_PART : partOf(active.manifest, application);
    this.#listed = active && contentsOf(active.manifest).applications.get(application);
    this.#last = { ...(active && { manifest: active.manifest }) };
    this.pods = new Map(
      [...part.workloads].map(([name, { referenceValues }]) => [
        initdataIn(referenceValues[0]),
        objects.get(name)?.split(/[ /]/)[1] ?? namespaces[0] ?? '',
      ]),
    );
  }

  async add(session: Session, dryRun: boolean): Promise<Updated> {
    const { revisions, revision, source } = this.#next;
    if (session.active !== undefined) requireValues(this.#next);
    const part = overlapOf(revision.part, this.#before);
    const fields = assignAuthor(this.#next).join(', ');
    if (fields !== '') session.steps.noteOnce(`Only owners can change: ${fields}`);
    revisions.include(revision);
    const list = this.#pendingList();
    const file = source && { manifest: source, application: this.application };
    const initdata = session.keep === undefined ? [] : [dirname(session.keep)];
    const options = { ...signingOptions(session), initdata, dryRun, yes: true };
    const updated = await submit(session.steps.context, options, file, async (target) => {
      this.#refuseStale(target.deployment);
      const plan = await planRevision(target, this.#next, { part, list });
      // Nothing may fail after the apply that could be known now.
      const final = { part: revision.part, list: revisions.listWith(revision, revision, []) };
      const settled = withRevisions(plan.manifest, this.application, final);
      refuseDroppedCrl(target, settled);
      return { ...plan, advice: [...plan.advice, ...adviceOnRetirement(plan.manifest, settled)] };
    });
    this.#last = requireApproved(session, updated);
    return updated;
  }

  async require(session: Session): Promise<void> {
    if (session.active === undefined) await requireStored(session, this.#next.revision.part);
  }

  async unblock({ steps }: Session, objects: readonly KubeObject[]): Promise<void> {
    const { all } = this.#next.revisions;
    const listed = this.#listed;
    const good = podsIn(all.find(({ digest }) => digest === listed?.current)?.part ?? NO_PART);
    // A first revision is current although it may never have run.
    const isProven = (digest: string): boolean =>
      listed?.revisions.length !== 1 && good.has(digest);
    const failed = [...podsIn(this.#before)].filter((one) => !this.pods.has(one) && !isProven(one));
    await deleteStuckPods(steps, objects, new Set(failed));
  }

  async fail(session: Session, isUndone: boolean): Promise<void> {
    const { revisions } = this.#next;
    const { current, accepted } = revisions;
    if (isUndone && current !== undefined) {
      // Nobody is asked now, so the entries must not come from a record that a deployer chose.
      if (current.isIgnored || revisions.distrustsDeployers) {
        const list = revisions.listWith(current, current, accepted);
        await this.#update(session, { part: this.#before, list }, 'Restoring the previous rules.');
      } else await this.#settle(session, current, false);
      return;
    }
    // Where the revisions disagree, as on the target port of a Service, the old pods come first.
    const { workloads } = this.#activePart();
    const part = { ...overlapOf(this.#before, this.#activePart()), workloads };
    const entry = isUndone
      ? { part: NO_PART, list: undefined }
      : { part, list: this.#pendingList() };
    await this.#update(session, entry, 'Restoring the previous rules.');
  }

  async retire(session: Session, waits: boolean): Promise<Retired> {
    const { application } = this;
    const { revision, allowed } = this.#next;
    const { oldPods, unreplaced } = await this.#settle(
      session,
      revision,
      allowed.upgradeDone === true,
    );
    if (unreplaced.length > 0) {
      const fields = { application, workloads: unreplaced.join(', ') };
      throw new CliError('CLI_PREVIOUS_VALUES_ACCEPTED', { fields });
    }
    const pods = oldPods.join(', ');
    if (pods !== '' && waits)
      throw new CliError('CLI_OLD_PODS_ACCEPTED', { fields: { application, pods } });
    if (pods !== '') {
      session.steps.noteOnce(
        `Warning: the previous version stays accepted, because it still runs in ${pods}. ` +
          `When these pods are gone, run witan application retire ${application}.`,
      );
    }
    return { generation: this.#last.generation, oldPods };
  }

  /** Makes a revision current, and drops all others whose pods are gone. */
  async #settle(
    session: Session,
    target: Revision,
    upgradeDone: boolean,
  ): Promise<{ readonly oldPods: readonly string[]; readonly unreplaced: readonly string[] }> {
    const { revisions, revision } = this.#next;
    const live = [revision, revisions.current ?? revision, ...revisions.accepted];
    const [active, own] = [this.#activePart(), podsIn(target.part)];
    const old = new Set([...podsIn(active)].filter((digest) => !own.has(digest)));
    // A hook that its record does not list would get the new values, so it never stays.
    for (const one of live)
      for (const digest of podsIn(one.part)) if (!one.pods.has(digest)) old.delete(digest);
    const pods = await remainingPods(
      session.steps,
      live.flatMap((one) => one.namespaces),
      old,
    );
    const { part, unreplaced } = settledPart(
      target.part,
      active,
      new Set(pods.map(digestOf)),
      upgradeDone,
    );
    const kept = [...podsIn(part)].filter((digest) => old.has(digest));
    const running = live.filter((one) => kept.some((digest) => one.pods.has(digest)));
    const list = revisions.listWith(target, target, running);
    await this.#update(session, { part, list }, 'Retiring the previous revision.');
    return { oldPods: pods.filter((pod) => kept.includes(digestOf(pod))).map(titleOf), unreplaced };
  }

  /** Signs a change that the owner has seen with the first update. */
  async #update(session: Session, entry: Entry, note: string): Promise<void> {
    const { application } = this;
    const { manifest: last } = this.#last;
    if (last === undefined || withRevisions(last, application, entry) === last) return;
    const { steps } = session;
    steps.noteOnce(note);
    const { printer } = steps.context;
    const quiet = printer.isVerbose ? printer : { ...printer, note: () => undefined };
    const options = { ...signingOptions(session), yes: true };
    const updated = await change(
      { ...steps.context, printer: quiet },
      options,
      ({ deployment }) => {
        this.#refuseStale(deployment);
        return {
          manifest: withRevisions(deployment.manifest, application, entry),
          application,
          advice: [],
        };
      },
    );
    this.#last = requireApproved(session, updated, { isLast: true });
    await writeActive(session, updated);
  }

  #pendingList(): RevisionList {
    const { revisions, revision } = this.#next;
    // A repeated command needs no approval before it continues.
    if (revision === revisions.promoted && this.#listed !== undefined) return this.#listed;
    return revisions.listWith(revision, revisions.current ?? revision, [
      revision,
      ...revisions.accepted,
    ]);
  }

  #activePart(): Part {
    const { manifest } = this.#last;
    return manifest === undefined ? NO_PART : partOf(manifest, this.application);
  }

  #refuseStale(deployment: Deployment): void {
    if (deployment.kind === 'founded') return;
    const { application } = this;
    const [last, now] = [this.#last.manifest, deployment.manifest];
    if (last ? isSameIn(last, now, application) : !applicationsOf(now).includes(application))
      return;
    const flags = last === undefined ? ', without --cluster new' : '';
    const message = `another command has changed the application; run this one again${flags}`;
    throw new CliError('CLI_TRANSITION_STALE', message, { fields: { application } });
  }
}

/** What the second update removes, besides the old pods. */
function adviceOnRetirement(
  during: ValidatedManifest,
  after: ValidatedManifest,
): readonly string[] {
  const changes = diffManifests(during, after).filter(
    ({ path }) => !/^applications|\.referenceValues/.test(path),
  );
  return [
    ...(changes.length === 0 ? [] : [`After the rollout: ${describeDiff(changes).trimEnd()}`]),
    ...adviceOnVolumes(during, after),
    ...adviceOnCalls(during, after),
  ];
}
