/** PostgreSQL: a password that the chart generates, in a variable and in a `$(VAR)` reference. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream';
import { describeError } from '@witan/core';
import { run } from '@witan/suite';
import { eventually, PATIENT, scraped, type Application, type Shop } from '../application.ts';

/** Runs a query as the superuser, with the `psql` of the image. */
export async function query(
  shop: Pick<Shop, 'client' | 'cache'>,
  password: string,
  database: string,
  sql: string,
): Promise<string> {
  const upstream = await shop.client.connect('shop-postgres:5432');
  const relay = createServer((socket) => pipeline(socket, upstream, socket, () => undefined));
  try {
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    const { port } = relay.address() as AddressInfo;
    const url = `postgresql://postgres@127.0.0.1:${port}/${database}?sslmode=disable`;
    const psql = [join(shop.cache, 'charts/postgres'), '/usr/local/bin/psql', '-Atc', sql, url];
    return (await run('chroot', psql, { env: { PGPASSWORD: password } })).trim();
  } finally {
    relay.close();
    upstream.destroy();
  }
}

/** Shows that a successful query has needed its password. */
export async function assertRefusesWrongPassword(
  shop: Pick<Shop, 'client' | 'cache'>,
): Promise<void> {
  await assert.rejects(query(shop, 'wrong', 'postgres', 'SELECT 1'), (error) =>
    describeError(error).includes('password authentication failed'),
  );
}

/** The password that the chart has generated, as another pod gets it from the chart's Secret. */
export async function superuserPassword(shop: Shop): Promise<string> {
  const password = await eventually(() => shop.client.variable('POSTGRES_PASSWORD'));
  assert.match(password, /^[A-Za-z0-9]{32}$/);
  shop.learn('postgres', password);
  return password;
}

export const postgres: Application = {
  images: [
    {
      name: 'docker.io/library/postgres',
      layer: 'postgres',
      files: { 'entrypoint.sh': 'postgres.sh' },
      entrypoint: ['/entrypoint.sh'],
    },
    {
      name: 'quay.io/prometheuscommunity/postgres-exporter',
      layer: 'postgres-exporter',
      entrypoint: ['prometheus-postgres-exporter'],
    },
  ],
  values: ({ secret, hasClaims }) => ({
    persistence: { enabled: hasClaims },
    // The chart pins both images by digest.
    image: { tag: '18.6' },
    metrics: { enabled: true, image: { tag: 'v0.20.1' } },
    customUser: { name: 'miniflux', password: secret('postgres-user') },
    podAnnotations: scraped(9187),
    startupProbe: { initialDelaySeconds: 5 },
    livenessProbe: PATIENT,
    readinessProbe: PATIENT,
  }),
  metric: { query: 'pg_up == 1', pods: 1 },
  claim: 'the generated password opened the database, and a wrong one did not',
  check: async (shop) => {
    const password = await superuserPassword(shop);
    const sql = "SELECT rolname FROM pg_roles WHERE rolname = 'miniflux'";
    assert.equal(await eventually(() => query(shop, password, 'postgres', sql)), 'miniflux');
    await assertRefusesWrongPassword(shop);
  },
};
