/**
 * A development cluster: simulated hardware and the Coordinators launched on it, each a real
 * process with its own data directory. This code acts as the host, so replicas do not trust it.
 */
import { cp, mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import {
  connectTeeSim,
  type GuestExit,
  type GuestStatus,
  type HardwarePlan,
  type ProgramSpec,
  type TeeSimClient,
} from '@witan/tee-sim';
import { DevClusterError } from './errors.ts';
import {
  layoutOf,
  makeDirectory,
  readClusterFile,
  writeClusterFile,
  type ClusterFile,
  type Layout,
  type SlotSettings,
  type SlotState,
} from './layout.ts';
import { isTeeSim, startTeeSim } from './processes.ts';
import {
  coordinatorValuesOf,
  developmentRootsOf,
  bootstrapTee,
  writeReferenceValues,
  type Tee,
  type TeeChoice,
} from './reference-values.ts';
import { Relay } from './relay.ts';
import { freePorts } from './servers/ports.ts';

/** Options for starting a cluster. */
export interface UpOptions {
  readonly directory: string;
  /** Number of slots: 1, 3, 5 or 7. */
  readonly slotCount: number;
  /** The TEE type. Default `snp`. */
  readonly tee?: TeeChoice;
  /** Lets launches forge values that a real host cannot choose. Default false. */
  readonly allowOverrides?: boolean;
  /** Stop everything when this process ends, however it ends. */
  readonly exitWithParent: boolean;
  /** The sealing provider in the Coordinators' measured configuration. Default: none. */
  readonly sealing?: unknown;
  /** The floor keeper in the measured configuration. Default: none. */
  readonly floorKeeper?: unknown;
  /** Puts an in-process relay in front of every slot, so that a test can control the network. */
  readonly relays?: boolean;
  /** Network locations of the slots, in order. Default: free loopback ports. */
  readonly places?: readonly SlotSettings[];
  /** Opens a port for health probes and metrics on every slot. */
  readonly operators?: boolean;
  /** Loopback ports of the slots' key brokers, in order. Default: disabled. */
  readonly keyBrokerPorts?: readonly number[] | undefined;
  /** Programs that workloads may run in addition to the initializer. */
  readonly extraPrograms?: readonly ProgramSpec[];
  /** The program that runs in the slots. Default: the Coordinator. */
  readonly coordinator?: ProgramSpec;
  readonly onProgress?: (text: string) => void;
  /** Aborts the start and stops anything already started. */
  readonly signal?: AbortSignal;
}

/** Starts a cluster. Returns when all Coordinators run; bootstrap completes shortly after. */
export async function upCluster(options: UpOptions): Promise<DevCluster> {
  const layout = layoutOf(options.directory);
  await refuseSecond(layout);
  await makeDirectory(layout.directory);
  return await withHardware(layout, options, async (client, teeSimPid) => {
    const { tee: choice = 'snp', coordinator } = options;
    const slots = Array.from({ length: options.slotCount }, (_, index) => `witan-${index}`);
    const places = options.places ?? (await freePlaces(options));
    const initdata = `${JSON.stringify(
      {
        apiVersion: 'witan.dev/v1',
        kind: 'Coordinator',
        slots,
        developmentRoots: await developmentRootsOf(client, choice),
        ...(choice !== bootstrapTee(choice)
          ? { peers: await coordinatorValuesOf(client, choice) }
          : {}),
        sealing: options.sealing,
        floorKeeper: options.floorKeeper,
      },
      null,
      2,
    )}\n`;
    await writeFile(layout.initdata, initdata, { mode: 0o600 });
    const endpoints = places.map(({ address }) => address);
    const workloadPrograms = ['initializer', ...(options.extraPrograms ?? [])];
    const plan = { choice, initdata: [initdata], endpoints, workloadPrograms };
    await writeReferenceValues(layout, client, {
      ...plan,
      coordinator: coordinator ?? 'coordinator',
    });
    const cluster = new DevCluster(layout, client, {
      teeSimPid,
      tee: choice,
      ...(coordinator === undefined ? {} : { coordinator }),
      slots: slotsAt(places, choice, options.keyBrokerPorts),
    });
    for (const { slot, address, listen } of options.relays === true ? cluster.slots : []) {
      cluster.relays.set(slot, await Relay.listen(portOf(address), portOf(listen)));
    }
    await startAll(cluster, options);
    return cluster;
  });
}

/** Options for monitoring and aborting a start. */
export type StartOptions = Pick<
  UpOptions,
  'allowOverrides' | 'exitWithParent' | 'keyBrokerPorts' | 'onProgress' | 'signal'
>;

/** Starts the simulated hardware, and stops it and its guests if the cluster fails to start. */
export async function withHardware(
  layout: Layout,
  options: StartOptions,
  start: (client: TeeSimClient, pid: number) => Promise<DevCluster>,
): Promise<DevCluster> {
  options.onProgress?.('starting the simulated TEE');
  const { exitWithParent, allowOverrides = false } = options;
  const { client, pid } = await startTeeSim(layout, { exitWithParent, allowOverrides });
  const stop = (): void => {
    void client.shutdown().catch(() => undefined);
  };
  options.signal?.addEventListener('abort', stop, { once: true });
  try {
    return await start(client, pid);
  } catch (error) {
    await client.shutdown().catch(() => undefined);
    client.close();
    refuseInterrupted(options.signal);
    throw error;
  }
}

/** The initial slot states, in order and without processes. */
export function slotsAt(
  places: readonly SlotSettings[],
  choice: TeeChoice,
  keyBrokerPorts: readonly number[] = [],
): readonly SlotState[] {
  const tee = bootstrapTee(choice);
  return places.map((place, index) => ({
    slot: `witan-${index}`,
    ...place,
    ...(index in keyBrokerPorts && { keyBroker: `127.0.0.1:${keyBrokerPorts[index] ?? 0}` }),
    tee,
    guestId: '',
    pid: 0,
  }));
}

/** Starts a process for every slot. */
export async function startAll(cluster: DevCluster, options: StartOptions): Promise<void> {
  for (const { slot } of cluster.slots) {
    refuseInterrupted(options.signal);
    options.onProgress?.(`starting ${slot}`);
    await cluster.startSlot(slot);
  }
}

/** Allocates the free loopback ports that the options require. */
async function freePlaces(options: UpOptions): Promise<readonly SlotSettings[]> {
  const { slotCount, relays = false, operators = false } = options;
  const ports = await freePorts(slotCount * 3);
  return Array.from({ length: slotCount }, (_, index) => {
    const at = (use: number): string => `127.0.0.1:${ports[use * slotCount + index] ?? 0}`;
    const place = { address: at(0), listen: at(relays ? 1 : 0) };
    return operators ? { ...place, operators: at(2) } : place;
  });
}

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(':') + 1));
}

/** Connects to a cluster that runs. @throws DevClusterError DEVCLUSTER_NOT_RUNNING */
export async function attachCluster(directory: string): Promise<DevCluster> {
  const layout = layoutOf(directory);
  const file = await readClusterFile(layout);
  try {
    return new DevCluster(layout, await connectTeeSim(layout.tee), file);
  } catch (cause) {
    const message = 'the cluster in this directory is stopped; resume it with witan dev up';
    const fields = { directory: layout.directory };
    throw new DevClusterError('DEVCLUSTER_NOT_RUNNING', message, { fields, cause });
  }
}

/** Stops a cluster and removes its directory, unless `keepFiles`. */
export async function downCluster(directory: string, keepFiles: boolean): Promise<void> {
  const layout = layoutOf(directory);
  const file = await readClusterFile(layout);
  const cluster = await attachCluster(directory).catch(() => undefined);
  await cluster?.shutdown();
  if (cluster === undefined && isTeeSim(file.teeSimPid, layout)) {
    process.kill(file.teeSimPid, 'SIGTERM');
  }
  await rm(layout.state, { force: true });
  if (!keepFiles) await rm(layout.directory, { recursive: true, force: true });
}

/** A Coordinator process. The program, initdata and peers default to the cluster's. */
export interface ReplicaLaunch {
  readonly slot: string;
  readonly listen: string;
  readonly data: string;
  readonly log?: string;
  readonly chip?: string;
  readonly hardware?: HardwarePlan;
  readonly program?: string | ProgramSpec | undefined;
  readonly initdata?: Uint8Array | undefined;
  readonly peers?: string | undefined;
  readonly through?: readonly string[] | undefined;
  readonly env?: Readonly<Record<string, string>>;
}

/** A running development cluster, as the host sees it. */
export class DevCluster {
  readonly layout: Layout;
  readonly tee: TeeSimClient;
  /** By slot; only with `relays`. They live in the process that started the cluster. */
  readonly relays: Map<string, Relay> = new Map();
  #file: ClusterFile;

  constructor(layout: Layout, tee: TeeSimClient, file: ClusterFile) {
    this.layout = layout;
    this.tee = tee;
    this.#file = file;
  }

  get slots(): readonly SlotState[] {
    return this.#file.slots;
  }

  get endpoints(): readonly string[] {
    return this.#file.slots.map(({ address }) => address);
  }

  /** The TEE choice that the cluster was started with. */
  get teeChoice(): TeeChoice {
    return this.#file.tee;
  }

  /** The program that runs in the slots. */
  get coordinator(): string | ProgramSpec {
    return this.#file.coordinator ?? 'coordinator';
  }

  get teeSimPid(): number {
    return this.#file.teeSimPid;
  }

  /** @throws DevClusterError DEVCLUSTER_SLOT_UNKNOWN */
  slot(name: string): SlotState {
    const found = this.#file.slots.find(({ slot }) => slot === name);
    if (found !== undefined) return found;
    const expected = this.#file.slots.map(({ slot }) => slot).join(', ');
    const fields = { expected, found: name };
    throw new DevClusterError('DEVCLUSTER_SLOT_UNKNOWN', 'no such slot', { fields });
  }

  /** Replaces the list of slots without starting or stopping any process. */
  setSlots(slots: readonly SlotState[]): void {
    this.#file = { ...this.#file, slots };
    writeClusterFile(this.layout, this.#file);
  }

  /** Launches a new process for a slot: a new incarnation on the slot's data directory. */
  async startSlot(
    name: string,
    change: {
      readonly dataDirectory?: string;
      readonly listen?: string;
      /** Default: the slot's previous TEE type. */
      readonly tee?: Tee;
      /** Faulty hardware; overrides `tee`. */
      readonly hardware?: HardwarePlan;
      /** Another version of the Coordinator, and the file with its measured configuration. */
      readonly version?: { readonly program: ProgramSpec; readonly initdataFile: string };
      /** Additional environment variables from the host. */
      readonly env?: Readonly<Record<string, string>>;
    } = {},
  ): Promise<SlotState> {
    const { slot, address, tee: before, ...known } = this.slot(name);
    const listen = change.listen ?? known.listen;
    const hardware = change.hardware ?? known.hardware ?? { tee: change.tee ?? before };
    const log = this.layout.log(slot);
    await mkdir(dirname(log), { recursive: true, mode: 0o700 });
    const guest = await this.launchReplica({
      slot,
      listen,
      log,
      hardware,
      program: change.version?.program,
      initdata: change.version && (await readFile(change.version.initdataFile)),
      through: known.through,
      peers: known.peers,
      data: change.dataDirectory ?? this.layout.data(slot),
      env: {
        ...change.env,
        ...(known.operators === undefined ? {} : { WITAN_OPERATORS: known.operators }),
        ...(known.keyBroker === undefined ? {} : { WITAN_KEY_BROKER: known.keyBroker }),
      },
    });
    const { guestId, pid, tee } = guest;
    const state = { ...known, slot, address, listen, tee, guestId, pid };
    const slots = this.#file.slots.map((item) => (item.slot === slot ? state : item));
    this.#file = { ...this.#file, slots };
    writeClusterFile(this.layout, this.#file);
    return state;
  }

  /** Launches a Coordinator without recording it in the cluster file, such as a clone. */
  async launchReplica(launch: ReplicaLaunch): Promise<GuestStatus> {
    const { slot, through, log } = launch;
    return await this.tee.launch({
      ...launch.hardware,
      ...(through && { through }),
      ...(log !== undefined && { stdoutPath: log, stderrPath: log }),
      program: launch.program ?? this.coordinator,
      initdata: new Uint8Array(launch.initdata ?? (await readFile(this.layout.initdata))),
      chip: launch.chip ?? `chip-${slot}`,
      env: {
        ...launch.env,
        WITAN_SLOT: slot,
        WITAN_LISTEN: launch.listen,
        WITAN_PEERS: launch.peers ?? this.slots.map((one) => `${one.slot}=${one.address}`).join(),
        WITAN_DATA: launch.data,
      },
    });
  }

  /** Sends a signal to a slot's process. */
  async signalSlot(
    name: string,
    signal: 'SIGKILL' | 'SIGTERM' | 'SIGSTOP' | 'SIGCONT',
  ): Promise<void> {
    await this.tee.signal(this.slot(name).guestId, signal);
  }

  /** Kills a slot's process without warning and waits until it is gone. */
  async killSlot(name: string): Promise<GuestExit> {
    const { guestId } = this.slot(name);
    await this.tee.signal(guestId, 'SIGKILL');
    return this.tee.wait(guestId);
  }

  /** Gives a stopped slot a copy of a data directory, or no data at all. */
  async replaceDisk(name: string, copy?: string): Promise<void> {
    const data = this.layout.data(name);
    await rm(data, { recursive: true, force: true });
    if (copy !== undefined) await cp(copy, data, { recursive: true });
  }

  /** Stops all processes, the simulated hardware included. */
  async shutdown(): Promise<void> {
    for (const relay of this.relays.values()) relay.close();
    await this.tee.shutdown();
    this.tee.close();
  }
}

/** @throws DevClusterError DEVCLUSTER_INTERRUPTED */
export function refuseInterrupted(signal: AbortSignal | undefined): void {
  if (signal?.aborted !== true) return;
  throw new DevClusterError('DEVCLUSTER_INTERRUPTED');
}

/** @throws DevClusterError DEVCLUSTER_EXISTS */
export async function refuseSecond(layout: Layout): Promise<void> {
  const file = await readClusterFile(layout).catch(() => undefined);
  if (file === undefined || !isTeeSim(file.teeSimPid, layout)) return;
  throw new DevClusterError('DEVCLUSTER_EXISTS', {
    fields: { directory: layout.directory, pid: file.teeSimPid },
  });
}
