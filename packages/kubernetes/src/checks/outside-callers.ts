/** Finds pods in the files that are outside the mesh and name one of its Services. */
import type { Warning } from '../report.ts';
import { optionalList, containersOf, type Fields, type Located } from '../fields.ts';
import { mapIn, templatesOf } from '../objects/pods.ts';
import { fromEach, mapsAt, type NamedObject } from '../objects/named.ts';
import type { CheckedDeployment } from './deployment.ts';
import { portsOf, targetsOf } from './ports.ts';

/** A host name in a URL, before a port, or after an option such as `-h`. */
const HOST =
  /(?:\/\/|@|(?:^|\s)(?:-h|--host)[ =])([a-z0-9][\w.-]*)|(?<![\w.-])([a-z0-9][\w.-]*):\d/g;
const HOST_VARIABLE = /HOST|ADDR|SERVER|ENDPOINT/i;

/** The remedy is to move the caller, because an ingress port is also open to the host. */
export function outsideCallers(deployment: CheckedDeployment): readonly Warning[] {
  const meshed = new Set(deployment.pods.flatMap(({ pod, mesh }) => (mesh ? pod.spec.path : [])));
  if (meshed.size === 0) return [];
  return fromEach(deployment.objects, (object) =>
    templatesOf(object).flatMap(({ template }) => {
      const spec = mapIn(template, 'spec');
      if (meshed.has(spec.path)) return [];
      const services = new Set(hostsIn(spec).flatMap((host) => named(deployment, object, host)));
      const closed = [...services].filter((service) => isClosed(deployment, service));
      const text =
        `${object.title} is outside the mesh, so it cannot call the Service ` +
        `${closed.map(({ name }) => name).join(', ')}; give it a confidential runtimeClassName ` +
        'and put it in the mesh';
      return closed.length === 0 ? [] : [{ path: spec.path, text }];
    }),
  );
}

function hostsIn(spec: Located<Fields>): readonly string[] {
  return containersOf(spec, 'init-last').flatMap((container) => {
    const words = ['command', 'args'].flatMap((key) => optionalList(container, key));
    const variables = mapsAt(container, 'env[]').map(({ value }) => value);
    const text = [...words, ...variables].map(({ value }) => String(value)).join(' ');
    const hosts = variables.filter(({ name }) => HOST_VARIABLE.test(String(name)));
    return [
      ...[...text.matchAll(HOST)].map(([, one, other]) => one ?? other ?? ''),
      ...hosts.map(({ value }) => String(value)),
    ];
  });
}

function named(
  { find }: CheckedDeployment,
  caller: NamedObject,
  host: string,
): readonly NamedObject[] {
  const [name, namespace = caller.namespace, suffix = 'svc'] = host.split('.');
  return suffix === 'svc' ? find('Service', namespace).filter((one) => one.name === name) : [];
}

function isClosed(deployment: CheckedDeployment, service: NamedObject): boolean {
  const targets = targetsOf(deployment, service, portsOf(service));
  const isOpen = targets.some(({ target, port }) =>
    target.mesh?.ingress.some((one) => one.port === port && one.mode !== 'clients'),
  );
  return targets.length > 0 && !isOpen;
}
