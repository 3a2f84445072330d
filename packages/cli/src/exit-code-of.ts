/** The exit code for an error. */
import { ClientError, isTrustFailure } from '@witan/client';
import { CodedError } from '@witan/core';
import { CliError } from './errors.ts';
import { EXIT, type ExitCode } from './exit-codes.ts';
import { ProblemsError } from './problems.ts';

/** For the error codes of other packages. Any other error means `failed`. */
const EXIT_CODES: readonly (readonly [RegExp, ExitCode])[] = [
  [/^(MANIFEST|KUBERNETES|KEYS|ID|BYTES|RECEIPT|REFERENCE_VALUES|LAUNCH)_/, EXIT.usage],
  [/^IMAGE_(REFERENCE|SETTING)_/, EXIT.usage],
  [/^ENDORSEMENTS_(OPTION_INVALID|FILE|TOO_LARGE|ANSWER_UNUSABLE)$/, EXIT.usage],
  [/^ENDORSEMENTS_BUNDLE_(MALFORMED|UNKNOWN_ITEM)$/, EXIT.usage],
  [/^CLIENT_ENDPOINTS_INVALID$/, EXIT.usage],
  [/^(ENDORSEMENTS_UNVERIFIED|IMAGE_DIGEST_DIFFERS|BACKUP_INVALID)$/, EXIT.refused],
  [/^CLIENT_(EVIDENCE|REQUEST)_REFUSED$/, EXIT.refused],
  [/^CLIENT_PORT_CLOSED$/, EXIT.refused],
  [/^CLIENT_CONFLICT$/, EXIT.conflict],
];

export function exitCodeOf(error: unknown): number {
  if (error instanceof ProblemsError) return exitCodeOf(error.first);
  if (error instanceof CliError) return error.exitCode;
  if (error instanceof ClientError && isTrustFailure(error.code)) return EXIT.refused;
  if (!(error instanceof CodedError)) return EXIT.failed;
  return EXIT_CODES.find(([codes]) => codes.test(String(error.code)))?.[1] ?? EXIT.failed;
}
