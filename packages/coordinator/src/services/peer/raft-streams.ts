/**
 * The incoming Raft streams: one per message lane, and separate ones for snapshots. Each is
 * attributed to the identity that its channel authenticated (I1).
 */
import { sha256Hex, toHex, type ClusterId, type Epoch, type Sha256Hex } from '@witan/core';
import type { PeerService } from '@witan/protocol';
import {
  isSameInstance,
  type ArrivedSnapshot,
  type ClusterInstance,
  type PeerIdentity,
  type Scheduler,
} from '@witan/replica';
import { PublicError, type Handlers } from '@witan/transport';
import { SnapshotInbox } from '../../peers/snapshot-in.ts';
import { lifeFromWire, memberFromWire } from '../../peers/wire.ts';
import { idleScheduler } from '../../scheduler.ts';

/** The receiver of incoming Raft messages and snapshots. */
export interface RaftMember extends ClusterInstance {
  receive(from: PeerIdentity, messages: readonly Uint8Array[], seeds: readonly Sha256Hex[]): void;
  /** Records a message from a replica of another cluster or epoch. */
  refuseForeign(from: PeerIdentity, clusterId: ClusterId, epoch: Epoch): void;
  /** Whether a snapshot from that peer would be processed. */
  expectsSnapshot(from: PeerIdentity, seeds: readonly Sha256Hex[]): boolean;
  receiveSnapshot(snapshot: ArrivedSnapshot): void;
}

/**
 * The handlers of the two streams.
 *
 * @param member returns this replica's cluster, if any; called for each message
 * @param onSnapshotBytes called with the size of each received snapshot
 */
export function raftStreams<Claims>(
  member: () => RaftMember | undefined,
  onSnapshotBytes: (bytes: number) => void = () => undefined,
  scheduler: Scheduler = idleScheduler,
): Pick<Handlers<typeof PeerService, Claims>, 'exchange' | 'sendSnapshot'> {
  const find = (life: ClusterInstance): RaftMember | undefined => {
    const own = member();
    return own !== undefined && isSameInstance(own, life) ? own : undefined;
  };
  const inbox = new SnapshotInbox({
    scheduler,
    expects: (origin, seeds) => find(origin)?.expectsSnapshot(origin.from, seeds) ?? false,
    onArrived: (snapshot) => {
      onSnapshotBytes(snapshot.state.byteLength);
      find(snapshot)?.receiveSnapshot(snapshot);
    },
  });
  return {
    exchange: async function* (requests, { peer }) {
      let sender: readonly [PeerIdentity, ClusterInstance] | undefined;
      let seeds: readonly Sha256Hex[] = [];
      for await (const request of requests) {
        if (sender === undefined) {
          const from = memberFromWire(request.self);
          // The sender in the message must match the identity that the channel authenticated.
          if (from.incarnation !== peer.spkiSha256) throw notYourself();
          sender = [from, lifeFromWire(request)];
        }
        const { seedDigests } = request;
        if (seedDigests.length > 0) seeds = seedDigests.map((bytes) => sha256Hex(toHex(bytes)));
        const [from, life] = sender;
        const found = find(life);
        if (found === undefined) member()?.refuseForeign(from, life.clusterId, life.epoch);
        else found.receive(from, request.messages, seeds);
      }
      yield* [];
    },

    sendSnapshot: (requests, { peer }) => inbox.receive(requests, peer.spkiSha256),
  };
}

/** The error for a peer that claims a different identity than its channel's. */
export function notYourself(): PublicError {
  const message = "the call's sender is not the attested peer";
  return new PublicError('PERMISSION_DENIED', 'IDENTITY_MISMATCH', message);
}
