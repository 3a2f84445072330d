/** The services through which pods report calls, replicas copy them, and owners read them. */
import { sha256Hex, toHex } from '@witan/core';
import {
  CALLS_PER_MESSAGE_MAX,
  checkApproval,
  readCallsBytes,
  readReportedCall,
} from '@witan/manifest';
import { CallCopyService, CallReportService, CallService } from '@witan/protocol';
import { PublicError, serviceRegistration, type ServiceRegistration } from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { clusterOf, currentView, requireMember, type ServiceContext } from '../context.ts';
import { acceptable } from '../refusals.ts';
import { appraiseNow, chooseWorkload } from './workload.ts';

/** A pod reports only for the workload that its evidence matches. */
export function callReportService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof CallReportService, PeerClaims>(CallReportService, {
    reportCalls: async (request, { peer }) => {
      const given = request.calls.slice(0, CALLS_PER_MESSAGE_MAX);
      const calls = given.flatMap((call) => readReportedCall(call) ?? []);
      if (calls.length < request.calls.length) {
        const fields = { expected: `at most ${CALLS_PER_MESSAGE_MAX} calls of known kinds` };
        throw new PublicError('INVALID_ARGUMENT', 'CALLS_MALFORMED', 'invalid report', fields);
      }
      // A replica that is cut off from the others must not take the only copy.
      await currentView(context);
      const workload = chooseWorkload(await appraiseNow(context, peer), request.workload);
      const timeMs = context.clock.now();
      context.calls.add(calls.map((call) => ({ ...call, workload, timeMs })));
      return {};
    },
  });
}

/** A genuine replica of another cluster gets nothing (I12). */
export function callCopyService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof CallCopyService, PeerClaims>(CallCopyService, {
    copyCalls: ({ after }, { peer }) => {
      requireMember(context, peer);
      return Promise.resolve({ page: context.calls.page(after) });
    },
  });
}

/** Every page needs the signature of a current owner (I5) for this very connection. */
export function callService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  return serviceRegistration<typeof CallService, PeerClaims>(CallService, {
    listCalls: async ({ signature, after }, { peer }) => {
      const { manifest } = await currentView(context);
      if (manifest === undefined || signature?.ownerFingerprint.byteLength !== 32) {
        const message = 'only an owner may read the calls';
        throw new PublicError('PERMISSION_DENIED', 'OWNER_SIGNATURE_MISSING', message);
      }
      const approval = {
        ownerFingerprint: sha256Hex(toHex(signature.ownerFingerprint)),
        signature: signature.signature,
      };
      const content = readCallsBytes(clusterOf(context).clusterId, peer.channelBinding);
      const check = { active: manifest, isFirst: false, crypto: context.crypto };
      acceptable(() => checkApproval(approval, content, check, 'signature'));
      const missingSlots = after === undefined ? await context.calls.copyFromPeers() : [];
      return { page: context.calls.page(after), missingSlots: [...missingSlots] };
    },
  });
}
