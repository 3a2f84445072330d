/** The mesh turns service links off. A pod that refers to one gets it whatever its rules are. */
import { asFields, optionalList } from './fields.ts';
import type { MeshAnnotations } from './mesh/annotations.ts';
import type { KubernetesObject } from './objects/objects.ts';
import { isBuiltIn, type ConfidentialPod } from './objects/pods.ts';
import type { FindContents } from './policy/contents.ts';
import { numberIn } from './policy/container/security.ts';
import { linkedServices } from './mesh/mentions.ts';
import { readService } from './mesh/services.ts';

/** The first port of a Service in the files, which is the one in Kubernetes' own variable. */
export type FindPort = (service: string, namespace: string) => number | undefined;

export function servicePorts(objects: readonly KubernetesObject[], namespace: string): FindPort {
  let byName: ReadonlyMap<string, ReturnType<typeof readService>> | undefined;
  return (service, own) => {
    byName ??= new Map(
      objects
        .filter(({ kind, apiVersion }) => kind === 'Service' && isBuiltIn(apiVersion))
        .map((object) => readService(object, namespace))
        .map((one) => [`${one.name}.${one.namespace}`, one]),
    );
    const found = byName.get(`${service}.${own}`);
    const [first] = found === undefined ? [] : optionalList(found.spec, 'ports');
    return first && numberIn(asFields(first), 'port');
  };
}

/** Adds the Services whose variables the pod's settings use. */
export function withServiceLinks(
  mesh: MeshAnnotations,
  pod: ConfidentialPod,
  known: { readonly portOf: FindPort; readonly contentsIn: (namespace: string) => FindContents },
): MeshAnnotations {
  const linked = linkedServices(pod, known.contentsIn(pod.namespace)).flatMap((name) => {
    const port = known.portOf(name, pod.namespace);
    return port === undefined ? [] : { name, port };
  });
  return { ...mesh, templateCalls: [...mesh.templateCalls, ...linked] };
}
