/** Reads from Kubernetes what `doctor` compares with the manifest. The host can forge all of it. */
import { fieldsOf, isObject } from '@witan/core';
import { ADMISSION_POLICY, ADMISSION_POLICY_MINOR, ALLOW_UNPROTECTED } from '@witan/kubernetes';
import type { CommandContext } from '../../context.ts';
import { initdataOf, titleOf, type KubeObject } from '../../kubernetes/objects.ts';
import { tryKubectl } from '../../kubectl/kubectl.ts';
import { shellWord } from '../../output/shell-word.ts';
import type { Finding } from './findings.ts';

/** The pods of a cluster. */
export interface LivePods {
  readonly pods: readonly KubeObject[];
  /** About the admission policy, and about what could not be read. */
  readonly findings: readonly Finding[];
}

type Listed = { readonly items: readonly KubeObject[] } | { readonly error: string };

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
  if ('items' in all) return { pods: all.items, findings: admission };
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
  return { pods, findings: [partial, ...admission] };
}

async function list(
  { env, signal, kubernetes: { kubeContext } }: CommandContext,
  what: readonly string[],
): Promise<Listed> {
  const argv = ['get', ...what, '--output=json'];
  const { ok, stdout, errors } = await tryKubectl(env, argv, { signal, kubeContext });
  if (!ok) return { error: errors.join(' ') };
  try {
    const { items } = fieldsOf(JSON.parse(stdout));
    const objects: readonly unknown[] = Array.isArray(items) ? items : [];
    return {
      items: objects.filter((one): one is KubeObject => isObject(fieldsOf(one)['metadata'])),
    };
  } catch {
    return { error: 'kubectl did not print JSON' };
  }
}

function itemsOf(listed: Listed): readonly KubeObject[] {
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
    'witan helm and witan deploy install it; for GitOps, see docs/deploy/admission-policy.md';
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
