/** One application changes. Another keeps its connections, and a removed one loses its own. */
import assert from 'node:assert/strict';
import { MARKER } from '../host.ts';
import { until } from '../machine.ts';
import type { Pod } from '../pod.ts';
import { call, download, startEcho } from '../servers.ts';
import type { Plan, Scenario, MeshFixture } from '../fixture.ts';
import { rewriting } from './changes.ts';

function plan(builds: readonly string[], callers: readonly string[]): Plan {
  return {
    workloads: {
      cart: { application: 'shop', calls: ['orders:7000'] },
      orders: { application: 'shop' },
      feed: { application: 'blog', calls: ['posts:7000'], externalCalls: ['orders:7000'], builds },
      posts: { application: 'blog' },
    },
    services: {
      orders: { application: 'shop', callers, ports: { 7000: 'orders:7000' } },
      posts: { application: 'blog', ports: { 7000: 'posts:7000' } },
    },
  };
}

async function answers(pod: Pod, service: string): Promise<boolean> {
  return (await pod.try(call(`${service}:7000`))).output.includes(MARKER);
}

async function applications(fixture: MeshFixture): Promise<string> {
  await fixture.set(plan(['v1'], []));
  const [cart, orders, feed, posts] = await Promise.all([
    fixture.pod('cart'),
    fixture.pod('orders'),
    fixture.pod('feed'),
    fixture.pod('posts'),
  ]);
  await Promise.all([startEcho(orders, 7000), startEcho(posts, 7000)]);
  const ofShop = cart.start(download('orders:7000'));
  await until('the connection of shop', () => ofShop.output !== '');
  assert.equal(await answers(feed, 'orders'), false, 'a call that shop has not allowed');
  await fixture.set(plan(['v1'], ['blog']));
  await until('a call that shop allows', () => answers(feed, 'orders'));

  await rewriting([feed], 'cert.pem', () => fixture.set(plan(['v2', 'v1'], ['blog'])));
  await fixture.witan('rollback', 'blog');
  await rewriting([feed], 'cert.pem', () => fixture.witan('application', 'retire', 'blog'));

  // Both ends of this connection are removed, so neither can renew.
  await until('a call within blog', () => answers(feed, 'posts'));
  const ofBlog = feed.start(download('posts:7000'));
  await until('the connection of blog', () => ofBlog.output !== '');
  await fixture.witan('application', 'remove', 'blog');
  const startMs = performance.now();
  await until('the cut', () => !ofBlog.isRunning);
  const cutMs = Math.round(performance.now() - startMs);
  await Promise.all([feed, posts].map((pod) => pod.logged('was removed from the manifest')));
  assert.deepEqual([await answers(feed, 'posts'), await answers(feed, 'orders')], [false, false]);
  await fixture.witan('rollback', 'blog');
  await feed.stopSidecar();
  await posts.stopSidecar();
  await Promise.all([feed.startSidecar(), posts.startSidecar()]);
  await until('the return of blog', () => answers(feed, 'posts'));

  assert.ok(ofShop.isRunning, ofShop.output);
  for (const name of ['blog', 'shop']) await fixture.witan('application', 'remove', name);
  return `a connection of shop outlived 6 generations; removed pods cut theirs after ${cutMs} ms`;
}

export const APPLICATIONS: Readonly<Record<string, Scenario>> = {
  applications: {
    summary: 'one application is updated, rolled back and removed beside another',
    run: applications,
  },
};
