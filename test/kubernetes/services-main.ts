/**
 * Runs in a pod of the test: a transit engine and an etcd, which a real owner has outside of the
 * cluster. It writes how Coordinators reach them into `settings.json`, and lets the authority in
 * `clients.pem` have clients at the etcd once that file is there.
 *
 * Argument: the DNS name of the pod's Service.
 */
import { readFile, rename, writeFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import { startTransitServer } from '@witan/coordinator/testing';
import { EtcdCluster } from '@witan/devcluster/servers';
import { ETCD_PORT, TRANSIT_PORT } from './service-ports.ts';

const host = process.argv[2] ?? '';
const key = 'witan';
const role = 'coordinators';

const transit = await startTransitServer({ host, port: TRANSIT_PORT });
transit.createKey(key);
transit.logins.set('kubernetes', { role });
const etcd = await EtcdCluster.start({ place: { host, port: ETCD_PORT } });
const { address, certificateAuthorities } = transit;
const login = { method: 'kubernetes', role };
const settings = {
  sealing: { provider: 'vault-transit', address, certificateAuthorities, key, login },
  floorKeeper: { ...etcd.settings, intervalSeconds: 1 },
};
await writeFile('settings.json', JSON.stringify(settings));

for (;;) {
  const authority = await readFile('clients.pem', 'utf8').catch(() => undefined);
  if (authority !== undefined) {
    await etcd.trust(authority);
    await rename('clients.pem', 'trusted.pem');
  }
  await sleep(200);
}
