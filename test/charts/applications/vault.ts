/** Vault: Raft between three members, and a Service that follows a label of the leader. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { API_CLIENT, eventually, PATIENT, scraped } from '../application.ts';
import type { Application, Shop } from '../application.ts';

interface Keys {
  readonly keys: readonly string[];
  readonly root_token: string;
}

const ACTIVE = 'http://shop-vault-active:8200/v1';
const MEMBERS = ['shop-vault-0', 'shop-vault-1', 'shop-vault-2'];
const urlOf = (pod: string): string => `http://${pod}.shop-vault-internal:8200`;

const CONFIGURATION = `disable_mlock = true
listener "tcp" {
  tls_disable = 1
  address = "[::]:8200"
  cluster_address = "[::]:8201"
  telemetry { unauthenticated_metrics_access = true }
}
storage "raft" {
  path = "/vault/data"
${MEMBERS.map((pod) => `  retry_join { leader_api_addr = "${urlOf(pod)}" }`).join('\n')}
}
service_registration "kubernetes" {}
telemetry { disable_hostname = true }
`;

const initialized = new WeakMap<Shop, Keys>();

async function initialize(shop: Shop): Promise<Keys> {
  const url = `${urlOf('shop-vault-0')}/v1/sys/init`;
  await eventually(() => shop.client.json(url));
  const body = { secret_shares: 1, secret_threshold: 1 };
  const keys = await shop.client.json<Keys>(url, { body });
  initialized.set(shop, keys);
  return keys;
}

/** Unseals all members, and waits until they vote. */
async function unseal({ client }: Shop, { keys, root_token: token }: Keys): Promise<void> {
  for (const pod of MEMBERS) {
    await eventually(async () => {
      const url = `${urlOf(pod)}/v1/sys/unseal`;
      const status = await client.json<{ sealed: boolean }>(url, { body: { key: keys[0] } });
      assert.equal(status.sealed, false, `${pod} is sealed`);
    });
  }
  await eventually(async () => {
    const { data } = await client.json<{ data: { failure_tolerance: number } }>(
      `${ACTIVE}/sys/storage/raft/autopilot/state`,
      { headers: { 'x-vault-token': token } },
    );
    assert.equal(data.failure_tolerance, 1, 'Vault has three healthy voters');
  });
}

/** The name of the pod behind the Service, which must be the leader. */
async function activePod({ client }: Shop): Promise<string> {
  const leader = await client.json<{ is_self: boolean; leader_cluster_address: string }>(
    `${ACTIVE}/sys/leader`,
  );
  assert.ok(leader.is_self, 'vault-active leads to the leader');
  return new URL(leader.leader_cluster_address).hostname.replace(/\..*/, '');
}

export const vault: Application = {
  images: [
    {
      name: 'docker.io/hashicorp/vault',
      layer: 'vault',
      files: { 'usr/local/bin/docker-entrypoint.sh': 'exec.sh' },
      entrypoint: ['docker-entrypoint.sh'],
    },
  ],
  values: () => ({
    injector: { enabled: false },
    server: {
      ha: { enabled: true, raft: { enabled: true, setNodeId: true, config: CONFIGURATION } },
      affinity: '',
      // Sealed members are ready, so that Helm does not wait for the test to unseal them.
      readinessProbe: { ...PATIENT, path: '/v1/sys/seal-status' },
      annotations: {
        ...scraped(8200),
        'prometheus.io/path': '/v1/sys/metrics',
        'prometheus.io/param_format': 'prometheus',
      },
    },
  }),
  exceptions: { 'shop-vault': API_CLIENT },
  metric: { query: 'max by (pod, instance) (vault_core_unsealed) == 1', pods: 3 },
  claim: 'after the leader was deleted, vault-active led to another member with the data',
  check: async (shop) => {
    const { client, cluster } = shop;
    const keys = initialized.get(shop) ?? (await initialize(shop));
    await unseal(shop, keys);
    const [url, value] = [`${ACTIVE}/cubbyhole/test`, randomUUID()];
    const headers = { 'x-vault-token': keys.root_token };
    const leader = await eventually(() => activePod(shop));
    await eventually(() => client.json(url, { headers, body: { value } }));
    await cluster.kubectl('delete', 'pod', leader);
    await eventually(async () => {
      assert.notEqual(await activePod(shop), leader);
      assert.deepEqual((await client.json<{ data: unknown }>(url, { headers })).data, { value });
    });
    await unseal(shop, keys);
  },
};
