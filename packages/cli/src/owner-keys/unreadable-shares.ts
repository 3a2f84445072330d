/** Keeps recovery shares away from keys that only sign. */
import type { ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { isSigningCommand } from './command-name.ts';
import type { Signer } from './signer.ts';

/** @throws CliError CLI_KEY_ONLY_SIGNS if a recovery would need the share of a signing command */
export function refuseUnreadableShares(
  signers: readonly Signer[],
  { owners, recoveryThreshold }: ValidatedManifest,
): void {
  const commands = signers.filter(({ source }) => isSigningCommand(source));
  const holders = owners.filter(({ roles }) => roles.includes('recovery'));
  const unable = holders.filter((one) =>
    commands.some((key) => key.fingerprint === one.fingerprint),
  );
  if (holders.length - unable.length >= recoveryThreshold) return;
  const expected = 'recovery shares for other keys: --no-shares with --recovery-owner FILE';
  const found = `the role recovery for ${unable.map(({ name }) => name).join(', ')}`;
  throw new CliError('CLI_KEY_ONLY_SIGNS', { fields: { expected, found } });
}
