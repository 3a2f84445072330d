/** Reads the imported secrets of a cluster, and submits a change to them. */
import type { Client, SecretList, SettledDeployment } from '@witan/client';
import type { secretsChange } from '../approvals/change.ts';
import { collect, reportGiven, sendEach, type CollectOptions } from '../approvals/one-by-one.ts';
import { noteClocks } from '../checks/clocks.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import type { ValueOptions } from './values.ts';
import { pinnedDeployment } from '../trust/connect.ts';

export interface SecretChangeOptions extends ClusterOptions, CollectOptions, ValueOptions {}

/** A cluster and its secrets. */
export interface Found extends SecretList {
  readonly client: Client;
  readonly deployment: SettledDeployment;
}

/** Trust on first use is not enough for a value, which cannot be taken back. */
export async function requirePinned(
  context: CommandContext,
  options: ClusterOptions,
): Promise<void> {
  if ((await pinnedDeployment(context, options)) !== undefined) return;
  const message = 'secrets are sent only to a verified cluster; run witan verify first';
  throw new CliError('CLI_NOTHING_TO_TRUST', message);
}

/** Reads the active manifest and the list of secrets. */
export async function find(client: Client): Promise<Found> {
  const deployment = await client.getDeployment();
  if (deployment.kind !== 'settled') {
    throw new CliError('CLI_USAGE', 'the cluster has no manifest yet; run witan set first');
  }
  return { client, deployment, ...(await client.listSecrets()) };
}

/** Collects the approvals of a change, sends it, and prints the result. */
export async function submit(
  context: CommandContext,
  options: SecretChangeOptions,
  { client, deployment, mark }: Found,
  change: ReturnType<typeof secretsChange>,
): Promise<void> {
  noteClocks(context, mark.timeMs);
  context.printer.note(change.note);
  const collected = await collect(context, options, deployment.manifest, change);
  if (collected.kind === 'prepared') return;
  const { approvals, names: approvedBy } = collected;
  if (collected.kind === 'one-by-one') {
    reportGiven(context, approvedBy, change, await sendEach(client, change, approvals));
    return;
  }
  const { clusterId, previousTransition, action } = change;
  await client.changeSecrets({ clusterId, previousTransition, ...action, approvals });
  context.printer.result<'SecretSet'>(
    { ok: true, clusterId, ...change.json, inEffect: true, approvedBy },
    `${change.done}. Approved by ${approvedBy.join(', ')}.\n`,
  );
}
