/** The stage of processes: a development cluster of this machine, and its host. */
import { cp, rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { ReplicaStatus } from '@witan/client';
import {
  copyInUse,
  layoutOf,
  runWitan,
  startDeployment,
  statusesOf,
  type Deployment,
  type DevCluster,
  type CommandResult,
} from '@witan/devcluster';
import { TeeSimError, type GuestStatus, type ProgramSpec } from '@witan/tee-sim';
import { SuiteError } from '../../errors.ts';
import type { ClientProgram } from '../../work/program.ts';
import {
  ABILITIES,
  refuse,
  type Ability,
  type DiskFault,
  type Link,
  type Stage,
} from '../stage.ts';
import { hasNamespaces } from './enter.ts';
import { Machine } from './machine.ts';
import { namespaceNetwork } from './namespaces.ts';
import type { StageNetwork } from './network.ts';
import { proxyNetwork } from './proxies.ts';
import { Throttle } from './throttle.ts';
import { Vendor } from './vendor.ts';

/** How a stage of processes is made. */
export interface ProcessStageOptions {
  /** For everything that it makes; should be empty. */
  readonly directory: string;
  /** Default 3. */
  readonly slotCount?: number;
  /** What runs in the slots. Default: the Coordinator. */
  readonly coordinator?: ProgramSpec;
  /** What scenarios will ask for. Default: everything; without some, replicas run undisturbed. */
  readonly needs?: readonly Ability[];
  /** Default: namespaces where there are some, unless the needs are beyond them. */
  readonly network?: 'namespaces' | 'proxies';
  /** Decides what proxies lose. Default 1. */
  readonly seed?: number;
  readonly signal?: AbortSignal;
}

/** What is around the processes of a stage. */
interface Surroundings {
  readonly network: StageNetwork;
  readonly machines: readonly Machine[];
  readonly vendor: Vendor | undefined;
}

const NO_VENDOR = 'evidence brings its endorsements along unless the stage is made for it';
const OUT_OF_REACH = 'it needs a cluster of several machines; use --on kubernetes';

/** Starts a cluster with the example deployment, in a network of its own. */
export async function startProcessStage(options: ProcessStageOptions): Promise<ProcessStage> {
  const { directory, slotCount = 3, coordinator, signal } = options;
  const slots = Array.from({ length: slotCount }, (_, index) => `witan-${index}`);
  const network = await openNetwork(slots, options);
  const layout = layoutOf(join(directory, 'cluster'));
  const machines = slots.map((slot) => new Machine(layout, slot, options.needs ?? ABILITIES));
  let vendor: Vendor | undefined;
  try {
    if (options.needs?.includes('vendor')) vendor = await Vendor.open(layout, slots, network);
    const deployment = await startDeployment(directory, {
      slotCount,
      allowOverrides: true,
      places: network.places.map((place, index) => ({
        ...place,
        through: [
          ...(place.through ?? []),
          ...(machines[index]?.through ?? []),
          ...(vendor?.environments[index] ?? []),
        ],
        ...(vendor === undefined ? {} : { hardware: vendor.hardware }),
      })),
      ...(coordinator === undefined ? {} : { coordinator }),
      ...(signal === undefined ? {} : { signal }),
    });
    return new ProcessStage(directory, deployment, { network, machines, vendor });
  } catch (error) {
    await network.close();
    await vendor?.close();
    throw error;
  }
}

async function openNetwork(
  slots: readonly string[],
  { needs = [], network, seed = 1 }: ProcessStageOptions,
): Promise<StageNetwork> {
  const isNative = hasNamespaces() && !needs.includes('delay') && !needs.includes('vendor');
  const kind = network ?? (isNative ? 'namespaces' : 'proxies');
  return kind === 'namespaces' ? await namespaceNetwork(slots) : await proxyNetwork(slots, seed);
}

/** See the head of the file. Everything that it has started ends with this process. */
export class ProcessStage implements Stage {
  readonly kind = 'processes';
  /** What its network is made of. */
  readonly network: string;
  readonly lacking: ReadonlyMap<Ability, string>;
  readonly deployment: Deployment;
  readonly #directory: string;
  readonly #network: StageNetwork;
  readonly #machines: readonly Machine[];
  readonly #paused = new Set<string>();
  readonly #throttles = new Map<string, Throttle>();
  readonly #vendor: Vendor | undefined;
  #copies = 0;

  constructor(
    directory: string,
    deployment: Deployment,
    { network, machines, vendor }: Surroundings,
  ) {
    this.#directory = directory;
    this.deployment = deployment;
    this.#network = network;
    this.#machines = machines;
    this.#vendor = vendor;
    this.network = network.name;
    this.lacking = new Map<Ability, string>([
      ...(vendor === undefined ? ([['vendor', NO_VENDOR]] as const) : []),
      ...network.lacking,
      ...(machines[0]?.lacking ?? []),
      ['drain', OUT_OF_REACH],
      ['node', OUT_OF_REACH],
    ]);
  }

  get slots(): readonly string[] {
    return this.#cluster.slots.map(({ slot }) => slot);
  }

  get manifestFile(): string {
    return this.deployment.manifestFile;
  }

  get ownerKeyFile(): string {
    return this.deployment.ownerKeyFile;
  }

  /** Where clients reach each slot: what links from and to `clients` govern. */
  get places(): readonly { readonly slot: string; readonly address: string }[] {
    return this.#cluster.slots.map(({ slot, address }, index) => ({
      slot,
      address: this.#network.endpoints[index] ?? address,
    }));
  }

  get #cluster(): DevCluster {
    return this.deployment.cluster;
  }

  async witan(
    argv: readonly string[],
    slots: readonly string[] = this.slots,
  ): Promise<CommandResult> {
    const endpoints = slots.map((slot) => this.#cluster.slot(slot).address).join(',');
    const config = join(this.#directory, 'config');
    return await runWitan([...argv, '--endpoint', endpoints, '--config-dir', config, '--json']);
  }

  async statuses(): Promise<readonly ReplicaStatus[]> {
    return await statusesOf(this.#cluster);
  }

  /** Starts a program among the clients, attested as a workload. */
  async launchClient(client: ClientProgram): Promise<GuestStatus> {
    const { workload, ...launch } = client;
    return await this.#cluster.tee.launch({
      ...launch,
      tee: 'snp',
      initdata: await this.deployment.initdata(workload),
      chip: 'chip-clients',
      through: this.#network.through,
    });
  }

  async kill(slot: string): Promise<void> {
    await this.#end(slot, 'SIGKILL');
  }

  async terminate(slot: string): Promise<void> {
    await this.#end(slot, 'SIGTERM');
  }

  async start(slot: string): Promise<void> {
    if (await this.isRunning(slot)) {
      const fields = { slot, expected: 'a slot without a process', nextStep: 'kill it first' };
      throw new SuiteError('SUITE_SLOT_BUSY', { fields });
    }
    await this.#cluster.startSlot(slot);
  }

  async isRunning(slot: string): Promise<boolean> {
    const { guestId } = this.#cluster.slot(slot);
    const guests = await this.#cluster.tee.list();
    return guests.some((guest) => guest.guestId === guestId && guest.state === 'running');
  }

  async pause(slot: string): Promise<void> {
    this.#paused.add(slot);
    await this.#signal(slot, 'SIGSTOP');
  }

  async resume(slot: string): Promise<void> {
    this.#paused.delete(slot);
    await this.#signal(slot, 'SIGCONT');
  }

  async setLinks(links: readonly Link[]): Promise<void> {
    await this.#network.setLinks(links);
  }

  async setDisk(slot: string, fault: DiskFault): Promise<void> {
    await (this.#machine(slot)?.disk ?? (await refuse(this, 'disk'))).set(fault);
  }

  async copyDisk(slot: string): Promise<string> {
    this.#copies += 1;
    const copy = join(this.#directory, 'copies', `${slot}-${this.#copies}`);
    await copyInUse(this.#cluster.layout.data(slot), copy);
    return copy;
  }

  async putDisk(slot: string, copy: string): Promise<void> {
    await this.wipeDisk(slot);
    await cp(copy, this.#cluster.layout.data(slot), { recursive: true });
  }

  async wipeDisk(slot: string): Promise<void> {
    await rm(this.#cluster.layout.data(slot), { recursive: true, force: true });
  }

  async losePower(slots: readonly string[]): Promise<void> {
    const disks = slots.flatMap((slot) => this.#machine(slot)?.disk ?? []);
    if (disks.length < slots.length) return refuse(this, 'power');
    await Promise.all(slots.map((slot) => this.kill(slot)));
    for (const disk of disks) disk.losePower();
  }

  async setClock(slot: string, offsetMs: number): Promise<void> {
    await (this.#machine(slot)?.clock ?? (await refuse(this, 'clock'))).set(offsetMs);
  }

  async setCpu(slot: string, share: number): Promise<void> {
    await this.#throttles.get(slot)?.end();
    this.#throttles.delete(slot);
    if (share >= 1) return;
    const signal = async (name: 'SIGSTOP' | 'SIGCONT'): Promise<void> => {
      if (!this.#paused.has(slot)) await this.#signal(slot, name);
    };
    this.#throttles.set(slot, new Throttle(share, signal));
  }

  evict(_slot: string): Promise<void> {
    return refuse(this, 'drain');
  }

  drain(_slot: string): Promise<void> {
    return refuse(this, 'drain');
  }

  uncordon(_slot: string): Promise<void> {
    return refuse(this, 'drain');
  }

  stopNode(_slot: string): Promise<void> {
    return refuse(this, 'node');
  }

  startNode(_slot: string): Promise<void> {
    return refuse(this, 'node');
  }

  async logs(): Promise<ReadonlyMap<string, string>> {
    const { layout } = this.#cluster;
    return await Promise.resolve(new Map(this.slots.map((slot) => [slot, layout.log(slot)])));
  }

  async close(): Promise<void> {
    for (const throttle of this.#throttles.values()) await throttle.end();
    await this.#cluster.shutdown().catch(() => undefined);
    await this.#vendor?.close();
    await this.#network.close();
  }

  async #end(slot: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> {
    this.#paused.delete(slot);
    await this.#signal(slot, signal);
    // A process that stands still would never hear of a SIGTERM.
    await this.#signal(slot, 'SIGCONT');
    await this.#cluster.tee.wait(this.#cluster.slot(slot).guestId);
  }

  /** Replicas may end by themselves at any time, so a signal to one that is gone is no mistake. */
  async #signal(slot: string, signal: Parameters<DevCluster['signalSlot']>[1]): Promise<void> {
    try {
      await this.#cluster.signalSlot(slot, signal);
    } catch (error) {
      if (!(error instanceof TeeSimError) || error.code !== 'TEESIM_GUEST_EXITED') throw error;
    }
  }

  /** The cluster refuses a slot that it does not have. */
  #machine(slot: string): Machine | undefined {
    return this.#machines[this.slots.indexOf(this.#cluster.slot(slot).slot)];
  }
}
