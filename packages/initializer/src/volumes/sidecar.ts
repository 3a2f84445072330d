/**
 * The volume sidecar: opens and mounts the pod's encrypted volumes, then advances their counters
 * for as long as the pod runs. Mounted volumes need neither this process nor the Coordinators (I8).
 */
import { join } from 'node:path';
import { ClientError, pause, volumeRefusalOf } from '@witan/client';
import { CodedError, explainError, backoffMs } from '@witan/core';
import { nodeRandom } from '@witan/keys';
import { InitializerError } from '../errors.ts';
import type { Claim, PodVolumes, VolumeDirectories } from '../shared/volumes/claims.ts';
import { EncryptedDevice } from './device-mapper.ts';
import { blockDevice, deviceNumberOf } from './disk.ts';
import { flushVolume, mountVolume } from './mounting.ts';
import { advanceVolume, openVolume, type VolumeCoordinator, type VolumePorts } from './protocol.ts';
import {
  createHolder,
  readAttached,
  readHolder,
  writeAttached,
  writeReady,
} from '../shared/volumes/state.ts';
import type { AttachedVolume, Holder } from '../shared/volumes/state.ts';

/** Dependencies and settings of the sidecar. */
export interface SidecarOptions {
  readonly workload: string;
  readonly volumes: PodVolumes;
  readonly ordinal: number;
  readonly directories: VolumeDirectories;
  /** Interval between advances, in milliseconds. */
  readonly checkMs: number;
  /** Time allowed for opening the volumes, in milliseconds. No new attempt starts after it. */
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
  readonly log: (line: string) => void;
  /** Runs `use` with a client that stops when `signal` aborts. */
  readonly withCoordinator: (
    signal: AbortSignal,
    use: (coordinator: VolumeCoordinator) => Promise<void>,
    timeoutMs?: number,
  ) => Promise<void>;
}

interface Sidecar extends SidecarOptions {
  readonly holder: Holder;
}

/** Why the sidecar ended. */
export type SidecarOutcome = 'stopped' | 'gave-up' | 'refused';

const BACKOFF = { minMs: 500, maxMs: 15_000 };
/** Time for the last advance after SIGTERM. */
const STOP_MS = 5000;

/** Runs until the signal aborts, a disk is refused, or another pod takes a volume. */
export async function runSidecar(options: SidecarOptions): Promise<SidecarOutcome> {
  const { directories, ordinal, checkMs, signal, log } = options;
  const holder =
    (await readHolder(directories.state)) ?? (await createHolder(directories.state, ordinal));
  const sidecar = { ...options, holder };
  // A restarted sidecar finds out at once whether it was displaced in the meantime.
  const wasOpen = (await attachedVolumes(sidecar)).length > 0;
  const failure = await mountWithRetries(sidecar);
  if (failure !== undefined) return failure;
  await writeReady(directories.state);
  for (let waitMs = wasOpen ? 0 : checkMs; ; waitMs = checkMs) {
    await pause(waitMs, signal).catch(() => undefined);
    const isLast = signal.aborted;
    const displaced = await advanceAll(sidecar, isLast);
    if (displaced !== undefined) {
      for (const [, { disk }] of await attachedVolumes(sidecar)) {
        await new EncryptedDevice(disk).fence();
      }
      log(`all volumes of this pod are fenced, and their I/O fails: ${displaced}`);
      return 'refused';
    }
    if (isLast) return 'stopped';
  }
}

/** Waits for Coordinators and for a manifest that lists the pod, but not for another disk. */
async function mountWithRetries(sidecar: Sidecar): Promise<SidecarOutcome | undefined> {
  const { signal, log } = sidecar;
  const deadlineMs = performance.now() + sidecar.timeoutMs;
  for (let attempt = 1; ; attempt += 1) {
    try {
      await sidecar.withCoordinator(signal, async (coordinator) => {
        for (const claim of sidecar.volumes.claims) await mountOne(sidecar, claim, coordinator);
      });
      return undefined;
    } catch (error) {
      if (!(error instanceof ClientError) && !isUnusableDisk(error)) throw error;
      log(explainError(error));
      if (isUnusableDisk(error) || isFinalRefusal(error)) return 'refused';
    }
    const delayMs = backoffMs(attempt, BACKOFF, nodeRandom);
    if (performance.now() + delayMs >= deadlineMs) return 'gave-up';
    await pause(delayMs, signal).catch(() => undefined);
    if (signal.aborted) return 'gave-up';
  }
}

/** A volume is opened once per pod: opening it again would take it back from a newer holder. */
async function mountOne(
  sidecar: Sidecar,
  claim: Claim,
  coordinator: VolumeCoordinator,
): Promise<void> {
  const { directories, log } = sidecar;
  let volume = await readAttached(directories.state, claim.name);
  if (volume === undefined) {
    const disk = await blockDevice(join(directories.devices, claim.name));
    const kernel = new EncryptedDevice(disk.number);
    const sizeBytes = await openVolume({ ref: refOf(sidecar, claim), disk, kernel, coordinator });
    volume = { disk: disk.number, decrypted: await deviceNumberOf(kernel.path), sizeBytes };
    await writeAttached(directories.state, claim.name, volume);
  }
  await mountVolume(directories, claim, volume, log);
  log(`${claim.name}: mounted, ordinal ${sidecar.holder.ordinal}, ${volume.sizeBytes} bytes`);
}

/** @returns the refusal, if this pod is no longer the holder of a volume */
async function advanceAll(sidecar: Sidecar, isLast: boolean): Promise<string | undefined> {
  const { directories, log } = sidecar;
  let displaced: string | undefined;
  const advance = async (coordinator: VolumeCoordinator): Promise<void> => {
    for (const [claim, { sizeBytes }] of await attachedVolumes(sidecar)) {
      try {
        const disk = await blockDevice(join(directories.devices, claim.name));
        const ports = { ref: refOf(sidecar, claim), disk, coordinator };
        await advanceVolume(ports, sizeBytes, () => flushVolume(directories, claim));
      } catch (error) {
        if (!(error instanceof CodedError)) throw error;
        if (volumeRefusalOf(error) === 'VOLUME_NOT_HOLDER') {
          displaced = explainError(error);
          return;
        }
        log(
          `${claim.name}: still mounted, but the counter did not advance: ${explainError(error)}`,
        );
      }
    }
  };
  // The client must know the short deadline, or it could spend all of it waiting for admission.
  if (isLast) await sidecar.withCoordinator(AbortSignal.timeout(STOP_MS), advance, STOP_MS);
  else await sidecar.withCoordinator(sidecar.signal, advance);
  return displaced;
}

async function attachedVolumes({
  directories,
  volumes,
}: Sidecar): Promise<readonly (readonly [Claim, AttachedVolume])[]> {
  const found: [Claim, AttachedVolume][] = [];
  for (const claim of volumes.claims) {
    const volume = await readAttached(directories.state, claim.name);
    if (volume !== undefined) found.push([claim, volume]);
  }
  return found;
}

function refOf({ workload, holder }: Sidecar, claim: Claim): VolumePorts['ref'] {
  return { workload, volume: claim.name, ...holder };
}

function isUnusableDisk(error: unknown): boolean {
  return error instanceof InitializerError && error.code.startsWith('INITIALIZER_VOLUME_DISK_');
}

/** Two refusals only mean that a concurrent or repeated request got there first. */
function isFinalRefusal(error: unknown): boolean {
  const refusal = volumeRefusalOf(error);
  return ![undefined, 'VOLUME_CREATION_SUPERSEDED', 'VOLUME_COUNTER_UNKNOWN'].includes(refusal);
}
