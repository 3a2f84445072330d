/** The dashboard's data, verified as in any other command. */
import { ClientError, recoveriesOf, type Client, type EndpointStatus } from '@witan/client';
import { describeError } from '@witan/core';
import type { Mesh } from '@witan/manifest';
import { drawCallGraph, type PageRow, type PageState } from '@witan/telemetry';
import { describeChange } from '../commands/approvals.ts';
import { findingsOf } from '../doctor/findings.ts';
import { namesIn } from '../owner-names.ts';
import { callsOf, exceptionsOf, graphOf } from '../protections/mesh.ts';
import { refusalRows, workloadRows } from './pods.ts';

const HISTORY_SHOWN = 20;

/** Quorum-confirmed state. Lists that could not be confirmed are empty. */
type Confirmed = Required<
  Pick<PageState, 'facts' | 'waiting' | 'history' | 'recoveries' | 'rotations' | 'problem'>
> &
  Pick<PageState, 'graph' | 'mesh' | 'workloads'>;

const NOTHING = { facts: {}, waiting: [], history: [], recoveries: [], rotations: [] };

/** Does not reject if the cluster is unreachable; the dashboard shows that instead. */
export async function stateOf(client: Client): Promise<PageState> {
  const answers = await client.getStatus();
  const confirmed = await confirmedPart(client).catch((error: unknown): Confirmed => {
    if (!(error instanceof ClientError)) throw error;
    return { ...NOTHING, problem: describeError(error) };
  });
  const serving = answers.filter((one) => one.kind === 'ok' && one.status.phase === 'serving');
  // An address may be load-balanced, and two addresses may reach the same replica.
  const statuses = answers.flatMap((one) => (one.kind === 'ok' ? [one.status] : []));
  const [first] = statuses;
  const total = Math.max(...statuses.map(({ slots }) => slots.length), 0) || answers.length;
  const seen = new Set(serving.map((one) => one.kind === 'ok' && one.status.incarnation)).size;
  const isHealthy = serving.length === answers.length && seen >= total && confirmed.problem === '';
  const findings = findingsOf(answers, Date.now()).filter(({ state }) => state !== 'ok');
  return {
    time: new Date().toISOString(),
    clusterId: first?.clusterId ?? '',
    simulated: first?.simulated ?? false,
    verdict: isHealthy ? 'All replicas are serving' : `Replicas serving: ${seen} of ${total}`,
    isHealthy,
    findings: findings.map(({ found, next }) => `${found}: ${next}`),
    replicas: answers.map(replicaRow),
    refusals: refusalRows(statuses),
    ...confirmed,
  };
}

function replicaRow(answer: EndpointStatus): PageRow {
  if (answer.kind === 'failed') {
    const { endpoint, error } = answer;
    return { replica: '?', address: endpoint, state: String(error.fields['reason'] ?? error.code) };
  }
  const { slot, endpoint, phase, role, term, appliedIndex, version, explanation } = answer.status;
  return {
    replica: slot,
    address: endpoint,
    state: phase,
    role,
    term: String(term),
    applied: String(appliedIndex),
    version,
    note: explanation === 'Serving.' ? '' : explanation,
  };
}

/** Fetches the quorum-confirmed state. @throws ClientError */
async function confirmedPart(client: Client): Promise<Confirmed> {
  const deployment = await client.getDeployment();
  if (deployment.kind === 'founded') {
    return { ...NOTHING, facts: { manifest: 'none yet: witan set' }, problem: '' };
  }
  const { manifest, mark } = deployment;
  const [{ history, recovered }, pending, rotations, revocations, issued] = await Promise.all([
    client.getHistory(),
    client.getPending().catch(unknownThere),
    client.getRotations().catch(unknownThere),
    client.getRevocations().catch(unknownThere),
    client.getCertificates().catch(unknownThere),
  ]);
  const nameOf = namesIn(manifest.owners);
  return {
    facts: {
      generation: String(mark.generation),
      epoch: String(mark.epoch),
      workloads: [...manifest.workloads.keys()].join(', '),
      'certificates revoked': String(revocations?.revoked.length ?? 'unknown'),
      'root CA': rotations?.root.phase ?? 'unknown',
      'mesh CA': rotations?.meshCa.phase ?? 'unknown',
    },
    waiting: (pending?.changes ?? []).map((change) => {
      const { what, count, missing } = describeChange(change, manifest);
      const approvals = `${count} of ${change.needed}`;
      return { change: what, approvals, missing: missing.join(', '), id: change.id };
    }),
    history: history.transitions
      .map((one, index) => ({
        generation: String(one.generation),
        time: new Date(one.timeMs).toISOString(),
        'approved by': one.approvals.map((by) => nameOf(by.ownerFingerprint)).join(', '),
        transition: history.hashes[index] ?? '',
      }))
      .toReversed()
      .slice(0, HISTORY_SHOWN),
    recoveries: recoveriesOf(recovered).map(({ epoch, timeMs, key, owners }) => ({
      epoch: String(epoch),
      time: new Date(timeMs).toISOString(),
      key,
      'authorised by': owners.map(nameOf).join(', '),
    })),
    rotations: (rotations?.records ?? []).toReversed().map(({ step, timeMs, approvedBy }) => ({
      step,
      time: new Date(timeMs).toISOString(),
      'approved by': approvedBy.map(nameOf).join(', '),
    })),
    ...(issued && { workloads: workloadRows(manifest.workloads.keys(), issued) }),
    ...(manifest.mesh && meshPart(manifest.mesh)),
    problem: '',
  };
}

function meshPart(mesh: Mesh): Pick<PageState, 'graph' | 'mesh'> {
  const graph = drawCallGraph(graphOf(mesh));
  const calls = callsOf(mesh).map(({ from, name, to }) => ({
    workload: from,
    calls: name,
    'served by': to.join(', '),
  }));
  const exceptions = [...mesh.workloads.values()].flatMap((one) =>
    exceptionsOf(one).map(([, exception]) => ({ workload: one.name, exception })),
  );
  return { ...(graph && { graph }), mesh: [...calls, ...exceptions] };
}

/** Replicas that run an earlier build may not implement a method. */
function unknownThere(error: unknown): undefined {
  if (!(error instanceof ClientError)) throw error;
  return undefined;
}
