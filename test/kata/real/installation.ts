/** Coordinators with the real components, and with network settings for the test's services. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo } from 'node:net';
import { pipeline } from 'node:stream';
import type { Mirror } from '@witan/evidence/testing';
import type { Owner } from '@witan/suite';
import { startSimulatedVendor } from '@witan/tee-sim/testing';
import { clusterOf, REAL_CLASS } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import { atMostOnce, NODE_ADDRESS, type Rig } from '../rig.ts';
import { CHIP, prepareHardware } from './hardware.ts';
import { serveTls, type TlsRegistry } from './tls-registry.ts';

/** Running Coordinators, and the services that they use. */
export interface Installation {
  readonly owner: Owner;
  readonly registry: TlsRegistry;
  /** The directory with the simulated hardware's keys. */
  readonly keys: string;
  /** AMD's service, for this installation alone. */
  readonly vendor: Mirror;
}

const siteOf = atMostOnce(async (rig) => {
  const { registry } = await clusterOf(rig);
  const keys = prepareHardware(rig, registry);
  return { keys, registry: await serveTls(rig, registry, NODE_ADDRESS) };
});

/** Returns a URL at which pods reach a service on the node's loopback. */
async function expose(url: string): Promise<string> {
  const { hostname, port } = new URL(url);
  const server = createServer((socket) => {
    pipeline(socket, connect(Number(port), hostname), socket, () => undefined);
  });
  await once(server.listen(0, NODE_ADDRESS), 'listening');
  return `http://${NODE_ADDRESS}:${(server.address() as AddressInfo).port}`;
}

/** @param options more of `witan install` */
export async function installReal(
  rig: Rig,
  namespace: string,
  replicas: number,
  ...options: readonly string[]
): Promise<Installation> {
  const { keys, registry } = await siteOf(rig);
  const vendor = await startSimulatedVendor(keys, [CHIP]);
  const owner = await installCoordinators(rig, namespace, replicas, 'snp', [
    `--runtime-class=${REAL_CLASS}`,
    '--registry=registry.test/witan',
    `--registry-ca=${registry.caFile}`,
    '--registry-mirror=registry.example.com=https://registry.test/cache',
    `--endorsements-mirror=kds=${await expose(vendor.url)}`,
    ...options,
  ]);
  return { owner, registry, keys, vendor };
}
