/**
 * A replica that comes back at another address, as pods without names of their own do: the others
 * know only where its slot was. It is let in, votes, and counts for the majority (I2).
 */
import { expect, it } from 'vitest';
import { freePorts, waitForStatuses, waitUntilServing } from '@witan/devcluster';
import { useDeployment } from '../../support/deployment.ts';

const test = useDeployment();

it('votes again, and its vote counts for a majority', async () => {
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
  const whole = await waitUntilServing(cluster);
  const moved = whole.find(({ slot }) => slot === 'witan-1');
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
