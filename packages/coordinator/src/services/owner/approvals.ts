/** The approval service: owners approve one by one, at any replica. */
import { fromHex, toHex, type Sha256Hex } from '@witan/core';
import {
  expiryOf,
  manifestDigest,
  rotationText,
  secretChangeText,
  volumeChangeText,
} from '@witan/manifest';
import type { MessageInitShape } from '@bufbuild/protobuf';
import {
  ApprovalService,
  type ApproveRequest,
  type ApproveResponseSchema,
  type ProposalSchema,
} from '@witan/protocol';
import { neededFor, proposalId, contentOf, type Proposal } from '@witan/state-machine';
import { packManifest, serviceRegistration, type ServiceRegistration } from '@witan/transport';
import type { ApproveOperation } from '../../commands/approve.ts';
import type { PeerClaims } from '../../evidence/rules.ts';
import { approveFromWire, withdrawFromWire } from '../../peers/operation-wire.ts';
import {
  clusterIdBytes,
  clusterOf,
  currentView,
  publicly,
  READ_MS,
  WRITE_MS,
  type ServiceContext,
} from '../context.ts';
import { byApprovals } from './manifest-senders.ts';
import { acceptableManifest, inLargeTurn } from './received-manifests.ts';
import { acceptable, refusalOf } from '../refusals.ts';
import { transitionToWire } from '../trust/signing.ts';

type View = Awaited<ReturnType<typeof currentView>>;

export function approvalService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof ApprovalService, PeerClaims>(ApprovalService, {
    approve: (request, call) => {
      const action = request.action?.action;
      const manifest = action?.case === 'manifest' ? action.value : undefined;
      return inLargeTurn(manifest, call, () => approve(context, request));
    },

    withdraw: async (request) => {
      const operation = acceptable(() => withdrawFromWire(request));
      const { result } = await publicly(context.writer.execute(operation, WRITE_MS));
      if (result.kind !== 'approval-withdrawn') throw refusalOf(result);
      context.counters.count('approvals_withdrawn');
      return { clusterId: clusterIdBytes(clusterOf(context)), isNew: result.isNew };
    },

    getProposals: async (request) => {
      const view = await currentView(context);
      const cluster = clusterOf(context);
      const wanted = toHex(request.withManifestOf.subarray(0, 32));
      const action = view.proposals.find(({ id }) => id === wanted)?.action;
      const manifest =
        action?.kind === 'manifest' ? await packManifest(action.manifest) : undefined;
      return {
        clusterId: clusterIdBytes(cluster),
        transitionHash: fromHex(view.head),
        proposals: view.proposals.map((one) => ({
          ...proposalToWire(context, view, one),
          ...(one.id === wanted && manifest !== undefined && { manifest }),
        })),
        ...(view.manifest === undefined ? {} : { highWaterMark: context.signing.mark(cluster) }),
      };
    },
  });
}

async function approve(
  context: ServiceContext,
  request: ApproveRequest,
): Promise<MessageInitShape<typeof ApproveResponseSchema>> {
  const operation = await readApprove(context, request);
  const before = await currentView(context);
  const { proposal, needed } = describe(context, before, operation);
  const { index, result } = await publicly(context.writer.execute(operation, WRITE_MS));
  const cluster = clusterOf(context);
  await publicly(cluster.engine.waitApplied(index, { timeoutMs: READ_MS }));
  const view = await currentView(context);
  const common = {
    clusterId: clusterIdBytes(cluster),
    proposal: fromHex(proposal),
    needed,
    historyPublicKey: view.historyPublicKey ?? new Uint8Array(0),
  };
  if (result.kind === 'approval-recorded') {
    context.counters.count('approvals_recorded');
    const { count } = result;
    return { ...common, count, highWaterMark: context.signing.mark(cluster) };
  }
  const effect = effectOf(context, view, operation);
  if (effect === undefined) throw refusalOf(result);
  if (result.kind === 'manifest-set') context.counters.count('manifests_set');
  if (result.kind === 'slots-changed') context.counters.count('slots_changed');
  if (result.kind === 'rotated') context.counters.count('rotation_steps');
  if (result.kind === 'volume-changed') context.counters.count('encrypted_volume_changes');
  if (result.kind === 'secrets-changed') context.counters.count('imported_secret_changes');
  const highWaterMark = context.signing.mark(cluster);
  return { ...common, inEffect: true, ...effect, highWaterMark };
}

/** Also rejects approvals of a manifest that this replica itself does not meet. */
async function readApprove(
  context: ServiceContext,
  request: ApproveRequest,
): Promise<ApproveOperation> {
  const operation = acceptable(() => approveFromWire(request));
  const { action } = operation;
  if (action.kind !== 'manifest') return operation;
  const checkSender = byApprovals(context, { ...operation, approvals: [operation.approval] });
  const { bytes: manifest } = await acceptableManifest(context, action.manifest, checkSender);
  return { ...operation, action: { kind: 'manifest', manifest } };
}

function describe(
  { crypto }: ServiceContext,
  view: View,
  { action }: ApproveOperation,
): { readonly proposal: Sha256Hex; readonly needed: number } {
  const proposal = proposalId(contentOf(view, action, crypto), crypto);
  return { proposal, needed: neededFor(view, action) };
}

/** The change's effect, whether this or an earlier approval completed it; undefined if pending. */
function effectOf(
  { crypto }: ServiceContext,
  view: View,
  { action, previousTransition, requestKey }: ApproveOperation,
) {
  if (action.kind === 'secrets') {
    const result = view.resultOf(requestKey);
    return result?.kind === 'secrets-changed' ? { count: result.count } : undefined;
  }
  if (action.kind === 'volume') {
    const result = view.resultOf(requestKey);
    const isIt = result?.kind === 'volume-changed' && result.number === action.number + 1;
    return isIt ? { count: result.count } : undefined;
  }
  if (action.kind === 'slots') {
    const change = view.slotChanges.find(
      ({ number, transition, slots }) =>
        number === action.number + 1 &&
        transition === previousTransition &&
        slots.join() === action.slots.join(),
    );
    if (change === undefined) return undefined;
    return { count: change.approvals.length, slotsNumber: BigInt(change.number) };
  }
  if (action.kind === 'rotation') {
    const record = view.rotations.records[action.number];
    const isIt =
      record?.transition === previousTransition &&
      rotationText(record.step) === rotationText(action.step);
    if (!isIt) return undefined;
    return { count: record.approvals.length, rotationNumber: BigInt(record.number) };
  }
  const digest = manifestDigest(action.manifest, crypto);
  const signed = view.transitions.findLast(
    ({ transition }) =>
      transition.previous === previousTransition && transition.manifestDigest === digest,
  );
  if (signed === undefined) return undefined;
  return { count: signed.transition.approvals.length, transition: transitionToWire(signed) };
}

function proposalToWire(
  { crypto }: ServiceContext,
  view: View,
  proposal: Proposal,
): MessageInitShape<typeof ProposalSchema> {
  const { id, action } = proposal;
  const approvals = proposal.approvals.map(({ ownerFingerprint, signature }) => ({
    ownerFingerprint: fromHex(ownerFingerprint),
    expiresMs: BigInt(expiryOf(signature) ?? 0),
  }));
  const withdrawn = view.withdrawals.filter((one) => one.proposal === id);
  const common = {
    id: fromHex(id),
    approvals,
    withdrawnBy: withdrawn.map(({ owner }) => fromHex(owner)),
    needed: neededFor(view, action),
  };
  if (action.kind === 'slots') {
    return { ...common, slots: { number: BigInt(action.number), slots: [...action.slots] } };
  }
  if (action.kind === 'rotation') {
    const rotation = { number: BigInt(action.number), step: rotationText(action.step) };
    return { ...common, rotation };
  }
  if (action.kind === 'volume') {
    const volume = { number: BigInt(action.number), change: volumeChangeText(action.change) };
    return { ...common, volume };
  }
  if (action.kind === 'secrets') return { ...common, secrets: secretChangeText(action.change) };
  return { ...common, manifestDigest: fromHex(manifestDigest(action.manifest, crypto)) };
}
