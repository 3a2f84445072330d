/** NATS: three servers that list each other in a mounted file, and a token in a variable. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { eventually, scraped, type Application, type Shop } from '../application.ts';
import { reloader } from '../images/index.ts';

const member = (ordinal: number): string => `shop-nats-${ordinal}.shop-nats-headless:4222`;
const login = (token: string): string =>
  `CONNECT ${JSON.stringify({ verbose: false, auth_token: token })}`;

async function send({ client, secret }: Shop, from: number, to: number): Promise<void> {
  const message = randomUUID();
  using subscriber = await client.converse(member(to));
  using publisher = await client.converse(member(from));
  const greeting = await subscriber.say([login(secret('nats')), 'SUB news 1', 'PING'], /PONG/);
  assert.match(greeting, new RegExp(`"server_name":"shop-nats-${to}"`));
  await publisher.say(
    [login(secret('nats')), 'PING'],
    new RegExp(`"shop-nats-${from}".*PONG`, 's'),
  );
  // The subscription reaches the other server asynchronously.
  for (let turn = 0; turn < 200; turn += 1) {
    await publisher.say([`PUB news ${message.length}`, message, 'PING'], /PONG/);
    if ((await subscriber.say(['PING'], /PONG/)).includes(message)) return;
  }
  throw new Error(`no message from member ${from} has reached member ${to}`);
}

export const nats: Application = {
  images: [
    { name: 'docker.io/library/nats', layer: 'nats', entrypoint: ['nats-server'] },
    reloader('docker.io/natsio/nats-server-config-reloader'),
    {
      name: 'docker.io/natsio/prometheus-nats-exporter',
      layer: 'node',
      files: { 'exporter.mts': 'nats-exporter-main.ts' },
      entrypoint: ['/usr/local/bin/node', '/exporter.mts'],
    },
  ],
  values: ({ secret }) => ({
    config: { cluster: { enabled: true }, merge: { authorization: { token: '<< $TOKEN >>' } } },
    container: { env: { TOKEN: { valueFrom: { secretKeyRef: { name: 'nats', key: 'token' } } } } },
    extraResources: [
      {
        apiVersion: 'v1',
        kind: 'Secret',
        metadata: { name: 'nats' },
        stringData: { token: secret('nats') },
      },
    ],
    podTemplate: {
      merge: { metadata: { annotations: scraped(7777) } },
    },
    promExporter: { enabled: true },
    natsBox: { enabled: false },
  }),
  metric: { query: 'nats_varz_routes >= 2', pods: 3 },
  claim: 'messages crossed between all members, and a wrong token was refused',
  check: async (shop) => {
    for (const from of [0, 1, 2]) await eventually(() => send(shop, from, (from + 1) % 3));
    using stranger = await shop.client.converse('shop-nats:4222');
    assert.match(await stranger.say([login('wrong'), 'PING'], /PONG|-ERR [^]*\n/), /Authorization/);
  },
};
