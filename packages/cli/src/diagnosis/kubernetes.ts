/** Reads from Kubernetes what `doctor` compares with the manifest. The host can forge all of it. */
import { fieldsOf, isObject } from '@witan/core';
import { ADMISSION_POLICY, ADMISSION_POLICY_MINOR, ALLOW_UNPROTECTED } from '@witan/kubernetes';
import { INITDATA_ANNOTATION } from '@witan/manifest';
import type { CommandContext } from '../context.ts';
import { blockerOf, type Blocker } from '../kubernetes/blockers.ts';
import {
  blockingContainer,
  hasRun,
  isReady,
  newestFirst,
  WARNINGS,
  type Event,
} from '../kubernetes/pod-status.ts';
import { initdataOf, isActive, podOf, titleOf, type KubeObject } from '../kubernetes/objects.ts';
import { tryKubectl } from '../kubectl/kubectl.ts';
import { shellWord } from '../output/shell-word.ts';
import { progressOf } from '../rollout/progress.ts';
import type { Finding } from './findings.ts';

/** The pods of a cluster. */
export interface LivePods {
  readonly pods: readonly KubeObject[];
  /** Their controllers. Absent unless those and the pods of all namespaces could be listed. */
  readonly controllers?: readonly KubeObject[];
  /** By namespace, newest first. Read only where something of Witan is not ready. */
  readonly events?: ReadonlyMap<string, readonly Event[]>;
  /** By pod, the end of the log of Witan's container that blocks it. */
  readonly logs?: ReadonlyMap<KubeObject, string>;
  /** About the admission policy, and about what could not be read. */
  readonly findings: readonly Finding[];
}

type Listed<Item = KubeObject> = { readonly items: readonly Item[] } | { readonly error: string };

/** Limits the calls of kubectl for events, and those for logs. */
const DETAILS_MAX = 12;
const DETAILS_TIMEOUT_MS = 10_000;
const WORKLOADS = 'deployments,statefulsets,daemonsets,cronjobs';
const POLICIES = 'validatingadmissionpolicies,validatingadmissionpolicybindings';

/**
 * @param namespaces searched one by one if the user may not list the pods of all namespaces
 * @throws CliError CLI_KUBECTL_MISSING
 */
export async function readPods(
  context: CommandContext,
  namespaces: readonly string[],
): Promise<LivePods> {
  const [all, workloads, policies] = await Promise.all([
    list(context, ['pods', '--all-namespaces']),
    list(context, [WORKLOADS, '--all-namespaces']),
    list(context, [POLICIES]),
  ]);
  const admission = [...policyFindings(policies), ...exemptions(workloads)];
  if ('items' in all) {
    const details = await readDetails(context, all.items, itemsOf(workloads));
    const controllers = 'items' in workloads && { controllers: workloads.items };
    return { pods: all.items, ...controllers, ...details, findings: admission };
  }
  const pods: KubeObject[] = [];
  const read: string[] = [];
  for (const namespace of namespaces) {
    const own = await list(context, ['pods', '--namespace', namespace]);
    pods.push(...itemsOf(own));
    if ('items' in own) read.push(namespace);
  }
  const extent = read.length === 0 ? 'no pod was' : `only the pods in ${read.join(', ')} were`;
  const found = `${extent} compared with the manifest: ${all.error}`;
  const next = 'use a kubeconfig that may list the pods of all namespaces';
  const partial: Finding = { check: 'pods', state: 'warning', skipped: true, found, next };
  return { pods, ...(await readDetails(context, pods, [])), findings: [partial, ...admission] };
}

/** A user who may not read events or logs still gets what the statuses say. */
async function readDetails(
  context: CommandContext,
  pods: readonly KubeObject[],
  controllers: readonly KubeObject[],
): Promise<Pick<LivePods, 'events' | 'logs'>> {
  const isWitans = (one: KubeObject): boolean =>
    podOf(one)?.metadata?.annotations?.[INITDATA_ANNOTATION] !== undefined ||
    one.metadata.labels?.['app.kubernetes.io/name'] === 'witan';
  const unready = pods.filter((pod) => isWitans(pod) && isActive(pod) && !isReady(pod));
  const short = controllers.filter(
    (one) => isWitans(one) && wantedBy(one) > 0 && progressOf(one).state === 'pending',
  );
  const namespaces = new Set([...unready, ...short].map(({ metadata }) => metadata.namespace));
  const events = [...namespaces].slice(0, DETAILS_MAX).map(async (namespace) => {
    const listed = itemsOf(await list<Event>(context, [...WARNINGS, '--namespace', namespace]));
    return [namespace, newestFirst(listed.filter((one) => isObject(one.involvedObject)))] as const;
  });
  const blocked = unready.flatMap((pod) => {
    const container = blockingContainer(pod);
    return container?.name.startsWith('witan-') && hasRun(container) ? [{ pod, container }] : [];
  });
  const {
    env,
    signal,
    kubernetes: { kubeContext },
  } = context;
  const logs = blocked.slice(0, DETAILS_MAX).map(async ({ pod, container }) => {
    const { name, namespace } = pod.metadata;
    const where = [`pod/${name}`, `--namespace=${namespace}`, `--container=${container.name}`];
    const argv = ['logs', ...where, '--tail=8', '--limit-bytes=32768'];
    const { stdout } = await tryKubectl(env, argv, {
      signal,
      kubeContext,
      timeoutMs: DETAILS_TIMEOUT_MS,
    });
    return [pod, stdout] as const;
  });
  const [byNamespace, byPod] = await Promise.all([Promise.all(events), Promise.all(logs)]);
  return { events: new Map(byNamespace), logs: new Map(byPod) };
}

/** The number of pods that a controller should have; 0 for a CronJob. */
export function wantedBy({ spec, status }: KubeObject): number {
  return spec?.replicas ?? status?.desiredNumberScheduled ?? 0;
}

/** What keeps a pod from working, according to all that was read. */
export function blockerIn(
  { events, logs }: Partial<LivePods>,
  pod: KubeObject,
): Blocker | undefined {
  return blockerOf(pod, { events: events?.get(pod.metadata.namespace), log: logs?.get(pod) });
}

async function list<Item = KubeObject>(
  { env, signal, kubernetes: { kubeContext } }: CommandContext,
  what: readonly string[],
): Promise<Listed<Item>> {
  const argv = ['get', ...what, '--output=json'];
  const { ok, stdout, errors } = await tryKubectl(env, argv, { signal, kubeContext });
  if (!ok) return { error: errors.join(' ') };
  try {
    const { items } = fieldsOf(JSON.parse(stdout));
    const objects: readonly unknown[] = Array.isArray(items) ? items : [];
    return {
      items: objects.filter((one): one is Item => isObject(fieldsOf(one)['metadata'])),
    };
  } catch {
    return { error: 'kubectl did not print JSON' };
  }
}

function itemsOf<Item>(listed: Listed<Item>): readonly Item[] {
  return 'items' in listed ? listed.items : [];
}

function policyFindings(policies: Listed): readonly Finding[] {
  const check = 'admission';
  if ('error' in policies) {
    const found = `cannot read the admission policy: ${policies.error}`;
    const next =
      `it needs Kubernetes 1.${ADMISSION_POLICY_MINOR}; ` + 'see docs/deploy/admission-policy.md';
    return [{ check, state: 'warning', skipped: true, found, next }];
  }
  const own = policies.items.filter(({ metadata }) => metadata.name === ADMISSION_POLICY);
  const denies = own.some(({ spec }) =>
    [fieldsOf(spec)['validationActions']].flat().includes('Deny'),
  );
  if (denies && own.some(({ kind }) => kind === 'ValidatingAdmissionPolicy')) {
    return [{ check, state: 'ok', found: `policy ${ADMISSION_POLICY} is installed`, next: '' }];
  }
  const found =
    'no admission policy is enforced: a plain helm upgrade would remove Witan from a workload';
  const next =
    "run witan helm upgrade or witan deploy --application with an owner's key; for GitOps, see " +
    'docs/deploy/admission-policy.md';
  return [{ check, state: 'warning', found, next }];
}

function exemptions(workloads: Listed): readonly Finding[] {
  if ('items' in workloads) return workloads.items.flatMap(exemption);
  const found = `cannot tell whether a workload is exempt from the policy: ${workloads.error}`;
  const next = 'use a kubeconfig that may list the workloads of all namespaces';
  return [{ check: 'admission', state: 'warning', skipped: true, found, next }];
}

function exemption(object: KubeObject): readonly Finding[] {
  const { name, namespace, annotations } = object.metadata;
  if (annotations?.[ALLOW_UNPROTECTED] !== 'true' || initdataOf(object) === undefined) return [];
  const resource = `${object.kind.toLowerCase().replace(/^-+/, '')}/${name}`;
  const target = `--namespace ${shellWord(namespace ?? '')} ${shellWord(resource)}`;
  return [
    {
      check: 'admission',
      state: 'warning',
      found: `${titleOf(object)} is exempt from the admission policy`,
      next:
        'unless it is about to leave Witan, run ' +
        `kubectl annotate ${target} ${ALLOW_UNPROTECTED}-`,
    },
  ];
}
