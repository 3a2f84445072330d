/** The data for the status page on the metrics port: the status that any client can request. */
import type { PageRow, PageState } from '@witan/telemetry';
import { healthOf } from './health.ts';
import type { ClusterView, MemberView, ReplicaView } from './view.ts';

/** @param view undefined while the replica starts */
export function pageState(view: ReplicaView | undefined, nowMs: number): PageState {
  const { ready, explanation } = healthOf(view);
  const cluster = view?.cluster;
  return {
    time: new Date(nowMs).toISOString(),
    clusterId: cluster?.clusterId ?? '',
    simulated: view?.simulated ?? false,
    verdict: ready ? `${view?.slot ?? 'This replica'} is ready` : explanation,
    isHealthy: ready,
    findings: [],
    replicas: cluster === undefined ? [] : rowsOf(cluster),
    facts: view === undefined ? {} : factsOf(view),
    problem: '',
    source:
      "This is one replica's local view, not confirmed by a quorum. For a verified view, " +
      'with history, approvals and rotations, run witan dashboard.',
  };
}

function factsOf({ slot, phase, version, cluster }: ReplicaView): PageRow {
  const own = { 'asked replica': slot, phase, version };
  if (cluster === undefined) return own;
  const { generation, epoch, term, appliedIndex, issuedCertificates } = cluster;
  return {
    ...own,
    generation: String(generation),
    epoch: String(epoch),
    term: String(term),
    'applied index': String(appliedIndex),
    'certificates issued': String(issuedCertificates),
  };
}

/** A row for each slot: its member, or that it is vacant. */
function rowsOf({ slots, members, leader }: ClusterView): readonly PageRow[] {
  return slots.flatMap((slot): readonly PageRow[] => {
    const found = members.filter((member) => member.slot === slot);
    if (found.length === 0) return [{ replica: slot, role: 'vacant' }];
    return found.map((member) => ({
      replica: slot,
      address: member.address,
      role:
        slot === leader?.slot && member.isVoter ? 'leader' : member.isVoter ? 'voter' : 'learner',
      ...heardBy(member),
    }));
  });
}

/** Only a leader knows which members are reachable. */
function heardBy({ isHeard }: MemberView): PageRow {
  return isHeard === undefined ? {} : { 'in contact with the leader': isHeard ? 'yes' : 'no' };
}
