/** `witan application` and `witan rollback`. */
import { ClientError } from '@witan/client';
import { reportUpdate } from '../../approvals/outcomes.ts';
import { trusted, type TrustOptions } from '../../trust/trust.ts';
import type { CommandContext } from '../../context.ts';
import { SIMULATED_WARNING, table } from '../../output/printer.ts';
import { applicationsOf, partOf, rollingOutIn } from '../../applications/parts.ts';
import { removeApplication } from '../../revisions/purge.ts';
import { retireApplication, rollBackApplication } from '../../rollout/rollback.ts';
import type { RollbackOptions, UpdateOptions } from '../../approvals/application-update.ts';

/** @throws ClientError CLIENT_NO_MANIFEST and others; CliError */
export async function list(context: CommandContext, options: TrustOptions): Promise<void> {
  const { client } = await trusted(context, options);
  const deployment = await client.getDeployment().finally(() => client.close());
  if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
  const { clusterId, manifest, mark, simulated } = deployment;
  const applications = applicationsOf(manifest).map((name) => {
    const part = partOf(manifest, name);
    const { workloads, services } = part;
    const rollingOut = rollingOutIn(part);
    const deployers = manifest.deployers.get(name)?.keys.map((key) => key.name);
    const names = { workloads: [...workloads.keys()], services: [...services.keys()] };
    return { name, ...names, rollingOut, ...(deployers && { deployers }) };
  });
  const unnamed = [...partOf(manifest, undefined).workloads.keys()];
  const rows = applications.map(({ name, workloads, services, rollingOut }) => [
    name,
    String(services.length),
    rollingOut.length === 0 ? 'retired' : 'accepted',
    workloads.join(', '),
  ]);
  const grants = [...manifest.deployers].map(([name, { keys, threshold, paused }]) => {
    const names = keys.map((key) => key.name).join(', ');
    return `Deployers of ${name}: ${threshold} of ${names}${paused ? ' (paused)' : ''}\n`;
  });
  const head = ['APPLICATION', 'SERVICES', 'OLD PODS', 'WORKLOADS'];
  context.printer.result<'ApplicationList'>(
    { ok: true, simulated, clusterId, generation: mark.generation, applications, unnamed },
    (simulated ? SIMULATED_WARNING : '') +
      (rows.length === 0 ? 'No applications.\n' : table([head, ...rows])) +
      grants.join('') +
      (unnamed.length === 0 ? '' : `Workloads of no application: ${unnamed.join(', ')}\n`),
  );
}

export async function remove(
  context: CommandContext,
  name: string,
  options: UpdateOptions & { readonly deleteData?: boolean },
): Promise<void> {
  const updated = await removeApplication(context, name, options);
  const data =
    options.deleteData === true
      ? ''
      : ' Its imported secrets and encrypted volumes stay; see witan purge.';
  const next = `Its pods keep running until you delete them.${data}\n`;
  reportUpdate(context, {
    ...updated,
    text: updated.text + (updated.status === 'set' ? next : ''),
  });
}

export async function retire(
  context: CommandContext,
  name: string,
  options: UpdateOptions,
): Promise<void> {
  const updated = await retireApplication(context, name, options);
  const left = rollingOutIn(partOf(updated.manifest, name));
  if (left.length > 0 && options.manifest === undefined) {
    context.printer.note(
      `Warning: several guest images or minimum TCBs stay accepted for ${left.join(', ')}. ` +
        'To keep only the current ones, pass the application file with --manifest.\n',
    );
  }
  reportUpdate(context, updated);
}

export async function rollback(
  context: CommandContext,
  name: string,
  options: RollbackOptions,
): Promise<void> {
  const updated = await rollBackApplication(context, name, options);
  const next =
    "Next: apply that generation's Kubernetes objects. When its pods are running, run " +
    `witan application retire ${name}.\n`;
  reportUpdate(context, {
    ...updated,
    text: updated.text + (updated.status === 'set' ? next : ''),
  });
}
