/** The directory layout of a development cluster and the file that describes it. */
import { renameSync, writeFileSync } from 'node:fs';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import type { HardwarePlan, ProgramSpec } from '@witan/tee-sim';
import { DevClusterError } from './errors.ts';
import type { Tee, TeeChoice } from './reference-values.ts';

/** Paths of one development cluster. */
export interface Layout {
  readonly directory: string;
  /** The simulated hardware's keys and control socket. */
  readonly tee: string;
  readonly teeLog: string;
  readonly state: string;
  /** Measured configuration of the Coordinators. */
  readonly initdata: string;
  /** Reference values of the programs on the simulated hardware, for `witan generate`. */
  readonly referenceValues: string;
  data(slot: string): string;
  log(slot: string): string;
}

/** The paths below a directory. */
export function layoutOf(directory: string): Layout {
  const root = resolve(directory);
  return {
    directory: root,
    tee: join(root, 'tee'),
    teeLog: join(root, 'tee-sim.log'),
    state: join(root, 'cluster.json'),
    initdata: join(root, 'coordinator-initdata.json'),
    referenceValues: join(root, 'reference-values.json'),
    data: (slot) => join(root, 'slots', slot, 'data'),
    log: (slot) => join(root, 'slots', slot, 'coordinator.log'),
  };
}

/** A slot's network location and launch settings. */
export interface SlotSettings {
  readonly address: string;
  /** Where its process listens; another port than `address` behind a relay. */
  readonly listen: string;
  /** Listen address for health probes and metrics. Default: disabled. */
  readonly operators?: string;
  /** Listen address of the key broker. Default: disabled. */
  readonly keyBroker?: string;
  /** Peer addresses as `NAME=HOST:PORT,…`. Default: the slots' addresses. */
  readonly peers?: string;
  /** Wrapper command for its process; needs `allowOverrides`. */
  readonly through?: readonly string[];
  /** Faulty hardware; overrides `tee`. */
  readonly hardware?: HardwarePlan;
}

/** One slot of a development cluster and the process that fills it. */
export interface SlotState extends SlotSettings {
  readonly slot: string;
  /** The TEE type of its latest process. */
  readonly tee: Tee;
  /** Id of the newest guest that was launched for the slot. */
  readonly guestId: string;
  readonly pid: number;
}

/** Contents of `cluster.json`. */
export interface ClusterFile {
  readonly teeSimPid: number;
  readonly tee: TeeChoice;
  /** The program that runs in the slots, if it is not the Coordinator. */
  readonly coordinator?: ProgramSpec;
  readonly slots: readonly SlotState[];
}

/**
 * Creates a private directory. Existing contents are kept unless it is to be emptied.
 * @throws DevClusterError DEVCLUSTER_DIRECTORY_NOT_WRITTEN
 */
export async function makeDirectory(path: string, isEmptied = false): Promise<void> {
  try {
    if (isEmptied) await rm(path, { recursive: true, force: true });
    await mkdir(path, { recursive: true, mode: 0o700 });
  } catch (cause) {
    const fields = { directory: path, expected: 'a writable directory' };
    throw new DevClusterError('DEVCLUSTER_DIRECTORY_NOT_WRITTEN', { fields, cause });
  }
}

/** @throws DevClusterError DEVCLUSTER_NOT_RUNNING, DEVCLUSTER_STATE_UNREADABLE */
export async function readClusterFile(layout: Layout): Promise<ClusterFile> {
  let text: string;
  try {
    text = await readFile(layout.state, 'utf8');
  } catch (cause) {
    const message = 'no development cluster is running here; start one with witan dev up';
    const fields = { directory: layout.directory };
    throw new DevClusterError('DEVCLUSTER_NOT_RUNNING', message, { fields, cause });
  }
  try {
    const file = JSON.parse(text) as ClusterFile;
    if (Array.isArray(file.slots)) return file;
  } catch {
    // Reported below.
  }
  throw new DevClusterError('DEVCLUSTER_STATE_UNREADABLE', {
    fields: { file: layout.state },
  });
}

/** Synchronous, because slots start concurrently and share the temporary file. */
export function writeClusterFile(layout: Layout, file: ClusterFile): void {
  const temporary = `${layout.state}.new`;
  writeFileSync(temporary, `${JSON.stringify(file, null, 2)}\n`, { mode: 0o600 });
  renameSync(temporary, layout.state);
}
