/**
 * The recovery service: owners submit their shares to any replica. Clients are not authenticated,
 * because a share is its own proof (see `keys`) and no response is secret.
 */
import { CodedError, fromHex, toHex } from '@witan/core';
import { KeysError } from '@witan/keys';
import { RecoveryService, type SubmitShareRequest } from '@witan/protocol';
import { ReplicaError, type ShareSubmission } from '@witan/replica';
import {
  packManifest,
  PublicError,
  serviceRegistration,
  type ServiceRegistration,
} from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { shareFromWire, wordFromWire, nextManifestFromWire } from '../../peers/recovery-wire.ts';
import type { ServiceContext } from '../context.ts';
import { progressToWire } from '../../recovery/progress.ts';
import { byShare } from './manifest-senders.ts';
import { acceptableManifest, inLargeTurn } from './received-manifests.ts';

/** Maximum submissions per connection; more than any cluster has owners. */
const SUBMISSIONS_MAX = 128;
const TRANSITION_HASH_BYTES = 32;

export function recoveryService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  const submissions = new WeakMap<object, number>();
  const countIn = (connection: object): void => {
    const count = (submissions.get(connection) ?? 0) + 1;
    submissions.set(connection, count);
    if (count <= SUBMISSIONS_MAX) return;
    const message = 'too many shares on one connection';
    const fields = { expected: SUBMISSIONS_MAX, found: count };
    throw new PublicError('RESOURCE_EXHAUSTED', 'TOO_MANY_SHARES', message, fields);
  };
  const progress = () => {
    const known = context.restore.recoveryProgress();
    return known === undefined ? {} : { progress: progressToWire(known) };
  };
  return serviceRegistration<typeof RecoveryService, PeerClaims>(RecoveryService, {
    submitShare: async (request, call) => {
      countIn(call.peer);
      const submission = readSubmission(request);
      try {
        const { nextManifest: next } = submission;
        // Recovering with a manifest that this replica does not meet would lock it out.
        const checkSender = byShare(context, submission.share);
        const parse = (received: Uint8Array) =>
          inLargeTurn(received, call, () => acceptableManifest(context, received, checkSender));
        const manifest = next && (await parse(next.manifest)).bytes;
        const nextManifest = next && manifest && { ...next, manifest };
        const { owner } = context.restore.submitShare({ ...submission, nextManifest });
        context.counters.count('recovery_shares');
        return { owner: fromHex(owner), ...progress() };
      } catch (error) {
        throw refusal(error);
      } finally {
        // The share collector has its own copy.
        submission.share.wipe();
      }
    },

    getRecovery: async ({ manifestOf }) => {
      const known = context.restore.recoveryProgress();
      if (known === undefined) return {};
      const answer = { progress: progressToWire(known), recoveryHeaders: [...known.headers] };
      if (manifestOf.byteLength !== TRANSITION_HASH_BYTES) return answer;
      const isBest = known.best?.transitionHash === toHex(manifestOf);
      const manifest = isBest ? known.manifest : undefined;
      return { ...answer, manifest: await packManifest(manifest ?? new Uint8Array()) };
    },
  });
}

/** @throws PublicError REQUEST_INVALID */
function readSubmission(request: SubmitShareRequest): ShareSubmission {
  try {
    const { nextManifest: next } = request;
    const nextManifest = next && nextManifestFromWire(next);
    const { noForwarding } = request;
    return {
      ...wordFromWire(request),
      nextManifest,
      noForwarding,
      share: shareFromWire(request.share),
    };
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    const message = 'the request is invalid';
    throw new PublicError('INVALID_ARGUMENT', 'REQUEST_INVALID', message, error.fields, error);
  }
}

function refusal(error: unknown): unknown {
  if (error instanceof ReplicaError) {
    const isIdle = error.code === 'REPLICA_NOT_RECOVERING';
    const message = isIdle ? 'this replica has nothing to recover' : error.message;
    return new PublicError('FAILED_PRECONDITION', error.code, message, error.fields, error);
  }
  if (!(error instanceof KeysError)) return error;
  // Another replica may know the header, and this one will once they have met.
  const status = error.code === 'KEYS_SHARE_HEADER_UNKNOWN' ? 'UNAVAILABLE' : 'INVALID_ARGUMENT';
  return new PublicError(status, error.code, 'the share is refused', error.fields, error);
}
