/**
 * Finds out whether a pod that the Coordinators refuse was removed from the manifest. A refusal
 * alone may pass, as when endorsements are missing, so the pod looks for its certificate in the
 * CRLs, which anybody may fetch.
 */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { ClientError, type PodClient } from '@witan/client';
import { writeOutput, type OutputDirectory } from '../shared/files/files.ts';
import { meshFiles, type MeshedPod } from '../shared/files/mesh-rules.ts';
import { crlFiles } from '../shared/output.ts';
import type { OwnCluster } from '../shared/own-cluster.ts';
import { isListed } from './rule.ts';

/**
 * If the pod's certificate is revoked, writes the CRLs and mesh rules that allow nothing.
 *
 * @returns whether it did; false also if no Coordinator answered
 * @throws InitializerError INITIALIZER_OUTPUT_FAILED
 */
export async function writeRemoval(
  connect: () => Promise<PodClient>,
  cluster: OwnCluster,
  pod: MeshedPod,
  output: OutputDirectory,
): Promise<boolean> {
  let isRemoved = false;
  try {
    const client = await connect();
    const { revocationLists } = await client.getRevocations().finally(() => client.close());
    await cluster.writeIfNewest(async () => {
      // Under the lock, because another container may have written a new certificate.
      const certificate = await readFile(join(output.directory, 'cert.pem')).catch(() => undefined);
      isRemoved = certificate !== undefined && isListed(certificate, revocationLists);
      if (isRemoved)
        await writeOutput(output, [...crlFiles(revocationLists), ...meshFiles(pod, undefined)]);
    });
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
  }
  return isRemoved;
}
