/** `witan verify`: prints the verdict, and writes the HTML report. */
import { printable } from '@witan/core';
import { noteJoining } from '../../checks/joining.ts';
import type { CommandContext } from '../../context.ts';
import type { ExactOptions } from '../../trust/exact.ts';
import { missingOption } from '../../errors.ts';
import type { Finding } from '../../diagnosis/findings.ts';
import { writeOutput } from '../../files.ts';
import { requireVerified } from '../../trust/trust.ts';
import { runChecks, type Verdict, type VerifyOptions } from '../../verification/verify.ts';

/** @throws CliError CLI_VERIFICATION_FAILED, ClientError CLIENT_UNREACHABLE, after the report */
export async function verifyCommand(
  context: CommandContext,
  flags: Omit<VerifyOptions, 'manifest'> & ExactOptions & { readonly exact?: boolean },
): Promise<void> {
  const { manifest: paths, exact = false, ...rest } = flags;
  if (!exact && (flags.allowShared ?? flags.trustBuildsUntil) !== undefined) {
    const option = flags.allowShared ? '--allow-shared' : '--trust-builds-until';
    throw missingOption({ option, expected: '--exact', found: 'nothing' });
  }
  const manifest = paths?.at(-1);
  const options = { ...rest, ...(manifest !== undefined && { manifest }) };
  const verdict = await runChecks(context, options, exact ? flags : undefined);
  context.printer.result<'Verify'>(verdict.value, verdict.text);
  noteJoining(context, verdict.answered);
  const findings = await diagnose(context, options, verdict);
  if (options.report !== undefined) {
    // Loaded lazily, because most runs write no report.
    const { verdictPage } = await import('../../verification/verdict-page.ts');
    const page = verdictPage(verdict.report, { ...verdict.page, findings });
    await writeOutput({ path: options.report, content: page });
    context.printer.note(`Report: ${options.report}\n`);
  }
  requireVerified(verdict.report);
}

/** The findings for the report. Those about pods are also printed, but decide nothing. */
async function diagnose(
  context: CommandContext,
  options: VerifyOptions,
  { cluster, application: name }: Verdict,
): Promise<readonly Finding[] | undefined> {
  if (cluster === undefined) return undefined;
  if (options.report === undefined && options.pods !== true) return undefined;
  const { diagnoseActive } = await import('../../diagnosis/applications.ts');
  const { findings } = await diagnoseActive(context, options, cluster);
  const own = findings.filter((one) => name === undefined || (one.application ?? name) === name);
  for (const { check, state, found } of own) {
    if (state !== 'ok' && POD_CHECKS.includes(check))
      context.printer.note(`Warning: ${printable(found)}\n`);
  }
  return own;
}

const POD_CHECKS = [
  'applications',
  'pods',
  'refused',
  'unprotected',
  'pending',
  'unready',
  'workloads',
  'ordinary',
];
