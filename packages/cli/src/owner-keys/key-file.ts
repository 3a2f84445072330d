/** An owner's private key from a file, as editors, OpenSSL and JOSE tools write it. */
import { createPrivateKey } from 'node:crypto';
import { Secret, utf8 } from '@witan/core';
import { KeysError } from '@witan/keys';
import type { CommandContext } from '../context.ts';
import { CliError } from '../errors.ts';
import { readText } from '../files.ts';
import { isSigningCommand, keyName } from './command-name.ts';
import { locked, passphraseFor } from './passphrase.ts';

/** PKCS #8 (RFC 5958), and the older form of OpenSSL. */
const ENCRYPTED = /-----BEGIN ENCRYPTED PRIVATE KEY-----|^Proc-Type: 4,ENCRYPTED/m;

/**
 * Reads a key, with its passphrase where it has one. Every refusal names the file.
 *
 * @param load what makes a key of the decrypted text; it also gets the file as it is written
 * @throws CliError CLI_FILE_UNREADABLE, CLI_KEY_LOCKED, CLI_KEY_ONLY_SIGNS; KeysError as `load`
 */
export async function readKeyFile<Key>(
  context: CommandContext,
  path: string,
  load: (pem: Secret, written: string) => Key,
): Promise<Key> {
  if (isSigningCommand(path)) {
    const fields = { expected: 'a private key file', found: keyName(path) };
    throw new CliError('CLI_KEY_ONLY_SIGNS', { fields });
  }
  const written = await readText(path, 'owner key');
  const pem = ENCRYPTED.test(written)
    ? await opened(context, path, written)
    : new Secret(utf8(written));
  try {
    return load(pem, written);
  } catch (error) {
    if (!(error instanceof KeysError)) throw error;
    const fields = { path, ...error.fields };
    throw new KeysError(error.code, error.message, { fields, cause: error.cause });
  } finally {
    pem.wipe();
  }
}

async function opened(context: CommandContext, path: string, written: string): Promise<Secret> {
  const passphrase = await passphraseFor(context, path);
  try {
    const key = createPrivateKey({
      key: written,
      format: 'pem',
      passphrase: Buffer.from(passphrase.expose()),
    });
    return new Secret(utf8(key.export({ format: 'pem', type: 'pkcs8' }).toString()));
  } catch {
    // Omit the cause, which could reveal key material.
    throw locked(path, 'its passphrase', 'a wrong passphrase, or a corrupt file');
  } finally {
    passphrase.wipe();
  }
}
