/**
 * Divides the process's memory limit among everything that can grow (I10): a fixed reserve, the
 * connections, and copies of the state. docs/install/sizing.md has the same budget as a table.
 */
import type { GaugeValues } from '@witan/telemetry';
import { SERVER_LIMITS } from '@witan/transport';

const MIB = 1024 * 1024;
const GIB = 1024 * MIB;
/** Assumed where no limit is known. Larger limits change nothing. */
const AMPLE_BYTES = 8 * GIB;

const PROCESS_BYTES = 128 * MIB;
/** The Raft log since the last snapshot, and uncommitted entries. */
const LOG_BYTES = 112 * MIB;
/** Floods: the callers' buffers, the requests in progress, a manifest being parsed, and garbage. */
const CALLERS_BYTES = 7 * SERVER_LIMITS.memoryBytesMax;
const RESERVED_BYTES = PROCESS_BYTES + LOG_BYTES + CALLERS_BYTES;

const CONNECTION_BYTES = 230 * 1024;
const CONNECTIONS_PER_MIB = 3;
/** Leaves room beside the connections that are still in their handshake. */
const CONNECTIONS_MIN = 2 * SERVER_LIMITS.handshakesInFlightMax;

const DOWNLOAD_COPIES = 2;
/** The state itself, its last snapshot, and the next one before and after it is sealed. */
const SERVING_COPIES = 4 + DOWNLOAD_COPIES;
/** A restore decrypts, parses and seals the state for the new epoch, and then loads that. */
const RESTORE_COPIES = 10;
/** A state this small is served and restored under any limit. */
const STATE_BYTES_MIN = 8 * MIB;

/** The limits of one replica. */
export interface Capacity {
  readonly limitBytes: number;
  readonly connectionsMax: number;
  /** Held trust requests. The other connections are for pods that start or poll, and for owners. */
  readonly watchesMax: number;
  /** For the snapshots of all backup downloads. */
  readonly downloadBytesMax: number;
  /** The largest state of an uploaded backup. No pod can connect before it is restored. */
  readonly restoreBytesMax: number;
}

/** @param givenBytes the memory limit of the process; 0 if it is unknown */
export function capacityFor(givenBytes: number): Capacity {
  const limitBytes = Math.min(givenBytes || AMPLE_BYTES, AMPLE_BYTES);
  const fitting = Math.floor(limitBytes / MIB) * CONNECTIONS_PER_MIB;
  const connectionsMax = Math.min(Math.max(fitting, CONNECTIONS_MIN), SERVER_LIMITS.connectionsMax);
  const stateBytes = (connections: number, copies: number): number =>
    Math.max((limitBytes - withoutState(connections)) / copies, STATE_BYTES_MIN);
  return {
    limitBytes,
    connectionsMax,
    watchesMax: Math.floor((connectionsMax * 7) / 8),
    downloadBytesMax: DOWNLOAD_COPIES * stateBytes(connectionsMax, SERVING_COPIES),
    restoreBytesMax: stateBytes(0, RESTORE_COPIES),
  };
}

/** The smallest limit, in whole GiB, that restores a state and then serves it. */
export function gibToRestore(stateBytes: number): number {
  const restoring = withoutState(0) + RESTORE_COPIES * stateBytes;
  return Math.max(Math.ceil(restoring / GIB), gibToServe(stateBytes));
}

/** A replica cannot refuse a state that the cluster has committed, so it reports a shortfall. */
export function memoryGauges({ limitBytes }: Capacity, stateBytes: number): GaugeValues {
  return { memory_limit_bytes: limitBytes, memory_needed_bytes: gibToServe(stateBytes) * GIB };
}

function gibToServe(stateBytes: number): number {
  const bytes = withoutState(SERVER_LIMITS.connectionsMax) + SERVING_COPIES * stateBytes;
  return Math.ceil(bytes / GIB);
}

function withoutState(connections: number): number {
  return RESERVED_BYTES + connections * CONNECTION_BYTES;
}
