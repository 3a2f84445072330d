/** What the host has: nodes with firmware, the replicas that run on them, and their disks. */
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { parseReferenceValues, type SnpTcb } from '@witan/attestation';
import { createClient, type Client } from '@witan/client';
import { copyInUse, freePorts, isRunning, type DevCluster } from '@witan/devcluster';
import { PROGRAMS } from '@witan/tee-sim';
import type { Entry } from './model.ts';
import { PATIENCE_MS } from './violation.ts';

/** The output of one `witan install`. */
export interface Build {
  readonly entry: Entry;
  readonly replicas: number;
  readonly initdataFile: string;
}

const COORDINATOR = PROGRAMS.filter(({ name }) => name === 'coordinator');

/** One cluster's hardware. */
export class Site {
  readonly cluster: DevCluster;
  /** Every build that was ever installed. */
  readonly builds: Build[] = [];
  /** The build of each slot's latest process. */
  readonly running: Map<string, Build> = new Map();
  /** The microcode level of each slot's node, if it was updated. */
  readonly firmware: Map<string, number> = new Map();
  readonly #tcb: SnpTcb;
  #copies = 0;

  constructor(cluster: DevCluster, tcb: SnpTcb) {
    this.cluster = cluster;
    this.#tcb = tcb;
  }

  get slots(): readonly string[] {
    return this.cluster.slots.map(({ slot }) => slot);
  }

  get newestFirmware(): number {
    return Math.max(this.#tcb.microcode, ...this.firmware.values());
  }

  firmwareOf(slot: string): number {
    return this.firmware.get(slot) ?? this.#tcb.microcode;
  }

  endpointsOf(slots: readonly string[]): readonly string[] {
    return slots.map((slot) => this.cluster.slot(slot).address);
  }

  /** Runs `use` with a client that has no floor and accepts every build. */
  async withClient<Value>(
    slots: readonly string[],
    use: (client: Client) => Promise<Value>,
    timeoutMs: number = PATIENCE_MS,
  ): Promise<Value> {
    const coordinators = this.builds.map(({ entry }) => parseReferenceValues(entry, 'build'));
    const client = createClient({ endpoints: this.endpointsOf(slots), coordinators, timeoutMs });
    try {
      return await use(client);
    } finally {
      client.close();
    }
  }

  /** Starts a process on the slot's disk; by default with the build that the slot last ran. */
  async start(slot: string, build: Build | undefined = this.running.get(slot)): Promise<void> {
    const [program] = COORDINATOR;
    if (build === undefined || program === undefined) throw new Error(`no build for ${slot}`);
    this.running.set(slot, build);
    await this.cluster.startSlot(slot, {
      version: { program, initdataFile: build.initdataFile },
      hardware: { overrides: { tcb: { ...this.#tcb, microcode: this.firmwareOf(slot) } } },
    });
  }

  async startAll(build?: Build): Promise<void> {
    for (const slot of this.slots) await this.start(slot, build);
  }

  async stop(slots: readonly string[], signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    for (const slot of slots.filter((one) => this.isRunning(one))) {
      // The process may exit by itself at the same moment.
      await this.cluster.signalSlot(slot, signal).catch(() => undefined);
      await this.cluster.tee.wait(this.cluster.slot(slot).guestId);
    }
  }

  isRunning(slot: string): boolean {
    const { pid } = this.cluster.slot(slot);
    return pid > 0 && isRunning(pid);
  }

  /** Removes the last slots, or adds slots on nodes with the newest firmware, without a process. */
  async resize(count: number): Promise<void> {
    await this.stop(this.slots.slice(count), 'SIGKILL');
    const slots = this.cluster.slots.slice(0, count);
    for (const port of await freePorts(count - slots.length)) {
      const [slot, address] = [`witan-${slots.length}`, `127.0.0.1:${port}`];
      slots.push({ slot, address, listen: address, tee: 'snp', guestId: '', pid: 0 });
      this.firmware.set(slot, this.newestFirmware);
    }
    this.cluster.setSlots(slots);
  }

  /** @returns the directory with the copies */
  async copyDisks(slots: readonly string[] = this.slots): Promise<string> {
    this.#copies += 1;
    const copy = join(this.cluster.layout.directory, 'copies', String(this.#copies));
    for (const slot of slots) await copyInUse(this.cluster.layout.data(slot), join(copy, slot));
    return copy;
  }

  /** Gives stopped slots the disks of a copy, or empty ones. */
  async replaceDisks(copy?: string, slots: readonly string[] = this.slots): Promise<void> {
    for (const slot of slots) await this.cluster.replaceDisk(slot, copy && join(copy, slot));
  }

  /** The most memory that the slot's process has used; 0 if it has exited. */
  async peakMib(slot: string): Promise<number> {
    const path = `/proc/${this.cluster.slot(slot).pid}/status`;
    const status = await readFile(path, 'utf8').catch(() => '');
    return Math.round(Number(/VmHWM:\s+(\d+)/.exec(status)?.[1] ?? 0) / 1024);
  }
}
