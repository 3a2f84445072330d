/** The cluster service: membership, stop checks, leadership transfer and slot changes. */
import { encodeEvidence, withoutBatch } from '@witan/attestation';
import { fromHex } from '@witan/core';
import type { MessageInitShape } from '@bufbuild/protobuf';
import { ClusterService, GetMembersResponse_Role, type SlotChangeSchema } from '@witan/protocol';
import type { MemberReport } from '@witan/replica';
import type { SlotChange } from '@witan/state-machine';
import { serviceRegistration, type ServiceRegistration } from '@witan/transport';
import type { PeerClaims } from '../../evidence/rules.ts';
import { changeFromWire } from '../../peers/operation-wire.ts';
import { memberToWire } from '../../peers/wire.ts';
import { commit } from '../write/commit.ts';
import { clusterIdBytes, clusterOf, currentView, type ServiceContext } from '../context.ts';
import { askLeader, slotOf } from '../lead.ts';
import { acceptable } from '../refusals.ts';
import { certificateSummaries } from './valid-certificates.ts';

const ROLES: Readonly<Record<MemberReport['role'], GetMembersResponse_Role>> = {
  leader: GetMembersResponse_Role.LEADER,
  voter: GetMembersResponse_Role.VOTER,
  learner: GetMembersResponse_Role.LEARNER,
};

export function clusterService(context: ServiceContext): ServiceRegistration<PeerClaims> {
  const summaries = certificateSummaries(context);
  return serviceRegistration<typeof ClusterService, PeerClaims>(ClusterService, {
    getCertificates: async () => {
      const workloads = await summaries();
      return { clusterId: clusterIdBytes(clusterOf(context)), workloads };
    },

    getMembers: async ({ withEvidence }) => {
      const report = await askLeader(context, { question: { case: 'members', value: {} } });
      const evidence = await Promise.all(
        report.members.map(async (member) =>
          withEvidence ? await evidenceOf(context, member) : {},
        ),
      );
      // Owners sign the slots, list number and transition, so read them from one state (I5).
      const view = await currentView(context);
      const cluster = clusterOf(context);
      return {
        clusterId: clusterIdBytes(cluster),
        epoch: BigInt(cluster.epoch),
        term: BigInt(report.term),
        commitIndex: BigInt(report.commitIndex),
        slots: [...view.slots],
        slotChanges: view.slotChanges.map(changeToWire),
        transitionHash: fromHex(view.head),
        changeUnderWay: report.changeUnderWay,
        versionInUse: report.versionInUse,
        members: report.members.map((member, at) => ({
          ...evidence[at],
          member: memberToWire(member),
          role: ROLES[member.role],
          reachable: member.reachable,
          matchIndex: BigInt(member.matchIndex),
          behind: BigInt(member.behind),
          leaving: member.leaving,
        })),
      };
    },

    canStop: async (request) => {
      const value = { slot: slotOf(request.slot), release: request.release };
      const verdict = await askLeader(context, { question: { case: 'canStop', value } });
      const { safe, code = '', needed, ready, missing, holder = '', reservedMs = 0 } = verdict;
      const counts = { needed, ready: [...ready], missing: [...missing] };
      const clusterId = clusterIdBytes(clusterOf(context));
      return { clusterId, safe, code, ...counts, holder, reservedMs };
    },

    stepDown: async ({ term }) => {
      const ended = await askLeader(context, { question: { case: 'stepDown', value: { term } } });
      const clusterId = clusterIdBytes(clusterOf(context));
      return { clusterId, from: ended.from ?? '', to: ended.to, term: BigInt(ended.term) };
    },

    changeSlots: async (request) => {
      const operation = acceptable(() =>
        changeFromWire(request, { case: 'slots', value: request }),
      );
      const { cluster, result } = await commit(context, operation, 'slots-changed');
      const change = cluster.state.machine.slotChanges.findLast(
        ({ number }) => number === result.number,
      );
      if (change === undefined) throw new Error('an applied change of the slots is recorded');
      context.counters.count('slots_changed');
      return { change: changeToWire(change), clusterId: clusterIdBytes(cluster) };
    },
  });
}

/** Lets a client appraise a member that it cannot reach, against any manifest. */
async function evidenceOf(
  { rules, replica, crypto }: ServiceContext,
  { incarnation }: MemberReport,
): Promise<{ readonly evidence?: Uint8Array; readonly reportData?: Uint8Array }> {
  const isSelf = incarnation === replica.peerStatus().self.incarnation;
  const presented = isSelf ? await rules.ownEvidence() : rules.evidenceOf(incarnation);
  if (presented === undefined) return {};
  const { evidence, reportData } = withoutBatch(presented, crypto);
  return { evidence: encodeEvidence(evidence), reportData };
}

function changeToWire(change: SlotChange): MessageInitShape<typeof SlotChangeSchema> {
  const { number, slots, transition, approvals, timeMs, index } = change;
  return {
    number: BigInt(number),
    slots: [...slots],
    transitionHash: fromHex(transition),
    approvedBy: approvals.map(({ ownerFingerprint }) => fromHex(ownerFingerprint)),
    timeMs: BigInt(timeMs),
    index: BigInt(index),
  };
}
