/**
 * Renews credentials for as long as the workload runs. Polls the trust bundle, and requests new
 * credentials when a third of their lifetime is left or the cluster signals a change: a rotation
 * proceeds only once every workload has renewed. The private key stays the same.
 */
import { randomInt } from 'node:crypto';
import { ClientError, pause, type Credentials, type Trust } from '@witan/client';
import { bytesEqual, explainError } from '@witan/core';

/** Dependencies and settings of the renewal loop. */
export interface RenewalOptions {
  /** Poll interval, in milliseconds. */
  readonly checkMs: number;
  readonly signal: AbortSignal;
  readonly stderr: (text: string) => void;
  /** Gets and writes new credentials. */
  readonly renew: () => Promise<Credentials>;
  readonly trust: () => Promise<Trust>;
  readonly writeTrust: (trust: Trust) => Promise<void>;
}

/** Renew up to this fraction earlier, to spread out pods that started together. */
const JITTER = 0.2;

/** Runs until the signal aborts. Rejected requests are retried. */
export async function keepRenewed(first: Credentials, options: RenewalOptions): Promise<void> {
  const { signal, stderr } = options;
  let held = { credentials: first, trust: first.trust, dueMs: dueOf(first) };
  for (;;) {
    const early = options.checkMs * (1 - (JITTER * randomInt(1000)) / 1000);
    const waitMs = Math.max(MIN_WAIT_MS, Math.min(early, held.dueMs - performance.now()));
    await pause(waitMs, signal).catch(() => undefined);
    if (signal.aborted) return;
    try {
      const trust = await options.trust();
      const isDue = performance.now() >= held.dueMs || trust.version !== held.trust.version;
      if (isDue) {
        const credentials = await options.renew();
        held = { credentials, trust: credentials.trust, dueMs: dueOf(credentials) };
      } else if (!isSame(trust.revocationLists, held.trust.revocationLists)) {
        await options.writeTrust(trust);
        held = { ...held, trust };
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (signal.aborted) return;
      const until = new Date(held.credentials.notAfter).toISOString();
      stderr(`witan-initializer: not renewed, valid until ${until}: ${explainError(error)}\n`);
    }
  }
}

const MIN_WAIT_MS = 500;

/** Milliseconds until a third of the certificate's lifetime is left. */
export function dueInMs({ notAfter }: { readonly notAfter: number }): number {
  return Math.max(0, ((notAfter - Date.now()) * 2) / 3);
}

/** On the monotonic clock. */
function dueOf(credentials: Credentials): number {
  return performance.now() + dueInMs(credentials);
}

function isSame(one: readonly Uint8Array[], other: readonly Uint8Array[]): boolean {
  const pairs = one.map((bytes, at) => [bytes, other[at]] as const);
  return (
    one.length === other.length &&
    pairs.every(([left, right]) => right !== undefined && bytesEqual(left, right))
  );
}
