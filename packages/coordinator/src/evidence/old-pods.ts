/**
 * Tracks the pods of releases before 0.4.0. They parse the whole manifest to follow a seed
 * rotation, and stop renewing if it has a field that they do not know (I14).
 */
import { LruMap } from '@witan/core';
import type { GetTrustRequest } from '@witan/protocol';

/** A running sidecar asks for the trust bundle about once a minute. */
const RUNNING_MS = 300_000;
const SIGHTINGS_MAX = 20_000;
const LISTED_MAX = 64;

interface Sighting {
  readonly workload: string;
  /** The newest state version whose manifests the pod reads. */
  readonly stateVersion: number;
  readonly atMs: number;
}

/** The older pods that this replica has served lately. */
export class OldPods {
  readonly #sightings = new LruMap<string, Sighting>(SIGHTINGS_MAX);

  note(
    workloads: readonly string[],
    request: Pick<GetTrustRequest, 'meshVersion' | 'ignoresUnknownFields'>,
    atMs: number = performance.now(),
  ): void {
    if (request.ignoresUnknownFields) return;
    // Only 0.3.0 sends a mesh version.
    const stateVersion = request.meshVersion > 0 ? 4 : 3;
    for (const workload of workloads)
      this.#sightings.set(`${workload} ${stateVersion}`, { workload, stateVersion, atMs });
  }

  /** The workloads with running pods that cannot read a manifest of this state version. */
  below(stateVersion: number, nowMs: number = performance.now()): string[] {
    const running = this.#sightings.values().filter(({ atMs }) => nowMs - atMs < RUNNING_MS);
    return listed(
      running.filter((one) => one.stateVersion < stateVersion).map((one) => one.workload),
    );
  }
}

/** Distinct names, as many as a response holds. */
export function listed(workloads: readonly string[]): string[] {
  return [...new Set(workloads)].toSorted().slice(0, LISTED_MAX);
}
