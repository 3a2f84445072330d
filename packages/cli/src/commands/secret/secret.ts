/** `witan secret set`, `get`, `list` and `delete`. */
import { prepareSecrets, type Client } from '@witan/client';
import type { SecretVersion } from '@witan/manifest';
import { secretsChange, type Change } from '../../approvals/change.ts';
import type { CollectOptions } from '../../approvals/one-by-one.ts';
import { refusePresented } from '../../certificates/stored.ts';
import { timeoutMsOf, type ClusterOptions, type CommandContext } from '../../context.ts';
import { Steps } from '../../kubernetes/steps.ts';
import { pinByKeys } from '../../workspace/workspace.ts';
import { CliError, missingOption } from '../../errors.ts';
import { exists } from '../../files.ts';
import { table } from '../../output/printer.ts';
import { openSigners } from '../../owner-keys/signer.ts';
import { brokerValueWarnings, replacedLoginWarnings } from '../../secrets/broker-values.ts';
import { setsNames } from '../../secrets/proposal.ts';
import { readValues as readStored } from '../../approvals/read-values.ts';
import { usersOf } from '../../manifests/secret-users.ts';
import { checkCount, checkName, readValues, saltFor } from '../../secrets/values.ts';
import type { Values } from '../../secrets/values.ts';
import { writeStandardOutput } from '../../stdio/streams.ts';
import { storedKeys } from '../../workspace/stored.ts';
import { unknownName } from '../../unknown-name.ts';
import { withClient, type TrustOptions } from '../../trust/trust.ts';
import {
  find,
  requirePinned,
  submit,
  type Found,
  type SecretChangeOptions,
} from '../../secrets/change.ts';

/** @throws CliError, ClientError */
export async function secretList(context: CommandContext, options: TrustOptions): Promise<void> {
  const { secrets, deployment } = await withClient(context, options, find);
  const users = usersOf(deployment.manifest);
  const records = new Map(secrets.map((secret) => [secret.name, secret]));
  const listed = [...new Set([...records.keys(), ...users.keys()])].toSorted().map((name) => {
    const record = records.get(name);
    const state = record?.deleted === true ? ('deleted' as const) : ('set' as const);
    return {
      name,
      state: record === undefined ? ('missing' as const) : state,
      version: record?.version ?? 0,
      changedAtMs: record?.changedAtMs,
      application: record?.application,
      leftOver: record?.leftOver,
      workloads: users.get(name) ?? [],
    };
  });
  const rows = listed.map(({ name, state, version, changedAtMs, workloads }) => [
    name,
    state,
    version === 0 ? '-' : String(version),
    changedAtMs === undefined ? '-' : new Date(changedAtMs).toISOString(),
    workloads.join(', ') || '-',
  ]);
  const head = ['SECRET', 'STATE', 'VERSION', 'CHANGED', 'WORKLOADS'];
  context.printer.result<'SecretList'>(
    { ok: true, clusterId: deployment.clusterId, secrets: listed },
    rows.length === 0 ? 'The cluster has no imported secrets.\n' : table([head, ...rows]),
  );
}

/** @throws CliError CLI_SECRET_UNKNOWN, CLI_APPROVALS_PENDING, and owner key errors; ClientError */
export async function secretGet(
  context: CommandContext,
  name: string,
  options: ClusterOptions & Pick<CollectOptions, 'ownerKey'> & { readonly manifest?: string },
): Promise<void> {
  checkName(name);
  const signers = await openSigners(
    context,
    options.ownerKey ?? (await storedKeys(context, options)),
  );
  const { ownerKey, manifest } = options;
  const steps = new Steps(context, timeoutMsOf(options));
  const pinned = ownerKey && manifest === undefined && (await pinByKeys(steps, options, ownerKey));
  await withClient(context, { ...options, ...pinned }, async (client) => {
    const found = await find(client);
    storedVersions(found, [name]);
    const read = await readStored({ ...found, context, signers }, [{ name }], { propose: true });
    const value = Buffer.concat(read ?? []);
    if (['text', 'wide'].includes(context.printer.format)) return writeStandardOutput(value, false);
    const { clusterId } = found.deployment;
    const valueBase64 = value.toString('base64');
    context.printer.result<'SecretGet'>({ ok: true, clusterId, name, valueBase64 }, '');
  });
}

/** @throws CliError, ManifestError before anything is sent; ClientError */
export async function secretSet(
  context: CommandContext,
  words: readonly string[],
  options: SecretChangeOptions,
): Promise<void> {
  const name = words.length === 0 ? undefined : words.join(' ');
  // With --file, it is the name of a Kubernetes Secret, which may have dots.
  if (name !== undefined) checkName(options.file ? `default/${name}/key` : name);
  const isSeparate = options.propose === true || options.prepare !== undefined;
  if (isSeparate && options.saltFile === undefined) {
    const expected = 'a file that the first owner creates with this option, and the others reuse';
    throw missingOption({ option: '--salt-file', expected });
  }
  await requirePinned(context, options);
  const values = await readValues(context, name, options);
  await withClient(context, options, async (client) => {
    const found = await find(client);
    const { manifest } = found.deployment;
    refusePresented(manifest, values);
    const stored = found.secrets.map((secret) => secret.name);
    const warnings = [
      ...brokerValueWarnings(manifest, values),
      ...replacedLoginWarnings(manifest, values, stored),
    ];
    for (const warning of warnings) context.printer.note(warning);
    const isJoining = options.saltFile !== undefined && (await exists(options.saltFile));
    const salt = await saltFor(context, options.saltFile);
    const prepared = prepareSecrets(found, values, salt);
    const change = secretsChange(found.deployment, prepared.change, prepared.content);
    if (isSeparate && isJoining) await refuseOtherValue(client, change, values);
    await submit(context, options, found, change);
  });
}

/** An owner who has the salt file means to approve the pending change, not to open a second. */
async function refuseOtherValue(client: Client, change: Change, values: Values): Promise<void> {
  const pending = (await client.getPending()).changes
    .filter(({ action }) => action.kind === 'secrets' && setsNames(action.change, values))
    .map(({ id }) => id);
  if (pending.length === 0 || pending.includes(change.proposal)) return;
  throw new CliError('CLI_SECRET_DIFFERS', { fields: { proposal: pending.join(', ') } });
}

/** @throws CliError CLI_USAGE, CLI_SECRET_UNKNOWN, and owner key errors; ClientError */
export async function secretDelete(
  context: CommandContext,
  names: readonly string[],
  options: SecretChangeOptions,
): Promise<void> {
  for (const name of names) checkName(name);
  checkCount(names.length);
  await requirePinned(context, options);
  await withClient(context, options, async (client) => {
    const found = await find(client);
    const secrets = storedVersions(found, names);
    const change = secretsChange(found.deployment, { action: 'delete', secrets });
    await submit(context, options, found, change);
  });
}

/** @throws CliError CLI_SECRET_UNKNOWN unless each name has a value */
function storedVersions(found: Found, names: readonly string[]): readonly SecretVersion[] {
  const stored = found.secrets.filter(({ deleted }) => !deleted);
  const known = stored.map(({ name }) => name);
  const unknown = names.find((name) => !known.includes(name));
  if (unknown !== undefined) {
    const message = 'the cluster has no imported secret with this name';
    throw unknownName('CLI_SECRET_UNKNOWN', message, { found: unknown, known });
  }
  return stored
    .filter(({ name }) => names.includes(name))
    .map(({ name, version }) => ({ name, version }));
}
