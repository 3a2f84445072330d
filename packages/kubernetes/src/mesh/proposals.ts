/** Finds the Services that a pod's arguments and environment variables name. */
import { endpointText, type MeshEndpoint } from '@witan/manifest';
import { asFields, optionalList, type Fields, type Located } from '../fields.ts';
import { mapIn, textIn, type ConfidentialPod } from '../pods.ts';
import type { FindContents } from '../policy/contents.ts';
import type { PlannedService } from './services.ts';

/** The Services of the mesh by `NAME.NAMESPACE`. */
export type Services = ReadonlyMap<string, PlannedService>;

/** A host name with an optional port, and what precedes it in a URL or an option. */
const ADDRESS = /(\/\/|@|=|^|(?<![\w./-]))([a-z0-9][a-z0-9.-]{0,252})(?::([0-9]{1,5}))?(?![\w.-])/g;
const SERVICE_VARIABLE = /\b([A-Z][A-Z0-9_]{0,62})_SERVICE_HOST\b/g;

/** The Service that a name means in a namespace, with or without `.svc` and the cluster domain. */
export function serviceOf<Service>(
  services: ReadonlyMap<string, Service>,
  name: string,
  namespace: string,
): Service | undefined {
  const short = name.replace(/^([^.]+\.[^.]+)\.svc(\..+)?$/, '$1');
  return services.get(short.includes('.') ? short : `${short}.${namespace}`);
}

/** Calls as `NAME.NAMESPACE` and port. Secrets are not read, because the result is published. */
export function proposeCalls(
  { name: workload, pod }: { readonly name: string; readonly pod: ConfidentialPod },
  services: Services,
  contents: FindContents,
): readonly MeshEndpoint[] {
  const found = new Map<string, MeshEndpoint>();
  const propose = (host: string, digits: string | undefined, isAddress: boolean): void => {
    const [member, ...rest] = host.split('.');
    const parent = serviceOf(services, rest.join('.'), pod.namespace);
    const isMember = parent?.members.some(({ name }) => name === member) === true;
    const service = isMember ? parent : serviceOf(services, host, pod.namespace);
    if (service === undefined) return;
    const { name, ports } = service;
    // Programs often have their own Service's name in a variable for logs or traces.
    const isOwn = ports.some(({ targets }) => targets.some((one) => one.name === workload));
    if (isOwn && !isAddress && !isMember) return;
    const isMeant = (port: number): boolean =>
      digits === undefined ? ports.length === 1 : port === Number(digits);
    for (const { port } of ports.filter((one) => isMeant(one.port))) {
      found.set(endpointText({ name, port }), { name, port });
    }
  };
  for (const text of textsOf(pod.spec, contents)) {
    for (const { 0: whole, 1: before, 2: host = '', 3: digits, index } of text.matchAll(ADDRESS)) {
      const isAddress = digits !== undefined || before === '//' || before === '@';
      const isValue = (index === 0 || before === '=') && index + whole.length === text.length;
      if (isAddress || isValue || host.includes('.')) propose(host, digits, isAddress);
    }
  }
  for (const host of serviceVariables(pod, contents).values()) propose(host, undefined, true);
  return [...found.values()];
}

/** The `NAME_SERVICE_HOST` variables that the pod refers to, each with its Service's name. */
export function serviceVariables(
  { spec }: ConfidentialPod,
  contents: FindContents,
): ReadonlyMap<string, string> {
  const found = textsOf(spec, contents).flatMap((text) => [...text.matchAll(SERVICE_VARIABLE)]);
  return new Map(found.map(([all, name = '']) => [all, name.toLowerCase().replaceAll('_', '-')]));
}

function textsOf(spec: Located<Fields>, contents: FindContents): readonly string[] {
  const inConfigMap = (reference: Located<Fields>): readonly string[] => {
    const [name, key] = [textIn(reference, 'name') ?? '', textIn(reference, 'key')];
    const entries = [...(contents('ConfigMap', name) ?? [])];
    const values = entries.filter(([one]) => one === (key ?? one)).map(([, bytes]) => bytes);
    return values.map((bytes) => new TextDecoder().decode(bytes));
  };
  const containers = ['initContainers', 'containers'].flatMap((key) => optionalList(spec, key));
  return containers.map(asFields).flatMap((container) => [
    ...['command', 'args']
      .flatMap((key) => optionalList(container, key))
      .map(({ value }) => String(value)),
    ...optionalList(container, 'env')
      .map(asFields)
      .flatMap((entry) => [
        textIn(entry, 'value') ?? '',
        ...inConfigMap(mapIn(mapIn(entry, 'valueFrom'), 'configMapKeyRef')),
      ]),
    ...optionalList(container, 'envFrom').flatMap((entry) =>
      inConfigMap(mapIn(asFields(entry), 'configMapRef')),
    ),
  ]);
}
