/** Submits and withdraws individual owner approvals, and lists pending changes. */
import { fromHex, toHex, type ClusterId, type Sha256Hex } from '@witan/core';
import {
  decodeReadAction,
  decodeUnusedItems,
  isTransitionSignatureValid,
  secretChangeOfText,
  VOLUME_CHANGE_CHARS_MAX,
  type Approval,
  type Attachments,
  type ChangeKind,
  type ProposedAction,
  type PurgeAction,
  type ReadAction,
  type SecretChange,
  type ValidatedManifest,
} from '@witan/manifest';
import {
  ApprovalService,
  type ApproveResponse,
  type Proposal as WireProposal,
} from '@witan/protocol';
import { approveMessage, packManifest, unpackManifest, withdrawMessage } from '@witan/transport';
import type { Anchors } from '../connection/anchors.ts';
import type { Attempt } from '../connection/connector.ts';
import { checkListed, type AppraisalSettings } from '../trust/coordinator-verifier.ts';
import { ClientError } from '../errors.ts';
import { digestFromWire, plainText, read as readPart, transitionFromWire } from '../wire.ts';
import { signedParts } from './set-manifest.ts';

/** The change that an owner approves. The SDK takes a parsed manifest, and slots as strings. */
export type ApprovedAction =
  | {
      readonly kind: 'manifest';
      readonly manifest: ValidatedManifest;
      /** Needed only with the first approval. */
      readonly attachments?: Attachments | undefined;
    }
  | { readonly kind: 'slots'; readonly number: number; readonly slots: readonly string[] }
  | ProposedAction<Exclude<ChangeKind, 'manifest' | 'slots'>>;

/** One owner's approval. */
export interface ApproveRequest {
  readonly clusterId: ClusterId;
  /** Hash of the latest transition. */
  readonly previousTransition: Sha256Hex;
  readonly action: ApprovedAction;
  readonly approval: Approval;
}

/** The approval status of a change. */
export interface ApproveResult {
  /** SHA-256 of the bytes that the owners sign. Identifies the change. */
  readonly proposal: Sha256Hex;
  readonly inEffect: boolean;
  readonly count: number;
  readonly needed: number;
}

/** One owner's withdrawal. */
export interface WithdrawRequest {
  readonly clusterId: ClusterId;
  readonly proposal: Sha256Hex;
  readonly revocation: Approval;
}

/** A change that waits for approvals. */
export interface PendingChange {
  readonly id: Sha256Hex;
  readonly action:
    | {
        readonly kind: 'manifest';
        readonly digest: Sha256Hex;
        /** Present if requested. Its digest was verified. */
        readonly manifest?: Uint8Array;
        /** Set if only this scope is signed. The rest is as in the active manifest. */
        readonly scope?: string;
      }
    | { readonly kind: 'slots'; readonly number: number; readonly slots: readonly string[] }
    /** A rotation step, described in words. */
    | { readonly kind: 'rotation'; readonly number: number; readonly step: string }
    /** A change of an encrypted volume, as text. */
    | { readonly kind: 'volume'; readonly number: number; readonly change: string }
    | { readonly kind: 'secrets'; readonly change: SecretChange }
    | ReadAction
    | PurgeAction;
  /** Includes expired approvals. */
  readonly approvals: readonly { readonly owner: Sha256Hex; readonly expiresMs: number }[];
  readonly withdrawnBy: readonly Sha256Hex[];
  readonly needed: number;
}

/** The pending changes, read from one consistent state. */
export interface PendingChanges {
  readonly transitionHash: Sha256Hex;
  readonly changes: readonly PendingChange[];
}

/** Longer than any slot name or step description. */
const TEXT_CHARS_MAX = 100;

/**
 * @param requestKey 16 bytes, the same for every attempt
 * @throws ClientError; RemoteError, TransportError
 */
export async function sendApproval(
  attempt: Attempt,
  request: ApproveRequest,
  requestKey: Uint8Array,
  anchors: Anchors,
  settings: AppraisalSettings,
): Promise<ApproveResult> {
  const { connection, timeoutMs } = attempt;
  const { action, approval, clusterId, previousTransition } = request;
  anchors.checkCluster(clusterId);
  // Only a Coordinator that the manifest lists may learn it.
  if (action.kind === 'manifest') {
    await checkListed(connection.peer, action.manifest.coordinators, settings);
  }
  const wire = await connection.unary(
    ApprovalService.method.approve,
    approveMessage({ requestKey, previousTransition, action: await toSend(action), approval }),
    { timeoutMs },
  );
  if (wire.inEffect && action.kind === 'manifest') {
    checkEffect(wire, request, action.manifest, settings);
  }
  return {
    proposal: digestFromWire('proposal', wire.proposal),
    inEffect: wire.inEffect,
    count: wire.count,
    needed: wire.needed,
  };
}

/** Sends the exact manifest bytes that the owners signed, compressed if large. */
async function toSend(action: ApprovedAction): Promise<ProposedAction> {
  // The Coordinator validates the names of slots.
  if (action.kind !== 'manifest') return action as ProposedAction;
  return { ...action, manifest: await packManifest(action.manifest.bytes) };
}

/** The change that took effect is the one that was approved. */
function checkEffect(
  wire: ApproveResponse,
  request: ApproveRequest,
  manifest: ValidatedManifest,
  { crypto }: AppraisalSettings,
): void {
  const signed = transitionFromWire(wire.transition);
  const { transition } = signed;
  const pairs: readonly (readonly [string, string, string])[] = [
    ['cluster id', request.clusterId, transition.clusterId],
    ...signedParts({ ...request, manifest, approvals: [request.approval] }, transition),
  ];
  for (const [part, expected, found] of pairs) {
    if (expected === found) continue;
    throw new ClientError('CLIENT_TRANSITION_INVALID', { part, expected, found });
  }
  if (isTransitionSignatureValid(signed, wire.historyPublicKey, crypto)) return;
  const fields = {
    part: 'signature',
    expected: 'a signature by the history key',
    found: 'another',
  };
  throw new ClientError('CLIENT_TRANSITION_INVALID', fields);
}

/**
 * @returns false if it was already recorded
 * @throws ClientError; errors of the channel
 */
export async function sendWithdrawal(
  attempt: Attempt,
  { clusterId, proposal, revocation }: WithdrawRequest,
  anchors: Anchors,
): Promise<boolean> {
  const { connection, timeoutMs } = attempt;
  anchors.checkCluster(clusterId);
  const wire = await connection.unary(
    ApprovalService.method.withdraw,
    withdrawMessage({ proposal, revocation }),
    { timeoutMs },
  );
  return wire.isNew;
}

/**
 * @param withManifestOf the change whose manifest to include
 * @throws ClientError; RemoteError, TransportError
 */
export async function fetchPending(
  attempt: Attempt,
  { crypto }: AppraisalSettings,
  withManifestOf?: Sha256Hex,
): Promise<PendingChanges> {
  const { connection, timeoutMs } = attempt;
  const wire = await connection.unary(
    ApprovalService.method.getProposals,
    { withManifestOf: withManifestOf === undefined ? new Uint8Array() : fromHex(withManifestOf) },
    { timeoutMs },
  );
  const proposals = wire.proposals.map(async (proposal) => ({
    ...proposal,
    manifest: await unpackManifest(proposal.manifest),
  }));
  const changes = (await Promise.all(proposals)).map(changeFromWire);
  for (const { action } of changes) {
    if (action.kind !== 'manifest' || action.manifest === undefined) continue;
    const found = toHex(crypto.hash('sha256', action.manifest));
    if (found === action.digest) continue;
    const fields = { part: 'manifest of a proposal', expected: action.digest, found };
    throw new ClientError('CLIENT_ANSWER_MALFORMED', fields);
  }
  return { transitionHash: digestFromWire('transition hash', wire.transitionHash), changes };
}

/** Each reader returns undefined for a proposal of another kind. */
const LISTINGS: {
  readonly [Kind in Exclude<ChangeKind, 'manifest'>]: (
    wire: WireProposal,
  ) => Extract<PendingChange['action'], { kind: Kind }> | undefined;
} = {
  secrets({ secrets }) {
    if (secrets === '') return undefined;
    const change = secretChangeOfText(secrets);
    if (change !== undefined) return { kind: 'secrets', change };
    const fields = { part: 'proposal', expected: 'a change of secrets', found: plain(secrets) };
    throw new ClientError('CLIENT_ANSWER_MALFORMED', fields);
  },
  purge: ({ purge }) =>
    purge.byteLength === 0
      ? undefined
      : { kind: 'purge', items: readPart('proposal', () => decodeUnusedItems(purge)) },
  read({ read }) {
    try {
      return read.byteLength === 0 ? undefined : decodeReadAction(read);
    } catch (error) {
      throw new ClientError('CLIENT_ANSWER_MALFORMED', { part: 'proposal' }, error);
    }
  },
  volume: ({ volume }) =>
    volume && {
      kind: 'volume',
      number: Number(volume.number),
      change: plainText(volume.change, VOLUME_CHANGE_CHARS_MAX),
    },
  slots: ({ slots }) =>
    slots && { kind: 'slots', number: Number(slots.number), slots: slots.slots.map(plain) },
  rotation: ({ rotation }) =>
    rotation && { kind: 'rotation', number: Number(rotation.number), step: plain(rotation.step) },
};

function actionFromWire(wire: WireProposal): PendingChange['action'] {
  for (const read of Object.values(LISTINGS)) {
    const action = read(wire);
    if (action !== undefined) return action;
  }
  const { manifest } = wire;
  return {
    kind: 'manifest',
    digest: digestFromWire('manifest digest', wire.manifestDigest),
    ...(manifest.byteLength === 0 ? {} : { manifest }),
    ...(wire.scope !== '' && { scope: plain(wire.scope) }),
  };
}

function changeFromWire(wire: WireProposal): PendingChange {
  return {
    id: digestFromWire('proposal', wire.id),
    action: actionFromWire(wire),
    approvals: wire.approvals.map(({ ownerFingerprint, expiresMs }) => ({
      owner: digestFromWire('owner', ownerFingerprint),
      expiresMs: Number(expiresMs),
    })),
    withdrawnBy: wire.withdrawnBy.map((owner) => digestFromWire('owner', owner)),
    needed: wire.needed,
  };
}

/** Text for a terminal: short, and without control characters. */
function plain(text: string): string {
  return plainText(text, TEXT_CHARS_MAX);
}
