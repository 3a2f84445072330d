/** The user service, for owners and operators. Any replica can serve it. */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { fromHex } from '@witan/core';
import { encodeRecoveryHeader, transitionAt, encodeScopes } from '@witan/manifest';
import {
  UserService,
  type SetManifestRequest,
  type SetManifestResponseSchema,
} from '@witan/protocol';
import type { Cluster } from '@witan/replica';
import { hasStableCa, isSimulated, type StateView } from '@witan/state-machine';
import {
  packManifest,
  PublicError,
  serviceRegistration,
  type ServiceRegistration,
} from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { checkManifest } from './check-manifest.ts';
import {
  bestMark,
  clusterIdBytes,
  clusterOf,
  currentView,
  type ServiceContext,
} from '../context.ts';
import { historyOf, historyPruned } from '../trust/whole-history.ts';
import { senderOf } from './manifest-senders.ts';
import { acceptableAttachments, acceptableManifest, inLargeTurn } from './received-manifests.ts';
import { acceptable } from '../refusals.ts';
import { statusOf } from './status.ts';
import { rootLinksOf } from '../trust/trust.ts';
import { transitionToWire } from '../trust/signing.ts';
import { approvedFromWire } from '../../peers/operation-wire.ts';
import { commit } from '../write/commit.ts';

/** Timeout for a quorum to confirm the mark in a status. The status is returned either way. */
const STATUS_MARK_MS = 500;

export function userService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof UserService, PeerClaims>(UserService, {
    setManifest: (request, call) =>
      inLargeTurn(request.manifest, call, () => setManifest(context, request), request.attachments),

    checkManifest: (request, call) =>
      inLargeTurn(request.manifest, call, () => checkManifest(context, request)),

    getDeployment: async () => {
      const view = await currentView(context);
      const cluster = clusterOf(context);
      const { manifest } = view;
      const recovery = view.recoveries.at(-1);
      const answer = {
        clusterId: clusterIdBytes(cluster),
        epoch: BigInt(view.epoch),
        generation: BigInt(view.generation),
        rootCertificate: view.rootCertificate ?? new Uint8Array(0),
        meshCaCertificate: view.meshCaCertificate ?? new Uint8Array(0),
        historyPublicKey: view.historyPublicKey ?? new Uint8Array(0),
        transitionHash: fromHex(view.head),
        recoveryHeader: recoveryHeaderOf(view),
        unconfirmed: cluster.isUnconfirmed,
        ...(view.scopes.anchor.generation < view.generation && {
          scopes: encodeScopes(view.scopes),
        }),
        rootLinks: rootLinksOf(view),
        meshCaPolicy:
          manifest === undefined ? 'stable' : (view.certificates.policy ?? 'per-update'),
        meshCaIsStable: hasStableCa(view),
        meshCaLostRecords: view.certificates.cas.some(({ records }) => records === 'incomplete'),
        simulated: context.simulatedSelf || (manifest !== undefined && isSimulated(manifest)),
        ...(recovery === undefined
          ? {}
          : { recovery: context.signing.recovery(cluster, recovery) }),
        ...(manifest === undefined ? {} : { highWaterMark: context.signing.mark(cluster) }),
      };
      // Do this last: the active manifest may change during compression.
      return { ...answer, manifest: await packManifest(manifest?.bytes ?? new Uint8Array(0)) };
    },

    getHistory: (request) => historyOf(context, request),

    getStatus: async ({ raiseFloor }) => {
      const mark = await bestMark(context, STATUS_MARK_MS);
      if (raiseFloor && mark?.highWaterMarkConfirmed === true) context.raiseFloor?.();
      return statusOf(context, mark);
    },
  });
}

async function setManifest(
  context: ServiceContext,
  request: SetManifestRequest,
): Promise<MessageInitShape<typeof SetManifestResponseSchema>> {
  const cluster = clusterOf(context);
  const received = acceptable(() => approvedFromWire(request));
  const checkSender = await senderOf(context, received);
  const { bytes, digest } = await acceptableManifest(context, request.manifest, checkSender);
  const attachments = await acceptableAttachments(context, request.attachments, () =>
    checkSender(digest),
  );
  const operation = { kind: 'set-manifest', ...received, manifest: bytes, attachments } as const;
  if (request.noForward) refuseToForward(cluster);
  const { result } = await commit(context, operation, 'manifest-set');
  const view = cluster.state.machine;
  const signed = transitionAt(view.transitions, result.generation);
  if (signed === undefined) throw historyPruned(result.generation);
  context.counters.count('manifests_set');
  return {
    transition: transitionToWire(signed),
    rootCertificate: view.rootCertificate ?? new Uint8Array(0),
    meshCaCertificate: view.meshCaCertificate ?? new Uint8Array(0),
    historyPublicKey: view.historyPublicKey ?? new Uint8Array(0),
    highWaterMark: context.signing.mark(cluster),
    recoveryHeader: recoveryHeaderOf(view),
  };
}

/** The header's secrets are encrypted to owners, and the host can already read it on disk. */
function recoveryHeaderOf({ shares }: Pick<StateView, 'shares'>): Uint8Array {
  return shares.header === undefined ? new Uint8Array(0) : encodeRecoveryHeader(shares.header);
}

function refuseToForward(cluster: Cluster): void {
  if (cluster.status().role === 'leader') return;
  const leader = cluster.leader();
  const fields = { slot: leader?.slot ?? '', address: leader?.address ?? '' };
  throw new PublicError('UNAVAILABLE', 'NOT_LEADER', 'this replica is not the leader', fields);
}
