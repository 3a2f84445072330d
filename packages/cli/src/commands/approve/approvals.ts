/** `witan approvals`: lists pending changes, their approvals, missing owners and expiry times. */
import type { PendingChange } from '@witan/client';
import { sha256Hex } from '@witan/core';
import { approvalRule, changeTypeOf, deployerOf, type ValidatedManifest } from '@witan/manifest';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { writeOutput } from '../../files.ts';
import type { Output } from '../../output/printer.ts';
import { unknownName } from '../../unknown-name.ts';
import { withClient } from '../cluster/cluster.ts';
import type { TrustOptions } from '../../trust/trust.ts';
import { pendingTypeOf } from './pending.ts';

export interface ApprovalsOptions extends TrustOptions {
  readonly fetch?: string;
  readonly out?: string;
}

/** @throws CliError CLI_USAGE, CLI_PROPOSAL_UNKNOWN, of files; ClientError */
export async function approvals(context: CommandContext, options: ApprovalsOptions): Promise<void> {
  const wanted = options.fetch === undefined ? undefined : sha256Hex(options.fetch);
  if ((wanted === undefined) !== (options.out === undefined)) {
    const fields = { expected: '--fetch ID and --out FILE', found: 'one of them' };
    throw new CliError('CLI_USAGE', 'these options must be used together', { fields });
  }
  await withClient(context, options, async (client) => {
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') {
      context.printer.result<'Approvals'>(
        { ok: true, changes: [] },
        'No manifest is active yet.\n',
      );
      return;
    }
    const { changes, transitionHash } = await client.getPending(wanted);
    if (wanted !== undefined) await writeManifest(changes, wanted, options.out ?? '');
    const { manifest } = deployment;
    const described = changes.map((change) => describeChange(change, manifest));
    const none = 'No changes are pending.\n';
    const written = wanted === undefined ? '' : `Written to ${String(options.out)}.\n`;
    const text = described.map((one) => one.text).join('') + written;
    context.printer.result<'Approvals'>(
      { ok: true, transitionHash, changes: described.map(({ json }) => json) },
      changes.length === 0 ? none : text,
    );
  });
}

async function writeManifest(
  changes: readonly PendingChange[],
  wanted: string,
  path: string,
): Promise<void> {
  const action = changes.find(({ id }) => id === wanted)?.action;
  if (action?.kind !== 'manifest' || action.manifest === undefined) {
    const known = changes.filter((one) => one.action.kind === 'manifest').map(({ id }) => id);
    const message = 'no pending manifest has this ID';
    throw unknownName('CLI_PROPOSAL_UNKNOWN', message, { found: wanted, known });
  }
  await writeOutput({ path, content: action.manifest });
}

/** Describes a pending change as JSON, as text and as a short summary. */
export function describeChange(
  change: PendingChange,
  manifest: ValidatedManifest,
): {
  readonly json: Output['Approvals']['changes'][number];
  readonly text: string;
  readonly what: string;
  /** Number of currently valid approvals. */
  readonly count: number;
  /** Names of the owners who could still approve. */
  readonly missing: readonly string[];
} {
  const { id, action, needed } = change;
  const nowMs = Date.now();
  const nameOf = (fingerprint: string): string =>
    manifest.owners.find((owner) => owner.fingerprint === fingerprint)?.name ?? fingerprint;
  const asked = change.approvals.flatMap(({ owner }) => deployerOf(manifest, owner) ?? []);
  const ofOwners = change.approvals.filter(({ owner }) => !deployerOf(manifest, owner));
  const given = ofOwners.map(({ owner, expiresMs }) => ({
    owner: nameOf(owner),
    expires: new Date(expiresMs).toISOString(),
    expired: expiresMs < nowMs,
  }));
  const count = given.filter(({ expired }) => !expired).length;
  const { role } = approvalRule(manifest, changeTypeOf(action.kind).role);
  const missing = manifest.owners
    .filter(({ roles }) => roles.includes(role))
    .map(({ name }) => name)
    .filter((name) => !given.some(({ owner, expired }) => owner === name && !expired));
  const withdrawnBy = change.withdrawnBy.map(nameOf);
  const { what, json } = pendingTypeOf(action).describe(action);
  const lines = given.map(
    ({ owner, expires, expired }) =>
      `  approved   ${owner}, ${expired ? 'expired' : 'until'} ${expires}\n`,
  );
  lines.push(...asked.map(({ application, key }) => `  deploy key ${application}/${key.name}\n`));
  return {
    what,
    count,
    missing,
    json: {
      id,
      kind: action.kind,
      ...json,
      count,
      needed,
      approvals: given,
      missing,
      withdrawnBy,
    },
    text:
      `${id}\n  change     ${what}\n  approvals  ${count} of ${needed}\n${lines.join('')}` +
      `  missing    ${describeMissing(missing, needed - count)}\n` +
      (withdrawnBy.length === 0 ? '' : `  withdrawn  ${withdrawnBy.join(', ')}\n`),
  };
}

/** @param needed number of additional approvals required */
function describeMissing(missing: readonly string[], needed: number): string {
  if (missing.length === 0) return 'none';
  const names = missing.join(', ');
  return needed < missing.length ? `${needed} of ${names}` : names;
}
