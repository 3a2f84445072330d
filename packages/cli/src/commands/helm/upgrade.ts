/** `witan helm install` and `witan helm upgrade`. */
import { clash } from '../../applications/clashes.ts';
import { partOf } from '../../applications/parts.ts';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { objectsIn, titleOf } from '../../kubernetes/objects.ts';
import { createNamespace } from '../../rollout/namespaces.ts';
import { RevisionSteps } from '../../rollout/revision-steps.ts';
import { rollOut, type ApplySteps } from '../../rollout/rollout.ts';
import { withReader } from '../../rollout/session.ts';
import { needsPrivileges } from '../../rollout/next-revision.ts';
import { findApplication, report, requireOwn, validate, waits } from './application.ts';
import { isOn } from './arguments.ts';
import type { Revision } from './client.ts';
import { connectHints } from './connect-hints.ts';
import { withPlaceholders } from './held.ts';
import { checkFlags, prepareInstall } from './install.ts';
import { prepare, type Prepared } from './prepare.ts';
import { progressFor, startRun, tracked, type Start } from './progress.ts';
import { APPLICATION_ANNOTATION } from './record.ts';
import { isHook, withRelease, type Invocation, type ReleaseJob } from './release.ts';

const OPERANDS = { counts: [2], expected: 'RELEASE and CHART' };
const TAKE_OVER = 'pass another --application, or --adopt with all values and protective options';

/** @throws CliError, ClientError, and those of `generate` */
export async function helmUpgrade(context: CommandContext, invocation: Invocation): Promise<void> {
  await withRelease(context, invocation, OPERANDS, async (job) => {
    const { session, helm } = job;
    await checkFlags(job, invocation.verb);
    const history = await helm.history();
    const { start, prepared } = await withReader(session, async (reader) => {
      const recorded = await findApplication(job, reader, history);
      const { revisions } = recorded;
      requireOwn(job, revisions);
      const begun = await startRun(job, history, revisions);
      const last = begun.history.at(-1);
      const exists = last !== undefined && last.status !== 'uninstalled';
      checkVerb(job, invocation.verb, exists, begun.isApplied);
      const { unfinished, current, application } = revisions;
      if (current !== undefined && current.helm === undefined && job.options.adopt !== true)
        throw clash('pods that no record assigns to this release', application, TAKE_OVER);
      if (isDeployed(unfinished?.helm?.revision, last)) revisions.promote();
      // The manifest decides whether there are values to reuse: the host can hide a release.
      const runs = reader && partOf(reader.deployment.manifest, application).workloads.size > 0;
      const isFirst = invocation.verb === 'install' || (!exists && runs !== true);
      return { start: begun, prepared: await prepare(job, recorded, begun, isFirst) };
    });
    const { next, generated } = prepared;
    const { application, digest } = next.revision;
    const progress = progressFor(start, 'upgrade', digest);
    const isApplied = start.isApplied && progress === start.unfinished;
    const steps = await applySteps(job, prepared, start, isApplied);
    const done = await tracked(job, progress, () =>
      rollOut(session, new RevisionSteps(session, next), steps),
    );
    const manifest = generated.workloads.length > 0 ? generated.manifest : undefined;
    await report(job, done, { application, revision: progress.base + 1, manifest });
  });
}

/** Helm builds on a revision that it has deployed, even if its pods have not become ready. */
function isDeployed(number: number | undefined, last: Revision | undefined): boolean {
  if (number === undefined || last?.status !== 'deployed') return false;
  const isRetry = last.revision > number && last.description?.startsWith('Rollback to ') !== true;
  return last.revision === number || isRetry;
}

/** Helm would refuse these only after the manifest has changed. */
function checkVerb(
  { helm, given }: ReleaseJob,
  verb: string,
  exists: boolean,
  isOwn: boolean,
): void {
  const fields = { release: helm.release, namespace: helm.namespace };
  if (verb === 'install' && exists && !isOwn && !isOn(given, '--replace'))
    throw new CliError('CLI_USAGE', 'the release exists; use witan helm upgrade', { fields });
  if (verb === 'upgrade' && !exists && !isOn(given, '--install'))
    throw new CliError('CLI_USAGE', 'the release does not exist; pass --install', { fields });
}

/** @param isApplied whether an earlier run of this command has got past Helm */
async function applySteps(
  job: ReleaseJob,
  prepared: Prepared,
  { history }: Start,
  isApplied: boolean,
): Promise<ApplySteps> {
  const {
    session: { steps },
    helm,
    given,
    isDryRun,
  } = job;
  const { next, generated, rendering, definitions, inputs, notes } = prepared;
  const { application, secrets, values } = next.revision;
  const kept = new Set(objectsIn(rendering.kept, helm.namespace).map(titleOf));
  const parsed = { files: generated.files, objects: prepared.objects };
  const { files, objects } = await withPlaceholders(job, parsed, [...secrets.keys()]);
  const regular = objects.filter((one) => !isHook(one) && !kept.has(titleOf(one)));
  const others = objects.filter((one) => !regular.includes(one));
  const own = files.filter(({ name }) => !rendering.kept.some((one) => one.name === name));
  const install = await prepareInstall(job, {
    metadata: rendering.metadata,
    files: own,
    annotations: { [APPLICATION_ANNOTATION]: application },
    definitions,
    ...(values === undefined ? { notes, config: inputs.config } : { notes: '', config: {} }),
  });
  return {
    isDryRun,
    isSimulated: generated.simulated,
    waits: waits(job),
    hooks: others,
    rollback: next.revisions.current && `witan helm rollback ${helm.release} -n ${helm.namespace}`,
    async validate() {
      if (isApplied) return { apply: regular, recreate: [] };
      if (!isDryRun) await createNamespace(steps, helm.namespace, needsPrivileges(generated));
      const plan = await validate(job, regular);
      await install.check();
      return plan;
    },
    async apply() {
      if (isApplied) return;
      await install.run();
      if (values !== undefined) printNotes(job, prepared);
      if (isOn(given, '--hide-notes') || generated.source === undefined) return;
      for (const hint of connectHints(generated.source, notes)) steps.noteOnce(hint);
    },
    async isUndone() {
      if (!isOn(given, '--atomic', '--rollback-on-failure')) return false;
      const last = (await helm.history()).at(-1);
      return last === undefined ? history.length === 0 : last.status === 'deployed';
    },
  };
}

/** Helm does not get the notes of a release with held values, because it would store them. */
function printNotes({ session: { steps }, given }: ReleaseJob, { notes, next }: Prepared): void {
  if (notes !== '' && !isOn(given, '--hide-notes')) steps.noteOnce(`NOTES:\n${notes.trim()}`);
  const held = [...next.revision.held];
  const [name] = held.find(([, { origin }]) => origin === 'generated') ?? held[0] ?? [];
  if (name === undefined) return;
  steps.noteOnce(
    `Kubernetes has only placeholders for held values. To read one: witan secret get ${name}`,
  );
}
