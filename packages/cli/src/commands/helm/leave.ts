/** `witan helm leave`: hands a release back to plain Helm, with its values. */
import {
  ALLOW_UNPROTECTED,
  toYaml,
  withSecretValues,
  type DeploymentFile,
} from '@witan/kubernetes';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { objectsIn, podOf, type KubeObject } from '../../kubernetes/objects.ts';
import { onlyInRevisions, type Recorded } from '../../revisions/held-values.ts';
import { asShown, renderingOf, type RecordedRendering } from '../../revisions/rendering.ts';
import type { Revision } from '../../revisions/revision.ts';
import { refuseDeployKey } from '../../rollout/deployers.ts';
import { deleteRecreated } from '../../rollout/plan.ts';
import { requireSecrets } from '../../rollout/secrets.ts';
import { withReader } from '../../rollout/session.ts';
import { waitForPods } from '../../rollout/wait.ts';
import { findApplication, isOwn, validate, waits } from './application.ts';
import { checkLeaving } from './deployer-record.ts';
import { writeBack } from './held.ts';
import { checkFlags, prepareInstall } from './install.ts';
import { refuseLosses } from './leave-checks.ts';
import { startRun } from './progress.ts';
import { APPLICATION_ANNOTATION, inputsOf, valuesRef, type Inputs } from './record.ts';
import { isHook, withRelease, type Invocation, type ReleaseJob } from './release.ts';
import { documentsIn, filesOf } from './render/documents.ts';
import { removeRelease } from './uninstall.ts';

const OPERANDS = { counts: [1], expected: 'RELEASE' };

/** The application stays in the manifest until the plain pods run. @throws CliError, ClientError */
export async function helmLeave(context: CommandContext, invocation: Invocation): Promise<void> {
  await withRelease(context, invocation, OPERANDS, async (job) => {
    const { session, helm, isDryRun } = job;
    const { steps } = session;
    await refuseDeployKey(session, 'hand a release back to Helm');
    await checkFlags(job, 'upgrade');
    const history = await helm.history();
    const { current, plan, plain } = await withReader(session, async (reader) => {
      const recorded = await findApplication(job, reader, history);
      const { revisions } = recorded;
      const found = await renderingOf(revisions, revisions.current);
      if (!isOwn(job, revisions) || !revisions.current || !found || revisions.unfinished) {
        const message =
          'the release has no finished revision; run witan helm upgrade or rollback first';
        throw new CliError('CLI_USAGE', message, {
          fields: { release: helm.release, namespace: helm.namespace },
        });
      }
      const rendering = revisions.hasSeveralSigners ? asShown(found, helm.namespace) : found;
      await checkLeaving(job, revisions, revisions.current);
      await startRun(job, history, revisions);
      await refuseLosses(job, revisions.current, onlyInRevisions(recorded));
      // The host gets no value before these checks have passed.
      const checked = objectsIn(rendering.files, helm.namespace).filter((one) => !isHook(one));
      const planned = await validate(job, checked);
      await checkedInstall(job, revisions.current, { ...rendering, config: {}, defaults: {} });
      return {
        current: revisions.current,
        plan: planned,
        plain: isDryRun ? undefined : await withValues(job, recorded, revisions.current, rendering),
      };
    });
    const names = [...current.secrets.keys()];
    if (names.length > 0) steps.noteOnce(`Kubernetes gets these values: ${names.join(', ')}`);
    if (plain !== undefined) {
      const objects = objectsIn(plain.files, helm.namespace);
      const regular = objects.filter((one) => !isHook(one));
      const install = await checkedInstall(job, current, plain);
      try {
        await writeBack(
          steps,
          [...objects.filter(isHook), ...objectsIn(plain.kept, helm.namespace)],
          names,
        );
        await deleteRecreated(steps, plan);
        await install.run();
      } finally {
        await removeExemptions(job, regular);
      }
      if (waits(job)) await waitForPods(steps, { objects: regular });
    }
    await removeRelease(job, current.application, false);
  });
}

async function checkedInstall(
  job: ReleaseJob,
  { application }: Revision,
  chart: RecordedRendering & Inputs,
): ReturnType<typeof prepareInstall> {
  const install = await prepareInstall(job, {
    ...chart,
    files: withExemptions(chart.files, job.helm.namespace),
    annotations: { [APPLICATION_ANNOTATION]: application },
    notes: '',
    definitions: [],
  });
  await install.check();
  return install;
}

async function withValues(
  { helm }: ReleaseJob,
  recorded: Recorded,
  current: Revision,
  { metadata, files, kept }: RecordedRendering,
): Promise<RecordedRendering & Inputs> {
  const { stored } = recorded;
  const refs = [...current.secrets.keys()].flatMap((name) => stored.refOf(name) ?? []);
  requireSecrets(current.part, stored.names);
  await stored.read([...refs, ...valuesRef(current)], true);
  const inputs = await inputsOf(recorded, current);
  if (inputs === undefined) throw new CliError('CLI_HELM_VALUES_UNAVAILABLE');
  const values = stored.require(refs);
  return {
    ...inputs,
    metadata,
    files: withSecretValues(files, helm.namespace, values),
    kept: withSecretValues(kept, helm.namespace, values),
  };
}

function isGuarded(object: KubeObject): boolean {
  return !isHook(object) && (podOf(object) !== undefined || object.kind === 'Rollout');
}

/**
 * The admission policy refuses the update without this annotation. It is part of that update, so
 * a killed command leaves it on no workload that is still confidential.
 */
function withExemptions(
  files: readonly DeploymentFile[],
  namespace: string,
): readonly DeploymentFile[] {
  const exempt = (one: KubeObject): KubeObject => {
    const annotations = { ...one.metadata.annotations, [ALLOW_UNPROTECTED]: 'true' };
    return isGuarded(one) ? { ...one, metadata: { ...one.metadata, annotations } } : one;
  };
  return filesOf(
    documentsIn(files, namespace).flatMap((document) =>
      document.objects.some(isGuarded)
        ? document.objects.map((one) => document.withText(toYaml(exempt(one))))
        : document,
    ),
  );
}

async function removeExemptions(
  { session }: ReleaseJob,
  objects: readonly KubeObject[],
): Promise<void> {
  // An object that is missing is no error.
  const argv = ['annotate', '--filename=-', `${ALLOW_UNPROTECTED}-`];
  await session.steps.query(argv, objects.filter(isGuarded));
}
