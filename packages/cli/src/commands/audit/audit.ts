/**
 * `witan audit …`: queries the audit log. Leaves are verified against one signed tree head after
 * attestation.
 */
import { recoveriesOf, type Client, type FetchedLeaves, type LeafRange } from '@witan/client';
import type { LeafKind, LogLeaf } from '@witan/manifest';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { HOLDER_HEAD, rowOfHolders, sortHolders, type Holders } from '../../output/holders.ts';
import { describeReach, reachToJson, timeOf } from '../../output/leaves.ts';
import { SIMULATED_WARNING, table, type Output } from '../../output/printer.ts';
import { describeRecoveries, recoveriesToJson } from '../../trust/recoveries.ts';
import { secretsOf, usersOf } from '../../manifests/secret-users.ts';
import { unknownName } from '../../unknown-name.ts';
import { numberOf } from './receipt.ts';
import { trusted, type TrustOptions } from '../../trust/trust.ts';
import { signersOf } from '../../output/owner-names.ts';

/** The range of the log to query. */
export interface AuditOptions extends TrustOptions {
  readonly from?: string;
  readonly to?: string;
  readonly limit?: string;
  readonly sinceVerified?: boolean;
}

export interface AuditApprovalsOptions extends AuditOptions {
  readonly generation?: string;
}

type Kind<Name extends LogLeaf['kind']> = LogLeaf & { readonly kind: Name };

type AuditKind = 'AuditApprovals' | 'AuditMeasurements' | 'AuditRecoveries' | 'AuditSecret';

/** The fields that are specific to one audit query. */
type Specific<Result> = Result extends unknown
  ? Omit<Result, 'ok' | 'simulated' | 'clusterId' | 'log'>
  : never;

interface Answer {
  readonly json: Specific<Output[AuditKind]>;
  readonly text: string;
}

/** Who approved a generation, or everything that was approved. @throws CliError, ClientError */
export async function auditApprovals(
  context: CommandContext,
  options: AuditApprovalsOptions,
): Promise<void> {
  const wanted =
    options.generation === undefined ? undefined : numberOf('--generation', options.generation);
  await answer(context, options, ['approval', 'withdrawal'], async (client, fetched) => {
    const names = await ownerNames(client);
    const action = `generation ${wanted ?? ''}`;
    const all = fetched.leaves.flatMap(({ leaf }) => approvalOrWithdrawal(leaf));
    const fromLog = all.filter((one) => wanted === undefined || one.action === action);
    const source = wanted !== undefined && fromLog.length === 0 ? 'history' : 'log';
    const found = source === 'log' ? fromLog : await approvalsOfHistory(client, wanted ?? 0);
    const approvals = found.map((one) => ({ ...one, name: names.get(one.owner) ?? null }));
    const rows = approvals.map(({ action: what, owner, name, time, withdrawn }) => [
      withdrawn ? `${what} withdrawn` : what,
      name ?? '',
      owner,
      time,
    ]);
    const head = ['APPROVED', 'OWNER', 'FINGERPRINT', 'TIME (LEADER)'];
    const none = rows.length === 0 ? 'No approvals are recorded.\n' : '';
    return { json: { source, approvals }, text: none || table([head, ...rows]) };
  });
}

/** Includes approvals of pending or abandoned changes, and withdrawals. */
function approvalOrWithdrawal(leaf: LogLeaf) {
  const time = timeOf(leaf);
  if (leaf.kind === 'approval') {
    return [{ action: leaf.action, owner: leaf.owner as string, withdrawn: false, time }];
  }
  if (leaf.kind !== 'withdrawal') return [];
  const action = `proposal ${leaf.proposal}`;
  return [{ action, owner: leaf.owner as string, withdrawn: true, time }];
}

/** Reads approvals from transitions, which are retained independently of leaves. */
async function approvalsOfHistory(client: Client, generation: number) {
  const { history } = await client.getHistory();
  const transition = history.transitions.find((one) => one.generation === generation);
  if (transition === undefined) {
    const { omittedUpTo = 0, hashes } = history;
    const expected = `a generation from ${omittedUpTo + 1} to ${hashes.length}`;
    const fields = { option: '--generation', expected, found: generation };
    throw new CliError('CLI_USAGE', 'the cluster has no manifest of this generation', { fields });
  }
  const time = new Date(transition.timeMs).toISOString();
  return transition.approvals.map(({ ownerFingerprint: owner }) => ({
    action: `generation ${generation}`,
    owner: owner as string,
    withdrawn: false,
    time,
  }));
}

/** Names from the active manifest; owners of earlier manifests have only a fingerprint. */
async function ownerNames(client: Client): Promise<ReadonlyMap<string, string>> {
  const deployment = await client.getDeployment();
  const owners = deployment.kind === 'settled' ? signersOf(deployment.manifest) : [];
  return new Map(owners.map(({ fingerprint, name }) => [fingerprint, name]));
}

/**
 * Lists the measurements that hold valid certificates and those whose certificates were revoked.
 */
export async function auditMeasurements(
  context: CommandContext,
  options: AuditOptions,
): Promise<void> {
  await answer(context, options, ['issuance', 'revocation'], (_client, fetched) => {
    const { held, revoked } = sortHolders(fetched);
    const tableOf = (holders: readonly Holders[]): string =>
      table([HOLDER_HEAD, ...holders.map(rowOfHolders)]);
    const text = held.length === 0 ? 'No certificate is valid now.\n' : tableOf(held);
    const apart = 'Revoked (rejected by peers that check the CRLs):';
    const shown = revoked.length === 0 ? text : `${text}\n${apart}\n\n${tableOf(revoked)}`;
    const json = { measurements: held.map(toJson), revoked: revoked.map(toJson) };
    return Promise.resolve({ json, text: shown });
  });
}

const toJson = (holders: Holders): Output['Holders'] => ({ ...holders });

/** Every release of a secret. @throws CliError, ClientError */
export async function auditSecret(
  context: CommandContext,
  name: string,
  options: AuditOptions,
): Promise<void> {
  await answer(context, options, ['issuance', 'release'], async (client, fetched) => {
    await refuseUnknownSecret(client, fetched, name);
    const issued = new Map(leavesOf(fetched, 'issuance').map((leaf) => [leaf.serial, leaf]));
    const releases = leavesOf(fetched, 'release')
      .filter(({ secrets }) => secrets.some((secret) => secret.name === name))
      .map((leaf) => ({
        versions: leaf.secrets.filter((one) => one.name === name).map(({ version }) => version),
        workload: leaf.workload,
        serial: leaf.serial,
        measurement: issued.get(leaf.serial)?.measurement ?? '',
        spkiSha256: issued.get(leaf.serial)?.spkiSha256 ?? '',
        generation: leaf.generation,
        time: timeOf(leaf),
      }));
    const head = [
      'TIME (LEADER)',
      'WORKLOAD',
      'GENERATION',
      'VERSIONS',
      'CERTIFICATE',
      'MEASUREMENT',
    ];
    const rows = releases.map(({ time, workload, generation, versions, serial, measurement }) => [
      time,
      workload,
      String(generation),
      versions.join(' '),
      serial,
      measurement,
    ]);
    const none = rows.length === 0 ? `No release of ${JSON.stringify(name)} is recorded.\n` : '';
    return { json: { secret: name, releases }, text: none || table([head, ...rows]) };
  });
}

/**
 * An empty result for a misspelled name would look like a clean audit. A secret is known if the
 * active manifest lists it or the log records a release of it.
 * @throws CliError CLI_SECRET_UNKNOWN; ClientError
 */
async function refuseUnknownSecret(
  client: Client,
  fetched: FetchedLeaves,
  name: string,
): Promise<void> {
  const deployment = await client.getDeployment();
  const listed =
    deployment.kind === 'settled'
      ? [...secretsOf(deployment.manifest), ...usersOf(deployment.manifest).keys()]
      : [];
  const releasedIn = (log: FetchedLeaves): readonly string[] =>
    leavesOf(log, 'release').flatMap(({ secrets }) => secrets.map((secret) => secret.name));
  if ([...listed, ...releasedIn(fetched)].includes(name)) return;
  const released = releasedIn(await client.getLeaves({ kinds: ['release'] }));
  if (released.includes(name)) return;
  const message = 'no workload uses this secret, and the log records no release of it';
  const known = [...listed, ...released];
  throw unknownName('CLI_SECRET_UNKNOWN', message, { found: name, known });
}

/** Every full recovery, and who took part (I7). @throws CliError, ClientError */
export async function auditRecoveries(
  context: CommandContext,
  options: AuditOptions,
): Promise<void> {
  await answer(context, options, ['recovery'], async (client, fetched) => {
    const { recovered } = await client.getHistory({ recent: true });
    const recoveries = recoveriesOf(recovered);
    const names = await ownerNames(client);
    const leaves = new Set(leavesOf(fetched, 'recovery').map(({ recoveryHash }) => recoveryHash));
    const logged = recoveries.filter(({ hash }) => leaves.has(hash as never)).length;
    const shown = describeRecoveries(recoveries, (owner) => names.get(owner));
    const text = shown === '' ? 'The cluster has had no full recovery.\n' : shown;
    return { json: { logged, recoveries: recoveriesToJson(recoveries) }, text };
  });
}

async function answer(
  context: CommandContext,
  options: AuditOptions,
  kinds: readonly LeafKind[],
  question: (client: Client, fetched: FetchedLeaves) => Promise<Answer>,
): Promise<void> {
  const range = rangeOf(options);
  const { client } = await trusted(context, options);
  try {
    const fetched = await client.getLeaves({ ...range, kinds });
    const { size } = fetched.head;
    if ((range.from ?? 0) > size) throw outside('--from', size, range.from);
    if ((range.to ?? 0) > size) throw outside('--to', size, range.to);
    const { json, text } = await question(client, fetched);
    const { simulated, mark } = fetched;
    const { clusterId } = mark;
    context.printer.result<AuditKind>(
      { ok: true, simulated, clusterId, log: reachToJson(fetched), ...json },
      `${simulated ? SIMULATED_WARNING : ''}${text}${describeReach(fetched)}`,
    );
  } finally {
    client.close();
  }
}

/** @throws CliError CLI_USAGE */
function rangeOf({ from, to, limit, sinceVerified = false }: AuditOptions): LeafRange {
  const range = {
    sinceSeen: sinceVerified,
    ...(from === undefined ? {} : { from: numberOf('--from', from) }),
    ...(to === undefined ? {} : { to: numberOf('--to', to) }),
    ...(limit === undefined ? {} : { limit: numberOf('--limit', limit) }),
  };
  if (range.limit === 0) throw usage('--limit', 'a number from 1 on', 0);
  if (range.to !== undefined && range.to <= (range.from ?? 0)) {
    throw usage('--to', 'an entry after --from', range.to);
  }
  return range;
}

function outside(option: string, size: number, found = 0): CliError {
  return usage(option, `one of the log's ${size} entries`, found);
}

function usage(option: string, expected: string, found: number): CliError {
  const fields = { option, expected, found };
  return new CliError('CLI_USAGE', 'the range is outside the audit log', { fields });
}

function leavesOf<Name extends LogLeaf['kind']>(
  { leaves }: Pick<FetchedLeaves, 'leaves'>,
  kind: Name,
): readonly Kind<Name>[] {
  const isKind = (leaf: LogLeaf): leaf is Kind<Name> => leaf.kind === kind;
  return leaves.map(({ leaf }) => leaf).filter(isKind);
}
