/** Collects the problems of a cluster's applications, for `doctor`, the dashboard and reports. */
import { ClientError, type Client, type ReplicaStatus } from '@witan/client';
import type { EndpointStatus, PendingChange, SettledDeployment } from '@witan/client';
import { CodedError, describeError } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import type { ClusterOptions, CommandContext } from '../../context.ts';
import { findTarget } from '../../contexts/find.ts';
import { isKubernetesEndpoint } from '../../kubectl/pods.ts';
import { stepOf } from '../../output/next-steps.ts';
import {
  readDocuments,
  type DocumentOptions,
  type Documents,
} from '../../protections/documents.ts';
import { withStoredInitdata } from '../../workspace/stored.ts';
import { callFindings, type OpenKey } from './calls.ts';
import type { Finding } from './findings.ts';
import { readPods, type LivePods } from './kubernetes.ts';
import { workloadWith } from './origins.ts';
import { activePods, namespaceOf, ordinaryPodFindings, podFindings } from './pods.ts';
import { recentRefusals, refusalFindings } from './refusals.ts';
import { approvalFindings, secretFindings } from './waiting.ts';
import { parseStored } from '../../manifests/manifest-file.ts';
import { endpointsOf } from '../../trust/connect.ts';
import { LOST_RECORDS, LOST_RECORDS_REMEDY } from '../../protections/cluster-items.ts';

/** Options of the commands that diagnose applications. */
export interface ApplicationOptions extends ClusterOptions, DocumentOptions {
  /** Whether to read pods with kubectl. Default: if the Coordinators are reached through it. */
  readonly pods?: boolean;
}

/** What is known besides the Coordinators' answers. */
export interface Surroundings {
  readonly documents: Documents;
  readonly endpoints: readonly string[];
  /** Absent if Kubernetes is not asked. */
  readonly readPods?: (namespaces: readonly string[]) => Promise<LivePods>;
  /** Absent if denied calls are not shown. */
  readonly openKey?: OpenKey | undefined;
}

/** The findings, and the initdata that was found in files and pods. */
export interface ApplicationDiagnosis {
  readonly findings: readonly Finding[];
  readonly documents: Documents;
}

/** Pods are read once, on first use. @throws CliError */
export async function surroundingsOf(
  context: CommandContext,
  options: ApplicationOptions,
  openKey?: OpenKey,
): Promise<Surroundings> {
  const target = await findTarget(context, options);
  const asksKubernetes = options.pods ?? target.endpoints.some(isKubernetesEndpoint);
  let pods: Promise<LivePods> | undefined;
  return {
    openKey,
    documents: await readDocuments(await withStoredInitdata(context, options)),
    endpoints: await endpointsOf(context, options),
    ...(asksKubernetes && { readPods: (namespaces) => (pods ??= readPods(context, namespaces)) }),
  };
}

/** Diagnoses the applications of the active manifest once, and names them. */
export async function diagnoseActive(
  context: CommandContext,
  options: ApplicationOptions,
  {
    client,
    answers,
    openKey,
  }: {
    readonly client: Client;
    readonly answers: readonly EndpointStatus[];
    readonly openKey?: OpenKey | undefined;
  },
): Promise<{ readonly findings: readonly Finding[]; readonly applications?: readonly string[] }> {
  try {
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') return { findings: [] };
    const statuses = answers.flatMap((one) => (one.kind === 'ok' ? [one.status] : []));
    const surroundings = await surroundingsOf(context, options, openKey);
    const { findings } = await diagnoseApplications(client, deployment, statuses, surroundings);
    const workloads = [...deployment.manifest.workloads.values()];
    return {
      findings: [
        ...(deployment.meshCaPolicy === 'per-update' ? [PER_UPDATE_CA] : []),
        ...(deployment.meshCaLostRecords ? [INCOMPLETE_CA] : []),
        ...findings,
      ],
      applications: workloads.flatMap(({ application }) => application ?? []),
    };
  } catch (error) {
    if (context.signal.aborted) throw error;
    return { findings: skip('applications', error) };
  }
}

const PER_UPDATE_CA: Finding = {
  check: 'mesh-ca',
  state: 'warning',
  found: 'every update replaces the mesh CA, and certificates last only a day by default',
  next: 'unless programs pin one manifest with mesh-ca.pem, run witan rotate mesh-ca-policy stable',
};

const INCOMPLETE_CA: Finding = { ...PER_UPDATE_CA, found: LOST_RECORDS, next: LOST_RECORDS_REMEDY };

/** A check that cannot run becomes a warning. */
export async function diagnoseApplications(
  client: Client,
  deployment: SettledDeployment,
  statuses: readonly ReplicaStatus[],
  surroundings: Surroundings,
): Promise<ApplicationDiagnosis> {
  const { manifest: active, clusterId, mark } = deployment;
  const skipped: Finding[] = [];
  const attempt = async <Value>(check: string, read: Promise<Value> | undefined) =>
    await read?.catch((error: unknown) => void skipped.push(...skip(check, error)));
  const namespaces = [...active.workloads.values()].flatMap(
    (one) => namespaceOf(one, active) ?? [],
  );
  const { openKey } = surroundings;
  const [live, pending, secrets, calls = []] = await Promise.all([
    attempt('pods', surroundings.readPods?.([...new Set(namespaces)])),
    attempt('approvals', readPending(client)),
    attempt('secrets', client.listSecrets()),
    attempt('calls', openKey && callFindings(client, deployment, openKey)),
  ]);
  const pods = activePods(live?.pods ?? []);
  const ofPods = pods.flatMap(({ initdata }) =>
    initdata ? [[initdata.digest, initdata] as const] : [],
  );
  const documents: Documents = new Map([...surroundings.documents, ...ofPods]);
  const isUnlisted = (digest?: string): boolean =>
    digest !== undefined && workloadWith(active, digest) === undefined;
  const strangers = new Set(
    pods
      .flatMap(({ initdata }) => (initdata?.binding?.of === 'workload' ? initdata.digest : []))
      .filter(isUnlisted),
  );
  const refusals = recentRefusals(statuses, Date.now());
  const needsHistory = strangers.size > 0 || refusals.some((one) => isUnlisted(one.initdataDigest));
  const history = needsHistory
    ? await attempt('history', historyOf(client, deployment))
    : undefined;
  const { changes = [], proposed = new Map<string, ValidatedManifest>() } = pending ?? {};
  const manifests = { generation: mark.generation, history: history ?? [active], proposed };
  const expected = { ...surroundings, clusterId, active, manifests, documents };
  const compared =
    live === undefined
      ? notCompared(surroundings)
      : [...podFindings(pods, expected), ...ordinaryPodFindings(pods, expected), ...live.findings];
  // A pod that Kubernetes lists is reported once, with its name.
  const others = refusals.filter(({ initdataDigest = '' }) => !strangers.has(initdataDigest));
  const findings = [
    ...compared,
    ...refusalFindings(others, manifests),
    ...calls,
    ...(secrets === undefined ? [] : secretFindings(secrets, active)),
    ...approvalFindings(changes, active, proposed),
    ...skipped,
  ];
  return { findings, documents };
}

function notCompared(surroundings: Surroundings): readonly Finding[] {
  if (surroundings.readPods !== undefined) return [];
  const found = 'not compared with the manifest; --pods reads them with kubectl';
  return [{ check: 'pods', state: 'ok', skipped: true, found, next: '' }];
}

/** Coordinators that do not know a call have nothing to report through it. */
function skip(check: string, error: unknown): readonly Finding[] {
  if (!(error instanceof CodedError)) throw error;
  if (error instanceof ClientError && error.fields['status'] === 'UNIMPLEMENTED') return [];
  const found = `cannot check ${check}: ${describeError(error)}`;
  return [{ check, state: 'warning', skipped: true, found, next: stepOf(error) }];
}

async function readPending(client: Client): Promise<{
  readonly changes: readonly PendingChange[];
  readonly proposed: ReadonlyMap<string, ValidatedManifest>;
}> {
  const { changes } = await client.getPending();
  const proposed = new Map<string, ValidatedManifest>();
  for (const { id } of changes.filter(({ action }) => action.kind === 'manifest')) {
    const action = (await client.getPending(id)).changes.find((one) => one.id === id)?.action;
    if (action?.kind === 'manifest' && action.manifest)
      proposed.set(id, parseStored(action.manifest));
  }
  return { changes, proposed };
}

/** The last history that each client has fetched, because the dashboard asks repeatedly. */
const HISTORIES = new WeakMap<Client, { head: string; manifests: readonly ValidatedManifest[] }>();

/** Newest first, from the active manifest of `deployment`. */
async function historyOf(
  client: Client,
  { transitionHash: head, manifest }: SettledDeployment,
): Promise<readonly ValidatedManifest[]> {
  const known = HISTORIES.get(client);
  if (known?.head === head) return known.manifests;
  const all = await client.getManifests();
  // Another update may have followed meanwhile.
  const start = all.findIndex(({ digest }) => digest === manifest.digest);
  const manifests = start === -1 ? [manifest] : all.slice(start);
  HISTORIES.set(client, { head, manifests });
  return manifests;
}
