/** `witan manifest`: prints the active manifest exactly as its owners wrote it. */
import { ClientError } from '@witan/client';
import { fromUtf8 } from '@witan/core';
import type { CommandContext } from '../context.ts';
import { SIMULATED_WARNING } from '../printer.ts';
import { trusted, type TrustOptions } from './trust.ts';

/** @throws ClientError CLIENT_NO_MANIFEST and others; CliError */
export async function manifest(context: CommandContext, options: TrustOptions): Promise<void> {
  const { client } = await trusted(context, options);
  try {
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    const { clusterId, mark, transitionHash, simulated } = deployment;
    const { bytes, digest: manifestDigest } = deployment.manifest;
    const text = fromUtf8(bytes);
    // Standard output is the manifest alone, so that it can go into a file.
    if (simulated) context.printer.note(SIMULATED_WARNING);
    const { generation } = mark;
    const about = { clusterId, generation, transitionHash, manifestDigest, simulated };
    context.printer.result<'Manifest'>({ ok: true, ...about, manifest: text }, text);
  } finally {
    client.close();
  }
}
