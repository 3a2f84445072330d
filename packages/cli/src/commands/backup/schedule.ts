/** `witan backup schedule`: creates the CronJob that saves backups, and runs it once. */
import { randomBytes } from 'node:crypto';
import { fieldsOf } from '@witan/core';
import { BACKUPS_KEPT, backupSchedule, STORAGE } from '@witan/kubernetes';
import { timeoutMsOf, type CommandContext } from '../../context.ts';
import { CliError, missingOption, wrongOption } from '../../errors.ts';
import { Steps } from '../../kubernetes/steps.ts';
import { endpointsOf } from '../../trust/connect.ts';
import { withVerified, type TrustOptions } from '../../trust/trust.ts';
import { installationAt, type Installation } from '../../installation/location.ts';
import { backupImage } from '../../installation/azure.ts';
import { mergeOptions, settingsOfOptions } from '../../installation/recorded-options.ts';
import { readLive } from '../../installation/live.ts';
import { coordinatorsIn } from '../../installation/reference-values.ts';

/** Options of `witan backup schedule`. */
export interface ScheduleOptions extends TrustOptions {
  readonly image?: string;
  readonly reuseClaim?: boolean;
  readonly storage?: string;
  readonly storageClass?: string;
}

/** @throws CliError CLI_USAGE, CLI_NO_PODS, CLI_KUBECTL_FAILED; ClientError */
export async function scheduleBackups(
  context: CommandContext,
  options: ScheduleOptions,
): Promise<void> {
  const endpoints = await endpointsOf(context, options);
  const installed = installationAt(endpoints);
  if (installed === undefined) {
    const expected = 'kubernetes:NAMESPACE/NAME; elsewhere, run witan backup save from a timer';
    throw wrongOption({ option: '--endpoint', expected, found: endpoints.join(', ') });
  }
  const manifest = await withVerified(context, options, (_, one) => Promise.resolve(one.manifest));
  if (!manifest.owners.some(({ roles }) => roles.includes('recovery'))) {
    const message = 'nobody could decrypt a backup; give an owner the role recovery first';
    throw new CliError('CLI_USAGE', message);
  }
  const steps = new Steps(context, timeoutMsOf(options));
  const cronJob = await applySchedule(steps, installed, coordinatorsIn(manifest), options);
  const { namespace } = installed;
  const job = `${cronJob}-${randomBytes(3).toString('hex')}`;
  const kubectl = (...argv: string[]) => steps.kubectl([...argv, `--namespace=${namespace}`]);
  await kubectl('create', 'job', job, `--from=cronjob/${cronJob}`);
  const timeout = `--timeout=${Math.ceil(steps.timeoutMs / 1000)}s`;
  try {
    await kubectl('wait', `job/${job}`, '--for=condition=complete', timeout);
  } catch (error) {
    const pods = `--selector=job-name=${job} --namespace=${namespace}`;
    context.printer.note(`No backup was saved yet. See kubectl describe pods ${pods}\n`);
    throw error;
  }
  context.printer.result<'BackupSchedule'>(
    { ok: true, namespace, cronJob, job },
    `Saved a first backup. The CronJob ${namespace}/${cronJob} saves one every hour, and keeps ` +
      `${BACKUPS_KEPT} on the claim of that name.\nCopy them out of the cluster regularly.\n`,
  );
}

/** An existing claim keeps its size and class by default. @returns the objects' name */
async function applySchedule(
  steps: Steps,
  installed: Installation,
  coordinators: readonly unknown[],
  options: ScheduleOptions,
): Promise<string> {
  const name = `${installed.name}-backups`;
  const { statefulSet, placement } = await readLive(steps, installed);
  const [claim] = await steps.get<unknown>(installed.namespace, [`persistentvolumeclaim/${name}`]);
  const isNew = (await steps.get(installed.namespace, [`cronjob/${name}`])).length === 0;
  if (claim !== undefined && isNew && options.reuseClaim !== true) {
    const expected = `your consent to delete all but the newest ${BACKUPS_KEPT} backups on it`;
    const next = 'copy the backups that you need from the claim, and pass --reuse-claim';
    throw missingOption({ option: '--reuse-claim', expected, found: `the claim ${name}` }, next);
  }
  const { storageClassName, resources } = fieldsOf(fieldsOf(claim)['spec']);
  const { storage } = fieldsOf(fieldsOf(resources)['requests']);
  const kept = {
    storage: typeof storage === 'string' ? storage : STORAGE,
    storageClass: typeof storageClassName === 'string' ? storageClassName : '',
  };
  const place = settingsOfOptions(mergeOptions({ ...options, ...installed }, kept));
  const [container] = [fieldsOf(statefulSet.spec?.template?.spec)['containers']].flat();
  const image =
    options.image ?? (await backupImage(steps.context, String(fieldsOf(container)['image'])));
  const objects = backupSchedule({ ...place, placement }, { image, coordinators });
  await steps.kubectl(
    ['apply', '--filename=-'],
    objects.map(({ object }) => object),
  );
  return name;
}
