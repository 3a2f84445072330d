/** Selects the seed that owners approve with `seed activate`: the one that every member holds. */
import type { SeedProgress } from '@witan/client';
import { CliError } from '../errors.ts';

/** The step that needs a commitment. */
export const ACTIVATE_SEED = 'seed activate';

/**
 * Returns the step's arguments with the seed commitment that the cluster reports.
 * @param expected the required commitment, 64 hex digits; if absent, any is accepted
 * @throws CliError CLI_SEED_NOT_PREPARED, CLI_SEED_COMMITMENT_DIFFERS
 */
export function wordsWithCommitment(
  words: string,
  { commitment }: Pick<SeedProgress, 'commitment'>,
  expected: string | undefined,
): string {
  if (words !== ACTIVATE_SEED) return words;
  if (commitment === undefined) {
    throw new CliError('CLI_SEED_NOT_PREPARED', { fields: { expected: 'a commitment' } });
  }
  if (expected !== undefined && expected !== commitment) {
    const fields = { expected: expected.slice(0, 80), found: commitment };
    throw new CliError('CLI_SEED_COMMITMENT_DIFFERS', { fields });
  }
  return `${words} ${commitment}`;
}
