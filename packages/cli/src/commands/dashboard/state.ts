/** The dashboard's data, verified as in any other command. */
import { ClientError, recoveriesOf, type Client, type EndpointStatus } from '@witan/client';
import type { ReplicaStatus, SecretList, SettledDeployment } from '@witan/client';
import { describeError } from '@witan/core';
import type { Mesh, ValidatedManifest } from '@witan/manifest';
import { drawCallGraph, overviewNodes, type PageRow, type PageState } from '@witan/telemetry';
import { describeChange } from '../approve/approvals.ts';
import { diagnoseApplications, type Surroundings } from '../doctor/applications.ts';
import { findingsOf, type Finding } from '../doctor/findings.ts';
import { namesIn } from '../../output/owner-names.ts';
import { inCluster } from '../../protections/cluster-items.ts';
import { callsOf, exceptionsOf, graphOf } from '../../protections/mesh.ts';
import { reviewOf, type Protection } from '../../protections/review.ts';
import { usersOf } from '../../secrets/users.ts';
import { overviewOf, protectionRows } from './overview.ts';
import { refusalRows, workloadRows } from './pods.ts';

const HISTORY_SHOWN = 20;

/** Quorum-confirmed state. Lists that could not be confirmed are empty. */
type Confirmed = Required<
  Pick<PageState, 'facts' | 'waiting' | 'history' | 'recoveries' | 'rotations' | 'problem'>
> &
  Pick<PageState, 'graph' | 'mesh' | 'workloads' | 'secrets'> & {
    readonly applications?: Applications;
  };

/** What the overview shows of a confirmed manifest. */
interface Applications {
  readonly manifest: ValidatedManifest;
  readonly findings: readonly Finding[];
  readonly items: readonly Protection[];
}

const NOTHING = { facts: {}, waiting: [], history: [], recoveries: [], rotations: [] };

const NO_SURROUNDINGS: Surroundings = { documents: new Map(), endpoints: [] };

/** Does not reject if the cluster is unreachable; the dashboard shows that instead. */
export async function stateOf(
  client: Client,
  surroundings: Surroundings = NO_SURROUNDINGS,
): Promise<PageState> {
  const answers = await client.getStatus();
  const statuses = answers.flatMap((one) => (one.kind === 'ok' ? [one.status] : []));
  const { applications, ...confirmed } = await confirmedPart(client, statuses, surroundings).catch(
    (error: unknown): Confirmed => {
      if (!(error instanceof ClientError)) throw error;
      return { ...NOTHING, problem: describeError(error) };
    },
  );
  const serving = answers.filter((one) => one.kind === 'ok' && one.status.phase === 'serving');
  // An address may be load-balanced, and two addresses may reach the same replica.
  const [first] = statuses;
  const total = Math.max(...statuses.map(({ slots }) => slots.length), 0) || answers.length;
  const seen = new Set(serving.map((one) => one.kind === 'ok' && one.status.incarnation)).size;
  const isServing = serving.length === answers.length && seen >= total && confirmed.problem === '';
  const findings = [...findingsOf(answers, Date.now()), ...(applications?.findings ?? [])];
  const { manifest, items = [] } = applications ?? {};
  const overview = overviewOf(manifest, findings, items);
  const wrong = findings.filter(({ state }) => state !== 'ok');
  const missing = items.filter(({ level }) => level === 'missing');
  const summary = [
    ...(isServing ? [] : [`Replicas serving: ${seen} of ${total}`]),
    ...(isServing ? counted(wrong.length, 'problem') : []),
    ...counted(missing.length, 'missing protection'),
  ];
  return {
    time: new Date().toISOString(),
    clusterId: first?.clusterId ?? '',
    simulated: first?.simulated ?? false,
    verdict: summary.join(', ') || 'All replicas are serving',
    isHealthy: summary.length === 0,
    findings: wrong.map(({ found, next }) => `${found}: ${next}`),
    // Without a confirmed manifest, a count of zero would be a guess.
    overview: overviewNodes(manifest === undefined ? { ...overview, counts: [] } : overview),
    ...(manifest && { protections: protectionRows(items) }),
    replicas: answers.map(replicaRow),
    refusals: refusalRows(statuses),
    ...confirmed,
  };
}

function counted(count: number, noun: string): readonly string[] {
  return count === 0 ? [] : [`${count} ${noun}${count === 1 ? '' : 's'}`];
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
async function confirmedPart(
  client: Client,
  statuses: readonly ReplicaStatus[],
  surroundings: Surroundings,
): Promise<Confirmed> {
  const deployment = await client.getDeployment();
  if (deployment.kind === 'founded') {
    return { ...NOTHING, facts: { manifest: 'none yet: witan set' }, problem: '' };
  }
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
  const nameOf = namesIn(manifest.owners);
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
    applications: await applicationsOf(client, deployment, statuses, surroundings),
    ...(manifest.mesh && meshPart(manifest.mesh)),
    problem: '',
  };
}

async function applicationsOf(
  client: Client,
  deployment: SettledDeployment,
  statuses: readonly ReplicaStatus[],
  surroundings: Surroundings,
): Promise<Applications> {
  const { manifest } = deployment;
  const found = await diagnoseApplications(client, deployment, statuses, surroundings);
  const { documents, findings } = found;
  const { items } = inCluster(reviewOf(manifest, documents), deployment, manifest, documents);
  return { manifest, findings, items };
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
