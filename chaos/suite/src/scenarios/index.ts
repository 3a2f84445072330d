/** Every scenario, in the order in which they are played. */
import type { Scenario } from '../scenario.ts';
import { approvals } from './approvals.ts';
import { deaths, foundings } from './deaths.ts';
import { disks, hostDisks } from './disks.ts';
import { fullDisk } from './full-disk.ts';
import { impostors } from './impostors.ts';
import { autoUnseal, majorityGone, powerLoss, totalLoss } from './losses.ts';
import { freshMajority, oldMajority } from './majorities.ts';
import { badLinks, partitions, slowLinks, vendorAway } from './network.ts';
import { drains, evictions, nodes } from './nodes.ts';
import { clocks, leaderKills, pauses, restarts, starved } from './processes.ts';

/** Every scenario, in the order in which they are played. */
export const SCENARIOS: readonly Scenario[] = [
  leaderKills,
  restarts,
  pauses,
  partitions,
  badLinks,
  slowLinks,
  vendorAway,
  disks,
  fullDisk,
  hostDisks,
  clocks,
  starved,
  deaths,
  foundings,
  majorityGone,
  oldMajority,
  freshMajority,
  totalLoss,
  powerLoss,
  autoUnseal,
  approvals,
  impostors,
  evictions,
  drains,
  nodes,
];
