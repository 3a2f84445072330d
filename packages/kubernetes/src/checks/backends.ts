/** Finds the traffic that routes, webhooks and exposed ports send to pods in the mesh. */
import { isObject } from '@witan/core';
import type { Fields, Located } from '../fields.ts';
import { mapIn, textIn } from '../objects/pods.ts';
import { fromEach, mapsAt, type NamedObject } from '../objects/named.ts';
import type { CheckedDeployment } from './deployment.ts';
import { containerPorts, exposureOf, podPort, portsOf, protocolOf, targetsOf } from './ports.ts';
import type { Inflow } from './ports.ts';

/** A reference to a Service. */
interface Backend {
  readonly path: string;
  readonly name: unknown;
  /** Default: that of the referring object. */
  readonly namespace?: unknown;
  /** Number or name of the Service's port. Default: all ports. */
  readonly port?: unknown;
  /** Whether a number is the pod's port instead. */
  readonly isTargetPort?: boolean;
}

type ReadBackends = (top: Located<Fields>) => readonly Backend[];

const HTTPS_PORT = 443;
/** The kinds whose traffic comes from the API server or a cloud's load balancer. */
const NOT_FROM_PODS = /Webhook|^(?:CustomResourceDefinition|APIService|TargetGroupBinding)$/;

/** Reads references with the fields `name`, `namespace` and `port` at each of the paths. */
function references(paths: readonly string[], defaultPort?: number): ReadBackends {
  return (top) =>
    paths
      .flatMap((path) => mapsAt(top, path))
      .filter(({ value }) => (value['kind'] ?? 'Service') === 'Service')
      .map(({ path, value: { name, namespace, port = defaultPort } }) => {
        const given = isObject(port) ? (port['number'] ?? port['name']) : port;
        return { path, name, namespace, port: given };
      });
}

const ingress = references([
  'spec.defaultBackend.service',
  'spec.rules[].http.paths[].backend.service',
]);
const gatewayRoute = references([
  'spec.rules[].backendRefs[]',
  'spec.rules[].filters[].requestMirror.backendRef',
  'spec.rules[].backendRefs[].filters[].requestMirror.backendRef',
]);
const webhook = references(['webhooks[].clientConfig.service'], HTTPS_PORT);
const traefik = references(['spec.routes[].services[]']);

const openShiftRoute: ReadBackends = (top) => {
  const port = mapsAt(top, 'spec.port')[0]?.value['targetPort'];
  const backends = references(['spec.to', 'spec.alternateBackends[]'])(top);
  return backends.map((backend) => ({ ...backend, port, isTargetPort: true }));
};

const virtualService: ReadBackends = (top) =>
  ['http', 'tcp', 'tls']
    .flatMap((kind) => mapsAt(top, `spec.${kind}[].route[].destination`))
    .map((destination) => {
      const [name, namespace] = (textIn(destination, 'host') ?? '').split('.');
      const port = mapIn(destination, 'port').value['number'];
      return { path: destination.path, name, namespace, port };
    });

const nginxUpstreams: ReadBackends = (top) =>
  mapsAt(top, 'spec.upstreams[]').map(({ path, value: { service, port } }) => ({
    path,
    name: service,
    port,
  }));

/** Emissary names a Service as `[SCHEME://]NAME[.NAMESPACE][:PORT]`. */
const mapping: ReadBackends = (top) =>
  mapsAt(top, 'spec').map((spec) => {
    const pattern = /^(?:(https?):\/\/)?([^.:]*)(?:\.([^.:]+))?[^:]*(?::(\d+))?/;
    const [, scheme, name, namespace, port] = pattern.exec(textIn(spec, 'service') ?? '') ?? [];
    return {
      path: spec.path,
      name,
      namespace,
      port: port ?? (scheme === 'https' ? HTTPS_PORT : 80),
    };
  });

/** By `NamedObject.type`. Groups under k8s.io, such as the Gateway API's, count as built in. */
const READERS: ReadonlyMap<string, ReadBackends> = new Map([
  ['Ingress', ingress],
  ['HTTPRoute', gatewayRoute],
  ['GRPCRoute', gatewayRoute],
  ['TLSRoute', gatewayRoute],
  ['TCPRoute', gatewayRoute],
  ['UDPRoute', gatewayRoute],
  ['ValidatingWebhookConfiguration', webhook],
  ['MutatingWebhookConfiguration', webhook],
  [
    'CustomResourceDefinition',
    references(['spec.conversion.webhook.clientConfig.service'], HTTPS_PORT),
  ],
  ['APIService', references(['spec.service'], HTTPS_PORT)],
  ['Route.route.openshift.io', openShiftRoute],
  ['IngressRoute.traefik.io', traefik],
  ['IngressRouteTCP.traefik.io', traefik],
  ['IngressRouteUDP.traefik.io', traefik],
  ['IngressRoute.traefik.containo.us', traefik],
  [
    'HTTPProxy.projectcontour.io',
    references(['spec.routes[].services[]', 'spec.tcpproxy.services[]']),
  ],
  ['VirtualService.networking.istio.io', virtualService],
  ['VirtualServer.k8s.nginx.org', nginxUpstreams],
  ['VirtualServerRoute.k8s.nginx.org', nginxUpstreams],
  ['Mapping.getambassador.io', mapping],
  ['TargetGroupBinding.elbv2.k8s.aws', references(['spec.serviceRef'])],
]);

/** Traffic from ingress controllers, gateways and the API server. */
export function routedTraffic(deployment: CheckedDeployment): readonly Inflow[] {
  return fromEach(deployment.objects, (object) =>
    fromEach(READERS.get(object.type)?.(object.top) ?? [], (one) =>
      inflowsOf(deployment, object, one),
    ),
  );
}

function inflowsOf(
  deployment: CheckedDeployment,
  sender: NamedObject,
  { path, name, namespace, port, isTargetPort = false }: Backend,
): readonly Inflow[] {
  const service = deployment
    .find('Service', typeof namespace === 'string' ? namespace : sender.namespace)
    .findLast((one) => one.name === name);
  if (service === undefined) return [];
  const protocol = sender.kind.includes('UDP') ? 'UDP' : 'TCP';
  const program = NOT_FROM_PODS.test(sender.kind) ? {} : ({ program: 'controller' } as const);
  const isAny = port === undefined || port === null;
  const isNamed = typeof port === 'string' && !/^\d+$/.test(port);
  const entries = portsOf(service)
    .filter((entry) => protocolOf(entry) === protocol)
    .filter(({ value }) => {
      if (isNamed) return value['name'] === port;
      return isAny || isTargetPort || value['port'] === Number(port);
    });
  return targetsOf(deployment, service, entries)
    .filter((one) => isAny || isNamed || !isTargetPort || one.port === Number(port))
    .map((one) => ({ ...one, path, sender: sender.title, ...program }));
}

/** Traffic through node ports, load balancers, external IPs and host ports. */
export function exposedTraffic(deployment: CheckedDeployment): readonly Inflow[] {
  const ofServices = fromEach(deployment.find('Service'), (service) => {
    const exposure = exposureOf(service);
    const targets = targetsOf(deployment, service, exposure ? portsOf(service) : []);
    const sender = `${service.title} (${exposure})`;
    return targets.map((one) => ({ ...one, path: service.top.path, sender }));
  });
  const ofPods = fromEach(deployment.pods, (target) =>
    containerPorts(target).flatMap((entry) => {
      const { hostPort, containerPort } = entry.value;
      const ports = hostPort ? podPort(target, containerPort, protocolOf(entry)) : [];
      const sender = `hostPort ${Number(hostPort)}`;
      return ports.map((one) => ({ ...one, path: entry.path, sender }));
    }),
  );
  return [...ofServices, ...ofPods];
}
