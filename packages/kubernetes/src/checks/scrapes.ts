/** Finds the ports of pods in the mesh that Prometheus is asked to scrape. */
import { field, optionalList, type Fields, type Located } from '../fields.ts';
import { mapIn } from '../objects/pods.ts';
import { fromEach, mapsAt, type NamedObject } from '../objects/named.ts';
import { isSelected, type CheckedDeployment, type CheckedPod } from './deployment.ts';
import { containerPorts, podPort, podsBehind, portsOf, protocolOf, targetsOf } from './ports.ts';
import type { Inflow, PodPort } from './ports.ts';

const SCRAPE = 'prometheus.io/scrape';
const PORT = 'prometheus.io/port';

/** Requests through annotations, and through the resources of Prometheus operators. */
export function scrapeTraffic(deployment: CheckedDeployment): readonly Inflow[] {
  const { find, pods } = deployment;
  const serviceMonitors = [
    ...find('ServiceMonitor.monitoring.coreos.com'),
    ...find('ServiceMonitor.azmonitoring.coreos.com'),
    ...find('VMServiceScrape.operator.victoriametrics.com'),
  ];
  const podMonitors = [
    ...find('PodMonitor.monitoring.coreos.com'),
    ...find('PodMonitor.azmonitoring.coreos.com'),
    ...find('PodMonitoring.monitoring.googleapis.com'),
    ...find('VMPodScrape.operator.victoriametrics.com'),
  ];
  return [
    ...fromEach(pods, (target) =>
      annotated(target.pod.annotations, (port) =>
        port === undefined ? declaredPorts(target) : podPort(target, port),
      ),
    ),
    ...fromEach(find('Service'), (service) =>
      annotated(service.annotations, (port) =>
        port === undefined
          ? targetsOf(deployment, service, portsOf(service))
          : podsBehind(deployment, service).flatMap((target) => podPort(target, port)),
      ),
    ),
    ...fromEach(serviceMonitors, (monitor) => ofServiceMonitor(deployment, monitor)),
    ...fromEach(podMonitors, (monitor) => ofPodMonitor(deployment, monitor)),
  ].filter(({ protocol }) => protocol === 'TCP');
}

/** @param resolve gets undefined if no port is named; Prometheus then scrapes every declared one */
function annotated(
  annotations: Located<Fields>,
  resolve: (port: unknown) => readonly PodPort[],
): readonly Inflow[] {
  const request = field(annotations, SCRAPE) ?? field(annotations, `${SCRAPE}-slow`);
  if (request?.value !== 'true') return [];
  return scraped(resolve(annotations.value[PORT] || undefined), request.path, SCRAPE);
}

function declaredPorts(target: CheckedPod): readonly PodPort[] {
  return containerPorts(target).flatMap((entry) =>
    podPort(target, entry.value['containerPort'], protocolOf(entry)),
  );
}

function ofServiceMonitor(deployment: CheckedDeployment, monitor: NamedObject): readonly Inflow[] {
  const services = deployment
    .find('Service')
    .filter(({ namespace, labels }) => selects(monitor, namespace, labels));
  return mapsAt(monitor.top, 'spec.endpoints[]').flatMap(
    ({ path, value: { port, targetPort } }) => {
      const ports = fromEach(services, (service) => {
        if (!port && targetPort) {
          return podsBehind(deployment, service).flatMap((target) => podPort(target, targetPort));
        }
        const entries = portsOf(service).filter(({ value }) => !port || value['name'] === port);
        return targetsOf(deployment, service, entries);
      });
      return scraped(ports, path, monitor.title);
    },
  );
}

function ofPodMonitor({ pods }: CheckedDeployment, monitor: NamedObject): readonly Inflow[] {
  const targets = pods.filter(({ pod }) => selects(monitor, pod.namespace, pod.labels));
  const lists = ['spec.podMetricsEndpoints[]', 'spec.endpoints[]'];
  return lists
    .flatMap((list) => mapsAt(monitor.top, list))
    .flatMap(({ path, value }) => {
      const port = value['port'] || value['portNumber'] || value['targetPort'];
      const ports = fromEach(targets, (one) => (port ? podPort(one, port) : declaredPorts(one)));
      return scraped(ports, path, monitor.title);
    });
}

function selects(monitor: NamedObject, namespace: string, labels: Fields): boolean {
  const spec = mapIn(monitor.top, 'spec');
  const scope = mapIn(spec, 'namespaceSelector');
  const names = optionalList(scope, 'matchNames').map(({ value }) => value);
  const isInScope =
    scope.value['any'] === true ||
    (names.length === 0 ? namespace === monitor.namespace : names.includes(namespace));
  return isInScope && isSelected(mapIn(spec, 'selector'), labels);
}

function scraped(ports: readonly PodPort[], path: string, sender: string): readonly Inflow[] {
  return ports.map((one) => ({ ...one, path, sender, program: 'scraper' }));
}
