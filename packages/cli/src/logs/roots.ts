/** Decides whether a log's root certificate is, or once was, that of the user's cluster. */
import { X509Certificate } from 'node:crypto';
import type { SettledDeployment } from '@witan/client';
import { bytesEqual, CodedError, describeError } from '@witan/core';
import type { CommandContext } from '../context.ts';
import { wrongOption } from '../errors.ts';
import { readText } from '../files.ts';
import { isFirstContact } from '../trust/connect.ts';
import { withVerified, type TrustOptions } from '../trust/trust.ts';
import type { LogAccess } from './decoder.ts';

/** Where the roots come from. */
export interface RootOptions extends TrustOptions {
  readonly rootCa?: readonly string[];
}

/**
 * Asks the Coordinators only about a root that is not pinned, so that logs open during an outage.
 *
 * @throws CliError, ClientError
 */
export async function trustedRoots(
  context: CommandContext,
  options: RootOptions,
): Promise<LogAccess['isTrusted']> {
  if (options.rootCa !== undefined) {
    const roots = (await Promise.all(options.rootCa.map(readRoots))).flat();
    return (root) => roots.some(({ publicKey }) => publicKey.equals(root.publicKey));
  }
  const ask = (): Promise<SettledDeployment> =>
    withVerified(context, options, (_client, deployment) => Promise.resolve(deployment));
  const isNew = options.manifest !== undefined || (await isFirstContact(context, options));
  const first = isNew ? await ask() : undefined;
  const known = (first ?? context.pinned.cluster)?.rootCertificate;
  let asked: Promise<SettledDeployment | undefined> | undefined = first && Promise.resolve(first);
  return async (root) => {
    if (known !== undefined && bytesEqual(known, root.raw)) return true;
    const deployment = await (asked ??= ask().catch((error: unknown) => {
      if (!(error instanceof CodedError)) throw error;
      const step = 'if the root CA was rotated, pass the root of that time with --root-ca';
      context.printer.note(`Warning: ${describeError(error)}; ${step}\n`);
      return undefined;
    }));
    if (deployment === undefined) return false;
    if (bytesEqual(deployment.rootCertificate, root.raw)) return true;
    // Each former root has signed its successor. Nobody can make a second P-256 key pair that fits
    // such a signature, and `readLogHeader` accepts no other kind of key.
    const isFormer = deployment.rootLinks.some(({ cross }) =>
      new X509Certificate(cross).verify(root.publicKey),
    );
    if (isFormer) context.printer.note('Warning: this log was signed under a former root CA.\n');
    return isFormer;
  };
}

async function readRoots(path: string): Promise<readonly X509Certificate[]> {
  const text = await readText(path, 'root certificate');
  const blocks = text.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [''];
  try {
    return blocks.map((pem) => new X509Certificate(pem));
  } catch {
    const expected = 'certificates in PEM, as witan root-ca writes them';
    throw wrongOption({ option: '--root-ca', expected, found: path });
  }
}
