/** Valkey: a Service that selects one member, and a password in a file and in a variable. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { eventually, PATIENT, scraped, type Application, type Shop } from '../application.ts';

const [PRIMARY, REPLICA] = ['shop-valkey:6379', 'shop-valkey-1.shop-valkey-headless:6379'];

async function ask({ client, secret }: Shop, target: string, command: string): Promise<string> {
  using server = await client.converse(target);
  return await server.say([`AUTH ${secret('valkey')}`, command, 'PING'], /PONG|NOAUTH/);
}

export const valkey: Application = {
  images: [
    { name: 'docker.io/valkey/valkey', layer: 'valkey', entrypoint: ['valkey-server'] },
    {
      name: 'ghcr.io/oliver006/redis_exporter',
      layer: 'redis-exporter',
      entrypoint: ['prometheus-redis-exporter'],
    },
  ],
  values: ({ secret }) => ({
    replica: { enabled: true, replicas: 1, persistence: { size: '1Gi' } },
    auth: {
      enabled: true,
      aclUsers: { default: { password: secret('valkey'), permissions: '~* &* +@all' } },
    },
    metrics: { enabled: true },
    podAnnotations: scraped(9121),
    startupProbe: PATIENT,
    livenessProbe: PATIENT,
  }),
  metric: { query: 'redis_up == 1', pods: 2 },
  claim: "writes through the primary's Service reached the replica, which refused its own",
  check: async (shop) => {
    const value = randomUUID();
    await eventually(async () => assert.match(await ask(shop, PRIMARY, 'ROLE'), /master/));
    // Each connection would reach the replica half of the time if the selector were ignored.
    for (let turn = 0; turn < 10; turn += 1) {
      assert.equal(await ask(shop, PRIMARY, `SET key ${value}`), '+OK\r\n+OK\r\n+PONG\r\n');
    }
    await eventually(async () => assert.match(await ask(shop, REPLICA, 'GET key'), RegExp(value)));
    assert.match(await ask(shop, REPLICA, 'SET key other'), /READONLY/);
    using stranger = await shop.client.converse(PRIMARY);
    assert.match(await stranger.say(['AUTH wrong'], /\n/), /WRONGPASS/);
  },
};
