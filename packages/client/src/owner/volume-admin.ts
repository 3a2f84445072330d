/** Lists encrypted volumes, and submits the owners' changes to them. */
import { fromHex, toHex, type ClusterId, type Sha256Hex } from '@witan/core';
import {
  volumeChangeText,
  volumeNameOfText,
  volumeNameText,
  type Approval,
  type HighWaterMark,
  type VolumeChange,
  type VolumeName,
} from '@witan/manifest';
import { VolumeAdminService, type Volume as WireVolume } from '@witan/protocol';
import { approvalMessage } from '@witan/transport';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { ClientError } from '../errors.ts';
import { markFromWire, plainText } from '../wire.ts';

const STATES = ['creating', 'ready', 'accepted', 'reset', 'erased', 'unknown'] as const;
/** More pages than a cluster's records can fill. */
const PAGES_MAX = 200;

/** The public fields of a volume's record. */
export interface VolumeStatus extends VolumeName {
  readonly state: (typeof STATES)[number];
  /** 32 hex digits. Absent if the cluster has no key for the volume. */
  readonly id: string | undefined;
  readonly sizeBytes: number;
  /** The confirmed counter. */
  readonly counter: number;
  /** Time of the last confirmation in Unix milliseconds, by the leader's clock. */
  readonly confirmedAtMs: number | undefined;
  /** True if a pod has opened the volume. The pod may have stopped since. */
  readonly hasHolder: boolean;
  /** True if the active manifest lists the volume. */
  readonly listed: boolean;
  /** Number of changes that owners have made. The next change is signed with this number. */
  readonly changes: number;
  /** In the state `accepted`, the label of the disk that may open. */
  readonly accepted: { readonly id: string; readonly counter: number } | undefined;
}

/** The volumes that have a record, and the state in which the last of them was read. */
export interface VolumeList {
  /** Sorted by workload, volume and ordinal. */
  readonly volumes: readonly VolumeStatus[];
  readonly mark: HighWaterMark;
}

/** A change with all its approvals. Owners sign its `volumeChangeBytes`. */
export interface ChangeVolumeRequest {
  readonly clusterId: ClusterId;
  /** Hash of the latest transition. */
  readonly previousTransition: Sha256Hex;
  /** The volume's `changes`, or 0 if it has no record. */
  readonly number: number;
  readonly change: VolumeChange;
  readonly approvals: readonly Approval[];
}

/** @throws ClientError; RemoteError, TransportError */
export async function fetchVolumes(
  { connection, timeoutMs }: Attempt,
  workload: string,
): Promise<VolumeList> {
  const volumes: VolumeStatus[] = [];
  for (let page = 0; page < PAGES_MAX; page += 1) {
    // Pages overlap by one record, which shows whether earlier ones were dropped in between.
    const last = volumes.pop();
    const request = { workload, skip: volumes.length };
    const wire = await connection.unary(VolumeAdminService.method.listVolumes, request, {
      timeoutMs,
    });
    const { mark } = markFromWire(wire.highWaterMark);
    if (last !== undefined && wire.volumes[0]?.name !== volumeNameText(last)) {
      volumes.length = 0;
      continue;
    }
    for (const volume of wire.volumes) volumes.push(volumeFromWire(volume));
    if (!wire.hasMore) return { volumes: volumes.sort(byName), mark };
  }
  const fields = { part: 'volumes', expected: `at most ${PAGES_MAX} pages`, found: 'more' };
  throw new ClientError('CLIENT_ANSWER_MALFORMED', fields);
}

/**
 * @param requestKey 16 bytes, the same for every attempt
 * @throws ClientError; RemoteError, TransportError
 */
export async function sendVolumeChange(
  { connection, timeoutMs }: Attempt,
  request: ChangeVolumeRequest,
  requestKey: Uint8Array,
  anchors: Anchors,
): Promise<void> {
  anchors.checkCluster(request.clusterId);
  await connection.unary(
    VolumeAdminService.method.changeVolume,
    {
      requestKey,
      previousTransition: fromHex(request.previousTransition),
      number: BigInt(request.number),
      change: volumeChangeText(request.change),
      approvals: request.approvals.map(approvalMessage),
    },
    { timeoutMs },
  );
}

function volumeFromWire(wire: WireVolume): VolumeStatus {
  const name = volumeNameOfText(wire.name);
  const state = STATES.find((one) => one === wire.state);
  if (name === undefined || state === undefined) {
    const found = plainText(`${wire.name} ${wire.state}`, 160);
    const fields = { part: 'volume', expected: 'a name and a known state', found };
    throw new ClientError('CLIENT_ANSWER_MALFORMED', fields);
  }
  const accepted = { id: toHex(wire.acceptedId), counter: Number(wire.acceptedCounter) };
  return {
    ...name,
    state,
    id: wire.id.byteLength === 0 ? undefined : toHex(wire.id),
    sizeBytes: Number(wire.sizeBytes),
    counter: Number(wire.counter),
    confirmedAtMs: wire.confirmedAtMs === 0n ? undefined : Number(wire.confirmedAtMs),
    hasHolder: wire.hasHolder,
    listed: wire.listed,
    changes: Number(wire.changes),
    accepted: state === 'accepted' ? accepted : undefined,
  };
}

function byName(left: VolumeName, right: VolumeName): number {
  const compare = (one: string, other: string): number => Number(one > other) - Number(one < other);
  return (
    compare(left.workload, right.workload) ||
    compare(left.volume, right.volume) ||
    left.ordinal - right.ordinal
  );
}
