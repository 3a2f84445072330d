/** Exit codes of the CLI. The tables in `errors.ts` and `exit-code-of.ts` assign them to errors. */

/** The codes by name; `MEANINGS` explains them. */
export const EXIT = {
  ok: 0,
  failed: 1,
  usage: 2,
  refused: 3,
  conflict: 4,
  unsafe: 5,
  waiting: 6,
  unconfirmed: 7,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

const MEANINGS: Readonly<Record<ExitCode, string>> = {
  0: 'success',
  1: 'failed, for example because of a timeout or an unexpected error',
  2: 'invalid option or file',
  3: 'refused: attestation, verification or an approval failed',
  4: 'conflict: the change is based on an outdated state, or another one is in progress',
  5: 'unsafe: the replica must not stop now',
  6: 'waiting: more approvals or shares, or a manual step, are needed',
  7: 'the change is active, but the floor keeper has not confirmed it',
};

/** Of a command that verifies a cluster or a file. */
export const VERIFY_CODES: readonly ExitCode[] = [EXIT.refused];
/** Of a command that changes the cluster's state. */
export const CHANGE_CODES: readonly ExitCode[] = [EXIT.refused, EXIT.conflict, EXIT.unconfirmed];
/** Of a command that updates the manifest, and may have to wait for other owners. */
export const UPDATE_CODES: readonly ExitCode[] = [...CHANGE_CODES, EXIT.waiting];
/** Of a command that submits recovery shares. */
export const RECOVERY_CODES: readonly ExitCode[] = [EXIT.refused, EXIT.conflict, EXIT.waiting];

/** Lists the given codes, and those that every command can return. */
export function exitCodesHelp(codes: readonly ExitCode[] = Object.values(EXIT)): string {
  const listed = Object.values(EXIT).filter((code) => code <= EXIT.usage || codes.includes(code));
  return `\nExit codes:\n${listed.map((code) => `  ${code}  ${MEANINGS[code]}`).join('\n')}`;
}
