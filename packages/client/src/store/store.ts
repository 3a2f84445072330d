/**
 * Storage for a client's verified state, one record per cluster. Every implementation must ensure
 * that the floor never decreases (I6).
 */
import { bytesEqual, toHex, type ClusterId } from '@witan/core';
import {
  compareRecoveriesToFloor,
  compareToFloor,
  NEWER_STATE_GIVEN_UP,
  type Floor,
  type SeenRecovery,
  type TreeHead,
  type VerifiedRecoveries,
  type Scopes,
} from '@witan/manifest';
import { ClientError } from '../errors.ts';
import { refuseBelow } from '../trust/refuse-below.ts';
import { leadsTo, type RootLink } from '../trust/root-links.ts';
import { laterPart, type VerifiedPart } from './verified-part.ts';

/** A deployment that was verified once and is recognised from then on. */
export interface PinnedDeployment {
  readonly clusterId: ClusterId;
  /** DER. The same for the life of the cluster (I8). */
  readonly rootCertificate: Uint8Array;
  /** Links from earlier roots to this one, if known. Not stored. */
  readonly rootLinks?: readonly RootLink[];
  /** Owners gave up the state of all earlier epochs, so this record replaces theirs. Not stored. */
  readonly lossEpoch?: number;
  /** The recoveries up to the floor's epoch, to check against a stored floor. Not stored. */
  readonly recovered?: VerifiedRecoveries;
  /** Fields that the response did not have, so that the stored values stay. Not stored. */
  readonly unseen?: readonly ('manifest' | 'rootCertificate')[];
  /** DER SubjectPublicKeyInfo. */
  readonly historyPublicKey: Uint8Array;
  /** Earlier history keys that owners have replaced, oldest first. */
  readonly formerHistoryKeys?: readonly Uint8Array[];
  /** The newest manifest that was verified, byte for byte. */
  readonly manifest: Uint8Array;
  /** Set if the floor has passed the generation of `manifest`. */
  readonly hasOlderManifest?: true;
  readonly floor: Floor;
  /** What new pods measure instead of the floor, which a deployer may have signed. */
  readonly anchor?: Scopes['anchor'];
  /** The newest full recovery that was seen; absent in the first epoch (I7). */
  readonly recovery?: SeenRecovery;
  /** The head of the audit log that was verified last (I6). */
  readonly log?: TreeHead;
  /** The verified part of the history; absent before the first `verify` (I6). */
  readonly verified?: VerifiedPart;
  /**
   * The addresses at which it was reached, newest last. They carry no trust and only select the
   * record when a caller uses an address again.
   */
  readonly endpoints: readonly string[];
}

/** Stores verified deployments; see `memoryFloorStore` and `fileFloorStore`. */
export interface FloorStore {
  /** @throws ClientError CLIENT_STORE_FAILED, CLIENT_STORE_DAMAGED */
  list(): Promise<readonly PinnedDeployment[]>;
  /** @throws ClientError CLIENT_STORE_FAILED, CLIENT_STORE_DAMAGED */
  load(clusterId: ClusterId): Promise<PinnedDeployment | undefined>;
  /**
   * Saves a deployment, unless the stored one is newer. Its endpoints are moved to this record from
   * any other.
   *
   * @throws ClientError CLIENT_PIN_MISMATCH, CLIENT_HISTORY_FORKED, CLIENT_BELOW_FLOOR,
   *   CLIENT_STORE_FAILED, CLIENT_STORE_DAMAGED
   */
  save(deployment: PinnedDeployment): Promise<void>;
}

/**
 * Which of two records of one cluster to keep: the newer one, with the later recovery of both.
 *
 * @throws ClientError CLIENT_HISTORY_FORKED when they contradict each other; CLIENT_BELOW_FLOOR
 */
export function newer(
  stored: PinnedDeployment | undefined,
  offered: PinnedDeployment,
): PinnedDeployment {
  if (stored === undefined || (offered.lossEpoch ?? 0) > stored.floor.epoch) return offered;
  if (isAfterLoss(stored, offered)) return offered;
  const recovery = laterRecovery(stored.recovery, offered.recovery);
  const log = laterLog(stored.log, offered.log);
  const verified = laterPart(stored.verified, offered.verified);
  const newest = {
    ...(recovery && { recovery }),
    ...(log && { log }),
    ...(verified && { verified }),
  };
  const verdict = compareToFloor(offered.floor, stored.floor);
  if (verdict.kind === 'ok') return { ...offered, ...newest };
  if (compareToFloor(stored.floor, offered.floor).kind === 'ok') {
    // The stored floor may come from a response without the manifest.
    const isCurrent = offered.floor.generation === stored.floor.generation;
    return { ...stored, ...newest, ...(isCurrent && { manifest: offered.manifest }) };
  }
  const { expected, found } = verdict;
  throw new ClientError('CLIENT_HISTORY_FORKED', { check: verdict.kind, expected, found });
}

/**
 * Another process may have stored a floor that the saving client never checked a recovery against.
 *
 * @returns whether owners have given up the stored state
 * @throws ClientError CLIENT_BELOW_FLOOR, CLIENT_HISTORY_FORKED if it was lost without them
 */
function isAfterLoss(stored: PinnedDeployment, { floor, recovered }: PinnedDeployment): boolean {
  const { epoch } = stored.floor;
  if (floor.epoch < epoch) refuseBelow(compareToFloor(floor, stored.floor));
  if (recovered === undefined || floor.epoch === epoch) return false;
  const verdict = compareRecoveriesToFloor(recovered, stored.floor, stored.recovery);
  const isAccepted = recovered.recoveries.some(
    (one) => one.epoch > epoch && one.acceptedMissing.includes(NEWER_STATE_GIVEN_UP),
  );
  if (!isAccepted) refuseBelow(verdict, 'recoveries');
  return verdict.kind !== 'ok';
}

function laterLog(
  stored: TreeHead | undefined,
  offered: TreeHead | undefined,
): TreeHead | undefined {
  if (stored === undefined || offered === undefined) return stored ?? offered;
  if (stored.size === offered.size && !bytesEqual(stored.root, offered.root)) {
    const fields = { check: 'log', expected: toHex(stored.root), found: toHex(offered.root) };
    throw new ClientError('CLIENT_HISTORY_FORKED', fields);
  }
  return offered.size > stored.size ? offered : stored;
}

function laterRecovery(
  stored: SeenRecovery | undefined,
  offered: SeenRecovery | undefined,
): SeenRecovery | undefined {
  if (stored === undefined || offered === undefined) return stored ?? offered;
  if (stored.epoch === offered.epoch && stored.hash !== offered.hash) {
    const fields = { check: 'recoveries', expected: stored.hash, found: offered.hash };
    throw new ClientError('CLIENT_HISTORY_FORKED', fields);
  }
  return offered.epoch > stored.epoch ? offered : stored;
}

/** Maximum number of endpoints in one record. */
const ENDPOINTS_MAX = 64;

/**
 * The records to write when saving a deployment: its own, merged with the stored one, and those
 * that lose an endpoint to it.
 *
 * @throws ClientError CLIENT_PIN_MISMATCH, CLIENT_HISTORY_FORKED, CLIENT_BELOW_FLOOR
 */
export function recordsToWrite(
  stored: readonly PinnedDeployment[],
  { unseen = [], ...given }: PinnedDeployment,
): readonly PinnedDeployment[] {
  const own = stored.find(({ clusterId }) => clusterId === given.clusterId);
  const offered = { ...given };
  for (const field of unseen) offered[field] = (own ?? given)[field];
  if (own !== undefined) checkAnchors(own, offered);
  const taken = new Set(offered.endpoints);
  const kept = (own?.endpoints ?? []).filter((endpoint) => !taken.has(endpoint));
  const endpoints = [...kept, ...offered.endpoints].slice(-ENDPOINTS_MAX);
  const losers = stored
    .filter((record) => record !== own && record.endpoints.some((one) => taken.has(one)))
    .map((record) => ({ ...record, endpoints: record.endpoints.filter((one) => !taken.has(one)) }));
  const { rootLinks: _, lossEpoch: _loss, recovered: _all, ...record } = newer(own, offered);
  const isCurrent = [own, unseen.includes('manifest') ? undefined : given].some(
    (one) => one?.floor.transitionHash === record.floor.transitionHash && !one.hasOlderManifest,
  );
  const { hasOlderManifest: _older, anchor: _anchor, ...rest } = record;
  // The anchor belongs to the manifest that is kept.
  const isGiven = !unseen.includes('manifest') && record.manifest === given.manifest;
  const anchor = (isGiven ? given : own)?.anchor;
  return [
    {
      ...rest,
      ...(anchor && { anchor }),
      endpoints,
      ...(!isCurrent && { hasOlderManifest: true }),
    },
    ...losers,
  ];
}

function checkAnchors(stored: PinnedDeployment, offered: PinnedDeployment): void {
  const pairs = [
    ['root certificate', stored.rootCertificate, offered.rootCertificate],
    ['history key', stored.historyPublicKey, offered.historyPublicKey],
  ] as const;
  for (const [anchor, left, right] of pairs) {
    if (bytesEqual(left, right)) continue;
    const isLater =
      anchor === 'root certificate'
        ? leadsTo(left, right, offered.rootLinks ?? [])
        : isFormer(left, offered) || isFormer(right, stored);
    if (!isLater) throw new ClientError('CLIENT_PIN_MISMATCH', { anchor });
  }
}

/** Whether the saving client followed owner-approved rotations from that key to the record's. */
function isFormer(key: Uint8Array, { formerHistoryKeys = [] }: PinnedDeployment): boolean {
  return formerHistoryKeys.some((former) => bytesEqual(former, key));
}
