/** The last step of `witan install`, `upgrade`, `deploy` and `helm`. */
import { noteJoining } from '../checks/joining.ts';
import type { CommandContext } from '../context.ts';
import type { Result } from '../output/printer.ts';
import type { Session } from '../rollout/session.ts';
import { requireVerified } from '../trust/trust.ts';
import { runChecks, type VerifyOptions } from './verify.ts';

/** Prints the report only if a check fails. @throws as `witan verify` */
export async function verifyQuietly(
  context: CommandContext,
  options: VerifyOptions,
): Promise<Result<'Verify'>> {
  const { value, text, report, answered } = await runChecks(context, options);
  noteJoining(context, answered);
  if (!report.ok) context.printer.note(text);
  requireVerified(report);
  return { value, text };
}

/** @param manifest the file whose contents must be active @throws as `witan verify` */
export function verifyCluster(
  { steps, workspace }: Pick<Session, 'steps' | 'workspace'>,
  manifest?: string,
): Promise<Result<'Verify'>> {
  const { cluster, directory } = workspace;
  const { cluster: id, ...place } = cluster;
  // A new cluster has been pinned by now.
  const trust = { ...(id === 'new' ? place : cluster), initdata: [directory] };
  return verifyQuietly(steps.context, { ...trust, ...(manifest !== undefined && { manifest }) });
}

/** The last line of a report of `verify`, or all of it with `--verbose`. */
export function verdictOf({ text }: Result<'Verify'>, isVerbose = false): string {
  if (isVerbose) return text;
  const lines = text.trimEnd().split('\n');
  return `${lines.findLast((line) => line.startsWith('Verified')) ?? lines.at(-1) ?? ''}\n`;
}
