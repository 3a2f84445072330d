/**
 * Caches the two facts that are often needed from previous manifests: the SANs of each workload,
 * and whether they accepted simulated hardware. A cluster may have valid certificates from many
 * manifests and large ones are slow to parse, so each is parsed once.
 */
import { fromUtf8, generation, type UnixMillis } from '@witan/core';
import { dnsNamesOf, hasOrdinal, SINGLE_ORDINAL, type Ordinals } from '@witan/manifest';
import type { IssuedIdentity, StateView } from '@witan/state-machine';
import { isSimulated, type Accepting } from '../../evidence/simulated.ts';

/** The SANs allowed in a workload's certificates. */
interface Names {
  readonly dnsNames: readonly string[];
  readonly ipAddresses: readonly string[];
  readonly ordinals: Ordinals;
}

/** The cached facts of a previous manifest. */
export interface FormerManifest {
  /** Names by workload. */
  readonly names: ReadonlyMap<string, Names>;
  /** Whether it accepted simulated hardware anywhere (I11). */
  readonly isSimulated: boolean;
}

/** The parts of a manifest's JSON that matter here. */
interface Document {
  readonly coordinators: readonly Accepting[];
  readonly workloads: Readonly<
    Record<
      string,
      Partial<Omit<Names, 'ordinals'>> & {
        readonly ordinals?: Partial<Ordinals>;
        readonly referenceValues: readonly Accepting[];
      }
    >
  >;
}

type View = Pick<
  StateView,
  'generation' | 'manifest' | 'manifestBytes' | 'transitions' | 'volumes'
>;
type Issue = Pick<IssuedIdentity, 'generation' | 'workload' | 'serial'>;

/** A lazy cache of one cluster's previous manifests. */
export class FormerManifests {
  /** Keyed by the state's own byte arrays, so that an entry is freed with them. */
  readonly #known = new WeakMap<Uint8Array, FormerManifest>();

  /** @returns undefined for a manifest that the state no longer keeps */
  of(view: Pick<View, 'manifestBytes'>, number: number): FormerManifest | undefined {
    const bytes = view.manifestBytes(generation(number));
    if (bytes === undefined) return undefined;
    const known = this.#known.get(bytes) ?? read(bytes);
    this.#known.set(bytes, known);
    return known;
  }

  /**
   * Finds certificates with a DNS name, IP address or ordinal that the active manifest no longer
   * grants to their workload. This is derived from the state, so every replica gets the same result
   * (I5) and no command is needed. A name that is granted again is valid again.
   *
   * @returns a function that gives the earliest time at which a certificate may have had a
   *   withdrawn name (that of the manifest after its own), or undefined if it has none. A manifest
   *   that is no longer retained is assumed to have granted more names, because a pod that still
   *   matches has renewed its certificate since.
   */
  takenNames(view: View): (record: Issue) => UnixMillis | undefined {
    const known = new Map<string, boolean>();
    return (record) => {
      const ordinal = view.volumes.certificateOf(record.serial)?.ordinal;
      const place = `${record.generation} ${record.workload} ${ordinal ?? ''}`;
      const isTaken = known.get(place) ?? this.#hasTooMany(view, record, ordinal);
      known.set(place, isTaken);
      // Generations count from 1, so this is the transition to the next one.
      return isTaken ? view.transitions[record.generation]?.transition.timeMs : undefined;
    };
  }

  #hasTooMany(view: View, { generation: number, workload }: Issue, ordinal?: number): boolean {
    const now = view.manifest?.workloads.get(workload);
    // All certificates of a workload that was dropped are revoked anyway.
    if (number === view.generation || now === undefined) return false;
    const then = this.of(view, number)?.names.get(workload);
    if (then === undefined) return true;
    if (ordinal !== undefined && !hasOrdinal(now, ordinal)) return true;
    const given = [...dnsNamesOf(now, ordinal), ...now.ipAddresses];
    return ![...dnsNamesOf(then, ordinal), ...then.ipAddresses].every((one) => given.includes(one));
  }
}

/** Parses a manifest that was validated when it was set. It is strict JSON, and so unambiguous. */
function read(bytes: Uint8Array): FormerManifest {
  const { coordinators, workloads } = JSON.parse(fromUtf8(bytes)) as Document;
  const entries = Object.entries(workloads);
  const names = entries.map(([name, { dnsNames = [], ipAddresses = [], ordinals }]) => {
    return [name, { dnsNames, ipAddresses, ordinals: { ...SINGLE_ORDINAL, ...ordinals } }] as const;
  });
  return {
    names: new Map(names),
    isSimulated: isSimulated({ coordinators, workloads: new Map(entries) }),
  };
}
