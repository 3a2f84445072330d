/** `witan helm leave`: hands a release back to plain Helm, with its values. */
import { ALLOW_UNPROTECTED, withSecretValues } from '@witan/kubernetes';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { objectsIn, podOf, type KubeObject } from '../../kubernetes/objects.ts';
import type { Recorded } from '../../revisions/held-values.ts';
import type { Revision } from '../../revisions/revision.ts';
import { deleteRecreated, planChanges } from '../../rollout/plan.ts';
import { refuseExposingShared } from '../../rollout/other-users.ts';
import { namesIn, requireSecrets } from '../../rollout/secrets.ts';
import { withReader } from '../../rollout/session.ts';
import { waitForPods } from '../../rollout/wait.ts';
import { refuseWeakenings } from '../../rollout/weakening.ts';
import { findApplication, isOwn, validate, waits } from './application.ts';
import { isPlaceholder, liveValues, writeBack } from './held.ts';
import { checkFlags, prepareInstall } from './install.ts';
import {
  APPLICATION_ANNOTATION,
  inputsOf,
  renderingOf,
  valuesRef,
  type Inputs,
  type RecordedRendering,
} from './record.ts';
import { isHook, withRelease, type Invocation, type ReleaseJob } from './release.ts';
import { removeRelease } from './uninstall.ts';

const OPERANDS = { counts: [1], expected: 'RELEASE' };
/** What only an attested pod gets, by its field in the manifest. */
const NOT_PORTABLE = {
  encryptedVolumes: 'encrypted-volumes',
  secrets: 'derived-secrets',
  transitKeys: 'transit-keys',
};

/** The application stays in the manifest until the plain pods run. @throws CliError, ClientError */
export async function helmLeave(context: CommandContext, invocation: Invocation): Promise<void> {
  await withRelease(context, invocation, OPERANDS, async (job) => {
    const { session, helm, options, isDryRun } = job;
    const { steps } = session;
    await checkFlags(job, 'upgrade');
    const history = await helm.history();
    const { current, plain } = await withReader(session, async (reader) => {
      const recorded = await findApplication(job, reader, history);
      const { revisions } = recorded;
      const rendering = await renderingOf(revisions, revisions.current);
      if (!isOwn(job, revisions) || !revisions.current || !rendering || revisions.unfinished) {
        const message =
          'the release has no finished revision; run witan helm upgrade or rollback first';
        throw new CliError('CLI_USAGE', message, {
          fields: { release: helm.release, namespace: helm.namespace },
        });
      }
      await refuseLosses(job, revisions.current);
      // The host gets no value before these checks have passed.
      const checked = objectsIn(rendering.files, helm.namespace).filter((one) => !isHook(one));
      await validate(job, checked);
      return {
        current: revisions.current,
        plain: isDryRun ? undefined : await withValues(job, recorded, revisions.current, rendering),
      };
    });
    const names = [...current.secrets.keys()];
    if (names.length > 0) steps.noteOnce(`Kubernetes gets these values: ${names.join(', ')}`);
    if (plain !== undefined) {
      const objects = objectsIn(plain.files, helm.namespace);
      const regular = objects.filter((one) => !isHook(one));
      const plan = await planChanges(steps, regular, options.recreate === true, {
        isForHelm: true,
      });
      const annotations = { [APPLICATION_ANNOTATION]: current.application };
      const install = await prepareInstall(job, {
        ...plain,
        annotations,
        notes: '',
        definitions: [],
      });
      await install.check();
      await annotate(job, regular, `${ALLOW_UNPROTECTED}=true`);
      try {
        await writeBack(
          steps,
          [...objects.filter(isHook), ...objectsIn(plain.kept, helm.namespace)],
          names,
        );
        await deleteRecreated(steps, plan);
        await install.run();
      } finally {
        await annotate(job, regular, `${ALLOW_UNPROTECTED}-`);
      }
      if (waits(job)) await waitForPods(steps, { objects: regular });
    }
    await removeRelease(job, current.application, false);
  });
}

/** @throws CliError CLI_PROTECTION_DROPPED, CLI_HELD_VALUE_EXPOSED, CLI_SECRETS_MISSING */
async function refuseLosses(
  job: ReleaseJob,
  { application, part, secrets }: Revision,
): Promise<void> {
  const {
    session: { active },
    options,
  } = job;
  const lost = [...part.workloads].flatMap(([name, one]) =>
    Object.entries(NOT_PORTABLE)
      .filter(([field]) => [one[field] ?? []].flat().length > 0)
      .map(([, id]) => ({ id, text: `${name} loses access to its ${id.replace('-', ' ')}` })),
  );
  refuseWeakenings(lost, options);
  if (active !== undefined)
    refuseExposingShared(active.manifest, application, [...secrets.keys()], options.exposeSecret);
  const used = new Set(
    [...part.workloads.values()].flatMap((one) => namesIn(one, 'importedSecrets')),
  );
  const foreign = [...used].filter((name) => name.includes('/') && !secrets.has(name));
  const live = await liveValues(job, foreign);
  const missing = foreign.filter((name) => {
    const value = live.get(name);
    return value === undefined || value.length === 0 || isPlaceholder(value);
  });
  if (missing.length === 0) return;
  const message =
    'the pods use held Secrets that this release does not define; let their release leave first, ' +
    'or write the output of witan secret get into them';
  throw new CliError('CLI_SECRETS_MISSING', message, { fields: { secrets: missing.join(', ') } });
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

/** The admission policy refuses the update without this annotation. */
async function annotate(
  { session }: ReleaseJob,
  objects: readonly KubeObject[],
  change: string,
): Promise<void> {
  const guarded = objects.filter(
    (one) => podOf(one) !== undefined || ['Rollout', 'Secret'].includes(one.kind),
  );
  const names = guarded.map(({ apiVersion, kind, metadata: { name, namespace } }) => ({
    apiVersion,
    kind,
    metadata: { name, namespace },
  }));
  // An object that is missing is no error.
  await session.steps.query(['annotate', '--overwrite', '--filename=-', change], names);
}
