/** The dashboard's data, verified as in any other command. */
import {
  ClientError,
  isTrustFailure,
  recoveriesOf,
  type Client,
  type EndpointStatus,
} from '@witan/client';
import type { ReplicaStatus, SecretList, SettledDeployment } from '@witan/client';
import { describeError } from '@witan/core';
import { developmentRootsOf } from '@witan/evidence';
import type { Mesh, ValidatedManifest } from '@witan/manifest';
import { drawCallGraph, overviewNodes, type PageRow, type PageState } from '@witan/telemetry';
import { describeChange } from '../../pending/describe.ts';
import { NO_SURROUNDINGS, type Surroundings } from '../../diagnosis/applications.ts';
import { diagnose, type Diagnosis } from '../../diagnosis/diagnosis.ts';
import { skippedIn } from '../../diagnosis/findings.ts';
import { readyPodsOf } from '../../diagnosis/workloads.ts';
import { namesIn, signersOf } from '../../output/owner-names.ts';
import { inCluster } from '../../protections/cluster-items.ts';
import { callsOf, exceptionsOf, graphOf } from '../../protections/mesh.ts';
import { reviewOf } from '../../protections/review.ts';
import { usersOf } from '../../manifests/secret-users.ts';
import {
  byApplication,
  ofSimulation,
  overviewOf,
  protectionRows,
  type Notes,
} from '../../diagnosis/overview.ts';
import { refusalRows, workloadRows } from './pods.ts';

const HISTORY_SHOWN = 20;

/** Quorum-confirmed state. Lists that could not be confirmed are absent. */
type Confirmed = Pick<PageState, 'facts' | 'waiting' | 'history' | 'recoveries' | 'rotations'> &
  Pick<PageState, 'graph' | 'mesh' | 'workloads' | 'secrets' | 'problem'>;

/** Does not reject if the cluster is unreachable; the dashboard shows that instead. */
export async function stateOf(
  client: Client,
  surroundings: Surroundings = NO_SURROUNDINGS,
): Promise<PageState> {
  const answers = await askReplicas(client);
  const statuses = answers.flatMap((one) => (one.kind === 'ok' ? [one.status] : []));
  const diagnosis = await diagnose(client, answers, surroundings);
  const { deployment, manifest, findings, documents } = diagnosis;
  const confirmed = await confirmedPart(client, deployment).catch((error: unknown): Confirmed => {
    if (!(error instanceof ClientError)) throw error;
    return { facts: {}, problem: describeError(error) };
  });
  const serving = answers.filter((one) => one.kind === 'ok' && one.status.phase === 'serving');
  // An address may be load-balanced, and two addresses may reach the same replica.
  const [first] = statuses;
  const total = Math.max(...statuses.map(({ slots }) => slots.length), 0) || answers.length;
  const seen = new Set(serving.map((one) => one.kind === 'ok' && one.status.incarnation)).size;
  const isServing = serving.length === answers.length && seen >= total && confirmed.problem === '';
  const all = deployment
    ? inCluster(
        reviewOf(deployment.manifest, documents),
        deployment,
        deployment.manifest,
        documents,
      ).items
    : [];
  const simulated = ofSimulation(manifest, all);
  const items = byApplication(
    manifest,
    all.filter((item) => !simulated.includes(item)),
  );
  const overview = overviewOf(manifest, findings, items, notesOf(diagnosis));
  const wrong = findings.filter(({ state }) => state !== 'ok');
  const missing = items.filter(({ level }) => level === 'missing');
  const summary = [
    ...(isServing
      ? []
      : [outageOf(diagnosis, statuses) ?? `Replicas serving: ${seen} of ${total}`]),
    ...(isServing ? counted(wrong.length, 'problem') : []),
    ...counted(missing.length, 'missing protection'),
  ];
  return {
    time: new Date().toISOString(),
    clusterId: first?.clusterId ?? '',
    simulated:
      simulated.length > 0 ||
      (first?.simulated ?? developmentRootsOf(manifest?.coordinators ?? []).length > 0),
    verdict: summary.join(', ') || 'All replicas are serving',
    isHealthy: summary.length === 0,
    findings: wrong.map(({ found, next }) => `${found}: ${next}`),
    // Without a confirmed manifest, a count of zero would be a guess.
    overview: overviewNodes(deployment === undefined ? { ...overview, counts: [] } : overview),
    ...(deployment && {
      protections: [
        ...protectionRows(items),
        ...protectionRows(simulated).map((row) => ({ ...row, severity: 'simulated' })),
      ],
    }),
    replicas: answers.map((answer) => replicaRow(answer, surroundings)),
    ...(first && { refusals: refusalRows(statuses) }),
    ...confirmed,
  };
}

/** A port-forward to a pod that has been replaced fails once, and is then opened again. */
async function askReplicas(client: Client): Promise<readonly EndpointStatus[]> {
  const answers = await client.getStatus();
  const isStale = answers.some(
    (one) => one.kind === 'failed' && one.error.fields['reason'] === 'TLS_HANDSHAKE_FAILED',
  );
  return isStale ? await client.getStatus() : answers;
}

/** The headline for an outage that only the owners can end. */
function outageOf({ findings }: Diagnosis, statuses: readonly ReplicaStatus[]): string | undefined {
  if (findings.some(({ check }) => check === 'state')) return 'The cluster has lost its state';
  const isSealed = statuses.length > 0 && statuses.every(({ phase }) => phase === 'sealed');
  return isSealed ? 'The cluster is sealed' : undefined;
}

function counted(count: number, noun: string): readonly string[] {
  return count === 0 ? [] : [`${count} ${noun}${count === 1 ? '' : 's'}`];
}

function replicaRow(answer: EndpointStatus, { pinned }: Surroundings): PageRow {
  if (answer.kind === 'failed') {
    const { endpoint, error } = answer;
    return {
      replica: '?',
      address: endpoint,
      state: isTrustFailure(error.code) ? 'refused' : 'unreachable',
    };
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
    // A replica that has lost its state asks for a first manifest, which would prevent a restore.
    note: explanation === 'Serving.' || (pinned && phase === 'founded') ? '' : explanation,
  };
}

/** Fetches the quorum-confirmed state. @throws ClientError */
async function confirmedPart(
  client: Client,
  deployment: SettledDeployment | undefined,
): Promise<Confirmed> {
  if (deployment === undefined)
    return { facts: {}, problem: 'No active manifest could be confirmed.' };
  const { manifest, mark } = deployment;
  const [{ history, recovered }, pending, rotations, revocations, issued, secrets] =
    await Promise.all([
      client.getHistory({ recent: true }),
      client.getPending().catch(unknownThere),
      client.getRotations().catch(unknownThere),
      client.getRevocations().catch(unknownThere),
      client.getCertificates().catch(unknownThere),
      client.listSecrets().catch(unknownThere),
    ]);
  const nameOf = namesIn(signersOf(manifest));
  return {
    facts: {
      generation: String(mark.generation),
      epoch: String(mark.epoch),
      workloads: String(manifest.workloads.size),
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
      .map((one) => ({
        generation: String(one.generation),
        time: new Date(one.timeMs).toISOString(),
        'approved by': one.approvals.map((by) => nameOf(by.ownerFingerprint)).join(', '),
        transition: history.hashes[one.generation - 1] ?? '',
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
    ...(issued && { workloads: workloadRows(manifest.workloads, issued) }),
    ...(secrets && { secrets: secretRows(secrets, manifest) }),
    ...(manifest.mesh && meshPart(manifest.mesh)),
    problem: '',
  };
}

/** Each application's namespaces, revision and ready pods, as far as they are known. */
function notesOf({ deployed, deployment, live, findings }: Diagnosis): Notes {
  const isComplete = live !== undefined && !skippedIn(findings).includes('pods');
  const groups = Map.groupBy(deployed, ({ workload }) => workload.application);
  return new Map(
    [...groups].map(([name, own]) => {
      const namespaces = [...new Set(own.flatMap(({ namespace }) => namespace ?? []))].join(', ');
      const entry = deployment?.manifest.applications.get(name ?? '');
      const rollout = entry?.accepted.length ? ', rollout unfinished' : '';
      const notes = [
        ...(namespaces === '' ? [] : [`namespace ${namespaces}`]),
        ...(entry ? [`revision ${entry.current.slice(0, 8)}${rollout}`] : []),
        ...(isComplete || own.some(({ pods }) => pods.length > 0) ? [readyPodsOf(own)] : []),
      ];
      return [name, notes];
    }),
  );
}

/** Names and versions; no call returns a value. */
function secretRows({ secrets }: SecretList, manifest: ValidatedManifest): readonly PageRow[] {
  const users = usersOf(manifest);
  const stored = new Map(secrets.filter(({ deleted }) => !deleted).map((one) => [one.name, one]));
  return [...new Set([...users.keys(), ...stored.keys()])].toSorted().map((name) => {
    const secret = stored.get(name);
    return {
      secret: name,
      version: secret === undefined ? 'no value' : String(secret.version),
      changed: secret === undefined ? '' : new Date(secret.changedAtMs).toISOString(),
      'used by': users.get(name)?.join(', ') ?? 'no workload',
    };
  });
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
