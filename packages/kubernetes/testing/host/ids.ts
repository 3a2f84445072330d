/** Ids as a host makes them up. */
import { createHash } from 'node:crypto';
import type { HostedPod } from './types.ts';

/** The id that containerd gives a container. */
export function idOf(pod: HostedPod, container: string): string {
  return createHash('sha256').update(`${pod.name}/${container}`).digest('hex');
}
