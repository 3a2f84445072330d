/** The approval service: owners approve one by one, at any replica. */
import { fromHex, toHex } from '@witan/core';
import {
  changeTypeOf,
  expiryOf,
  REVISIONS_SINCE,
  deployerOf,
  scopeOf,
  type ChangeKind,
} from '@witan/manifest';
import type { MessageInitShape } from '@bufbuild/protobuf';
import {
  ApprovalService,
  type ApproveRequest,
  type ApproveResponseSchema,
  type ProposalSchema,
} from '@witan/protocol';
import {
  commandTypeFor,
  isAccepted,
  neededFor,
  proposalId,
  claimedContent,
  type Proposal,
} from '@witan/state-machine';
import {
  packManifest,
  serviceRegistration,
  ConcurrencyLimiter,
  type ServiceRegistration,
  type CallContext,
} from '@witan/transport';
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
  hostOf,
  type ServiceContext,
} from '../context.ts';
import { senderOf } from './manifest-senders.ts';
import {
  acceptableAttachments,
  acceptableManifest,
  inLargeTurn,
  refuseOlderLeader,
} from './received-manifests.ts';
import { acceptable, refusalOf } from '../refusals.ts';
import { transitionToWire } from '../trust/signing.ts';
import { mergedManifest } from '../../commands/rebase.ts';

type View = Awaited<ReturnType<typeof currentView>>;

/** The metric that counts each kind of change. */
const COUNTERS = {
  manifest: 'manifests_set',
  slots: 'slots_changed',
  rotation: 'rotation_steps',
  volume: 'encrypted_volume_changes',
  secrets: 'imported_secret_changes',
  read: 'secret_read_grants',
  purge: 'purges',
} as const satisfies Record<ChangeKind, string>;

export function approvalService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof ApprovalService, PeerClaims>(ApprovalService, {
    approve: (request, call) => {
      const action = request.action?.action;
      const manifest = action?.case === 'manifest' ? action.value : undefined;
      return inLargeTurn(manifest, call, () => approve(context, request), request.attachments);
    },

    withdraw: async (request) => {
      const operation = acceptable(() => withdrawFromWire(request));
      const { result } = await publicly(context.writer.execute(operation, WRITE_MS));
      if (result.kind !== 'approval-withdrawn') throw refusalOf(result);
      context.counters.count('approvals_withdrawn');
      return { clusterId: clusterIdBytes(clusterOf(context)), isNew: result.isNew };
    },

    getProposals: async (request, call) => {
      const view = await currentView(context);
      const cluster = clusterOf(context);
      const wanted = toHex(request.withManifestOf.subarray(0, 32));
      const proposal = view.proposals.find(({ id }) => id === wanted);
      const manifest = proposal && (await proposedManifest(context, view, proposal, call));
      return {
        clusterId: clusterIdBytes(cluster),
        transitionHash: fromHex(view.head),
        proposals: view.proposals.map((one) => ({
          ...proposalToWire(context, view, one),
          ...(one.id === wanted && manifest),
        })),
        ...(view.manifest === undefined ? {} : { highWaterMark: context.signing.mark(cluster) }),
      };
    },
  });
}

/** Anybody can ask for the manifest of a proposal, so callers take turns (I10). */
const MERGES = new ConcurrencyLimiter(1, undefined, Infinity);

/** The manifest that a proposal would set now. */
async function proposedManifest(
  { parseManifest, crypto }: ServiceContext,
  view: View,
  { action, approvals }: Proposal,
  { peer, signal }: Pick<CallContext<PeerClaims>, 'peer' | 'signal'>,
): Promise<{ manifest: Uint8Array; manifestDigest?: Uint8Array } | undefined> {
  if (action.kind !== 'manifest') return undefined;
  const scope = scopeOf({ approvals });
  if (scope === undefined) return { manifest: await packManifest(action.manifest) };
  const merge = () => mergedManifest(view, action.manifest, scope, parseManifest);
  const bytes = await MERGES.run(hostOf(peer), signal, merge);
  if (bytes === undefined) return undefined;
  return { manifest: await packManifest(bytes), manifestDigest: crypto.hash('sha256', bytes) };
}

async function approve(
  context: ServiceContext,
  request: ApproveRequest,
): Promise<MessageInitShape<typeof ApproveResponseSchema>> {
  const operation = await readApprove(context, request);
  const before = await currentView(context);
  const { action } = operation;
  const signed = { ...operation, approvals: [operation.approval] };
  const content = claimedContent(before, action, signed, context.crypto);
  const proposal = proposalId(content, context.crypto);
  const deployer = deployerOf(before.manifest, operation.approval.ownerFingerprint);
  const { index, result } = await publicly(context.writer.execute(operation, WRITE_MS));
  const cluster = clusterOf(context);
  await publicly(cluster.engine.waitApplied(index, { timeoutMs: READ_MS }));
  const view = await currentView(context);
  const common = {
    clusterId: clusterIdBytes(cluster),
    proposal: fromHex(proposal),
    needed: deployer?.threshold ?? neededFor(before, action),
    historyPublicKey: view.historyPublicKey ?? new Uint8Array(0),
  };
  if (result.kind === 'approval-recorded') {
    context.counters.count('approvals_recorded');
    const { count, needed } = result;
    return { ...common, count, needed, highWaterMark: context.signing.mark(cluster) };
  }
  const outcome = commandTypeFor(action).outcome(action, view, operation, context.crypto);
  if (outcome === undefined) throw refusalOf(result);
  if (isAccepted(result)) context.counters.count(COUNTERS[action.kind]);
  const transition = outcome.transition && transitionToWire(outcome.transition);
  const highWaterMark = context.signing.mark(cluster);
  return { ...common, inEffect: true, ...outcome, transition, highWaterMark };
}

/** Also rejects approvals of a manifest that this replica itself does not meet. */
async function readApprove(
  context: ServiceContext,
  request: ApproveRequest,
): Promise<ApproveOperation> {
  const operation = acceptable(() => approveFromWire(request));
  const { action } = operation;
  if (action.kind === 'read' || action.kind === 'purge')
    refuseOlderLeader(context, REVISIONS_SINCE);
  if (action.kind !== 'manifest') return operation;
  const checkSender = await senderOf(context, { ...operation, approvals: [operation.approval] });
  const { bytes: manifest, digest } = await acceptableManifest(
    context,
    action.manifest,
    checkSender,
  );
  const attachments = await acceptableAttachments(context, request.attachments, () =>
    checkSender(digest),
  );
  return { ...operation, action: { kind: 'manifest', manifest, attachments } };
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
  const type = changeTypeOf(action.kind);
  return {
    ...(type.toListing?.(action, crypto) ?? { [action.kind]: type.toMessage(action) }),
    id: fromHex(id),
    scope: scopeOf(proposal) ?? '',
    approvals,
    withdrawnBy: withdrawn.map(({ owner }) => fromHex(owner)),
    needed: neededFor(view, action),
  };
}
