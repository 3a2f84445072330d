/** Warnings about a deployment's files that do not stop `generate`. */
import { runChecks } from '../checks/index.ts';
import { field, keyPath } from '../fields.ts';
import { secretsIn, type FoundSecret } from '../held/secrets.ts';
import { CHANGING } from '../inject/volumes/pinned-contents.ts';
import type { PodSpec } from '../objects/api-types.ts';
import { HOST_PREFIX } from '../objects/names.ts';
import { objectsOf, type KubernetesObject } from '../objects/objects.ts';
import { findPods, mapIn, type ConfidentialPod } from '../objects/pods.ts';
import type { DeployedWorkload } from '../transform.ts';
import type { Source } from '../yaml/source.ts';
import { helmHooksOf, isFromHelm, isHelmTest, isPostRendered } from '../objects/helm.ts';
import { withoutEmptyFields } from '../yaml/empty-fields.ts';
import { copiedClaims, unsupportedDevices } from './devices.ts';
import { misplacedAnnotations } from './misplaced.ts';
import { defaultLimits, relatedIn } from './related.ts';
import { refusedStopSignals } from './stop-signals.ts';
import { injectionRequests, reloaderRequests } from './webhooks.ts';
import { attempt, type Warning } from '../report.ts';

const POD_CHECKS = [
  injectionRequests,
  reloaderRequests,
  defaultLimits,
  copiedClaims,
  refusedStopSignals,
];

export type { Warning };

/** What a deployment's files get wrong or leave open. */
export interface Findings {
  readonly warnings: readonly Warning[];
  /** Confidential pods that name no namespace. */
  readonly withoutNamespace: readonly (Warning & { readonly isFromHelm: boolean })[];
}

/**
 * Skips malformed objects, which the transformation reports.
 *
 * @param isForHelm whether Helm will install exactly these objects, and run their hooks
 */
export function inspectDeployment(
  sources: readonly Source[],
  namespace: string,
  workloads: readonly DeployedWorkload[],
  isForHelm: boolean = false,
): Findings {
  const ignore = (): undefined => undefined;
  const objects = objectsOf(withoutEmptyFields(sources), ignore);
  const pods = findPods(objects, namespace, ignore).confidential;
  const confidential = new Set(pods.map(({ object }) => object));
  const open = pods.filter(({ object }) => !field(mapIn(object.top, 'metadata'), 'namespace'));
  const related = relatedIn(objects, namespace);
  const rendered = isForHelm ? [] : objects;
  return {
    warnings: [
      ...misplacedAnnotations(objects, pods),
      ...rendered.flatMap((object) => hookWarning(object, confidential.has(object))),
      ...pods.flatMap(unsupportedDevices),
      ...pods.flatMap((pod) =>
        POD_CHECKS.flatMap((check) => attempt(ignore, () => check(pod, related)) ?? []),
      ),
      ...runChecks(objects, namespace, pods, workloads),
      ...renderedSecrets(rendered, namespace, workloads),
    ],
    withoutNamespace: open.map(namespaceWarning),
  };
}

function namespaceWarning({
  object,
  name,
  namespace,
}: ConfidentialPod): Findings['withoutNamespace'][0] {
  const text =
    `${object.kind} ${name} names no namespace, so its certificate gets DNS names in ` +
    `${namespace}; pass the release's namespace as --namespace`;
  return { path: keyPath(object.top.path, 'metadata'), text, isFromHelm: isFromHelm(object) };
}

function hookWarning(object: KubernetesObject, isConfidential: boolean): readonly Warning[] {
  const hooks = helmHooksOf(object).join(', ');
  const isTest = isHelmTest(object);
  if (hooks === '' || isPostRendered(object) || !(isTest || isConfidential)) return [];
  const advice = isTest
    ? 'render with helm template --skip-tests'
    : 'Helm 3 does not pass hooks to a post-renderer, and would run it without Witan';
  const text = `this is a Helm hook (${hooks}), which kubectl apply creates at once; ${advice}`;
  return [{ path: keyPath(object.top.path, 'metadata'), text }];
}

/** One rendering cannot show whether a value is random, so every measured one is named. */
function renderedSecrets(
  objects: readonly KubernetesObject[],
  defaultNamespace: string,
  workloads: readonly DeployedWorkload[],
): readonly Warning[] {
  const isHeld = ({ held, contents }: FoundSecret): boolean => held.size === contents.size;
  const secrets = secretsIn(objects, defaultNamespace, () => undefined).filter(
    (one) => isFromHelm(one.object) && !isHeld(one),
  );
  const measured = new Set(secrets.length === 0 ? [] : workloads.flatMap(measuredSecrets));
  return secrets.flatMap(({ object, namespace, name }) => {
    const title = `${namespace}/${name}`;
    if (!measured.has(title)) return [];
    const text =
      `the contents of Secret ${title} are measured; if the chart generates them (randAlphaNum, ` +
      "genCA), each rendering needs a new approval: set them in the chart's values, or list " +
      `the volume in ${CHANGING.key}`;
    return [{ path: object.top.path, text }];
  });
}

/** As `namespace/name`. Only the initializer mounts the host's copy of a measured volume. */
function measuredSecrets({ policy }: DeployedWorkload): readonly string[] {
  const { namespace, pod } = JSON.parse(policy) as { namespace: string; pod: PodSpec };
  return (pod.volumes ?? [])
    .filter(({ name }) => name.startsWith(HOST_PREFIX))
    .flatMap(({ secret, projected }) => [
      secret?.secretName,
      ...(projected?.sources ?? []).map((source) => source.secret?.name),
    ])
    .map((name) => `${namespace}/${name ?? ''}`);
}
