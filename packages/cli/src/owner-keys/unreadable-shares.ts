/** Keeps recovery shares away from keys that only sign. */
import type { Deployment } from '@witan/client';
import type { ValidatedManifest } from '@witan/manifest';
import { CliError } from '../errors.ts';
import { isSigningCommand, keyName } from './command-name.ts';
import type { Signer } from './signer.ts';

/** @throws CliError CLI_KEY_ONLY_SIGNS if a recovery comes to need a signing command's share */
export function refuseUnreadableShares(
  signers: readonly Signer[],
  deployment: Deployment,
  next: ValidatedManifest,
): void {
  // Owners who have moved a key into a KMS may have kept its file for recoveries.
  if (deployment.kind === 'settled' && neededOf(signers, deployment.manifest).length > 0) return;
  const names = neededOf(signers, next);
  if (names.length === 0) return;
  const expected = 'recovery shares for other keys: --no-shares with --recovery-owner FILE';
  const found = `the role recovery for ${names.join(', ')}`;
  throw new CliError('CLI_KEY_ONLY_SIGNS', { fields: { expected, found } });
}

/** Says why a key must be kept, unless a signing command has it. */
export function adviceOnKey(
  { source, fingerprint }: Pick<Signer, 'source' | 'fingerprint'>,
  { owners }: ValidatedManifest,
): string {
  if (isSigningCommand(source)) return '';
  const hasShare = owners.some(
    (one) => one.fingerprint === fingerprint && one.roles.includes('recovery'),
  );
  const share = hasShare ? ' and decrypts its share' : '';
  return `Keep ${keyName(source)}: it approves changes${share}.\n`;
}

/** The share holders behind signing commands, if the others are too few for a recovery. */
function neededOf(
  signers: readonly Signer[],
  { owners, recoveryThreshold }: ValidatedManifest,
): readonly string[] {
  const commands = signers.filter(({ source }) => isSigningCommand(source));
  const holders = owners.filter(({ roles }) => roles.includes('recovery'));
  const unable = holders.filter((one) =>
    commands.some((key) => key.fingerprint === one.fingerprint),
  );
  return holders.length - unable.length < recoveryThreshold ? unable.map(({ name }) => name) : [];
}
