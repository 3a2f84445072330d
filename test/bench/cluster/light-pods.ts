/** Many pods in one process, each on simulated hardware of its own. */
import { createHash, generateKeyPairSync } from 'node:crypto';
import { createClient, type Client } from '../../../packages/client/src/index.ts';
import { coordinatorValues, type Deployment } from '../../../packages/devcluster/src/index.ts';
import {
  guestHardware,
  loadOrCreateHierarchy,
  proveWith,
  providerOf,
  SimulatedHost,
  timingOf,
} from '../../../packages/tee-sim/src/index.ts';

/** Does an initializer's work, by default at one replica, and returns its open client. */
export type StartPod = (endpoints?: readonly string[]) => Promise<Client>;

/** Requests one certificate. */
export async function renew(client: Client): Promise<void> {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  await client.issueCredentials({ privateKey, workload: 'orders' });
}

/** Pods of the example's workload `orders`, on 100 nodes. */
export async function podsOf(
  deployment: Deployment,
  count: number,
  kind: 'snp' | 'az-snp',
): Promise<StartPod[]> {
  const { cluster } = deployment;
  const { layout, endpoints, tee } = cluster;
  const host = new SimulatedHost(
    layout.tee,
    loadOrCreateHierarchy(layout.tee, (await tee.info()).product),
  );
  const coordinators = await coordinatorValues(cluster);
  const program = Buffer.from(await tee.measure('initializer'), 'hex');
  const configDigest = createHash('sha256')
    .update(await deployment.initdata('orders'))
    .digest();
  return Array.from({ length: count }, (_, index) => {
    const inputs = { program, configDigest, vcpus: 1, chip: `chip-${index % 100}` };
    const hardware = guestHardware(host, inputs, { tee: kind }, {});
    const provider = providerOf({ ...hardware, timing: timingOf(process.env) });
    return async (at = endpoints.slice(index % endpoints.length).slice(0, 1)) => {
      // An initializer first compares its initdata with its own evidence.
      await provider.collect(new Uint8Array(64));
      const prover = { evidenceTypes: [kind], prove: proveWith(provider) };
      const client = createClient({ endpoints: at, coordinators, prover, timeoutMs: 120_000 });
      await renew(client);
      return client;
    };
  });
}

/** Starts all pods at once. @returns the time until each had its certificate */
export function startAll(pods: readonly StartPod[]): Promise<number[]> {
  const startMs = performance.now();
  return Promise.all(
    pods.map(async (start) => {
      (await start()).close();
      return performance.now() - startMs;
    }),
  );
}
