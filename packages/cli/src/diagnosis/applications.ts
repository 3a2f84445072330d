/** Collects the problems of a cluster's applications, for `doctor`, the dashboard and reports. */
import { ClientError, isTrustFailure, type Client, type ReplicaStatus } from '@witan/client';
import type {
  EndpointStatus,
  PendingChange,
  PinnedDeployment,
  SettledDeployment,
} from '@witan/client';
import { CodedError, describeError } from '@witan/core';
import type { ValidatedManifest } from '@witan/manifest';
import type { ClusterOptions, CommandContext } from '../context.ts';
import { findTarget } from '../contexts/find.ts';
import { CliError } from '../errors.ts';
import { isKubernetesEndpoint } from '../kubectl/pods.ts';
import { stepOf } from '../output/next-steps.ts';
import { readDocuments, type DocumentOptions, type Documents } from '../protections/documents.ts';
import { withStoredInitdata } from '../workspace/stored.ts';
import { callFindings, type OpenKey } from './calls.ts';
import { certificateFindings } from './certificates.ts';
import type { Finding } from './findings.ts';
import { installationAt, type Installation } from '../installation/location.ts';
import { readPods, type LivePods } from './kubernetes.ts';
import { workloadWith } from './origins.ts';
import { activePods, namespaceOf, ordinaryPodFindings, podFindings } from './pods.ts';
import { recentRefusals, refusalFindings } from './refusals.ts';
import { approvalFindings, secretFindings } from './waiting.ts';
import { deployedOf, workloadFindings, type Deployed } from './workloads.ts';
import { parseStored } from '../manifests/manifest-file.ts';
import { endpointsOf } from '../trust/connect.ts';
import { LOST_RECORDS, LOST_RECORDS_REMEDY } from '../protections/cluster-items.ts';

/** Options of the commands that diagnose applications. */
export interface ApplicationOptions extends ClusterOptions, DocumentOptions {
  /** Whether to read pods with kubectl. Default: if the Coordinators are reached through it. */
  readonly pods?: boolean;
}

/** What is known besides the Coordinators' answers. */
export interface Surroundings {
  readonly documents: Documents;
  readonly endpoints: readonly string[];
  readonly installation?: Installation | undefined;
  /** The cluster that this machine has verified before. */
  readonly pinned?: Pick<PinnedDeployment, 'clusterId' | 'manifest'> | undefined;
  /** From `--manifest`. */
  readonly expected?: ValidatedManifest | undefined;
  /** Absent if Kubernetes is not asked. */
  readonly readPods?: (namespaces: readonly string[]) => Promise<LivePods>;
  /** Absent if denied calls are not shown. */
  readonly openKey?: OpenKey | undefined;
}

/** For a diagnosis from the Coordinators' answers alone. */
export const NO_SURROUNDINGS: Surroundings = { documents: new Map(), endpoints: [] };

/** The findings, and the initdata that was found in files and pods. */
export interface ApplicationDiagnosis {
  readonly findings: readonly Finding[];
  readonly documents: Documents;
  readonly live: LivePods | undefined;
  readonly deployed: readonly Deployed[];
}

/** Pods are read once, on first use. @throws CliError */
export async function surroundingsOf(
  context: CommandContext,
  options: ApplicationOptions,
  openKey?: OpenKey,
): Promise<Surroundings> {
  const target = await findTarget(context, options);
  const asksKubernetes = options.pods ?? target.endpoints.some(isKubernetesEndpoint);
  const { endpoints, installation = installationAt(endpoints) } = await locate(context, options);
  const own = installation === undefined ? [] : [installation.namespace];
  let pods: Promise<LivePods> | undefined;
  return {
    openKey,
    documents:
      endpoints.length === 0
        ? new Map()
        : await readDocuments(await withStoredInitdata(context, options)),
    endpoints,
    installation,
    ...(asksKubernetes && {
      readPods: (namespaces) => (pods ??= readPods(context, [...new Set([...namespaces, ...own])])),
    }),
  };
}

/** An installation without pods has no endpoints, but Kubernetes may know why. */
async function locate(
  context: CommandContext,
  options: ClusterOptions,
): Promise<Pick<Surroundings, 'endpoints' | 'installation'>> {
  try {
    return { endpoints: await endpointsOf(context, options) };
  } catch (error) {
    if (!(error instanceof CliError) || error.code !== 'CLI_NO_PODS') throw error;
    const [namespace = ''] = String(error.fields['namespace']).split(',', 1);
    return { endpoints: [], installation: { namespace, name: String(error.fields['name']) } };
  }
}

/** Diagnoses the applications of a cluster that has just been verified. */
export async function diagnoseActive(
  context: CommandContext,
  options: ApplicationOptions,
  { client, answers }: { readonly client: Client; readonly answers: readonly EndpointStatus[] },
): Promise<Pick<ApplicationDiagnosis, 'findings'>> {
  try {
    const deployment = await client.getDeployment();
    if (deployment.kind === 'founded') return { findings: [] };
    const statuses = answers.flatMap((one) => (one.kind === 'ok' ? [one.status] : []));
    return await diagnoseApplications(
      client,
      deployment,
      statuses,
      await surroundingsOf(context, options),
    );
  } catch (error) {
    if (context.signal.aborted) throw error;
    return { findings: skip('applications', error) };
  }
}

/** The namespaces that a manifest shows. */
export function namespacesOf(manifest: ValidatedManifest): readonly string[] {
  return [
    ...new Set([...manifest.workloads.values()].flatMap((one) => namespaceOf(one, manifest) ?? [])),
  ];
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
  const { openKey } = surroundings;
  const [live, pending, secrets, calls = [], certificates = []] = await Promise.all([
    attempt('pods', surroundings.readPods?.(namespacesOf(active))),
    attempt('approvals', readPending(client)),
    attempt('secrets', client.listSecrets()),
    attempt('calls', openKey && callFindings(client, deployment, openKey)),
    attempt('https', certificateFindings(client, active, Date.now())),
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
  const expected = { ...surroundings, clusterId, active, manifests, documents, live };
  const deployed = deployedOf(active, live);
  const compared =
    live === undefined
      ? notCompared(surroundings)
      : [
          ...podFindings(pods, expected),
          ...workloadFindings(deployed, live),
          ...ordinaryPodFindings(pods, expected),
          ...live.findings,
        ];
  // A pod that Kubernetes lists is reported once, with its name.
  const others = refusals.filter(({ initdataDigest = '' }) => !strangers.has(initdataDigest));
  const findings = [
    ...(deployment.meshCaPolicy === 'per-update' ? [PER_UPDATE_CA] : []),
    ...(deployment.meshCaLostRecords ? [INCOMPLETE_CA] : []),
    ...compared,
    ...refusalFindings(others, manifests),
    ...calls,
    ...certificates,
    ...(secrets === undefined ? [] : secretFindings(secrets, active)),
    ...approvalFindings(changes, active, proposed),
    ...skipped,
  ];
  return { findings, documents, live, deployed };
}

function notCompared(surroundings: Surroundings): readonly Finding[] {
  if (surroundings.readPods !== undefined) return [];
  const found = 'not compared with the manifest; --pods reads them with kubectl';
  return [{ check: 'pods', state: 'ok', skipped: true, found, next: '' }];
}

/** The finding for a check that could not run; none if the Coordinators do not know the call. */
export function skip(check: string, error: unknown): readonly Finding[] {
  if (!(error instanceof CodedError)) throw error;
  if (error instanceof ClientError && error.fields['status'] === 'UNIMPLEMENTED') return [];
  if (error instanceof ClientError && isTrustFailure(error.code)) {
    return [
      { check: 'evidence', state: 'failed', found: describeError(error), next: stepOf(error) },
    ];
  }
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
