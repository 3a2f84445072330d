/**
 * Real processes under load: whoever is killed, restarted, or shown an old or empty disk, nothing
 * that was acknowledged is lost (I3), and every restart is a new incarnation (I2).
 */
import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import {
  freePorts,
  startLoad,
  statusesOf,
  waitForStatuses,
  waitUntilServing,
  type Load,
} from '@witan/devcluster';
import { countLost, useDeployment } from '../../support/deployment.ts';

const test = useDeployment();

async function load(): Promise<Load> {
  const { current } = test;
  const { cluster } = current;
  const running = await startLoad(cluster, await current.initdata('orders'), {
    workload: 'orders',
    channel: 'kept',
    concurrency: 4,
    durationMs: 120_000,
  });
  await running.reach(20);
  return running;
}

async function slotOf(role: 'leader' | 'voter'): Promise<string> {
  const statuses = await waitForStatuses(test.current.cluster, `a ${role}`, (all) =>
    all.some((status) => status.role === role),
  );
  return statuses.find((status) => status.role === role)?.slot ?? '';
}

async function whole(): Promise<void> {
  const { cluster } = test.current;
  await waitUntilServing(cluster);
}

describe('under load', () => {
  it.each(['leader', 'voter'] as const)(
    'loses nothing acknowledged when the %s is killed, and lets its successor in (I2, I3)',
    async (role) => {
      const { cluster } = test.current;
      const running = await load();
      const slot = await slotOf(role);
      const before = (await statusesOf(cluster)).find((status) => status.slot === slot);
      await cluster.killSlot(slot);
      await running.reach((await running.acknowledged()).length + 30);
      await cluster.startSlot(slot);
      await whole();
      const acknowledged = await running.stop();
      expect(await countLost(test.current, acknowledged)).toBe(0);
      const after = (await statusesOf(cluster)).find((status) => status.slot === slot);
      expect(after?.incarnation).not.toBe(before?.incarnation);
      expect(after?.members).toHaveLength(3);
      // What its disk held is confirmed and used again; nothing of it comes from the leader.
      expect(after?.counters['reused_index']).toBeGreaterThan(20);
      expect(after?.counters['snapshot_bytes_received']).toBe(0);
    },
  );

  it('serves on while every replica is restarted in turn', async () => {
    const { cluster } = test.current;
    const running = await load();
    for (const { slot } of cluster.slots) {
      await cluster.killSlot(slot);
      await cluster.startSlot(slot);
      await whole();
      await running.reach((await running.acknowledged()).length + 10);
    }
    const acknowledged = await running.stop();
    expect(await countLost(test.current, acknowledged)).toBe(0);
  });

  it.each(['deleted', 'older'] as const)(
    'takes no notice of a disk that was %s (I2, I4)',
    async (kind) => {
      const { cluster } = test.current;
      const slot = await slotOf('voter');
      const data = cluster.layout.data(slot);
      const copy = join(test.directory, `old-${kind}`);
      await cp(data, copy, { recursive: true });
      const running = await load();
      await running.reach((await running.acknowledged()).length + 40);
      await cluster.killSlot(slot);
      await rm(data, { recursive: true });
      if (kind === 'older') await cp(copy, data, { recursive: true });
      await cluster.startSlot(slot);
      await whole();
      const acknowledged = await running.stop();
      expect(await countLost(test.current, acknowledged)).toBe(0);
      const statuses = await statusesOf(cluster);
      expect(statuses.map(({ generation }) => generation)).toEqual([1, 1, 1]);
      const counters = statuses.find((status) => status.slot === slot)?.counters;
      if (kind === 'older') expect(counters?.['reused_index']).toBeGreaterThan(0);
      else expect(counters).toMatchObject({ reused_index: 0 });
      expect(counters?.['snapshot_bytes_received'] === 0).toBe(kind === 'older');
    },
  );
});

it('counts the vote of a replica that returns at another address (I2)', async () => {
  const { cluster } = test.current;
  const [port = 0] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  await cluster.killSlot('witan-1');
  // Only its own settings have the new address: those of the others are as old as their processes.
  cluster.setSlots(
    cluster.slots.map((slot) =>
      slot.slot === 'witan-1' ? { ...slot, address, listen: address } : slot,
    ),
  );
  await cluster.startSlot('witan-1');
  const statuses = await waitUntilServing(cluster);
  const moved = statuses.find(({ slot }) => slot === 'witan-1');
  expect(moved).toMatchObject({ endpoint: address, phase: 'serving' });

  // Of the two that are left, a leader needs both votes.
  await cluster.killSlot('witan-2');
  const left = await waitForStatuses(
    cluster,
    'the two that are left have a leader',
    (all) => all.length === 2 && all.every(({ leader }) => ['witan-0', 'witan-1'].includes(leader)),
  );
  expect(left.map(({ slot }) => slot).toSorted()).toEqual(['witan-0', 'witan-1']);
  await cluster.startSlot('witan-2');
  await waitUntilServing(cluster);
});
