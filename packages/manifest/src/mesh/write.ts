/** Converts a mesh to the JSON of a `mesh` section. Fields with default values are omitted. */
import type { JsonObject, JsonValue } from '../document/json.ts';
import { DEFAULT_CLUSTER_DOMAIN, endpointText } from '../document/mesh.ts';
import type { Mesh, MeshService, MeshWorkload } from '../document/mesh-types.ts';

/** The inverse of `parseMesh`. */
export function meshJson({ clusterDomain, workloads, services }: Mesh): JsonObject {
  return {
    ...(clusterDomain !== DEFAULT_CLUSTER_DOMAIN && { clusterDomain }),
    workloads: Object.fromEntries([...workloads].map(([name, one]) => [name, workloadJson(one)])),
    services: Object.fromEntries([...services].map(([name, one]) => [name, serviceJson(one)])),
  };
}

function workloadJson(workload: MeshWorkload): JsonObject {
  const externalCalls = workload.externalCalls?.map(endpointText) ?? [];
  return withoutDefaults({
    namespace: workload.namespace,
    address: workload.address,
    calls: workload.calls.map(endpointText).filter((call) => !externalCalls.includes(call)),
    externalCalls,
    callsPods: workload.callsPods.map(endpointText),
    applicationCalls: workload.applicationCalls,
    observed: workload.observed.map(endpointText),
    ingress: workload.ingress.map(({ port, mode, clients, http2 }) =>
      withoutDefaults({ port, mode, clients, http2 }),
    ),
    certificates: workload.certificates,
    egress: workload.egress.map(endpointText),
    udpIn: workload.udpIn,
    udpOut: workload.udpOut,
    udpNames: workload.udpNames,
    metrics: workload.metrics,
    evidence: workload.evidence,
  });
}

function serviceJson(service: MeshService): JsonObject {
  return withoutDefaults({
    application: service.application,
    callers: service.callers,
    address: service.address,
    headless: service.headless,
    publishNotReady: service.publishNotReady,
    ordinal: service.ordinal,
    ports: service.ports.map(({ name, port, targets }) =>
      withoutDefaults({ name, port, targets: targets.map(endpointText) }),
    ),
    members: service.members.map(({ name, workload, address, ordinal }) =>
      withoutDefaults({ name, workload, address, anyPod: ordinal === undefined }),
    ),
  });
}

function withoutDefaults(fields: Readonly<Record<string, JsonValue | undefined>>): JsonObject {
  const isSet = (entry: [string, JsonValue | undefined]): entry is [string, JsonValue] => {
    const [, value] = entry;
    return value !== undefined && value !== false && !(Array.isArray(value) && value.length === 0);
  };
  return Object.fromEntries(Object.entries(fields).filter(isSet));
}
