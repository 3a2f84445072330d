/** Makes selected pods confidential, and gives pods the settings of the configuration file. */
import { RUNTIME_CLASS_PREFIX } from '../objects/custom-kinds.ts';
import { KubernetesError } from '../errors.ts';
import { objectsOf, type KubernetesObject } from '../objects/objects.ts';
import { mapIn, templatesOf, textIn, type FoundTemplate } from '../objects/pods.ts';
import { attempt, type Report } from '../report.ts';
import type { Source } from '../yaml/source.ts';
import { withChanges, type Change } from '../yaml/source-changes.ts';
import type { Subject, WorkloadRule } from './config.ts';
import { withoutEmptyFields } from '../yaml/empty-fields.ts';
import { namedObjects, type NamedObject } from '../objects/named.ts';
import { CALLERS_ANNOTATION } from '../mesh/other-applications.ts';
import { customGroupOf } from './custom-resources.ts';
import { isHelmTest } from '../objects/helm.ts';
import { RULE_ANNOTATIONS } from '../mesh/annotations.ts';
import { hasOneTemplate } from '../mesh/rule-annotations.ts';

/** Which pods become confidential, and their settings. */
export interface Selection {
  /** Namespace of objects that name none. */
  readonly namespace: string;
  /** For selected pods, and instead of the class of pods that are confidential already. */
  readonly runtimeClass: string | undefined;
  /** For selected pods if `runtimeClass` is undefined. */
  readonly defaultRuntimeClass: string | undefined;
  /** Whether rules also select a chart's test pods, which otherwise stay outside. */
  readonly selectsTests?: boolean;
  /** Later rules override earlier ones. */
  readonly rules: readonly WorkloadRule[];
}

/** The result of a selection. */
export interface Selected {
  readonly sources: readonly Source[];
  /** Rules that had no effect on any pod. */
  readonly unused: readonly WorkloadRule[];
}

/** Applies the rules to every pod template. */
export function selectPods(
  given: readonly Source[],
  selection: Selection,
  report: Report,
): Selected {
  const sources = withoutEmptyFields(given);
  const used = new Set<WorkloadRule>();
  const changes = objectsOf(sources, report).flatMap((object) =>
    (attempt(report, () => templatesOf(object)) ?? []).flatMap(
      (found) => attempt(report, () => changesOf(object, found, selection, used)) ?? [],
    ),
  );
  const objects = namedObjects(sources, selection.namespace);
  const custom = objects.filter((one) => customGroupOf(one) !== undefined);
  const callers = selection.rules.flatMap((rule) => callersChanges(rule, objects, report));
  const isForOthers = ({ confidential, annotations, matches }: WorkloadRule): boolean =>
    confidential === undefined
      ? Object.keys(annotations).join() === CALLERS_ANNOTATION
      : !confidential && custom.some(matches);
  const unused = selection.rules.filter((rule) => !used.has(rule) && !isForOthers(rule));
  return { sources: withChanges(sources, [...changes, ...callers]), unused };
}

/** This one annotation goes to the Services that a rule matches. */
function callersChanges(
  { annotations, matches, path, position }: WorkloadRule,
  objects: readonly NamedObject[],
  report: Report,
): readonly Change[] {
  const value = annotations[CALLERS_ANNOTATION];
  if (value === undefined) return [];
  const services = objects.filter((one) => one.type === 'Service' && matches(one));
  if (services.length === 0) {
    const expected = `a match for at least one Service, which gets ${CALLERS_ANNOTATION}`;
    report(
      new KubernetesError('KUBERNETES_FIELD_INVALID', { path, expected, found: 'no match' }),
      position,
    );
  }
  const place = ['metadata', 'annotations', CALLERS_ANNOTATION];
  return services.map(({ document, at }) => ({ document, path: [...at, ...place], value }));
}

function changesOf(
  object: KubernetesObject,
  found: FoundTemplate,
  selection: Selection,
  used: Set<WorkloadRule>,
): readonly Change[] {
  const { template } = found;
  const spec = mapIn(template, 'spec');
  const own = textIn(spec, 'runtimeClassName');
  const wasConfidential = own?.startsWith(RUNTIME_CLASS_PREFIX) === true;
  if (!wasConfidential && selection.selectsTests !== true && isHelmTest(object)) return [];
  const subject = subjectOf(object, found, selection.namespace);
  const rules = selection.rules.filter(({ matches }) => matches(subject));
  const isSelected = rules.findLast((one) => one.confidential !== undefined)?.confidential === true;
  const isConfidential = wasConfidential || isSelected;
  for (const rule of rules) {
    if (isConfidential || rule.confidential !== undefined) used.add(rule);
  }
  if (!isConfidential) return [];
  const runtimeClass =
    rules.findLast((one) => one.runtimeClass !== undefined)?.runtimeClass ??
    selection.runtimeClass ??
    (wasConfidential ? own : selection.defaultRuntimeClass);
  if (runtimeClass === undefined) {
    const expected = '--runtime-class, or runtimeClass in the rule that selects this pod';
    const fields = { path: spec.path, expected, found: 'no runtime class' };
    throw new KubernetesError('KUBERNETES_FIELD_MISSING', fields);
  }
  if (found.isBareSpec === true) {
    const expected = 'a pod template, or a selection without this object';
    const fields = { path: template.path, expected, found: 'containers in another form' };
    throw new KubernetesError('KUBERNETES_KIND_UNSUPPORTED', fields);
  }
  const set = (value: string, ...keys: readonly string[]): Change => ({
    document: object.document,
    path: [...object.at, ...found.path, ...keys],
    value,
  });
  const annotations = rules
    .flatMap((rule) => Object.entries(rule.annotations))
    .filter(([key]) => key !== CALLERS_ANNOTATION);
  // Refuses annotations that are not a map before they are changed.
  mapIn(mapIn(template, 'metadata'), 'annotations');
  return [
    ...(runtimeClass === own ? [] : [set(runtimeClass, 'spec', 'runtimeClassName')]),
    ...annotations.flatMap(([key, value]) => {
      const place = ['metadata', 'annotations', key];
      if (!Object.values(RULE_ANNOTATIONS).includes(key)) return set(value, ...place);
      if (!hasOneTemplate(object)) return set(withNamespaces(key, value, subject), ...place);
      // On the object, a rule of the mesh is not part of the pod.
      mapIn(mapIn(object.top, 'metadata'), 'annotations');
      return [set('', ...place), { ...set(value), path: [...object.at, ...place] }];
    }),
  ];
}

/** In a template, a call without a namespace would add variables to the pod. */
function withNamespaces(key: string, value: string, { namespace }: Subject): string {
  if (key !== RULE_ANNOTATIONS.calls) return value;
  return value.replaceAll(/(?<![\w.-])([a-z0-9-]+):/g, `$1.${namespace}:`);
}

function subjectOf(
  { top, kind }: KubernetesObject,
  { template }: FoundTemplate,
  namespace: string,
): Subject {
  const metadata = mapIn(top, 'metadata');
  return {
    kind,
    name: textIn(metadata, 'name') ?? textIn(metadata, 'generateName') ?? '',
    namespace: textIn(metadata, 'namespace') ?? namespace,
    labels: {
      ...mapIn(metadata, 'labels').value,
      ...mapIn(mapIn(template, 'metadata'), 'labels').value,
    },
  };
}
