/**
 * The client's expectations of a deployment: its cluster id, trust anchors and floor. Values not
 * known in advance are pinned from the first verified response. After that they never change or
 * decrease (I6, I8), unless owners accept a loss (accepted-loss.ts).
 */
import { bytesEqual, type ClusterId, type Crypto, type Epoch } from '@witan/core';
import {
  ManifestError,
  compareToFloor,
  floorOf,
  verifyHighWaterMark,
  type Floor,
  type HistoryKeys,
  type HighWaterMark,
  type SeenRecovery,
  type SignedHighWaterMark,
  type TreeHead,
} from '@witan/manifest';
import { ClientError } from '../errors.ts';
import type { Expectations } from '../options.ts';
import { otherCluster, refuseBelow } from '../trust/refuse-below.ts';
import { leadsTo, type RootLink } from '../trust/root-links.ts';
import type { VerifiedPart } from '../store/verified-part.ts';
import { clusterIdFromWire } from '../wire.ts';

/** The cluster id and trust anchors in a response. */
export interface AnswerAnchors {
  readonly clusterId: ClusterId;
  /** Absent where the answer carries none. */
  readonly rootCertificate?: Uint8Array;
  /** Links from earlier roots to this one; absent if the response has none. */
  readonly rootLinks?: readonly RootLink[];
  readonly historyPublicKey: Uint8Array;
  readonly mark: SignedHighWaterMark;
  /** The newest recovery, checked; absent in the first epoch and in answers that carry none. */
  readonly recovery?: SeenRecovery;
}

export class Anchors {
  #known: Expectations;
  readonly #crypto: Crypto;
  #stored: ReadonlyMap<ClusterId, Expectations> = new Map();

  constructor(expected: Expectations, crypto: Crypto) {
    this.#known = expected;
    this.#crypto = crypto;
  }

  get known(): Expectations {
    return this.#known;
  }

  /**
   * Loads the stored expectations of clusters, which apply once a response names one of them. Read
   * them before the first request, so that they are not newer than its response.
   */
  recall(stored: ReadonlyMap<ClusterId, Expectations>): void {
    this.#stored = stored;
  }

  /** The current expectations for a cluster. */
  knownOf(cluster: ClusterId): Expectations {
    const { clusterId } = this.#known;
    return clusterId === undefined ? { ...this.#stored.get(cluster), ...this.#known } : this.#known;
  }

  /** The verified part of a cluster's history, even if the caller supplied other expectations. */
  verifiedOf(cluster: ClusterId): VerifiedPart | undefined {
    return this.knownOf(cluster).verified ?? this.#stored.get(cluster)?.verified;
  }

  /**
   * Checks a response against all expectations, without storing anything.
   *
   * @param floor the floor when the request was sent, because responses may arrive out of order
   * @param keys links from a pinned key to this one; the caller checks their approvals
   * @returns the verified high-water mark
   * @throws ClientError CLIENT_OTHER_CLUSTER, CLIENT_PIN_MISMATCH, CLIENT_MARK_INVALID,
   *   CLIENT_BELOW_FLOOR, CLIENT_HISTORY_FORKED
   */
  check(answer: AnswerAnchors, floor: Floor | undefined, keys?: HistoryKeys): HighWaterMark {
    const known = this.knownOf(answer.clusterId);
    this.checkCluster(answer.clusterId);
    const pinned = known.historyPublicKey;
    const isLed = keys?.all.some((key) => pinned !== undefined && bytesEqual(key, pinned)) === true;
    checkPin('history key', isLed ? keys.newest : pinned, answer.historyPublicKey);
    if (answer.rootCertificate !== undefined) {
      checkRoot(known.rootCertificate, answer.rootCertificate, answer.rootLinks ?? []);
    }
    const mark = this.#verifyMark(answer);
    if (mark.clusterId !== answer.clusterId) throw otherCluster(answer.clusterId, mark.clusterId);
    const lowest = floor ?? known.floor;
    if (lowest !== undefined) refuseBelow(compareToFloor(mark, lowest));
    return mark;
  }

  /** Accepts no other cluster from now on. @throws ClientError CLIENT_OTHER_CLUSTER */
  bind(cluster: ClusterId): void {
    this.checkCluster(cluster);
    this.#known = { ...this.knownOf(cluster), clusterId: cluster };
  }

  /** @throws ClientError CLIENT_OTHER_CLUSTER */
  checkCluster(found: ClusterId): void {
    const expected = this.#known.clusterId;
    if (expected !== undefined && found !== expected) throw otherCluster(expected, found);
  }

  /**
   * An answer without any manifest. @throws ClientError CLIENT_BELOW_FLOOR, CLIENT_OTHER_CLUSTER
   */
  checkEmpty(found: ClusterId): void {
    this.checkCluster(found);
    const { floor } = this.knownOf(found);
    if (floor === undefined || floor.generation === 0) return;
    const fields = { check: 'lower-generation', expected: floor.generation, found: 0 };
    throw new ClientError('CLIENT_BELOW_FLOOR', fields);
  }

  /**
   * Raises the floor of a checked response's cluster, and pins its keys. It does not bind the
   * client to that cluster.
   */
  accept(answer: AnswerAnchors): void {
    const { clusterId, rootCertificate, mark } = answer;
    const known = this.knownOf(clusterId);
    // Responses may arrive out of order.
    if (known.floor !== undefined && compareToFloor(mark.mark, known.floor).kind !== 'ok') return;
    const next = {
      historyPublicKey: answer.historyPublicKey,
      ...known,
      clusterId,
      ...(rootCertificate && { rootCertificate }),
      ...later(known.recovery, answer.recovery),
      floor: floorOf(mark.mark),
    };
    if (this.#known.clusterId === clusterId) this.#known = next;
    else this.#stored = new Map(this.#stored).set(clusterId, next);
  }

  /** Switches to a new history key, after its links and their approvals were verified. */
  follow(cluster: ClusterId, keys: HistoryKeys): void {
    const historyPublicKey = keys.newest;
    const formerHistoryKeys = keys.all.slice(0, -1);
    const known = { ...this.knownOf(cluster), historyPublicKey, formerHistoryKeys };
    this.#stored = new Map(this.#stored).set(cluster, known);
    if (this.#known.clusterId === cluster) this.#known = known;
    else if (this.#known.historyPublicKey !== undefined) {
      this.#known = { ...this.#known, historyPublicKey, formerHistoryKeys };
    }
  }

  /** A copy that expects the same clusters and keys, but accepts any state of them. */
  withoutFloors(): Anchors {
    const copy = new Anchors(keysOf(this.#known), this.#crypto);
    copy.recall(new Map([...this.#stored].map(([cluster, known]) => [cluster, keysOf(known)])));
    return copy;
  }

  /** Forgets the state seen so far, after owners gave it up in the recovery of `lossEpoch`. */
  resetFloor(floor: Floor, lossEpoch: Epoch): void {
    const { clusterId } = floor;
    this.#known = { ...keysOf(this.knownOf(clusterId)), clusterId, floor, lossEpoch };
    this.#stored = new Map(this.#stored).set(clusterId, this.#known);
  }

  /** Stores an audit log head that was proved to extend the known one. */
  acceptLog(log: TreeHead): void {
    this.#known = { ...this.#known, log };
  }

  /** Stores the verified part of the history; undefined is ignored. */
  acceptVerified(verified: VerifiedPart | undefined): void {
    if (verified !== undefined) this.#known = { ...this.#known, verified };
  }

  #verifyMark(answer: AnswerAnchors): HighWaterMark {
    try {
      return verifyHighWaterMark(answer.mark, answer.historyPublicKey, this.#crypto);
    } catch (cause) {
      if (!(cause instanceof ManifestError)) throw cause;
      throw new ClientError('CLIENT_MARK_INVALID', cause.fields, cause);
    }
  }
}

/**
 * Checks the cluster id of a response without a high-water mark. A genuine replica of somebody
 * else's cluster also passes attestation, but must not be trusted.
 *
 * @throws ClientError CLIENT_OTHER_CLUSTER, CLIENT_ANSWER_MALFORMED
 */
export function clusterOfAnswer(bytes: Uint8Array, anchors: Anchors): ClusterId {
  const clusterId = clusterIdFromWire(bytes);
  anchors.checkCluster(clusterId);
  return clusterId;
}

/** The expectations that do not depend on the cluster's state. */
function keysOf(known: Expectations): Expectations {
  const { clusterId, rootCertificate, historyPublicKey, formerHistoryKeys } = known;
  return {
    ...(clusterId && { clusterId }),
    ...(rootCertificate && { rootCertificate }),
    ...(historyPublicKey && { historyPublicKey }),
    ...(formerHistoryKeys && { formerHistoryKeys }),
  };
}

function later(
  known: SeenRecovery | undefined,
  found: SeenRecovery | undefined,
): { readonly recovery?: SeenRecovery } {
  if (found === undefined || (known !== undefined && known.epoch >= found.epoch)) return {};
  return { recovery: found };
}

/** Accepts the pinned root, or a root reached from it by a chain of cross-signed links. */
export function checkRoot(
  pinned: Uint8Array | undefined,
  found: Uint8Array,
  links: readonly RootLink[],
): void {
  if (pinned !== undefined && !bytesEqual(pinned, found) && leadsTo(pinned, found, links)) return;
  checkPin('root certificate', pinned, found);
}

function checkPin(what: string, expected: Uint8Array | undefined, found: Uint8Array): void {
  if (expected === undefined || bytesEqual(expected, found)) return;
  throw new ClientError('CLIENT_PIN_MISMATCH', { anchor: what });
}
