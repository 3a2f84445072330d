/** Finds the workloads behind a Service, also if it selects labels that pods get at run time. */
import { textList } from '@witan/core';
import { asText, field, invalid, type Fields } from '../fields.ts';
import type { KubernetesObject } from '../objects/objects.ts';
import { isBuiltIn, mapIn, textIn, type ConfidentialPod } from '../objects/pods.ts';
import { hasMembers, ordinalsOf, selects } from '../services.ts';
import type { FoundService, NamedPod } from './services.ts';

/** On a Service: the workloads behind it, if its selector does not tell. */
export const SERVED_BY: string = 'witan.dev/served-by';

/** The pods that a Service can lead to. */
export interface Selection<Pod extends NamedPod = NamedPod> {
  readonly behind: readonly Pod[];
  /** Set if it selects one member, which its certificate proves. */
  readonly ordinal: number | undefined;
  /** The labels in the selector that nothing attests, such as a leader's role. */
  readonly roles: readonly string[];
  /** Whether a controller decides at run time which of these pods get its traffic. */
  readonly isDynamic: boolean;
  /** Whether it has a selector that matches no pod in the files, confidential or not. */
  readonly isUnmatched: boolean;
}

const POD_NAME = 'statefulset.kubernetes.io/pod-name';
const POD_INDEX = 'apps.kubernetes.io/pod-index';
const JOB_INDEX = 'batch.kubernetes.io/job-completion-index';
const MEMBER_LABELS: readonly string[] = [POD_NAME, POD_INDEX, JOB_INDEX];
/** Labels that say which program a pod runs. A template without one is another program. */
const FIXED_LABEL = /^(app|k8s-app|component|name|release|app\.kubernetes\.io\/.*)$|job-name$/;
/** Labels whose value in the template is only the initial one. */
const ROLE_LABEL = /role|active|leader|master|primary|standby/i;
/** Argo Rollouts changes the selectors of the Services in these fields of a strategy. */
const ROLLOUT_FIELDS: readonly (readonly string[])[] = [
  ['blueGreen', 'activeService'],
  ['blueGreen', 'previewService'],
  ['canary', 'stableService'],
  ['canary', 'canaryService'],
  ['canary', 'pingPong', 'pingService'],
  ['canary', 'pingPong', 'pongService'],
];

/** Returns a function that throws KubernetesError for a wrong `witan.dev/served-by`. */
export function selectorOf<Pod extends NamedPod>(
  pods: readonly Pod[],
  objects: readonly KubernetesObject[],
  defaultNamespace: string,
): (service: FoundService) => Selection<Pod> {
  const byNamespace = Map.groupBy(pods, ({ pod }) => pod.namespace);
  const objectsIn = Map.groupBy(objects, ({ top }) => {
    const own = valueAt(top.value, ['metadata', 'namespace']);
    return typeof own === 'string' && own !== '' ? own : defaultNamespace;
  });
  const ofRollouts = new Set(
    [...objectsIn].flatMap(([namespace, some]) =>
      some.flatMap(rolloutServices).map((name) => `${name}.${namespace}`),
    ),
  );
  return (service) => {
    const { name, namespace, spec } = service;
    const near = byNamespace.get(namespace) ?? [];
    const selector = mapIn(spec, 'selector').value;
    const none = {
      behind: [],
      ordinal: undefined,
      roles: [],
      isDynamic: false,
      isUnmatched: false,
    };
    if (textIn(spec, 'type') === 'ExternalName') return none;
    const named = namedBy(service, near);
    if (named !== undefined) return { ...none, behind: named, isDynamic: true };
    if (Object.keys(selector).length === 0) return none;
    const ordinal = ordinalIn(selector);
    const matches = near.map((one) => ({ one, roles: rolesOf(selector, one.pod, ordinal) }));
    const exact = matches.filter(({ roles }) => roles?.length === 0);
    const isElsewhere = (): boolean =>
      (objectsIn.get(namespace) ?? []).some((one) => selects(selector, podLabelsOf(one)));
    const found = exact.length > 0 || isElsewhere() ? exact : matches.filter(({ roles }) => roles);
    const roles = [...new Set(found.flatMap((match) => match.roles ?? []))];
    const isMember = found.length > 0 && found.every(({ one }) => hasMembers(one.pod));
    return {
      behind: found.map(({ one }) => one),
      ordinal: isMember ? ordinal : undefined,
      roles,
      isUnmatched: found.length === 0 && !isElsewhere(),
      isDynamic:
        roles.length > 0 || ordinal !== undefined || ofRollouts.has(`${name}.${namespace}`),
    };
  };
}

function namedBy<Pod extends NamedPod>(
  { object }: FoundService,
  pods: readonly Pod[],
): readonly Pod[] | undefined {
  const given = field(mapIn(mapIn(object.top, 'metadata'), 'annotations'), SERVED_BY);
  const names = given === undefined ? [] : [...new Set(textList(asText(given)))];
  if (given === undefined || names.length === 0) return undefined;
  const named = pods.filter(({ name }) => names.includes(name));
  if (named.length === names.length) return named;
  throw invalid(given, "confidential workloads in the Service's namespace, separated by commas");
}

function ordinalIn(selector: Fields): number | undefined {
  const value = MEMBER_LABELS.map((key) => selector[key]).find((one) => typeof one === 'string');
  const digits = /(?:^|-)(0|[1-9][0-9]{0,8})$/.exec(value ?? '')?.[1];
  return digits === undefined ? undefined : Number(digits);
}

/**
 * The labels that a pod must get at run time to match a selector; undefined if it cannot match.
 * At least one label has to match already.
 */
function rolesOf(
  selector: Fields,
  pod: ConfidentialPod,
  ordinal: number | undefined,
): readonly string[] | undefined {
  const labels = { ...pod.labels, ...controllerLabels(pod, ordinal) };
  const keys = Object.keys(selector);
  const others = keys.filter((key) => labels[key] !== selector[key]);
  const canChange = (key: string): boolean => {
    // Other controllers, and Jobs without attested ordinals, number their pods too.
    if (MEMBER_LABELS.includes(key)) {
      const { apiVersion, kind } = pod.object;
      return (
        !isBuiltIn(apiVersion) || (key === JOB_INDEX && kind.endsWith('Job') && !hasMembers(pod))
      );
    }
    return !FIXED_LABEL.test(key) && (labels[key] === undefined || ROLE_LABEL.test(key));
  };
  return others.length < keys.length && others.every(canChange) ? others : undefined;
}

/** The labels that Kubernetes gives to all pods of a Job, and to the member with an ordinal. */
function controllerLabels(pod: ConfidentialPod, ordinal: number | undefined): Fields {
  const isJob = pod.object.kind === 'Job';
  const common = isJob ? { 'job-name': pod.name, 'batch.kubernetes.io/job-name': pod.name } : {};
  if (ordinal === undefined || !hasMembers(pod)) return common;
  const { start, count } = ordinalsOf(pod);
  if (ordinal < start || ordinal >= start + count) return common;
  if (isJob) return { ...common, [JOB_INDEX]: String(ordinal) };
  return { [POD_NAME]: `${pod.name}-${ordinal}`, [POD_INDEX]: String(ordinal) };
}

/** The labels of an object's pods, whether or not they are confidential. */
function podLabelsOf({ kind, top }: KubernetesObject): Fields {
  const template = kind === 'Pod' ? [] : ['spec', 'template'];
  return Object(valueAt(top.value, [...template, 'metadata', 'labels'])) as Fields;
}

function rolloutServices({ kind, apiVersion, top }: KubernetesObject): readonly string[] {
  if (kind !== 'Rollout' || !apiVersion.startsWith('argoproj.io/')) return [];
  const names = ROLLOUT_FIELDS.map((keys) => valueAt(top.value, ['spec', 'strategy', ...keys]));
  return names.filter((name) => typeof name === 'string');
}

/** Other objects may have any form. */
function valueAt(value: unknown, keys: readonly string[]): unknown {
  return keys.reduce((parent, key) => (Object(parent) as Fields)[key], value);
}
