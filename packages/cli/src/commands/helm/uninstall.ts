/** `witan helm uninstall` and `witan helm test`. */
import { readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { removeApplication } from '../../approvals/application-update.ts';
import type { CommandContext } from '../../context.ts';
import { requireApproved, signingOptions } from '../deploy/rollout.ts';
import { CliError } from '../../errors.ts';
import { writeOutput } from '../../files.ts';
import { isOn, wordsOf } from './arguments.ts';
import { readRecord } from './record.ts';
import { withRelease, type Invocation, type ReleaseJob } from './release.ts';
import { applicationOf, isInManifest } from './settings.ts';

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
    const last = (await helm.history()).at(-1);
    const record = await readRecord(helm, session.active, last?.revision);
    const unfinished = await readFile(path, 'utf8').catch(() => undefined);
    const application = job.options.application ?? record?.application ?? unfinished;
    if (last === undefined && application === undefined && !isOn(given, '--ignore-not-found'))
      throw notFound(job);
    if (!isDryRun && application !== undefined) await writeOutput({ path, content: application });
    if (last !== undefined && !isDryRun && !(last.status === 'uninstalled' && unfinished))
      await helm.show(['uninstall', release, job.timeout, ...wordsOf(given.flags)]);
    const generation = await remove(job, application);
    if (!isDryRun) await rm(path, { force: true });
    const result = { ok: true, release, namespace, application, generation };
    const done = generation === undefined ? '' : `Application ${application} is removed.\n`;
    context.printer.result<'Helm'>(
      { ...result, ...(isDryRun && { dryRun: true }) },
      isDryRun ? 'Dry run: nothing was changed.\n' : done,
    );
  });
}

async function remove(
  job: ReleaseJob,
  application: string | undefined,
): Promise<number | undefined> {
  const { session, isDryRun } = job;
  if (application === undefined && isInManifest(job, applicationOf(job))) {
    session.steps.noteOnce(
      `Warning: the application ${applicationOf(job)} stays in the manifest, ` +
        'because no owner has signed that it is this release. ' +
        'To remove it, run this command with --application.',
    );
  }
  if (application === undefined || !isInManifest(job, application)) return undefined;
  const options = { ...signingOptions(session), yes: true, dryRun: isDryRun };
  const removed = await removeApplication(session.steps.context, application, options);
  return requireApproved(session, removed).generation;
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
