/** A real etcd as the floor keeper of a drill's cluster. */
import { EtcdCluster, isEtcdInstalled } from '../servers/etcd-cluster.ts';
import type { DevCluster } from '../cluster.ts';
import { DevClusterError } from '../errors.ts';
import { waitForStatuses } from '../harness.ts';

/** Starts it, with the settings that `startDeployment` needs. @throws DevClusterError */
export async function startKeeper(): Promise<{
  readonly etcd: EtcdCluster;
  readonly deployment: {
    readonly floorKeeper: unknown;
    readonly prepare: (cluster: DevCluster) => Promise<void>;
  };
}> {
  if (!isEtcdInstalled) {
    const message = 'this drill needs etcd and etcdctl (Debian: etcd-server, etcd-client)';
    throw new DevClusterError('DEVCLUSTER_STEP_FAILED', message);
  }
  const etcd = await EtcdCluster.start();
  const floorKeeper = { ...etcd.settings, acknowledge: 'kept' };
  const prepare = async (cluster: DevCluster): Promise<void> => {
    await trustCluster(etcd, cluster);
  };
  return { etcd, deployment: { floorKeeper, prepare } };
}

/** Configures etcd to trust the replicas, as an owner does before the first manifest. */
export async function trustCluster(etcd: EtcdCluster, cluster: DevCluster): Promise<void> {
  const all = await waitForStatuses(cluster, 'a bootstrapped cluster', (found) =>
    found.every((status) => (status.floorKeeper?.clientAuthorities.length ?? 0) > 0),
  );
  await etcd.trust(all[0]?.floorKeeper?.clientAuthorities[0] ?? '');
}
