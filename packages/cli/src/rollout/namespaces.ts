/** Prepares a Kubernetes cluster and its namespaces for confidential pods. */
import { ADMISSION_POLICY_MINOR, admissionPolicy, SIMULATED_SECRET } from '@witan/kubernetes';
import { CliError } from '../errors.ts';
import { exists, writeOutput } from '../files.ts';
import { readSimulatedKeys, simulatedSecretOf } from '../workspace/simulated-keys.ts';
import type { Workspace } from '../workspace/workspace.ts';
import { SERVER_SIDE, type Steps } from '../kubernetes/steps.ts';
import type { KubernetesVersion } from './version.ts';

const POD_SECURITY = 'pod-security.kubernetes.io/enforce';

/**
 * Creates a namespace that is missing. An existing one is never changed.
 *
 * @param isPrivileged whether its pods need the Pod Security level `privileged`
 * @throws CliError CLI_KUBECTL_FAILED
 */
export async function createNamespace(
  steps: Steps,
  name: string,
  isPrivileged: boolean,
): Promise<void> {
  const found = await steps.query(['get', `namespace/${name}`, '--ignore-not-found', '-o=name']);
  // A user who may not read namespaces cannot create one either.
  if (!found.ok || found.stdout.trim() !== '') return;
  const metadata = { name, ...(isPrivileged && { labels: { [POD_SECURITY]: 'privileged' } }) };
  await steps.applyQuietly([{ apiVersion: 'v1', kind: 'Namespace', metadata }]);
  const level = isPrivileged ? ', with the Pod Security level privileged' : '';
  steps.noteOnce(`Created the namespace ${name}${level}.`);
}

/** Fetches the keys of the simulated TEE if their file is missing. They protect nothing. */
export async function fetchSimulatedKeys(
  steps: Steps,
  { simulatedKeys: path, installed }: Workspace,
): Promise<void> {
  if (await exists(path)) return;
  const [secret] = await steps.get(installed.namespace, [`secret/${SIMULATED_SECRET}`]);
  if (secret !== undefined)
    await writeOutput({ path, content: JSON.stringify(secret), mode: 0o600 });
}

/** @throws CliError CLI_SIMULATED_KEYS_MISSING, CLI_KUBECTL_FAILED */
export async function copySimulatedKeys(
  steps: Steps,
  workspace: Workspace,
  namespaces: readonly string[],
): Promise<void> {
  const others = [...new Set(namespaces)].filter((one) => one !== workspace.installed.namespace);
  if (others.length === 0) return;
  await fetchSimulatedKeys(steps, workspace);
  const files = await readSimulatedKeys(workspace.simulatedKeys);
  if (files === undefined) {
    const fields = { what: 'simulated hardware in use', path: workspace.simulatedKeys };
    throw new CliError('CLI_SIMULATED_KEYS_MISSING', { fields });
  }
  await steps.applyQuietly(others.map((namespace) => simulatedSecretOf(files, namespace)));
}

/** The policy only catches mistakes, so a cluster or a user that cannot have it gets a warning. */
export async function applyAdmissionPolicy(
  steps: Steps,
  version: KubernetesVersion | undefined,
): Promise<void> {
  const objects = admissionPolicy(version?.server ?? 0).map(({ object }) => object);
  const warn = (reason: string): void => {
    steps.noteOnce(`Warning: no admission policy guards against removing Witan: ${reason}`);
  };
  if (objects.length === 0) {
    warn(`it needs Kubernetes 1.${ADMISSION_POLICY_MINOR}.`);
    return;
  }
  const { ok, errors } = await steps.query(['apply', ...SERVER_SIDE, '--filename=-'], objects);
  if (ok || (await steps.query(['get', '--filename=-'], objects)).ok) return;
  warn(`this user cannot install or see it (${errors[0] ?? 'kubectl failed'}).`);
}
