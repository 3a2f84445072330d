/**
 * Collects approvals for slot changes and rotation steps: from all keys at once, one at a time
 * through any replica, or from external signatures.
 */
import type { ApproveResult, Client } from '@witan/client';
import type { Approval, ValidatedManifest } from '@witan/manifest';
import { approveWith, ownersOf } from '../checks/owner-keys.ts';
import { openSigners } from '../owner-keys/signer.ts';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { storedKeys } from '../workspace/stored.ts';
import { isForDeployers, type Change } from './change.ts';
import { secondsOf, signAs, summaryPathOf, type Signed, type SigningOptions } from './signing.ts';
import { allowingForSkew, clockOffset } from '../checks/clocks.ts';

/** Options shared by these commands. */
export interface CollectOptions extends Omit<SigningOptions, 'key'>, ClusterOptions {
  readonly ownerKey?: readonly string[];
  /** Other owners approve later. */
  readonly propose?: boolean;
}

/** The result of collecting approvals. */
export type Collected =
  /** Nothing to send: the bytes to sign were written to a file. */
  | { readonly kind: 'prepared' }
  /** Enough approvals for the change itself. */
  | {
      readonly kind: 'together';
      readonly approvals: readonly Approval[];
      readonly names: readonly string[];
    }
  /** Some approvals, to be added to those that the cluster has recorded. */
  | {
      readonly kind: 'one-by-one';
      readonly approvals: readonly Approval[];
      readonly names: readonly string[];
    };

/** Default lifetime of an approval that waits for other owners. */
const WAITING = '7d';
/** Default lifetime of an approval that is sent together with all others. */
const AT_ONCE = '1h';

/**
 * @throws CliError CLI_USAGE, CLI_KEY_NOT_AN_OWNER, CLI_THRESHOLD_NOT_MET, CLI_PREPARED_STALE,
 *   CLI_SIGNATURE_INVALID, and of files; KeysError
 */
export async function collect(
  context: CommandContext,
  options: CollectOptions,
  active: ValidatedManifest,
  change: Change,
): Promise<Collected> {
  const { propose = false, owner, prepare, attach, expiresIn } = options;
  const { content, role: action, summary } = change;
  const deployers = isForDeployers(change);
  const isElsewhere = owner !== undefined || prepare !== undefined || attach !== undefined;
  const ownerKey = options.ownerKey ?? (isElsewhere ? [] : await storedKeys(context, options));
  if (!isElsewhere && ownerKey.length === 0) {
    const expected = '--owner-key FILE, or --prepare FILE with --owner NAME or with --attach FILE';
    const fields = { expected, found: 'none' };
    throw new CliError('CLI_USAGE', 'no key and no signature was given', { fields });
  }
  if (isElsewhere) {
    const [key] = ownerKey;
    const use = 'witan-approval+jws' as const;
    const how = { ...options, ...(key === undefined ? {} : { key }) };
    const signed = await signAs(context, how, active, { content, use, action, summary, deployers });
    if (signed.kind === 'prepared') {
      reportPrepared(context, signed, change);
      return { kind: 'prepared' };
    }
    return { kind: 'one-by-one', approvals: [signed.approval], names: [signed.owner.name] };
  }
  const signers = await openSigners(context, ownerKey);
  const keys = ownersOf(signers, active, { action, othersFollow: propose, deployers });
  const seconds =
    propose || expiresIn !== undefined
      ? clockOffset(context) + secondsOf(expiresIn ?? WAITING)
      : allowingForSkew(context, secondsOf(AT_ONCE));
  const approvals = await approveWith(keys, content, seconds);
  const names = keys.map(({ name }) => name);
  return { kind: propose ? 'one-by-one' : 'together', approvals, names };
}

/** Sends approvals in sequence; the one that meets the threshold applies the change. */
export async function sendEach(
  client: Client,
  { clusterId, previousTransition, action }: Change,
  approvals: readonly Approval[],
): Promise<ApproveResult> {
  let result: ApproveResult | undefined;
  for (const approval of approvals) {
    result = await client.approve({ clusterId, previousTransition, action, approval });
    if (result.inEffect) break;
  }
  if (result === undefined) throw new CliError('CLI_USAGE', 'no key was given');
  return result;
}

/** Reports the written file and the next step. */
export function reportPrepared(
  { printer }: CommandContext,
  { path, owner }: Signed & { readonly kind: 'prepared' },
  { proposal }: Pick<Change, 'proposal'>,
): void {
  const bytes =
    path === '-' ? 'the printed bytes' : `the bytes of ${path}, which ${path}.txt explains`;
  printer.result<'Approve'>(
    { ok: true, prepared: path, summary: summaryPathOf(path), owner: owner.name, proposal },
    `${owner.name} must sign ${bytes}.\nThen rerun ` +
      `with --prepare ${path} --attach SIGNATURE. Nothing was sent.\n`,
  );
}

/** Reports the progress of the change after these approvals. */
export function reportGiven(
  { printer }: CommandContext,
  names: readonly string[],
  change: Change,
  result: ApproveResult,
): void {
  const { proposal, inEffect, count, needed } = result;
  const text = inEffect
    ? `${change.done}. Approved by ${count} owners.\n`
    : `Approved by ${count} of ${needed} owners; the others can run the same command, or ` +
      `witan approve --proposal ${proposal}${change.approveWith ?? ''}.\n`;
  const owner = names.join(', ');
  const { clusterId } = change;
  const json = { ok: true, clusterId, owner, proposal, ...change.json, inEffect, count, needed };
  printer.result<'Approve'>(json, `${text}  change  ${proposal}\n`);
}
