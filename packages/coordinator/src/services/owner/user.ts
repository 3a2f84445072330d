/** The user service, for owners and operators. Any replica can serve it. */
import type { MessageInitShape } from '@bufbuild/protobuf';
import { fromHex, sha256Hex, toHex } from '@witan/core';
import { encodeRecoveryHeader } from '@witan/manifest';
import {
  UserService,
  type SetManifestRequest,
  type SetManifestResponseSchema,
} from '@witan/protocol';
import type { Cluster } from '@witan/replica';
import { requestKey, type CommandResult, type StateView } from '@witan/state-machine';
import {
  packManifest,
  PublicError,
  serviceRegistration,
  type ServiceRegistration,
} from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { isSimulated } from '../../evidence/simulated.ts';
import type { Operation } from '../../commands/operations.ts';
import { approvalFromWire } from '../../peers/wire.ts';
import { checkManifest } from './check-manifest.ts';
import {
  bestMark,
  clusterIdBytes,
  clusterOf,
  currentView,
  publicly,
  READ_MS,
  WRITE_MS,
  type ServiceContext,
} from '../context.ts';
import { historyOf } from '../trust/whole-history.ts';
import { byApprovals } from './manifest-senders.ts';
import { acceptableManifest, inLargeTurn } from './received-manifests.ts';
import { acceptable, refusalOf } from '../refusals.ts';
import { statusOf } from './status.ts';
import { rootLinksOf } from '../trust/trust.ts';
import { transitionToWire } from '../trust/signing.ts';

const APPROVALS_MAX = 64;
/** Timeout for a quorum to confirm the mark in a status. The status is returned either way. */
const STATUS_MARK_MS = 500;

export function userService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof UserService, PeerClaims>(UserService, {
    setManifest: (request, call) =>
      inLargeTurn(request.manifest, call, () => setManifest(context, request)),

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
        rootLinks: rootLinksOf(view),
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
  const received = acceptable(() => readSetManifest(request));
  const { bytes } = await acceptableManifest(
    context,
    request.manifest,
    byApprovals(context, received),
  );
  const operation = { ...received, manifest: bytes };
  if (request.noForward) refuseToForward(cluster);
  const { index, result } = await publicly(context.writer.execute(operation, WRITE_MS));
  const number = acceptedGeneration(result);
  await publicly(cluster.engine.waitApplied(index, { timeoutMs: READ_MS }));
  const view = cluster.state.machine;
  const signed = view.transitions[number - 1];
  if (signed === undefined) throw new Error('an applied transition is in the history');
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

function readSetManifest(request: SetManifestRequest): Operation & { kind: 'set-manifest' } {
  return {
    kind: 'set-manifest',
    requestKey: requestKey(request.requestKey),
    manifest: request.manifest,
    previousTransition: sha256Hex(toHex(request.previousTransition)),
    approvals: request.approvals.slice(0, APPROVALS_MAX).map(approvalFromWire),
  };
}

function refuseToForward(cluster: Cluster): void {
  if (cluster.status().role === 'leader') return;
  const leader = cluster.leader();
  const fields = { slot: leader?.slot ?? '', address: leader?.address ?? '' };
  throw new PublicError('UNAVAILABLE', 'NOT_LEADER', 'this replica is not the leader', fields);
}

function acceptedGeneration(result: CommandResult): number {
  if (result.kind === 'manifest-set') return result.generation;
  throw refusalOf(result);
}
