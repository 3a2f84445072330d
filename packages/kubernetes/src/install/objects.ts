/** The objects around the Coordinators' StatefulSet. */
import { toBase64, utf8 } from '@witan/core';
import type { Fields } from '../fields.ts';
import type { Explained } from './document.ts';
import {
  GRPC_PORT,
  OPERATORS_PORT,
  SIMULATED_RUNTIME,
  SIMULATED_SECRET,
  selectorOf,
  type InstallSettings,
} from './settings.ts';

/** The first Kubernetes minor version with policy/v1. */
const POLICY_V1_MINOR = 21;

/** The settings that these objects depend on. */
type Placed = Pick<InstallSettings, 'name' | 'namespace' | 'kubernetesMinor'>;

/** Name, namespace and labels. The namespace defaults to kubectl's. */
export function metadata(
  settings: Pick<InstallSettings, 'name' | 'namespace'>,
  name: string,
): Fields {
  return {
    name,
    ...(settings.namespace === '' ? {} : { namespace: settings.namespace }),
    labels: selectorOf(settings),
  };
}

/** Objects common to all hardware types. */
export function commonObjects(settings: Placed): readonly Explained[] {
  return [
    serviceAccount(settings),
    ...services(settings),
    disruptionBudget(settings),
    networkPolicy(settings),
  ];
}

function serviceAccount(settings: Placed): Explained {
  return {
    about: 'Coordinators never call the API server, so no token is mounted.',
    object: {
      apiVersion: 'v1',
      kind: 'ServiceAccount',
      metadata: metadata(settings, settings.name),
      automountServiceAccountToken: false,
    },
  };
}

function services(settings: Placed): readonly Explained[] {
  const { name } = settings;
  const service = (suffix: string, about: string, spec: Fields): Explained => ({
    about,
    object: {
      apiVersion: 'v1',
      kind: 'Service',
      metadata: metadata(settings, `${name}${suffix}`),
      spec: { ...spec, selector: selectorOf(settings) },
    },
  });
  const grpc = { name: 'grpc', port: GRPC_PORT, targetPort: 'grpc' };
  const operators = { name: 'operators', port: OPERATORS_PORT, targetPort: 'operators' };
  return [
    service('', 'Ready replicas, for workloads and owners.', {
      ports: [grpc],
    }),
    service(
      '-peers',
      'Peer discovery. Replicas must find each other before any of them is ready.',
      { clusterIP: 'None', publishNotReadyAddresses: true, ports: [grpc, operators] },
    ),
    service(
      '-all',
      'All replicas, ready or not, for the first `witan set` and for `witan recover`.',
      { publishNotReadyAddresses: true, ports: [grpc] },
    ),
  ];
}

/** Allows one disruption at a time whatever the quorum, since it cannot see missing replicas. */
function disruptionBudget(settings: Placed): Explained {
  const version = settings.kubernetesMinor >= POLICY_V1_MINOR ? 'v1' : 'v1beta1';
  return {
    about: 'Node drains evict one replica at a time. Rolling updates ignore this budget.',
    object: {
      apiVersion: `policy/${version}`,
      kind: 'PodDisruptionBudget',
      metadata: metadata(settings, settings.name),
      spec: { maxUnavailable: 1, selector: { matchLabels: selectorOf(settings) } },
    },
  };
}

function networkPolicy(settings: Placed): Explained {
  const port = (number: number): Fields => ({ protocol: 'TCP', port: number });
  return {
    about:
      'The attested port is open to everyone, and the metrics port to pods in this cluster.\n' +
      'Egress is not restricted: Coordinators connect to each other, to AMD or Intel, and to\n' +
      'the sealing provider and the floor keeper.',
    object: {
      apiVersion: 'networking.k8s.io/v1',
      kind: 'NetworkPolicy',
      metadata: metadata(settings, settings.name),
      spec: {
        podSelector: { matchLabels: selectorOf(settings) },
        policyTypes: ['Ingress'],
        ingress: [
          { ports: [port(GRPC_PORT)] },
          { ports: [port(OPERATORS_PORT)], from: [{ namespaceSelector: {} }] },
        ],
      },
    },
  };
}

/** Lets deployments for simulated hardware look like those for real hardware. */
export function simulatedRuntimeClass(): Explained {
  return {
    about: 'SIMULATED: runs ordinary containers, which provide no confidentiality.',
    object: {
      apiVersion: 'node.k8s.io/v1',
      kind: 'RuntimeClass',
      metadata: { name: SIMULATED_RUNTIME },
      handler: 'runc',
    },
  };
}

/** Anyone who can read this Secret can forge simulated evidence. */
export function simulatedSecret(settings: InstallSettings): Explained {
  const data = Object.entries(settings.simulatedFiles).map(
    ([name, text]) => [name, toBase64(utf8(text))] as const,
  );
  return {
    about: 'SIMULATED: keys of the simulated TEE. Anyone who reads them can forge evidence.',
    object: {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: metadata(settings, SIMULATED_SECRET),
      type: 'Opaque',
      // With `stringData`, every apply would report a change.
      data: Object.fromEntries(data),
    },
  };
}
