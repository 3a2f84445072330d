/** Collects the evidence of the guest's GPUs through the guest components, without parsing it. */
import { GPU_EVIDENCE_BYTES_MAX } from '@witan/attestation';
import { toBase64Url } from '@witan/core';
import { ask, createHttp, DownloadError } from '@witan/downloads';
import { AttesterError } from '../errors.ts';

/** Returns the evidence of all GPUs for a nonce of 32 bytes. @throws AttesterError */
export type GpuProvider = (nonce: Uint8Array, signal?: AbortSignal) => Promise<Uint8Array>;

const LIMITS = { bytesMax: GPU_EVIDENCE_BYTES_MAX, timeoutMs: 60_000 };
const NEXT_STEP = 'boot the guest with agent.guest_components_rest_api=attestation';

/** @param port for tests; the service always listens on 8006 */
export function createGpuProvider(port: number = 8006): GpuProvider {
  const http = createHttp({ agent: 'witan', proxy: 'none' });
  const source = `http://127.0.0.1:${port}/aa/additional-evidence`;
  const failure = (found: string | number, cause?: unknown): AttesterError => {
    const fields = { source, found, nextStep: NEXT_STEP };
    const message = 'the guest components returned no GPU evidence';
    return new AttesterError('ATTESTER_REST_FAILED', message, { fields, cause });
  };
  return async (nonce, signal) => {
    const url = `${source}?runtime_data=${toBase64Url(nonce)}&encoding=base64`;
    const { status, body } = await ask(http, { url, ...LIMITS, ...(signal && { signal }) }).catch(
      (error: unknown) => {
        throw error instanceof DownloadError ? failure(error.code, error) : error;
      },
    );
    if (status !== 200) throw failure(status);
    return body;
  };
}
