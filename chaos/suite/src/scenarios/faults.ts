/** Faults that several scenarios use: how each is injected, and how it ends. */
import type { Fault } from '../scenario.ts';
import type { DiskFault, Link, ClusterFixture } from '../fixture/fixture.ts';

/** Processes killed without warning, and others on their disks afterwards. */
export function killed(fixture: ClusterFixture, ...slots: readonly string[]): Fault {
  return {
    name: 'kill',
    slots,
    inject: async () => {
      await Promise.all(slots.map((slot) => fixture.kill(slot)));
    },
    heal: async () => {
      for (const slot of slots) await fixture.start(slot);
    },
  };
}

/** A process that is asked to end. */
export function terminated(fixture: ClusterFixture, slot: string): Fault {
  return {
    name: 'terminate',
    slots: [slot],
    inject: () => fixture.terminate(slot),
    heal: () => fixture.start(slot),
  };
}

/** Processes that stand still, with all their connections open. */
export function paused(fixture: ClusterFixture, ...slots: readonly string[]): Fault {
  return {
    name: 'pause',
    slots,
    inject: async () => {
      await Promise.all(slots.map((slot) => fixture.pause(slot)));
    },
    heal: async () => {
      await Promise.all(slots.map((slot) => fixture.resume(slot)));
    },
  };
}

/** Links that are not as they should be. */
export function disturbed(
  fixture: ClusterFixture,
  name: string,
  links: readonly Link[],
  note: string = '',
): Fault {
  const ends = links.flatMap(({ from, to }) => [from, to]);
  return {
    name,
    slots: fixture.slots.filter((slot) => ends.includes(slot)),
    note,
    inject: () => fixture.setLinks(links),
    heal: () => fixture.setLinks([]),
  };
}

/** All links between two sides, cut in both directions. */
export function between(left: readonly string[], right: readonly string[]): readonly Link[] {
  return left.flatMap((a) =>
    right.flatMap((b) => [
      { from: a, to: b, loss: 1 },
      { from: b, to: a, loss: 1 },
    ]),
  );
}

/** The disks of all slots as they are now, by slot. */
export async function copies(fixture: ClusterFixture): Promise<ReadonlyMap<string, string>> {
  const made = new Map<string, string>();
  const copy = async (slot: string): Promise<void> => {
    made.set(slot, await fixture.copyDisk(slot));
  };
  await Promise.all(fixture.slots.map(copy));
  return made;
}

/** A disk that fails its replica, which may end by itself. */
export function brokenDisk(fixture: ClusterFixture, slot: string, fault: DiskFault): Fault {
  return {
    name: `disk ${fault.kind}`,
    slots: [slot],
    inject: () => fixture.setDisk(slot, fault),
    heal: () => fixture.setDisk(slot, { kind: 'none' }),
  };
}
