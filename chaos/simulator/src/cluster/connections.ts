/** Lines between processes: the end of one is noticed by whoever is at its other end. */
import type { SimProcess } from './process.ts';
import type { World } from './world.ts';

const NOTICED_MS = 2;

/** Some of the others notice that their line to a process has ended, whether it died or not. */
export function breakLines(world: World, process: SimProcess): void {
  for (const other of world.live()) {
    if (other === process || world.network.isCut(process, other)) continue;
    if (world.diskRandom.chance(0.3)) continue;
    const loss = world.diskRandom.chance(0.5) ? 'refused' : 'closed';
    world.timeline.after(world.diskRandom.exponential(NOTICED_MS), () => {
      other.enter(() => {
        other.replica.cluster?.reportUnreachable(process.self, loss);
      });
    });
  }
}
