/**
 * Decides which other replica may receive a recovery share or a seed (I12). Attestation shows that
 * a peer is a genuine Coordinator, but anybody can start one with another manifest or an old disk.
 * So a receiver must also:
 *
 * 1. be bound to this cluster, and
 * 2. run a build that the owners accept now: a twin of this process, or a build that a confirmed
 *    manifest lists.
 *
 * Secrets leave a replica in four messages: a genesis, the next seed, a join answer and a recovery
 * notice. Each of them passes through this module.
 */
import type { ClusterId, IncarnationId } from '@witan/core';
import type { CustodyRefusal, CustodyRules, PeerAppraisal, Receiver } from './custody-types.ts';
import type { JoinAnswer, JoinRequest } from './membership/join.ts';
import type { PeerCalls } from './peer-calls.ts';
import type { RecoveryCustody, RecoveryNotice } from './recovery/ports.ts';

/** The cluster that this process is in. */
export interface CustodyCluster {
  readonly clusterId: ClusterId;
  custodyRules(): CustodyRules;
  join(request: JoinRequest, from: IncarnationId): Promise<JoinAnswer>;
}

/** One per process. */
export class Custody implements RecoveryCustody {
  readonly #appraisal: PeerAppraisal;
  readonly #cluster: () => CustodyCluster | undefined;
  #boundTo: ClusterId | undefined;

  constructor(appraisal: PeerAppraisal, cluster: () => CustodyCluster | undefined) {
    this.#appraisal = appraisal;
    this.#cluster = cluster;
  }

  /** The only cluster whose secrets this process handles, from its first manifest or secret on. */
  get boundTo(): ClusterId | undefined {
    this.stateChanged();
    return this.#boundTo;
  }

  /** Binds on the first manifest, before a build that it lists could replace the state again. */
  stateChanged(): void {
    if (this.#boundTo !== undefined) return;
    const cluster = this.#cluster();
    if (cluster?.custodyRules().manifest !== undefined) this.#boundTo = cluster.clusterId;
  }

  /** Whether this process may enter a cluster. It may leave one that has no manifest to do so. */
  mayEnter(clusterId: ClusterId): boolean {
    return (this.boundTo ?? clusterId) === clusterId;
  }

  /** Whether `bind` would succeed. */
  mayBind(clusterId: ClusterId): boolean {
    return this.mayEnter(clusterId) && (this.#cluster()?.clusterId ?? clusterId) === clusterId;
  }

  /** Binds this process for life. @returns false if it belongs to another cluster */
  bind(clusterId: ClusterId): boolean {
    if (!this.mayBind(clusterId)) return false;
    this.#boundTo = clusterId;
    return true;
  }

  /** Why a peer may not become a member. An unbound peer may: entering the cluster binds it. */
  refusal(peer: Receiver, { manifest, isConfirmed }: CustodyRules): CustodyRefusal | undefined {
    const { incarnation, boundTo } = peer;
    const own = this.boundTo ?? this.#cluster()?.clusterId;
    if (boundTo !== undefined && boundTo !== own) return 'BOUND_TO_ANOTHER_CLUSTER';
    if (!this.#appraisal.isAccepted(incarnation, manifest)) return 'BUILD_REFUSED';
    return isConfirmed || this.#appraisal.isTwin(incarnation) ? undefined : 'MANIFEST_UNCONFIRMED';
  }

  /** Whether a peer is trusted with owners' shares and authorisations, in both directions. */
  isBoundTwin({ incarnation, boundTo }: Receiver): boolean {
    return boundTo !== undefined && boundTo === this.boundTo && this.#appraisal.isTwin(incarnation);
  }

  /**
   * A recovery notice without the secrets that the peer may not have. Shares go to twins only,
   * because they may be shares of a newer seed than the manifest's.
   */
  noticeFor(
    peer: Receiver,
    { seed, ...rest }: RecoveryNotice,
    rules: CustodyRules,
  ): RecoveryNotice {
    const isAllowed = peer.boundTo !== undefined && this.refusal(peer, rules) === undefined;
    const getsSeed = isAllowed && seed !== undefined && rules.manifest !== undefined;
    return {
      ...rest,
      ...(isAllowed && this.isBoundTwin(peer) ? {} : { shares: [], authorisations: [] }),
      ...(getsSeed ? { seed } : {}),
    };
  }

  /** Answers a join request. Checks twice, because admission waits for a quorum. */
  async joinAnswerFor(request: JoinRequest, from: IncarnationId): Promise<JoinAnswer> {
    const cluster = this.#cluster();
    if (cluster === undefined) return { kind: 'busy', code: 'NO_CLUSTER' };
    const peer = { incarnation: from, boundTo: request.boundTo };
    const before = this.#memberRefusal(peer, cluster.clusterId);
    if (before !== undefined) return { kind: 'busy', code: before };
    const answer = await cluster.join(request, from);
    if (answer.kind !== 'admitted') return answer;
    const after = this.#memberRefusal(peer, cluster.clusterId);
    if (after !== undefined) return { kind: 'busy', code: after };
    return { ...answer, hasManifest: this.boundTo !== undefined };
  }

  /** The same calls, except that those with a seed fail for a member that may not have it. */
  guard(peers: PeerCalls): PeerCalls {
    const refused = (incarnation: IncarnationId, clusterId: ClusterId) => {
      const code = this.#memberRefusal({ incarnation }, clusterId);
      return code === undefined ? undefined : Promise.resolve({ accepted: false, code });
    };
    return {
      deliverGenesis: (slot, to, genesis) =>
        refused(to, genesis.clusterId) ?? peers.deliverGenesis(slot, to, genesis),
      deliverSeed: (slot, to, delivery) =>
        refused(to, delivery.clusterId) ?? peers.deliverSeed(slot, to, delivery),
      recover: (...call) => peers.recover(...call),
      greet: (...call) => peers.greet(...call),
      join: (...call) => peers.join(...call),
      confirmLog: (...call) => peers.confirmLog(...call),
      holdStop: (...call) => peers.holdStop(...call),
    };
  }

  #memberRefusal(peer: Receiver, clusterId: ClusterId): CustodyRefusal | 'NO_CLUSTER' | undefined {
    const cluster = this.#cluster();
    if (cluster?.clusterId !== clusterId) return 'NO_CLUSTER';
    return this.refusal(peer, cluster.custodyRules());
  }
}
