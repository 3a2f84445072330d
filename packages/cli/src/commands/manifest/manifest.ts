/** `witan manifest`: prints the active or an earlier manifest, exactly as its owners signed it. */
import { ClientError } from '@witan/client';
import { fromUtf8 } from '@witan/core';
import { generationIn, manifestAt, openHistory } from '../../applications/history.ts';
import type { CommandContext } from '../../context.ts';
import { SIMULATED_WARNING } from '../../output/printer.ts';
import { trusted, type TrustOptions } from '../../trust/trust.ts';

/** @throws ClientError CLIENT_NO_MANIFEST and others; CliError */
export async function manifest(
  context: CommandContext,
  options: TrustOptions & { readonly generation?: string },
): Promise<void> {
  const { client } = await trusted(context, options);
  try {
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') throw new ClientError('CLIENT_NO_MANIFEST');
    const { clusterId, simulated } = deployment;
    const earlier = async (wanted: string) => {
      const history = await openHistory(context, options, client);
      const number = generationIn(history, '--generation', wanted);
      const found = await manifestAt(history, number);
      const transitionHash = history.hashes[number - 1] ?? '';
      return { generation: number, transitionHash, manifest: found };
    };
    const { generation, transitionHash, ...chosen } =
      options.generation === undefined
        ? { ...deployment, generation: deployment.mark.generation }
        : await earlier(options.generation);
    const { bytes, digest: manifestDigest } = chosen.manifest;
    const text = fromUtf8(bytes);
    // Standard output is the manifest alone, so that it can go into a file.
    if (simulated) context.printer.note(SIMULATED_WARNING);
    const about = { clusterId, generation, transitionHash, manifestDigest, simulated };
    context.printer.result<'Manifest'>({ ok: true, ...about, manifest: text }, text);
  } finally {
    client.close();
  }
}
