/**
 * `witan evidence verify`: verifies an evidence file offline against endorsement files. The time is
 * a parameter, so old evidence can be verified as of its date.
 */
import type { Clock } from '@witan/core';
import { systemClock } from '@witan/keys';
import type { CommandContext } from '../../../context.ts';
import { CliError } from '../../../errors.ts';
import { decodeContent } from '../../../evidence/encoding.ts';
import { readEvidenceBytes } from '../../../evidence/evidence-file.ts';
import { nvidiaDocumentOf } from '../../../evidence/nvidia-documents.ts';
import { prepareToken, writeToken } from './token.ts';
import { verificationToJson } from './verdict-json.ts';
import { describeVerification } from './verdict-text.ts';
import {
  timeOf,
  verificationOf,
  type VerifyEvidenceOptions,
} from '../../../evidence/verification.ts';

/**
 * @throws CliError CLI_VERIFICATION_FAILED after the report was printed; CLI_USAGE,
 *   CLI_FILE_UNREADABLE, CLI_FILE_EXISTS, CLI_FILE_NOT_WRITTEN, CLI_REFERENCE_VALUES_INVALID;
 *   ManifestError, KeysError
 */
export async function verifyEvidence(
  context: CommandContext,
  path: string,
  options: VerifyEvidenceOptions,
  clock: Clock = systemClock,
): Promise<void> {
  const token = await prepareToken(options);
  const now = timeOf(options, clock);
  const bytes = await readEvidenceBytes(path);
  const nvidia = nvidiaDocumentOf(decodeContent(bytes));
  if (nvidia !== undefined) {
    const { verifyNvidia } = await import('./verify-gpu.ts');
    await verifyNvidia(context, { ...nvidia, path }, options, now);
    return;
  }
  const verification = await verificationOf(path, options, clock, bytes);
  const { judgement } = verification;
  if (judgement.accepted && token !== undefined) await writeToken(token, verification, clock);
  const text = describeVerification(verification);
  const written = judgement.accepted && token !== undefined ? `Token written: ${token.path}\n` : '';
  const json = verificationToJson(verification);
  context.printer.result<'EvidenceVerify'>(
    { ...json, ...(written === '' ? {} : { token: token?.path }) },
    text + written,
  );
  if (judgement.accepted) return;
  const fields = { code: judgement.code ?? '', path };
  throw new CliError('CLI_VERIFICATION_FAILED', 'the evidence is refused', { fields });
}
