/** The additions to an installation whose Coordinators serve the key broker. */
import type { Fields } from '../fields.ts';
import type { Explained } from './document.ts';
import { metadata } from './objects.ts';
import { selectorOf, type InstallSettings } from './settings.ts';

/** The port of the key broker. */
export const KEY_BROKER_PORT = 7072;

type Settings = Pick<InstallSettings, 'name' | 'namespace' | 'keyBroker'>;

/** The address at which guests reach the key broker; undefined if it is disabled. */
export function keyBrokerEndpointOf({ name, namespace, keyBroker }: Settings): string | undefined {
  return keyBroker === true ? `${name}-key-broker.${namespace}.svc:${KEY_BROKER_PORT}` : undefined;
}

/** Environment variables of the Coordinator's container. */
export function keyBrokerVariables({ keyBroker }: Settings): readonly Fields[] {
  return keyBroker === true
    ? [{ name: 'WITAN_KEY_BROKER', value: `0.0.0.0:${KEY_BROKER_PORT}` }]
    : [];
}

/** The key broker's Service, and the NetworkPolicy that opens its port. */
export function keyBrokerObjects(settings: Settings): readonly Explained[] {
  if (settings.keyBroker !== true) return [];
  const named = (): Fields => metadata(settings, `${settings.name}-key-broker`);
  const service = {
    ports: [{ name: 'https', port: KEY_BROKER_PORT }],
    selector: selectorOf(settings),
  };
  const policy = {
    podSelector: { matchLabels: selectorOf(settings) },
    policyTypes: ['Ingress'],
    ingress: [{ ports: [{ protocol: 'TCP', port: KEY_BROKER_PORT }] }],
  };
  return [
    {
      about: 'The key broker, from which guests get registry credentials and image keys.',
      object: { apiVersion: 'v1', kind: 'Service', metadata: named(), spec: service },
    },
    {
      about: "The key broker's port is open to everyone. Guests authenticate by attestation.",
      object: {
        apiVersion: 'networking.k8s.io/v1',
        kind: 'NetworkPolicy',
        metadata: named(),
        spec: policy,
      },
    },
  ];
}
