/** Retries a program's first requests: an owner may add this pod to the manifest at any time. */
import { ClientError, isTrustFailure, pause } from '@witan/client';
import { explainError, backoffMs } from '@witan/core';
import { nodeRandom } from '@witan/keys';
import { EXIT_GAVE_UP, EXIT_REFUSED } from './exit-codes.ts';
import { ATTEMPT_MS, type Pod } from './pod.ts';
import type { CurrentCredentials, Session } from './session.ts';
import { isRefused } from './tokens/cache.ts';

const BACKOFF = { minMs: 500, maxMs: 15_000 };

/**
 * @param attempt returns a result, or the reason why the manifest does not allow the pod to start
 * @returns the first result, or an exit code
 */
export async function retry(
  { settings, stderr, signal }: Pod,
  session: Session,
  attempt: () => Promise<CurrentCredentials | string>,
): Promise<CurrentCredentials | number> {
  const deadlineMs = performance.now() + settings.timeoutMs;
  for (let count = 1; ; count += 1) {
    try {
      session.setTimeout(Math.min(deadlineMs - performance.now(), ATTEMPT_MS));
      const result = await attempt();
      if (typeof result !== 'string') return result;
      stderr(`witan-initializer: ${result}; set the manifest that witan generate wrote\n`);
      if (settings.once) return EXIT_REFUSED;
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      stderr(`witan-initializer: ${explainError(error)}\n`);
      if (settings.once) return isRefusal(error) ? EXIT_REFUSED : EXIT_GAVE_UP;
    }
    const delayMs = backoffMs(count, BACKOFF, nodeRandom);
    if (signal.aborted || performance.now() + delayMs >= deadlineMs) return EXIT_GAVE_UP;
    stderr(`witan-initializer: trying again in ${(delayMs / 1000).toFixed(1)} seconds\n`);
    await pause(delayMs, signal);
    if (signal.aborted) return EXIT_GAVE_UP;
  }
}

/** Whether a retry under the same manifest would fail again. */
function isRefusal(error: ClientError): boolean {
  return isTrustFailure(error.code) || isRefused(error);
}
