/**
 * A ValidatingAdmissionPolicy that refuses an update which removes Witan from a workload, such as a
 * plain `helm upgrade`. It catches mistakes. It is no protection against the host, which runs the
 * API server.
 */
import { INITDATA_ANNOTATION } from '@witan/manifest';
import { HELD_ANNOTATION, INITIALIZER_NAME } from '../objects/names.ts';
import type { Explained } from './document.ts';

/** Name of the policy and its binding. All installations in a cluster share them. */
export const ADMISSION_POLICY: string = 'witan-injection';
/** The first Kubernetes minor version that serves ValidatingAdmissionPolicy by default. */
export const ADMISSION_POLICY_MINOR: number = 30;
/** With the value `true` on a workload object, allows an update that removes Witan from it. */
export const ALLOW_UNPROTECTED: string = 'witan.dev/allow-unprotected';

const API_VERSION = 'admissionregistration.k8s.io/v1';

/** Secrets, and the resources whose pod template can change, by API group. */
const RESOURCES: Readonly<Record<string, readonly string[]>> = {
  '': ['replicationcontrollers', 'secrets'],
  apps: ['daemonsets', 'deployments', 'replicasets', 'statefulsets'],
  batch: ['cronjobs'],
  'argoproj.io': ['rollouts'],
};

/** A client-side `kubectl apply` records its file here. */
const LAST_APPLIED = 'kubectl.kubernetes.io/last-applied-configuration';
const IS_SECRET = `request.resource.resource == 'secrets'`;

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
      {
        name: 'was-protected',
        expression: `${IS_SECRET} ? ${isHeld('oldObject')} : ${isInjected('oldObject')}`,
      },
      { name: 'not-released', expression: `!${isReleased('oldObject')}` },
    ],
    validations: [
      {
        expression:
          `${isReleased('object')} || ` +
          `(${IS_SECRET} ? !${appliesHeldValue()} : ${staysInjected()})`,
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
  return `(${annotation(object, ALLOW_UNPROTECTED)} == 'true')`;
}

/** CEL: `kubectl apply` merges a plain file into the object, so the result still looks injected. */
function staysInjected(): string {
  const isGenerated = `${annotation('object', LAST_APPLIED)}.contains('${INITIALIZER_NAME}')`;
  return `(${isInjected('object')} && (!${isApply()} || ${isGenerated}))`;
}

/** CEL: whether `kubectl apply` writes a value into a key that stays held. */
function appliesHeldValue(): string {
  const mark = annotation('object', HELD_ANNOTATION);
  const isHeldKey = `(${mark} == 'true' || k in ${mark}.findAll('[-._a-zA-Z0-9]+'))`;
  const hasValue = 'size(dyn(object).data[k]) > 0';
  return `(${isApply()} && dyn(object).?data.orValue({}).exists(k, ${hasValue} && ${isHeldKey}))`;
}

/** CEL: whether the update comes from `kubectl apply` of another file than the last. */
function isApply(): string {
  const [now, before] = ['object', 'oldObject'].map((one) => annotation(one, LAST_APPLIED));
  return `(${now} != '' && ${now} != ${before})`;
}

function isHeld(object: string): string {
  return `!(${annotation(object, HELD_ANNOTATION)} in ['', 'false'])`;
}

function annotation(object: string, key: string): string {
  return `${object}.metadata.?annotations[?'${key}'].orValue('')`;
}
