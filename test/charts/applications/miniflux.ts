/** Miniflux: a web application with a database, an Ingress, hooks, CronJobs and `envFrom`. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { eventually, PATIENT, type Application } from '../application.ts';
import { query, superuserPassword } from './postgres.ts';
import { visit } from './traefik.ts';

const HOST = 'news.example.com';

export const miniflux: Application = {
  needs: ['postgres', 'traefik'],
  images: [
    { name: 'docker.io/miniflux/miniflux', layer: 'miniflux', entrypoint: ['miniflux'] },
    { name: 'docker.io/curlimages/curl', layer: 'curl', entrypoint: ['curl'] },
  ],
  values: ({ secret }) => ({
    postgresql: { enabled: false },
    database: {
      external: true,
      host: 'shop-postgres',
      name: 'miniflux',
      username: 'miniflux',
      password: secret('postgres-user'),
    },
    admin: { password: secret('miniflux-admin') },
    ingress: { enabled: true, hosts: [{ host: HOST, paths: [{ path: '/', pathType: 'Prefix' }] }] },
    config: {
      METRICS_COLLECTOR: '1',
      METRICS_ALLOWED_NETWORKS: '0.0.0.0/0',
      METRICS_USERNAME: 'prometheus',
    },
    secrets: { METRICS_PASSWORD: secret('miniflux-metrics') },
    startupProbe: { failureThreshold: 100 },
    livenessProbe: PATIENT,
  }),
  metric: { query: 'go_goroutines{job="miniflux"}', pods: 1 },
  claim: 'the user that a hook created wrote a row through the Ingress, and the CronJobs ran',
  check: async (shop) => {
    const create = (password: string, title: string): Promise<string> => {
      const headers = { authorization: `Basic ${btoa(`admin:${password}`)}` };
      return visit(shop, HOST, '/v1/categories', { headers, body: { title } });
    };
    const created = await eventually(() => create(shop.secret('miniflux-admin'), randomUUID()));
    const { id, title } = JSON.parse(created) as { readonly id: number; readonly title: string };
    const sql = `SELECT title FROM categories WHERE id = ${id}`;
    assert.equal(await query(shop, await superuserPassword(shop), 'miniflux', sql), title);
    await assert.rejects(create('wrong', randomUUID()), /status 401/);
    for (const name of ['refresh-feeds', 'cleanup-tasks']) {
      const job = `${name}-${id}`;
      await shop.cluster.kubectl('create', 'job', job, `--from=cronjob/shop-miniflux-${name}`);
      const succeeded = ['get', 'job', job, '-o=jsonpath={.status.succeeded}'];
      await eventually(async () => assert.equal(await shop.cluster.kubectl(...succeeded), '1'));
    }
  },
};
