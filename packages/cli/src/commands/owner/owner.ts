/** `witan owner create`. */
import type { CommandContext } from '../../context.ts';
import { createOwnerKey, type OwnerCreateOptions } from '../../owner-keys/create.ts';

/** @throws as `createOwnerKey` */
export async function ownerCreate(
  { printer }: CommandContext,
  options: OwnerCreateOptions,
): Promise<void> {
  const created = await createOwnerKey(options);
  const { name, type, fingerprint, privateKey, publicKey } = created;
  const use = type === 'ed25519' ? 'approves changes' : 'approves changes and decrypts a share';
  printer.result<'OwnerCreate'>(
    created,
    `Owner ${name}, key ${fingerprint}\n` +
      `  private key  ${privateKey}  (keep it: it ${use})\n` +
      `  public key   ${publicKey}  (goes into the manifest)\n`,
  );
}
