/** `witan helm uninstall` and `witan helm test`. */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { withRevisions } from '../../applications/merge.ts';
import { applicationsOf, NO_PART } from '../../applications/parts.ts';
import { removeApplication, requirePurging } from '../../revisions/purge.ts';
import { refuseDroppedCrl } from '../../checks/lost-records.ts';
import type { CommandContext } from '../../context.ts';
import {
  requireApproved,
  signingOptions,
  withReader,
  writeActive,
  type Session,
} from '../../rollout/session.ts';
import { refuseDeployKey } from '../../rollout/deployers.ts';
import { CliError } from '../../errors.ts';
import { onlyInRevisions, type Recorded } from '../../revisions/held-values.ts';
import { writeOutput } from '../../files.ts';
import { isOn, wordsOf } from './arguments.ts';
import { checkFlags } from './install.ts';
import { withRelease, type Invocation, type ReleaseJob } from './release.ts';
import { findApplication, isOwn, requireOwn } from './application.ts';

const OPERANDS = { counts: [1], expected: 'RELEASE' };

/**
 * Helm goes first, because its hooks need their identity. A file then stands in for the release
 * until the application has left the manifest too.
 *
 * @throws CliError, ClientError
 */
export async function helmUninstall(
  context: CommandContext,
  invocation: Invocation,
): Promise<void> {
  await withRelease(context, invocation, OPERANDS, async (job) => {
    const { session, helm, given, isDryRun } = job;
    const { release, namespace } = helm;
    const path = join(session.workspace.directory, 'runs', `${namespace}.${release}.uninstall`);
    const { deleteData = false } = job.options;
    let keepsHistory = isOn(given, '--keep-history');
    if (deleteData && keepsHistory)
      throw new CliError('CLI_USAGE', 'pass either --delete-data or --keep-history');
    await refuseDeployKey(session, 'uninstall a release');
    await checkFlags(job, 'uninstall');
    const history = await helm.history();
    const last = history.at(-1);
    const unfinished = await readFile(path, 'utf8').catch(() => undefined);
    const application = await withReader(session, async (reader) => {
      if (deleteData && reader !== undefined) await requirePurging(reader.client);
      const named = job.options.application ?? unfinished;
      const options = { ...job.options, ...(named !== undefined && { application: named }) };
      const recorded = await findApplication({ ...job, options }, reader, history);
      const { revisions } = recorded;
      keepsHistory ||= !deleteData && isOwn(job, revisions) && hasOnlyCopy(job, recorded);
      if (named !== undefined) requireOwn(job, revisions);
      if (named !== undefined || isOwn(job, revisions)) return revisions.application;
      if (revisions.current !== undefined && revisions.current.helm === undefined) {
        session.steps.noteOnce(
          `Warning: the application ${revisions.application} stays in the manifest, because no ` +
            'record says that it is this release. To remove it, pass --application.',
        );
      }
      return undefined;
    });
    if (last === undefined && application === undefined && !isOn(given, '--ignore-not-found'))
      throw notFound(job);
    if (application !== undefined) requireRemovable(session, application);
    if (!isDryRun && application !== undefined) await writeOutput({ path, content: application });
    if (last !== undefined && !isDryRun && !(last.status === 'uninstalled' && unfinished))
      await helm.show(['uninstall', release, job.timeout, ...wordsOf(given.flags)]);
    await removeRelease(job, application, keepsHistory);
    if (!isDryRun) await rm(path, { force: true });
  });
}

/**
 * Other applications can prevent the removal, which must not fail after Helm's part (I16).
 *
 * @throws CliError
 */
export function requireRemovable({ steps, active }: Session, application: string): void {
  if (active === undefined) return;
  const next = withRevisions(active.manifest, application, { part: NO_PART, list: undefined });
  refuseDroppedCrl({ context: steps.context, deployment: active }, next);
}

/** Only current values outlast an application, but a claim may need those of a failed upgrade. */
function hasOnlyCopy({ session }: ReleaseJob, recorded: Recorded): boolean {
  const { application } = recorded.revisions;
  const names = onlyInRevisions(recorded);
  if (names.length === 0) return false;
  session.steps.noteOnce(
    `The revisions stay for a reinstallation, because only they have ${names.join(', ')}. ` +
      `To delete them, run witan application remove ${application}.`,
  );
  return true;
}

/** Takes the application out of the manifest, and prints the result. */
export async function removeRelease(
  { session, helm: { release, namespace }, isDryRun, options: { deleteData = false } }: ReleaseJob,
  application: string | undefined,
  keepsRevisions: boolean,
): Promise<void> {
  const {
    steps: { context },
    active,
  } = session;
  const options = {
    ...signingOptions(session),
    yes: true,
    dryRun: isDryRun,
    keepsRevisions,
    deleteData,
  };
  const isListed =
    application !== undefined && active && applicationsOf(active.manifest).includes(application);
  if (deleteData && !isListed)
    context.printer.note(
      'No data was deleted, because no application was removed; see witan purge.\n',
    );
  const removed = isListed ? await removeApplication(context, application, options) : undefined;
  const generation = removed && requireApproved(session, removed).generation;
  if (removed !== undefined && !isDryRun) await writeActive(session, removed);
  const done = generation === undefined ? '' : `Application ${application} is removed.\n`;
  context.printer.result<'Helm'>(
    { ok: true, release, namespace, application, generation, ...(isDryRun && { dryRun: true }) },
    isDryRun ? 'Dry run: nothing was changed.\n' : done,
  );
}

function notFound({ helm: { release, namespace } }: ReleaseJob): CliError {
  const message =
    'the release does not exist; pass --namespace, or --application to remove what is left of ' +
    'it in the manifest';
  return new CliError('CLI_USAGE', message, { fields: { release, namespace } });
}

/** The test pods were approved with the release. @throws CliError CLI_HELM_FAILED */
export async function helmTest(context: CommandContext, invocation: Invocation): Promise<void> {
  await withRelease(context, invocation, OPERANDS, async ({ helm, given, timeout }) => {
    const { release, namespace } = helm;
    await helm.show(['test', release, timeout, ...wordsOf(given.flags)]);
    const text = `The tests of ${namespace}/${release} passed.\n`;
    context.printer.result<'Helm'>({ ok: true, release, namespace }, text);
  });
}
