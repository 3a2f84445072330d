/** Names or refuses the custom resources whose pods Witan cannot protect. */
import { fromEach, namedObjects, type NamedObject } from '../objects/named.ts';
import { clip, KubernetesError } from '../errors.ts';
import { keyPath } from '../fields.ts';
import { controllerOf } from '../objects/operators.ts';
import { findPods } from '../objects/pods.ts';
import type { Report } from '../report.ts';
import type { Source } from '../yaml/source.ts';
import type { WorkloadRule } from './config.ts';

interface Settings {
  readonly namespace: string;
  /** Those of `--all` and `--selector`, which have no position, then the configuration file's. */
  readonly rules: readonly WorkloadRule[];
  readonly strict?: boolean;
}

/** The API group of a custom resource, which always has a dot. */
export function customGroupOf({ apiVersion }: NamedObject): string | undefined {
  const [group = '', version] = apiVersion.split('/');
  return version !== undefined && group.includes('.') ? group : undefined;
}

/**
 * @param sources in which the confidential pods have been selected
 * @returns the warnings
 */
export function checkCustomResources(
  sources: readonly Source[],
  settings: Settings,
  report: Report,
): readonly string[] {
  return fromEach(namedObjects(sources, settings.namespace), (one) => check(one, settings, report));
}

function check(
  object: NamedObject,
  { rules, strict = false }: Settings,
  report: Report,
): readonly string[] {
  const { kind, namespace, name, top } = object;
  const group = customGroupOf(object);
  if (group === undefined) return [];
  const controller = controllerOf(kind, group);
  if (controller.pods === 'none' || controller.pods === 'from-template') return [];
  const rule = rules.findLast((one) => one.confidential !== undefined && one.matches(object));
  const hasConfidential = findPods([object], namespace).confidential.length > 0;
  const isDecided = rule?.position !== undefined && rule.confidential === hasConfidential;
  const title = `${clip(kind)} ${clip(namespace)}/${clip(name)}`;
  const setting = (value: boolean): string =>
    `"workloads: [{ match: { kind: ${clip(kind)} }, confidential: ${value} }]" in --config`;
  const refuse = (expected: string, found: string): readonly string[] => {
    const fields = { path: keyPath(top.path, 'kind'), expected, found };
    report(new KubernetesError('KUBERNETES_OPERATOR_PODS', fields));
    return [];
  };
  if (controller.pods === 'own') {
    const found = `the pods of ${title} cannot be confidential: ${controller.reason}`;
    const isRefused = rule?.confidential === true || (strict && !isDecided);
    if (!isRefused) return [`${found}; to protect them, use ${controller.alternative}`];
    return refuse(`${controller.alternative}, or ${setting(false)} for ordinary pods`, found);
  }
  const consequence = hasConfidential
    ? 'Its controller must not change the pod template, or the guest policy refuses the pods'
    : 'If its controller creates pods, they are not confidential';
  const found = `${title} has a kind of ${clip(group)} that Witan does not know. ${consequence}`;
  return strict && !isDecided
    ? refuse(`with --strict, ${setting(hasConfidential)}`, found)
    : [found];
}
