/**
 * Fits the number of connections to the process's memory limit (I10). Each takes about 130 KiB, or
 * up to 210 KiB with the largest evidence and call that the callers' budget does not count. One
 * attested pod can open all of them.
 */
import { SERVER_LIMITS } from '@witan/transport';

const MIB = 1024 * 1024;
const CONNECTIONS_PER_MIB = 3;
/** Leaves room beside the connections that are still in their handshake. */
const CONNECTIONS_MIN = 2 * SERVER_LIMITS.handshakesInFlightMax;

/** The limits of one replica. */
export interface Capacity {
  readonly connectionsMax: number;
  /** Held trust requests. The other connections are for pods that start or poll, and for owners. */
  readonly watchesMax: number;
}

/** @param limitBytes the memory limit of the process; 0 if it is unknown */
export function capacityFor(limitBytes: number): Capacity {
  const fitting = limitBytes > 0 ? Math.floor(limitBytes / MIB) * CONNECTIONS_PER_MIB : Infinity;
  const connectionsMax = Math.min(Math.max(fitting, CONNECTIONS_MIN), SERVER_LIMITS.connectionsMax);
  return { connectionsMax, watchesMax: Math.floor((connectionsMax * 7) / 8) };
}
