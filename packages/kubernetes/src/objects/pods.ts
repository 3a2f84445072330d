/**
 * Finds a deployment's pod templates and selects the confidential ones, which have a Kata runtime
 * class. All other pods are listed, so none is silently skipped.
 */
import { RUNTIME_CLASS_PREFIX, findTemplates } from './custom-kinds.ts';
import { KubernetesError } from '../errors.ts';
import {
  asFields,
  asText,
  field,
  keyPath,
  requiredField,
  type Fields,
  type Located,
} from '../fields.ts';
import type { KubernetesObject } from './objects.ts';
import { attempt, stopAtFirst, type Report } from '../report.ts';
import type { YamlPath } from '../yaml/edit.ts';

/** Path of the pod template in each built-in kind. */
const TEMPLATE_PATHS: ReadonlyMap<string, readonly string[]> = new Map([
  ['Pod', []],
  ['PodTemplate', ['template']],
  ['ReplicationController', ['spec', 'template']],
  ['ReplicaSet', ['spec', 'template']],
  ['Deployment', ['spec', 'template']],
  ['StatefulSet', ['spec', 'template']],
  ['DaemonSet', ['spec', 'template']],
  ['Job', ['spec', 'template']],
  ['CronJob', ['spec', 'jobTemplate', 'spec', 'template']],
]);

/** A pod template that is to run in a confidential virtual machine. */
export interface ConfidentialPod {
  readonly object: KubernetesObject;
  /** Name of the object, not of the workload. */
  readonly name: string;
  readonly namespace: string;
  /** Path of the template in the document. */
  readonly templatePath: YamlPath;
  readonly template: Located<Fields>;
  readonly spec: Located<Fields>;
  readonly runtimeClass: string;
  readonly labels: Fields;
  readonly annotations: Located<Fields>;
}

/** The pods of a deployment. */
export interface FoundPods {
  readonly confidential: readonly ConfidentialPod[];
  /** Objects with pods that run on ordinary runtime classes, as `Kind namespace/name`. */
  readonly outside: readonly string[];
}

/** A pod template, or what looks like one, with its place in an object. */
export interface FoundTemplate {
  readonly path: YamlPath;
  readonly template: Located<Fields>;
  /** The object has containers at this path, but no template that could be changed. */
  readonly isBareSpec?: true;
}

/**
 * @param defaultNamespace where objects without a namespace go
 * @param report receives the errors of malformed pod templates, which are left out
 */
export function findPods(
  objects: readonly KubernetesObject[],
  defaultNamespace: string,
  report: Report = stopAtFirst,
): FoundPods {
  const confidential: ConfidentialPod[] = [];
  const outside = new Set<string>();
  for (const object of objects) {
    for (const found of attempt(report, () => templatesOf(object)) ?? []) {
      attempt(report, () => {
        const pod = confidentialPodOf(object, found, defaultNamespace);
        if (pod === undefined) outside.add(titleOf(object, defaultNamespace));
        else confidential.push(pod);
      });
    }
  }
  return { confidential, outside: [...outside] };
}

/** @throws KubernetesError for a pod template of the wrong form */
export function templatesOf(object: KubernetesObject): readonly FoundTemplate[] {
  const { top, apiVersion } = object;
  if (object.kind === '' && 'Pulled' in top.value) {
    const expected =
      'Kubernetes objects; remove the lines Pulled: and Digest:, or run helm pull first';
    throw new KubernetesError('KUBERNETES_FIELD_MISSING', {
      path: top.path,
      expected,
      found: "Helm's download messages",
    });
  }
  const kind = object.kind === '' ? asText(requiredField(top, 'kind')) : object.kind;
  if (!isBuiltIn(apiVersion)) return findTemplates(object);
  const path = TEMPLATE_PATHS.get(kind);
  if (path === undefined) return [];
  const template = path.reduce((at, key) => asFields(requiredField(at, key)), top);
  return [{ path, template }];
}

/** Built-in API groups have no dot or are under k8s.io; x-k8s.io groups are extensions. */
export function isBuiltIn(apiVersion: string): boolean {
  const [group = '', version] = apiVersion.split('/');
  return version === undefined || !group.includes('.') || /(?:^|\.)k8s\.io$/.test(group);
}

function confidentialPodOf(
  object: KubernetesObject,
  { path, template }: FoundTemplate,
  defaultNamespace: string,
): ConfidentialPod | undefined {
  const spec = asFields(requiredField(template, 'spec'));
  const runtimeClass = textIn(spec, 'runtimeClassName');
  if (runtimeClass?.startsWith(RUNTIME_CLASS_PREFIX) !== true) return undefined;
  const metadata = asFields(requiredField(object.top, 'metadata'));
  const templateMetadata = mapIn(template, 'metadata');
  return {
    object,
    name: nameIn(metadata),
    namespace: textIn(metadata, 'namespace') ?? defaultNamespace,
    templatePath: [...object.at, ...path],
    template,
    spec,
    runtimeClass,
    labels: mapIn(templateMetadata, 'labels').value,
    annotations: mapIn(templateMetadata, 'annotations'),
  };
}

/** The name, or the `generateName` prefix without the generated suffix. */
function nameIn(metadata: Located<Fields>): string {
  const generated = textIn(metadata, 'generateName')?.replace(/[.-]+$/, '');
  return textIn(metadata, 'name') ?? generated ?? asText(requiredField(metadata, 'name'));
}

/** Display name of an object; for a generated name, its prefix. */
function titleOf({ top, kind }: KubernetesObject, defaultNamespace: string): string {
  const metadata = mapIn(top, 'metadata');
  const name = textIn(metadata, 'name') ?? `${textIn(metadata, 'generateName') ?? ''}*`;
  return `${kind} ${textIn(metadata, 'namespace') ?? defaultNamespace}/${name}`;
}

/** An optional map; an empty one where it is absent. */
export function mapIn(parent: Located<Fields>, key: string): Located<Fields> {
  const found = field(parent, key);
  return found === undefined ? { value: {}, path: keyPath(parent.path, key) } : asFields(found);
}

/** An optional string. */
export function textIn(parent: Located<Fields>, key: string): string | undefined {
  const found = field(parent, key);
  return found === undefined ? undefined : asText(found);
}
