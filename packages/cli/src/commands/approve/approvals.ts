/** `witan approvals`: lists pending changes, their approvals, missing owners and expiry times. */
import type { PendingChange } from '@witan/client';
import { sha256Hex } from '@witan/core';
import type { CommandContext } from '../../context.ts';
import { CliError } from '../../errors.ts';
import { writeOutput } from '../../files.ts';
import { unknownName } from '../../unknown-name.ts';
import { withClient, type TrustOptions } from '../../trust/trust.ts';
import { describeChange } from '../../pending/describe.ts';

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
