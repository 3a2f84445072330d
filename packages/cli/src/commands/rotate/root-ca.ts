/** `witan root-ca`: exports the root CA of a verified cluster, for clients outside it. */
import { certificatePem } from '@witan/keys';
import type { CommandContext } from '../../context.ts';
import { writeOutput } from '../../files.ts';
import { SIMULATED_WARNING } from '../../output/printer.ts';
import { withVerified, type TrustOptions } from '../../trust/trust.ts';

export interface RootCaOptions extends TrustOptions {
  readonly out?: string;
}

/** @throws CliError CLI_VERIFICATION_FAILED, and file errors; ClientError */
export async function rootCa(context: CommandContext, options: RootCaOptions): Promise<void> {
  const { printer } = context;
  const { deployment, current } = await withVerified(context, options, async (client, found) => {
    return { deployment: found, current: await client.getRootCertificates() };
  });
  const { clusterId, simulated, rootCertificate } = deployment;
  const roots = current.certificates.length > 0 ? current.certificates : [rootCertificate];
  const certificates = roots.map(certificatePem);
  if (simulated) printer.note(SIMULATED_WARNING);
  if (current.isRotating) {
    printer.note(
      roots.length > 1
        ? 'The root CA is being rotated, so clients must trust both certificates.\n'
        : 'The root CA is being rotated, but these Coordinators report only the active one.\n',
    );
  }
  const { out: path } = options;
  const content = certificates.join('');
  if (path !== undefined) await writeOutput({ path, content });
  const text = path === undefined ? content : `Root CA written to ${path}.\n`;
  printer.result<'RootCa'>({ ok: true, clusterId, simulated, certificates }, text);
}
