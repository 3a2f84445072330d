/** The application of a release, from finding its revisions to the report of a rollout. */
import { dirname } from 'node:path';
import { CliError } from '../../errors.ts';
import { objectsIn, type KubeObject } from '../../kubernetes/objects.ts';
import { checkApplicationName } from '../../manifests/manifest-file.ts';
import type { Recorded } from '../../revisions/held-values.ts';
import { readRevisions } from '../../revisions/deployed.ts';
import type { Revisions } from '../../revisions/store.ts';
import { planChanges, type Plan } from '../../rollout/plan.ts';
import { previewOnServer } from '../../rollout/preflight.ts';
import { openRecorded } from '../../rollout/recorded.ts';
import type { RolledOut } from '../../rollout/rollout.ts';
import type { Reader } from '../../approvals/read-values.ts';
import { storeInitdata } from '../../workspace/initdata.ts';
import { verdictOf, verifyCluster } from '../../verification/after-rollout.ts';
import { isOn } from './arguments.ts';
import type { Helm, Revision } from './client.ts';
import { migrateLatest, readStored } from './migration.ts';
import type { ReleaseJob } from './release.ts';

/** Whether the record of an application names this release. */
export function isOwn({ helm }: ReleaseJob, { current }: Revisions): boolean {
  return current?.helm?.release === helm.release && current.helm.namespace === helm.namespace;
}

/** The result may be the application of another release; see `requireOwn`. */
export async function findApplication(
  job: ReleaseJob,
  reader: Reader | undefined,
  history: readonly Revision[],
): Promise<Recorded> {
  const { session, helm, options } = job;
  // Helm allows dots in its names, and the manifest does not.
  const name = checkApplicationName(options.application ?? helm.release.replaceAll('.', '-'));
  const named = await readRevisions(name, reader);
  if (isOwn(job, named)) return await openRecorded(session, named);
  const deployed = history.findLast(({ status }) => status === 'deployed') ?? history.at(-1);
  const { application = name, record } = await readStored(job, deployed?.revision);
  const other =
    application === name || options.application ? named : await readRevisions(application, reader);
  const revisions = record !== undefined || isOwn(job, other) ? other : named;
  // Kubernetes has no object with the initdata of a hook that has finished.
  if (record !== undefined && deployed !== undefined && session.keep !== undefined)
    await storeInitdata(dirname(session.keep), await storedObjects(helm, deployed.revision));
  return await openRecorded(session, revisions, (first, recorded) =>
    migrateLatest(job, recorded, first, record && { ...record, revision: deployed?.revision ?? 0 }),
  );
}

/** The objects and hooks of a revision in Helm's storage. */
export async function storedObjects(helm: Helm, revision: number): Promise<readonly KubeObject[]> {
  const texts = ['manifest', 'hooks'].map(async (name) => ({
    name,
    text: await helm.output(['get', name, helm.release, `--revision=${revision}`]),
  }));
  return objectsIn(await Promise.all(texts), helm.namespace);
}

/** Release names are unique only in a namespace. @throws CliError CLI_APPLICATION_CLASH */
export function requireOwn(job: ReleaseJob, revisions: Revisions): void {
  const { application, current } = revisions;
  if (current?.helm === undefined || isOwn(job, revisions)) return;
  const { release, namespace } = current.helm;
  if (release === job.helm.release && job.options.allowNamespace?.includes(job.helm.namespace))
    return;
  const message =
    'the application belongs to another release; pass that release’s --namespace, or choose ' +
    'another release name. To keep the name, pass --application NAME, and rename the workloads ' +
    'with a value such as fullnameOverride or with the annotation witan.dev/workload';
  throw new CliError('CLI_APPLICATION_CLASH', message, {
    fields: { application, release, namespace },
  });
}

/** Has Kubernetes check the objects that Helm is about to apply. */
export async function validate(
  { session: { steps }, helm, options, isDryRun }: ReleaseJob,
  objects: readonly KubeObject[],
): Promise<Plan> {
  const [mayRecreate, created] = [options.recreate === true, isDryRun ? [helm.namespace] : []];
  const mode = { namespace: [], isForHelm: true, mayRecreate, created };
  const { plan } = await previewOnServer(steps, objects, mode);
  return plan ?? (await planChanges(steps, objects, mayRecreate, mode));
}

/** Whether the command waits for the pods. */
export function waits({ given, options }: ReleaseJob): boolean {
  const isOff = given.flags.some(({ name }) => name === '--wait') && !isOn(given, '--wait');
  return options.wait !== false && !isOff;
}

/** Verifies the cluster, and prints the result. @param manifest the application file */
export async function report(
  { helm: { release, namespace }, isDryRun }: ReleaseJob,
  { session, retired }: RolledOut,
  {
    application,
    revision,
    manifest,
  }: {
    readonly application: string;
    readonly revision: number;
    readonly manifest?: string | undefined;
  },
): Promise<void> {
  const { printer } = session.steps.context;
  const about = { ok: true, release, namespace, application };
  if (isDryRun) {
    printer.result<'Helm'>({ ...about, dryRun: true }, 'Dry run: nothing was changed.\n');
    return;
  }
  const verified = await verifyCluster(session, manifest);
  printer.result<'Helm'>(
    { ...about, revision, ...retired, protections: verified.value.protections },
    `Release ${namespace}/${release} is at revision ${revision}, in generation ` +
      `${retired?.generation}.\n${verdictOf(verified, printer.isVerbose)}`,
  );
}
