/** The peer services. Each caller is identified by its attested channel (I1). */
import { incarnationId, type IncarnationId } from '@witan/core';
import { ClockService, PeerService, StopService, type DeliverSeedRequest } from '@witan/protocol';
import { ReplicaError, type RecoveryNotice, type SeedReceipt } from '@witan/replica';
import {
  PublicError,
  serviceRegistration,
  type AttestedPeer,
  type Handlers,
  type ServiceRegistration,
} from '@witan/transport';
import { isListed, type PeerClaims } from '../../evidence/rules.ts';
import { encodePlain } from '../../peers/plain-answers.ts';
import { confirmAnswerToWire, confirmRequestFromWire } from '../../peers/confirm-wire.ts';
import { operationFromWire } from '../../peers/operation-wire.ts';
import { noticeFromWire, noticeToWire, withoutSecrets } from '../../peers/recovery-wire.ts';
import { ReopeningInbox } from '../../peers/reopening.ts';
import { seedDeliveryFromWire } from '../../peers/seed-wire.ts';
import {
  genesisFromWire,
  joinAnswerToWire,
  joinRequestFromWire,
  memberToWire,
  standingFromWire,
  standingToWire,
} from '../../peers/wire.ts';
import type { ServiceContext } from '../context.ts';
import { notYourself, raftStreams } from './raft-streams.ts';

export function peerService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  const { replica, writer } = context;
  return serviceRegistration<typeof PeerService, PeerClaims>(PeerService, {
    greet: (request, { peer }) => {
      refuseStranger(context, peer);
      const caller = standingFromWire(request.standing);
      context.network.heardFrom(caller.self.slot);
      return Promise.resolve({ standing: standingToWire(replica.greeted(caller)) });
    },

    deliverGenesis: (request, { peer }) => {
      refuseStranger(context, peer);
      return Promise.resolve(
        replica.genesisDelivered(genesisFromWire(request), incarnationId(peer.spkiSha256)),
      );
    },

    join: async (request, { peer }) => {
      refuseStranger(context, peer);
      const from = incarnationId(peer.spkiSha256);
      return joinAnswerToWire(await replica.joinAsked(joinRequestFromWire(request), from));
    },

    confirmLog: async (request, { peer }) => {
      const { cluster } = replica;
      if (cluster === undefined) return confirmAnswerToWire({ kind: 'not-leader' });
      const from = incarnationId(peer.spkiSha256);
      return confirmAnswerToWire(await cluster.confirmLog(confirmRequestFromWire(request), from));
    },

    deliverSeed: (request, { peer }) => {
      refuseStranger(context, peer);
      return Promise.resolve(takeSeed(replica.cluster, request, incarnationId(peer.spkiSha256)));
    },

    ...recoveryCalls(context),

    ...raftStreams<PeerClaims>(
      () => replica.cluster,
      (bytes) => {
        context.counters.count('snapshot_bytes_received', bytes);
      },
    ),

    execute: async (request, { peer }) => {
      // Any attested replica may forward a write, a member only of this cluster.
      const isMember = replica.cluster
        ?.members()
        .some((member) => member.incarnation === peer.spkiSha256);
      if (isMember !== true) return { code: 'NOT_A_MEMBER' };
      const answer = await writer.executeHere(operationFromWire(request));
      switch (answer.kind) {
        case 'done':
          return { result: encodePlain(answer.result), index: BigInt(answer.index) };
        case 'failed':
          return { code: answer.code };
        case 'not-leader': {
          const leader = answer.leader === undefined ? {} : { leader: memberToWire(answer.leader) };
          return { code: 'REPLICA_NOT_LEADER', ...leader };
        }
        default:
          return answer satisfies never;
      }
    },
  });
}

function takeSeed(
  cluster: ServiceContext['replica']['cluster'],
  request: DeliverSeedRequest,
  from: IncarnationId,
): SeedReceipt {
  const taken = cluster?.seedRotation.delivered(seedDeliveryFromWire(request), from);
  return taken ?? { accepted: false, code: 'NO_CLUSTER' };
}

/** The handlers for calls between replicas in a full recovery. */
export function recoveryCalls(
  context: ServiceContext,
): Pick<Handlers<typeof PeerService, PeerClaims>, 'recover' | 'deliverReopening'> {
  const { replica } = context;
  const reopenings = new ReopeningInbox();
  return {
    recover: async (request, { peer }) => {
      const notice = noticeFromWire(request.notice);
      if (notice.self.incarnation !== peer.spkiSha256) throw notYourself();
      context.network.heardFrom(notice.self.slot);
      const answer = await noticed(context, notice);
      // A listed peer may send secrets, but receives them only once a manifest has accepted it.
      const told = isListed(peer.claims) ? withoutSecrets(answer) : answer;
      return { notice: noticeToWire(told) };
    },

    // As with joining, a peer that is only listed may be the source of the manifest.
    deliverReopening: async (requests, { peer }) => {
      const genesis = await reopenings.receive(requests);
      return replica.genesisDelivered(genesis, incarnationId(peer.spkiSha256));
    },
  };
}

/** @throws PublicError REPLICA_NOT_RECOVERING in a working cluster */
async function noticed(
  { replica }: ServiceContext,
  notice: RecoveryNotice,
): Promise<RecoveryNotice> {
  try {
    return await replica.recoveryNoticed(notice, notice.self.incarnation);
  } catch (error) {
    if (!(error instanceof ReplicaError)) throw error;
    const message = 'this replica has nothing to recover';
    throw new PublicError('FAILED_PRECONDITION', error.code, message, {}, error);
  }
}

/** Lets the leader set, query or release this replica's stop reservation. */
export function stopService({ replica }: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof StopService, PeerClaims>(StopService, {
    hold: ({ forMs, release }, { peer }) => {
      const { cluster } = replica;
      const isMember = cluster?.members().some((one) => one.incarnation === peer.spkiSha256);
      if (cluster === undefined || isMember !== true) {
        const message = 'only cluster members may call this method';
        throw new PublicError('FAILED_PRECONDITION', 'NOT_A_MEMBER', message);
      }
      return Promise.resolve({
        heldMs: cluster.stopMark.hold(release ? 'release' : forMs),
        leaving: cluster.stopMark.isLeaving,
      });
    },
  });
}

/** Tells the leader this replica's time. */
export function clockService({ clock }: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof ClockService, PeerClaims>(ClockService, {
    read: () => Promise.resolve({ timeMs: BigInt(clock.now()) }),
  });
}

/**
 * Without an active manifest, only similar replicas may bootstrap or join a cluster
 * (docs/development/decisions.md). A listed peer is refused until a manifest accepts it.
 */
function refuseStranger(context: ServiceContext, peer: AttestedPeer<PeerClaims>): void {
  if (!isStranger(context, peer)) return;
  const message = 'before the first manifest all replicas must be of one kind and build';
  throw new PublicError('FAILED_PRECONDITION', 'NOT_SIMILAR', message);
}

/** Whether there is no active manifest and the peer is only listed. */
function isStranger({ replica }: ServiceContext, { claims }: AttestedPeer<PeerClaims>): boolean {
  // The verdict may predate the manifest; the channel is then appraised again immediately.
  return isListed(claims) && replica.activeManifest === undefined;
}
