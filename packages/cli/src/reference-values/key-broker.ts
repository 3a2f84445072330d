/** The key broker's address in `witan generate`, and its section of the manifest. */
import { isAddress } from '@witan/client';
import type { DeployedWorkload } from '@witan/kubernetes';
import { isDnsName, isWildcard, type KeyBroker } from '@witan/manifest';
import { wrongOption } from '../errors.ts';

/** Options of `generate` for the key broker. */
export interface KeyBrokerOptions {
  /** `name:port`. Default: `keyBrokerEndpoint` in the reference values. */
  readonly keyBroker?: string;
}

/** Guests also trust the public CAs of their image, which issue no certificates for these names. */
const INTERNAL_NAME = /(?:^|\.)(?:svc|local|internal|localhost)$/;

/** Whether `text` is a DNS name and a port. Guests cannot verify a broker by its IP address. */
export function isKeyBrokerEndpoint(text: string): boolean {
  return isAddress(text) && isDnsName(nameOf(text)) && !isWildcard(text);
}

/** @throws CliError CLI_USAGE */
export function keyBrokerEndpoint(
  { keyBroker }: KeyBrokerOptions,
  values: { readonly keyBrokerEndpoint?: string },
): string | undefined {
  if (keyBroker === undefined) return values.keyBrokerEndpoint;
  if (isKeyBrokerEndpoint(keyBroker)) return keyBroker;
  const expected = 'a DNS name and a port, such as witan.default.svc:7072';
  throw wrongOption({ option: '--key-broker', expected, found: keyBroker });
}

/** The manifest's `keyBroker`; undefined if no workload uses it. */
export function keyBrokerSection(
  endpoint: string | undefined,
  workloads: readonly Pick<DeployedWorkload, 'brokerSecrets'>[],
): KeyBroker | undefined {
  const isUsed = workloads.some(({ brokerSecrets }) => brokerSecrets.length > 0);
  return isUsed && endpoint !== undefined ? { dnsName: nameOf(endpoint) } : undefined;
}

/** Warns if somebody else could get a certificate that guests accept for the broker (I13). */
export function keyBrokerWarnings(section: KeyBroker | undefined): readonly string[] {
  if (section === undefined || INTERNAL_NAME.test(section.dnsName)) return [];
  return [
    `guests also accept a certificate for ${section.dnsName} from a public CA, whose holder can ` +
      'give them false credentials and keys; use a name that ends in .svc or .internal',
  ];
}

function nameOf(endpoint: string): string {
  return endpoint.slice(0, endpoint.lastIndexOf(':'));
}
