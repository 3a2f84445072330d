/** etcd: a quorum whose members are listed in a variable from `envFrom`, and exec probes. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { eventually, PATIENT, scraped, type Application } from '../application.ts';

export const etcd: Application = {
  images: [
    { name: 'quay.io/coreos/etcd', layer: 'etcd', entrypoint: ['/usr/local/bin/etcd'] },
    { name: 'docker.io/library/busybox', entrypoint: ['sh'] },
  ],
  values: () => ({
    replicas: 3,
    podAnnotations: scraped(2379),
    livenessProbe: PATIENT,
    readinessProbe: PATIENT,
  }),
  metric: { query: 'etcd_server_has_leader == 1', pods: 3 },
  claim: 'a write through the Service was read from each of three members',
  check: async ({ client }) => {
    const [key, value] = [btoa('key'), btoa(randomUUID())];
    await eventually(() =>
      client.json('http://shop-etcd:2379/v3/kv/put', { body: { key, value } }),
    );
    const members = new Set<string>();
    for (const ordinal of [0, 1, 2]) {
      const url = `http://shop-etcd-${ordinal}.shop-etcd-internal:2379/v3/kv/range`;
      const { header, kvs } = await eventually(() =>
        client.json<{ header: { member_id: string }; kvs?: { value: string }[] }>(url, {
          body: { key },
        }),
      );
      assert.equal(kvs?.[0]?.value, value);
      members.add(header.member_id);
    }
    assert.equal(members.size, 3);
  },
};
