/**
 * `witan helm rollback`. The application returns to a generation of the verified history. Helm's
 * stored objects are never signed, because the host can change them.
 */
import { rollBackApplication } from '../../approvals/application-update.ts';
import type { CommandContext } from '../../context.ts';
import { objectsIn } from '../../kubernetes/objects.ts';
import { deleteRecreated, planChanges } from '../../rollout/plan.ts';
import { requireApproved, signingOptions } from '../deploy/rollout.ts';
import { requireSecrets } from '../deploy/secrets.ts';
import { switchToRecreate } from '../../rollout/strategy.ts';
import { CliError, wrongOption } from '../../errors.ts';
import { storeInitdata } from '../../workspace/initdata.ts';
import { wordsOf } from './arguments.ts';
import { progressFor, startRun, tracked, type Start } from './progress.ts';
import { isAccepted, readRecord, type ReleaseRecord } from './record.ts';
import { isHook, settle, withRelease, type Invocation, type ReleaseJob } from './release.ts';

const OPERANDS = { counts: [1, 2], expected: 'RELEASE, and optionally REVISION' };

/** @throws CliError, ClientError */
export async function helmRollback(context: CommandContext, invocation: Invocation): Promise<void> {
  await withRelease(context, invocation, OPERANDS, async (job) => {
    const { session, helm, given, options, isDryRun } = job;
    const { steps } = session;
    const { release, namespace } = helm;
    const start = await startRun(session, helm, { isDryRun, isRollback: true });
    const begun = progressFor(start, `rollback ${given.operands[1] ?? '0'}`);
    const target = begun.target ?? chooseTarget(job, start);
    const last = start.history.at(-1);
    const isCurrent = last?.revision === target && last.status === 'deployed';
    const isApplied = isCurrent || (start.isApplied && begun === start.unfinished);
    const record = await readRecord(helm, session.active, target);
    if (record === undefined)
      throw new CliError('CLI_HELM_REVISION_UNSIGNED', { fields: { release, revision: target } });
    await refuseSubstitute(job, start, { record, target });
    const { application } = record;
    const texts = ['manifest', 'hooks'].map(async (name) => ({
      name,
      text: await helm.output(['get', name, release, `--revision=${target}`]),
    }));
    const objects = objectsIn(await Promise.all(texts), namespace);
    await storeInitdata(session.workspace.directory, objects);
    const regular = objects.filter((one) => !isHook(one));
    const plan = await planChanges(steps, isApplied ? [] : regular, options.recreate === true);
    const reason = start.history.length === 1 ? ', because it has no earlier one' : '';
    const what = isCurrent
      ? `stays at revision ${target}${reason}`
      : `returns to revision ${target}`;
    steps.noteOnce(`Release ${namespace}/${release} ${what}.`);
    const { allowDowngrade = false } = options;
    const signing = { ...signingOptions(session), to: String(record.generation), allowDowngrade };
    if (isDryRun) {
      await rollBackApplication(steps.context, application, { ...signing, dryRun: true });
      const result = { ok: true, dryRun: true, release, namespace, application };
      context.printer.result<'Helm'>(result, 'Dry run: nothing was changed.\n');
      return;
    }
    const { json, text } = await tracked(session, helm, { ...begun, target }, async () => {
      const updated = requireApproved(
        session,
        await rollBackApplication(steps.context, application, signing),
      );
      if (!isApplied) {
        await requireSecrets(session, updated.manifest, application);
        await deleteRecreated(steps, plan);
        await switchToRecreate(steps, regular);
        await helm.show([
          'rollback',
          release,
          String(target),
          job.timeout,
          ...wordsOf(given.flags),
        ]);
      }
      return await settle(job, { application, updated, objects });
    });
    context.printer.result<'Helm'>(json, text);
  });
}

/**
 * The host numbers the revisions, and could present any earlier one as the target (I15).
 *
 * @throws CliError CLI_HELM_REVISION_UNSIGNED
 */
async function refuseSubstitute(
  { session, helm, given }: ReleaseJob,
  { history }: Start,
  { record, target }: { readonly record: ReleaseRecord; readonly target: number },
): Promise<void> {
  const [, wanted = '0'] = given.operands;
  if (isAccepted(session, record) || wanted === String(record.revision)) return;
  if (wanted === '0') {
    const deployed = history.findLast(({ status }) => status === 'deployed');
    const current = await readRecord(helm, session.active, deployed?.revision);
    if (current && isAccepted(session, current) && record.generation >= current.previous) return;
  }
  const { release } = helm;
  const message =
    `revision ${target} has the pods of revision ${record.revision}, from generation ` +
    `${record.generation}, so nothing was changed; if you want those, run witan helm rollback ` +
    `${release} ${record.revision}`;
  throw new CliError('CLI_HELM_REVISION_UNSIGNED', message, {
    fields: { release, revision: target },
  });
}

/**
 * By default, the revision before the last change. Unlike Helm, it skips revisions that failed. It
 * is the current one if an upgrade stopped before it reached Helm, or if there is no other.
 *
 * @throws CliError CLI_USAGE
 */
function chooseTarget({ helm, given }: ReleaseJob, start: Start): number {
  const { history, unfinished, isApplied } = start;
  const [, wanted = '0'] = given.operands;
  const usable = history.filter(({ status }) => ['superseded', 'deployed'].includes(status));
  const [previous, current] = [usable.at(-2), usable.at(-1)];
  if (wanted !== '0' && history.length > 0) {
    const found = history.find(({ revision }) => String(revision) === wanted);
    if (found !== undefined) return found.revision;
    const expected = `one of ${history.map(({ revision }) => revision).join(', ')}`;
    throw wrongOption({ option: 'REVISION', expected, found: wanted.slice(0, 20) });
  }
  if (current === undefined) {
    const fields = { release: helm.release, namespace: helm.namespace };
    throw new CliError('CLI_USAGE', 'no revision of this release was ever deployed', { fields });
  }
  const isUnfinished = current !== history.at(-1) || (unfinished !== undefined && !isApplied);
  return (isUnfinished ? current : (previous ?? current)).revision;
}
