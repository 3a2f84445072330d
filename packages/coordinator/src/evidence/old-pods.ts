/**
 * Tracks the pods of releases before 0.4.0. To follow a seed rotation, they parse and keep every
 * manifest since their floor. An unknown field or a lack of memory ends their renewals (I14).
 */
import { generation, LruMap } from '@witan/core';
import type { GetTrustRequest } from '@witan/protocol';
import type { StateView } from '@witan/state-machine';

/** A running sidecar asks for the trust bundle about once a minute. */
const RUNNING_MS = 300_000;
const SIGHTINGS_MAX = 20_000;
const LISTED_MAX = 64;
/** The total size of the manifests that such a sidecar can parse within its memory limit. */
const MANIFESTS_BYTES_MAX = 1024 * 1024;

type View = Pick<StateView, 'generation' | 'manifest' | 'manifestBytes'>;

interface Sighting {
  readonly workload: string;
  /** The newest state version whose manifests the pod reads. */
  readonly stateVersion: number;
  /** The generation that may be its floor, and the state version of that manifest. */
  readonly floor: number;
  readonly floorVersion: number;
  readonly atMs: number;
}

/** The older pods that this replica has served lately. */
export class OldPods {
  readonly #sightings = new LruMap<string, Sighting>(SIGHTINGS_MAX);

  note(
    view: View,
    workloads: readonly string[],
    request: Pick<GetTrustRequest, 'meshVersion' | 'ignoresUnknownFields'>,
    atMs: number = performance.now(),
  ): void {
    if (request.ignoresUnknownFields) return;
    // Only 0.3.0 sends a mesh version.
    const stateVersion = request.meshVersion > 0 ? 4 : 3;
    const [floor, floorVersion] = [view.generation, view.manifest?.stateVersion ?? 0];
    for (const workload of workloads) {
      const sighting = { workload, stateVersion, floor, floorVersion, atMs };
      this.#sightings.set(`${workload} ${stateVersion} ${floor}`, sighting);
    }
  }

  /** The workloads with running pods that cannot read on to a manifest of this state version. */
  below(view: View, stateVersion: number, nowMs: number = performance.now()): string[] {
    const oldest = oldestFloor(view);
    const stranded = this.#sightings
      .values()
      .filter(({ atMs }) => nowMs - atMs < RUNNING_MS)
      .filter(
        (one) => one.floor < oldest || one.stateVersion < Math.max(stateVersion, one.floorVersion),
      );
    return listed(stranded.map((one) => one.workload));
  }
}

/** The first generation from which all manifests are retained, and fit into a sidecar. */
function oldestFloor(view: View): number {
  let bytes = 0;
  for (let at: number = view.generation; at > 0; at -= 1) {
    bytes += view.manifestBytes(generation(at))?.byteLength ?? Infinity;
    if (bytes > MANIFESTS_BYTES_MAX) return at + 1;
  }
  return 0;
}

/** Distinct names, as many as a response holds. */
export function listed(workloads: readonly string[]): string[] {
  return [...new Set(workloads)].toSorted().slice(0, LISTED_MAX);
}
