/** Adds fresh evidence of a pod's GPUs to a request. */
import { gpuNonce } from '@witan/attestation';
import { nodeCrypto, nodeRandom } from '@witan/keys';
import type { Attempt } from '../connection/connector.ts';

const SALT_BYTES = 16;

/** The request's field `gpus`, or no field for a pod without attested GPUs. */
export async function gpuField({
  connection,
  gpuEvidence,
}: Attempt): Promise<{ gpus?: { salt: Uint8Array; evidence: Uint8Array } }> {
  if (gpuEvidence === undefined) return {};
  const salt = nodeRandom.bytes(SALT_BYTES);
  const evidence = await gpuEvidence(gpuNonce(connection.peer.channelBinding, salt, nodeCrypto));
  return { gpus: { salt, evidence } };
}
