/**
 * Detects a SIGTERM that arrived while the program was loading. Node's default handler resets
 * itself and raises the signal again, which the kernel ignores for process 1 of a container. The
 * kubelet sends the signal only once, so the pod would stay for its whole grace period.
 */
import { readFileSync } from 'node:fs';
import { constants } from 'node:os';

/**
 * Call this before adding a SIGTERM listener. Node starts with handlers for SIGINT and SIGTERM,
 * so if only the first is left, the second has run.
 */
export function hasMissedSigterm(): boolean {
  if (process.pid !== 1) return false;
  let status: string;
  try {
    status = readFileSync('/proc/self/status', 'utf8');
  } catch {
    return false;
  }
  const caught = BigInt(`0x${/^SigCgt:\s*([0-9a-f]+)$/m.exec(status)?.[1] ?? '0'}`);
  const isCaught = (signal: number): boolean => ((caught >> BigInt(signal - 1)) & 1n) === 1n;
  return isCaught(constants.signals.SIGINT) && !isCaught(constants.signals.SIGTERM);
}
