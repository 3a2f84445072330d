/**
 * A ValidatingAdmissionPolicy that refuses an update which removes Witan from a workload, such as a
 * plain `helm upgrade`. It catches mistakes. It is no protection against the host, which runs the
 * API server.
 */
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { INITIALIZER_NAME } from '../objects/names.ts';
import type { Explained } from './document.ts';

/** Name of the policy and its binding. All installations in a cluster share them. */
export const ADMISSION_POLICY: string = 'witan-injection';
/** The first Kubernetes minor version that serves ValidatingAdmissionPolicy by default. */
export const ADMISSION_POLICY_MINOR: number = 30;
/** With the value `true` on a workload object, allows an update that removes Witan from it. */
export const ALLOW_UNPROTECTED: string = 'witan.dev/allow-unprotected';

const API_VERSION = 'admissionregistration.k8s.io/v1';

/** The resources whose pod template can change, by API group. A Job's is immutable. */
const RESOURCES: Readonly<Record<string, readonly string[]>> = {
  '': ['replicationcontrollers'],
  apps: ['daemonsets', 'deployments', 'replicasets', 'statefulsets'],
  batch: ['cronjobs'],
  'argoproj.io': ['rollouts'],
};

const MESSAGE = [
  `'This update would remove Witan from ' + request.kind.kind + ' ' + request.name`,
  `'. Use witan helm or witan deploy, or apply the output of witan generate. '`,
  `'To run it without Witan, first run: kubectl annotate --namespace ' + request.namespace`,
  `' ' + request.resource.resource + '/' + request.name + ' ${ALLOW_UNPROTECTED}=true'`,
].join(' + ');

/**
 * The policy and its binding, in the order in which to apply them. Both are cluster-scoped and must
 * not be part of an application's Helm release.
 *
 * @returns no objects if the cluster is too old for them
 */
export function admissionPolicy(kubernetesMinor: number): readonly Explained[] {
  if (kubernetesMinor < ADMISSION_POLICY_MINOR) return [];
  const metadata = { name: ADMISSION_POLICY, labels: { 'app.kubernetes.io/part-of': 'witan' } };
  const resourceRules = Object.entries(RESOURCES).map(([group, resources]) => ({
    apiGroups: [group],
    apiVersions: ['*'],
    operations: ['UPDATE'],
    resources,
    scope: 'Namespaced',
  }));
  const spec = {
    failurePolicy: 'Fail',
    matchConstraints: { resourceRules },
    // The update has no trace of Witan, so only the stored object shows that it was protected.
    matchConditions: [
      { name: 'was-protected', expression: isInjected('oldObject') },
      { name: 'not-released', expression: `!${isReleased('oldObject')}` },
    ],
    validations: [
      {
        expression: `${isInjected('object')} || ${isReleased('object')}`,
        messageExpression: MESSAGE,
        reason: 'Forbidden',
      },
    ],
  };
  return [
    {
      about:
        'Refuses an update that removes Witan from a workload. This catches mistakes, and does\n' +
        `not restrain the host. Needs Kubernetes 1.${ADMISSION_POLICY_MINOR} or later.`,
      object: { apiVersion: API_VERSION, kind: 'ValidatingAdmissionPolicy', metadata, spec },
    },
    {
      about: 'Applies the policy to all namespaces.',
      object: {
        apiVersion: API_VERSION,
        kind: 'ValidatingAdmissionPolicyBinding',
        metadata,
        spec: { policyName: ADMISSION_POLICY, validationActions: ['Deny'] },
      },
    },
  ];
}

/** CEL: whether an object's pod template has the initializer, initdata and a runtime class. */
function isInjected(object: string): string {
  const spec = `dyn(${object}).?spec`;
  const template = `${spec}.?template.or(${spec}.?jobTemplate.?spec.?template).orValue({})`;
  const conditions = [
    `t.?spec.?initContainers.orValue([]).exists(c, c.name == '${INITIALIZER_NAME}')`,
    `t.?spec.?runtimeClassName.orValue('') != ''`,
    `t.?metadata.?annotations[?'${INITDATA_ANNOTATION}'].hasValue()`,
  ];
  return `[${template}].all(t, ${conditions.join(' && ')})`;
}

/** CEL: whether an object may lose its injection. */
function isReleased(object: string): string {
  return `(${object}.metadata.?annotations[?'${ALLOW_UNPROTECTED}'].orValue('') == 'true')`;
}
