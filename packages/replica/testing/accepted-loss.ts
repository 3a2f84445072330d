/** Owners recover from old disks, and accept each loss that the replicas ask them to accept. */
import type { SlotName } from '@witan/core';
import { changesAfter, NEWER_STATE_GIVEN_UP, type Floor } from '@witan/manifest';
import type { RecoveryWorld } from './recovery-world.ts';

const SETTLE_MS = 5_000;
/** Each submission reveals the next obstacle: the floor, missing slots, an unseen epoch. */
const SUBMISSIONS_MAX = 6;

/**
 * Starts every slot on its current disk, and recovers the cluster.
 *
 * @throws Error if it stays sealed, or if clients with this floor could not follow it (I6, I7)
 */
export async function recoverWithLoss(world: RecoveryWorld, floor: Floor): Promise<void> {
  for (const slot of world.slotNames) world.revive(slot);
  await world.scheduler.run(SETTLE_MS);
  const isOpen = (): boolean => world.epochs().length > 0 && world.leader() !== undefined;
  const progress = () => world.live().flatMap(({ replica }) => replica.recoveryProgress() ?? []);
  let acceptMissing: readonly SlotName[] = [];
  for (let count = 0; count < SUBMISSIONS_MAX && !isOpen(); count += 1) {
    const desk = world.live().find(({ replica }) => replica.recoveryProgress() !== undefined);
    if (desk !== undefined) {
      for (const owner of [0, 1]) world.submit(desk.slot, owner, { floor, acceptMissing });
    }
    await world.scheduler.run(SETTLE_MS, isOpen);
    acceptMissing = progress().flatMap(({ obstacle, best }) => {
      if (obstacle?.code === 'STATE_MISSING') return obstacle.slots;
      return obstacle?.code === 'BELOW_FLOOR' && best !== undefined ? [changesAfter(best)] : [];
    });
  }
  const machine = world.leader()?.replica.cluster?.state.machine;
  if (machine === undefined) {
    const obstacles = JSON.stringify(progress().map(({ obstacle }) => obstacle));
    throw new Error(`still sealed after the loss was accepted: ${obstacles}`);
  }
  const { epoch, generation } = machine.floor();
  if (epoch <= floor.epoch) throw new Error(`epoch ${epoch} was started again (I7)`);
  const givenUp = machine.recoveries.at(-1)?.recovery.acceptedMissing ?? [];
  if (generation < floor.generation && !givenUp.includes(NEWER_STATE_GIVEN_UP)) {
    throw new Error(`the recovery record of epoch ${epoch} does not mention the loss (I6)`);
  }
}
