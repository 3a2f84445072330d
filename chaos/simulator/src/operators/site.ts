/** The nodes of one cluster, their firmware, and the builds that run on them. */
import { configure, type Build } from '../custody/builds.ts';
import type { Disk } from '../custody/disks.ts';
import type { Guest, World } from '../custody/world.ts';

/** The builds that a cluster is upgraded through. */
export const VERSIONS = ['old', 'current', 'next'] as const;
/** The cluster has the first three or all of them. */
export const SLOTS: readonly string[] = Array.from({ length: 5 }, (_, at) => `witan-${at}`);
/** The microcode level of every node at first. */
export const FIRST_LEVEL = 100;

const made = new Map<string, Build>();

/** The firmware at a microcode level. */
export function tcbAt(microcode: number): NonNullable<Parameters<typeof configure>[2]> {
  return { bootloader: 9, tee: 0, snp: 23, microcode };
}

/** The first build has three slots and no peers, as after `witan install`. Later ones have five. */
export function buildAt(version: number, level: number = FIRST_LEVEL): Build {
  const key = `${version} ${level}`;
  const peers = VERSIONS.slice(0, version).map((_, at) => buildAt(at).referenceValues);
  const settings = { slots: SLOTS.slice(0, version === 0 ? 3 : 5), peers };
  const build = made.get(key) ?? configure(VERSIONS[version] ?? 'next', settings, tcbAt(level));
  made.set(key, build);
  return build;
}

/** The latest process of a slot. */
export interface Replica {
  readonly guest: Guest;
  readonly version: number;
  readonly level: number;
}

/** What the host runs. */
export class Site {
  readonly world: World;
  readonly replicas: Map<string, Replica> = new Map();
  /** The version with which processes start. */
  version = 0;
  /** The newest firmware that any node has. */
  level: number = FIRST_LEVEL;

  constructor(world: World) {
    this.world = world;
  }

  get alive(): readonly Replica[] {
    return [...this.replicas.values()].filter(({ guest }) => guest.isAlive);
  }

  /** Replaces a slot's process. By default its node's firmware and its disk stay. */
  async start(
    slot: string,
    change: { readonly level?: number; readonly version?: number; readonly disk?: Disk } = {},
  ): Promise<void> {
    const before = this.replicas.get(slot);
    const { level = before?.level ?? this.level, version = this.version } = change;
    if (before !== undefined) this.world.kill(before.guest);
    const disk = change.disk ?? before?.guest.disk ?? new Map();
    const guest = await this.world.launch(slot, buildAt(version, level), disk);
    this.replicas.set(slot, { guest, version, level });
    this.world.connect(...this.alive.map((one) => one.guest));
  }
}
