/** Carries out a schedule of faults. What cannot happen in the current state does nothing. */
import type { DiskAtStart, ScheduledFault, Fault } from './cluster/faults.ts';
import type { SimProcess } from './cluster/process.ts';
import { restoreFromDisk } from './control.ts';
import type { DiskFault } from './cluster/disk.ts';
import { breakLines } from './cluster/connections.ts';
import type { Cut, Noise } from './cluster/network.ts';
import type { World } from './cluster/world.ts';

/** How long a replaced process that came back stays apart from the others, in milliseconds. */
const APART_MS = 4_000;
const FULL_CIRCLE = 60_000;

type NetworkFault = Extract<Fault, { readonly kind: 'partition' | 'cut' | 'clog' | 'noise' }>;

export interface InjectorOptions {
  readonly noise: Noise;
  /** Off is the negative control: an incarnation comes back with its identity and its old disk. */
  readonly i2: boolean;
}

/** A disk's refusal reaches a busy process so much later, at most. */
const LATE_MS = 500;

export class Injector {
  readonly #world: World;
  readonly #options: InjectorOptions;
  #isOver = false;
  #noiseRound = 0;
  carriedOut = 0;

  constructor(world: World, options: InjectorOptions, faults: readonly ScheduledFault[]) {
    this.#world = world;
    this.#options = options;
    for (const { atMs, fault } of faults) {
      world.timeline.after(atMs, () => {
        if (!this.#isOver) this.#inject(fault);
      });
    }
  }

  /** Ends all faults: what was cut is joined, what was paused goes on, what died starts again. */
  heal(): void {
    const world = this.#world;
    this.#isOver = true;
    world.network.heal();
    for (const process of world.live()) {
      process.resume();
      process.setRate(1);
      if (process.diskFault !== 'none') process.faultyUntilMs = world.timeline.nowMs + LATE_MS;
      process.diskFault = 'none';
      process.mayFail = false;
      this.#reveal(process);
    }
    for (const slot of world.disks.keys()) {
      this.#oneForEach(slot);
      world.supervise(slot);
    }
  }

  /** An honest host runs one process for each slot, and the slot's name leads to it. */
  #oneForEach(slot: number): void {
    const world = this.#world;
    const here = world.live().filter((process) => process.slot === slot);
    const kept = here.findLast((process) => world.isVoter(process)) ?? here.at(-1);
    if (kept === undefined) return;
    world.names.set(slot, kept);
    for (const process of here)
      if (process !== kept && world.canLose(process)) world.kill(process, false, 'kept');
  }

  /** The current process of a slot. */
  #at(slot: number): SimProcess | undefined {
    return this.#world.live().findLast((process) => process.slot === slot && !process.isZombie);
  }

  #after(delayMs: number, run: () => void): void {
    this.#world.timeline.after(delayMs, () => {
      if (!this.#isOver) run();
    });
  }

  #inject(fault: Fault): void {
    this.carriedOut += 1;
    if (isOfNetwork(fault)) this.#world.network.disturb(fault.forMs);
    switch (fault.kind) {
      case 'partition':
        this.#cut(fault.forMs, (from, to) => {
          const sides = [(fault.mask >> from.slot) & 1, (fault.mask >> to.slot) & 1];
          return fault.oneWay ? (sides[0] ?? 0) > (sides[1] ?? 0) : sides[0] !== sides[1];
        });
        return;
      case 'cut':
        this.#cut(fault.forMs, (from, to) => {
          return from.slot === fault.from && to.slot === fault.to;
        });
        return;
      case 'clog': {
        const until = this.#world.timeline.nowMs + fault.forMs;
        this.#world.network.cloggedUntilMs.set(fault.slot, until);
        return;
      }
      case 'noise':
        this.#noise(fault);
        return;
      case 'clone':
        this.#clone(fault);
        return;
      case 'usurp':
        this.#usurp(fault);
        return;
      case 'interrupt':
        this.#interrupt(fault);
        return;
      default:
        this.#injectInto(fault, this.#at(fault.slot));
    }
  }

  #injectInto(
    fault: Exclude<Fault, NetworkFault | { readonly kind: 'clone' | 'usurp' | 'interrupt' }>,
    process: SimProcess | undefined,
  ): void {
    if (process === undefined) return;
    this.#world.event(process, 'fault', fault);
    switch (fault.kind) {
      case 'pause':
        this.#pause(process, fault.forMs);
        return;
      case 'zombie':
        this.#zombie(process, fault.forMs, fault.apart);
        return;
      case 'crash':
        this.#crash(process, fault);
        return;
      case 'disk':
        this.#breakDisk(process, fault.fault, fault.forMs);
        return;
      case 'drift':
        process.setRate(fault.rate);
        return;
      case 'jump':
        process.jump(fault.byMs);
        return;
      case 'reset':
        this.#world.unsettledMs = this.#world.timeline.nowMs;
        breakLines(this.#world, process);
        return;
      case 'transfer':
        this.#transferTo(process);
        return;
      default:
        fault satisfies never;
    }
  }

  #transferTo(process: SimProcess): void {
    this.#world.unsettledMs = this.#world.timeline.nowMs;
    for (const { replica } of this.#world.live()) {
      const engine = replica.cluster?.engine;
      if (engine?.status().role === 'leader') engine.transferLeadership(process.self.nodeId);
    }
  }

  #usurp({ partner, apartMs, backMs, awayMs }: Fault & { readonly kind: 'usurp' }): void {
    const world = this.#world;
    const leader = world.live().find(({ replica }) => {
      return replica.cluster?.status().role === 'leader';
    });
    if (leader === undefined) return;
    const witness = (leader.slot + partner) % world.disks.length;
    world.event(leader, 'fault', { kind: 'usurp', witness });
    world.network.disturb(apartMs + awayMs);
    const isApart = ({ slot }: SimProcess): boolean => slot === leader.slot || slot === witness;
    this.#cut(apartMs, (from, to) => isApart(from) !== isApart(to));
    this.#after(apartMs, () => {
      this.#cut(awayMs, (from, to) => (from.slot === witness) !== (to.slot === witness));
    });
    this.#after(apartMs + backMs, () => {
      if (leader.alive) this.#transferTo(leader);
    });
  }

  #interrupt({ times, forMs }: Fault & { readonly kind: 'interrupt' }): void {
    const world = this.#world;
    const untilMs = world.timeline.nowMs + forMs;
    let left = times;
    world.isInterrupted = (from, to) => {
      if (this.#isOver || left === 0 || world.timeline.nowMs > untilMs) return false;
      const heirs = world.live().filter((one) => one !== from && one !== to && world.isVoter(one));
      const heir = world.diskRandom.pick(heirs);
      if (heir === undefined) return false;
      left -= 1;
      world.event(from, 'fault', { kind: 'interrupted', heir: heir.self.slot });
      this.#transferTo(heir);
      return true;
    };
  }

  #cut(forMs: number, cut: Cut): void {
    const { cuts } = this.#world.network;
    cuts.add(cut);
    this.#after(forMs, () => {
      cuts.delete(cut);
    });
  }

  #noise(fault: Fault & { readonly kind: 'noise' }): void {
    const { network } = this.#world;
    this.#noiseRound += 1;
    const round = this.#noiseRound;
    const { loss, duplicate, delayMs } = fault;
    network.noise = { loss, duplicate, delayMs };
    this.#after(fault.forMs, () => {
      if (this.#noiseRound === round) network.noise = this.#options.noise;
    });
  }

  #pause(process: SimProcess, forMs: number): void {
    process.thread.pause();
    this.#world.timeline.after(forMs, () => {
      process.resume();
    });
  }

  #zombie(process: SimProcess, forMs: number, apart: boolean): void {
    if (!this.#isSettled() || !this.#world.canLose(process)) return;
    process.isZombie = true;
    this.#world.copyDisk(process);
    process.isApart = apart;
    this.#pause(process, forMs);
    this.#world.supervise(process.slot, FULL_CIRCLE);
    this.#world.timeline.after(100, () => {
      if (!this.#isOver) this.#world.start(process.slot);
    });
    this.#after(forMs + APART_MS, () => {
      this.#reveal(process);
    });
  }

  /** Somebody who was away is one of many again; its slot's name leads to a successor, if any. */
  #reveal(process: SimProcess): void {
    if (process.isApart) process.steadySinceMs = this.#world.timeline.nowMs;
    process.isApart = false;
    process.isZombie = false;
  }

  /** Clones and zombies come only once all voters have something on disk: they may found before. */
  #isSettled(): boolean {
    const { groups } = this.#world.invariants;
    return [...groups.values()].some(({ configuration }) => {
      const voters = configuration?.state.voters ?? [];
      return (
        voters.length > 0 &&
        voters.every((id) => this.#world.byNodeId(id)?.replica.cluster?.journalOpen === true)
      );
    });
  }

  #crash(process: SimProcess, fault: Fault & { readonly kind: 'crash' }): void {
    const { afterCalls, power, disk, restartMs } = fault;
    process.crashAfter(afterCalls, () => {
      if (!this.#options.i2) {
        void restoreFromDisk(this.#world, process, { power, restartMs });
        return;
      }
      if (!this.#world.canLose(process)) return;
      this.#world.kill(process, power, disk);
      this.#world.supervise(process.slot, restartMs);
    });
  }

  #clone(fault: Fault & { readonly kind: 'clone' }): void {
    const original = this.#at(fault.slot);
    if (original === undefined || !this.#isSettled() || !this.#options.i2) return;
    if (fault.disk !== 'wiped') this.#world.copyDisk(original);
    const clone = this.#world.start(fault.slot);
    clone.isClone = true;
    this.#world.event(clone, 'fault', fault);
    if (!fault.takesName) this.#world.names.set(fault.slot, original);
    const stop = (): void => {
      if (!clone.alive || !this.#world.canLose(clone)) return;
      this.#world.kill(clone, true, fault.disk satisfies DiskAtStart);
      if (original.alive) this.#world.names.set(fault.slot, original);
      this.#world.supervise(fault.slot);
    };
    this.#world.timeline.after(fault.forMs, stop);
  }

  #breakDisk(process: SimProcess, fault: Exclude<DiskFault, 'none'>, forMs: number): void {
    if (fault !== 'slow' && fault !== 'misdirect') {
      const isNobody = process.replica.cluster === undefined;
      if (isNobody || !this.#world.canLose(process) || !this.#options.i2) return;
      // It counts as lost from now on: the next write ends it.
      process.mayFail = true;
    }
    process.diskFault = fault;
    this.#after(forMs, () => {
      if (process.diskFault === 'slow') process.diskFault = 'none';
    });
  }
}

function isOfNetwork(fault: Fault): fault is NetworkFault {
  return ['partition', 'cut', 'clog', 'noise'].includes(fault.kind);
}
