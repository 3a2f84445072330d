/** The service through which owners and replicas add and read endorsements. It needs no quorum. */
import { sha256Hex, toHex } from '@witan/core';
import {
  addEndorsementsBytes,
  decodeEndorsementList,
  encodeEndorsementList,
  ENDORSEMENTS_PER_MESSAGE_MAX,
} from '@witan/evidence';
import { nodeCrypto } from '@witan/keys';
import {
  checkApproval,
  isSignedByFirstOwner,
  type Approval,
  type FirstOwners,
  type ValidatedManifest,
} from '@witan/manifest';
import { EndorsementService, type AddEndorsementsRequest } from '@witan/protocol';
import {
  PublicError,
  serviceRegistration,
  type AttestedPeer,
  type ServiceRegistration,
} from '@witan/transport';
import { acceptable } from './refusals.ts';
import type { ActiveManifest } from '../evidence/active-manifest.ts';
import type { KeptEndorsements } from '../evidence/kept-endorsements.ts';
import type { PeerClaims } from '../evidence/rules.ts';

/** @param active absent while the replica waits for its own endorsements */
export function endorsementService(
  kept: KeptEndorsements | undefined,
  firstOwners: FirstOwners | undefined,
  active?: Pick<ActiveManifest, 'manifest' | 'cluster'>,
): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof EndorsementService, PeerClaims>(EndorsementService, {
    addEndorsements: async (request, { peer }) => {
      if (kept === undefined) {
        const message = 'this simulated replica has no endorsement store; set WITAN_ENDORSEMENTS';
        throw new PublicError('FAILED_PRECONDITION', 'REQUEST_INVALID', message);
      }
      const members = active?.cluster?.members() ?? [];
      const isMember = members.some(({ incarnation }) => incarnation === peer.spkiSha256);
      if (peer.role === 'replica' && !isMember) {
        const message = 'only cluster members may call this method';
        throw new PublicError('FAILED_PRECONDITION', 'NOT_A_MEMBER', message);
      }
      const manifest = active?.manifest;
      if (!isMember && manifest !== undefined) requireOwner(manifest, request, peer);
      const items = acceptable(() => decodeEndorsementList(request.items));
      const isStranger = !isMember && manifest === undefined;
      const outcomes = await (isStranger
        ? kept.addOwn(items, senderOf(firstOwners, request, peer))
        : kept.inventory.add(items, isMember ? 'copy' : 'owner'));
      return { outcomes, missing: isMember ? [] : [...(await kept.missing(0))] };
    },

    getEndorsements: ({ keys }) => {
      const wanted = new Set(keys.slice(0, ENDORSEMENTS_PER_MESSAGE_MAX));
      const found = kept?.inventory.items(wanted).slice(0, ENDORSEMENTS_PER_MESSAGE_MAX) ?? [];
      return Promise.resolve({ items: encodeEndorsementList(found) });
    },
  });
}

/** The manifest is not confirmed by a quorum, which expired endorsements may have ended. */
function requireOwner(
  active: ValidatedManifest,
  request: AddEndorsementsRequest,
  { channelBinding }: AttestedPeer<PeerClaims>,
): void {
  const approval = approvalIn(request);
  if (approval === undefined) {
    const message = 'only an owner may add endorsements; pass --owner-key';
    throw new PublicError('PERMISSION_DENIED', 'OWNER_SIGNATURE_MISSING', message);
  }
  const check = { active, isFirst: false, crypto: nodeCrypto };
  acceptable(() =>
    checkApproval(approval, addEndorsementsBytes(channelBinding), check, 'signature'),
  );
}

/** The current owners are unknown, or sealed, so another signature is no error. */
function senderOf(
  firstOwners: FirstOwners | undefined,
  request: AddEndorsementsRequest,
  { channelBinding }: AttestedPeer<PeerClaims>,
): 'first-owner' | 'copy' {
  const approval = approvalIn(request);
  if (firstOwners === undefined || approval === undefined) return 'copy';
  const content = addEndorsementsBytes(channelBinding);
  return isSignedByFirstOwner(firstOwners, approval, content, nodeCrypto) ? 'first-owner' : 'copy';
}

function approvalIn({ signature }: AddEndorsementsRequest): Approval | undefined {
  if (signature?.ownerFingerprint.byteLength !== 32) return undefined;
  const ownerFingerprint = sha256Hex(toHex(signature.ownerFingerprint));
  return { ownerFingerprint, signature: signature.signature };
}
