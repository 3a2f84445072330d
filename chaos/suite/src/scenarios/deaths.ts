/** Replicas that die in the middle of something, and foundings that are interrupted. */
import { mkdtemp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { statusesOf, upCluster, waitForStatuses, type DevCluster } from '@witan/devcluster';
import type { ScenarioContext, Fault, Scenario } from '../scenario.ts';
import { killed } from './faults.ts';

/** How long what is interrupted takes at most, in milliseconds. */
const STEP_MS = 150;
const FOUNDING_MS = 2_500;

export const deaths: Scenario = {
  name: 'deaths',
  purpose: 'Replicas are killed in the middle of an update, a rotation, a swap and a snapshot.',
  needs: ['processes', 'host-disk'],
  isShort: false,
  play: async (context) => {
    // Owners update the manifest all the time, so that some of these deaths are in an update.
    for (let turn = 0; turn < 3; turn += 1) await duringRotation(context);
    const leader = await context.leader();
    const [newcomer = ''] = context.others(leader);
    // A replica without a disk is given everything as a snapshot, and dies over it.
    await context.during(amidSwap(context, newcomer, newcomer, true), 0);
    // The leader dies while it lets a newcomer in: without it and the newcomer's predecessor no
    // majority is left, but every disk is there, and the third replica has the seed.
    await context.during(amidSwap(context, newcomer, await context.leader(), false), 0);
  },
};

/** A slot's replica is replaced, and somebody dies before that is done. */
function amidSwap(context: ScenarioContext, slot: string, dies: string, isWiped: boolean): Fault {
  const { fixture, random } = context;
  return {
    name: isWiped ? 'death in a snapshot' : 'death in a swap',
    slots: [slot, ...(dies === slot ? [] : [dies])],
    inject: async () => {
      await fixture.kill(slot);
      if (isWiped) await fixture.wipeDisk(slot);
    },
    heal: async () => {
      await fixture.start(slot);
      await context.calm(random.between(200, 2_500));
      await fixture.kill(dies);
      await fixture.start(dies);
    },
  };
}

/** Kills the leader while it works on a rotation; given again, the command must succeed. */
async function duringRotation(context: ScenarioContext): Promise<void> {
  const { fixture, work } = context;
  const keys = work.ownerKeyFiles.flatMap((file) => ['--owner-key', file]);
  const leader = await context.leader();
  const said = fixture.witan(['rotate', 'sealing', ...keys]);
  await context.calm(context.random.between(0, STEP_MS));
  await context.during(killed(fixture, leader), 300);
  const first = await said;
  // An update that came first would refuse it, and rightly so.
  const again = await work.whileOwnersRest(() => fixture.witan(['rotate', 'sealing', ...keys]));
  const found = `exit codes ${first.code} and ${again.code}: ${again.stderr}`;
  context.claim('A rotation can be retried after a crash.', again.code === 0, found);
}

export const foundings: Scenario = {
  name: 'foundings',
  purpose: 'Replicas are killed during bootstrap; exactly one cluster results.',
  needs: ['processes'],
  isShort: false,
  play: async (context) => {
    const directory = await mkdtemp(join(context.fixture.ownerKeyFile, '..', 'founding-'));
    const cluster = await upCluster({ directory, slotCount: 3, exitWithParent: true });
    try {
      for (let turn = 0; turn < 2; turn += 1) {
        await context.calm(context.random.between(0, FOUNDING_MS));
        const slot = context.random.pick(cluster.slots)?.slot ?? '';
        await cluster.killSlot(slot);
        await cluster.startSlot(slot);
      }
      await demandOne(context, cluster);
    } finally {
      await cluster.shutdown();
      await rm(directory, { recursive: true, force: true });
    }
  },
};

async function demandOne(context: ScenarioContext, cluster: DevCluster): Promise<void> {
  await waitForStatuses(cluster, 'all slots in a cluster', (all) => {
    return all.length === cluster.slots.length && all.every(({ leader }) => leader !== '');
  });
  const ids = new Set((await statusesOf(cluster)).map(({ clusterId }) => clusterId));
  const claim = 'An interrupted bootstrap results in one cluster (I2).';
  context.claim(claim, ids.size === 1, `${ids.size} cluster ids`);
}
