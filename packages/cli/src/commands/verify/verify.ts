/** `witan verify`: checks the flags of the command, and runs the verification. */
import type { CommandContext } from '../../context.ts';
import type { ExactOptions } from '../../trust/exact.ts';
import { missingOption } from '../../errors.ts';
import { verify, type VerifyOptions } from '../../verification/verify.ts';

/** Runs `verify` with the flags of the command, which can name several files. */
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
  await verify(
    context,
    { ...rest, ...(manifest !== undefined && { manifest }) },
    exact ? flags : undefined,
  );
}
