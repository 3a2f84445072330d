/**
 * Builds and signs CRLs from the state, one for each CA whose certificates may still be in use.
 * Workloads control the number of certificates, so the total CRL size is bounded: if it exceeded
 * the message limit, no workload could get credentials (I10).
 */
import { finishSlices, toHex, type Clock, type Slices } from '@witan/core';
import {
  deriveRootCaKey,
  isSimulatedCertificate,
  loadCertificateAuthority,
  meshCaSigner,
  type CertificateSigner,
} from '@witan/keys';
import { inTurns, type Cluster } from '@witan/replica';
import {
  certificatesOf,
  lossEpochOf,
  SALTS_SINCE,
  type IssuedIdentity,
  type MeshCa,
  type StateView,
} from '@witan/state-machine';
import { nodeScheduler } from '../../scheduler.ts';
import { SignedLists } from './signed-lists.ts';
import { held, meshCaKeyOf, rootSeed } from '../../commands/key-seeds.ts';
import { seedOf } from '../../commands/seed-parts.ts';
import {
  entriesOf,
  LIST_BYTES,
  revokedByIssuer,
  withinBudget,
  type RevokedIdentity,
} from './list-contents.ts';
import { ListVersions, type ListsFor } from './list-patches.ts';

/** Cache lifetime of the revocations, because certificates expire. */
const LOOKED_UP_MS = 60_000;
/** Maximum total size of all CRLs. It holds `CRL_ENTRIES_PLANNED` entries and some more. */
const LISTS_BYTES_MAX = 2.5 * 1024 * 1024;
/** Maximum number of certificates listed in a response. The newest are listed. */
const RECORDS_MAX = 8192;
/** More log entries than a cluster ever has. */
const NUMBERS_PER_EPOCH = 2 ** 36;

/** A version that changes whenever workloads should renew their credentials. */
export function trustVersion(
  view: Pick<StateView, 'generation' | 'rotations' | 'secrets' | 'recoveries' | 'versions'>,
): number {
  // After a loss, the same count can stand for other secrets. All members must agree on the number.
  const start = view.versions.inUse >= SALTS_SINCE ? lossEpochOf(view) * NUMBERS_PER_EPOCH : 0;
  return start + view.generation + view.rotations.count + view.secrets.revision;
}

/** The revoked certificates and the CRLs. */
export interface Revocations {
  /** DER, in the order of generations, the lists of roots before them. */
  readonly lists: readonly Uint8Array[];
  /**
   * Number of former CAs with lost records, or too many revocations for a CRL. A verifier
   * that requires a CRL for each CA rejects all certificates of such a CA.
   */
  readonly listsLeftOut: number;
  /** Revoked and not expired, in the order of their issue; the newest where there are more. */
  readonly revoked: readonly RevokedIdentity[];
  readonly revokedCount: number;
  readonly isRevoked: (record: IssuedIdentity) => boolean;
  /** The lists as they are sent to a pod. */
  readonly listsFor: ListsFor;
}

interface CachedRevocations {
  readonly key: string;
  readonly atMs: number;
  readonly revocations: Revocations;
}

/**
 * Caches a cluster's revocations until they change or are a minute old. Signing CRLs for every
 * caller would allow a denial of service (I10).
 */
export class ClusterRevocations {
  readonly #cluster: Keys;
  readonly #clock: Clock;
  readonly #bytesMax: number;
  readonly #signed = new SignedLists();
  readonly #versions = new ListVersions();
  #made: CachedRevocations | undefined;
  #making: Promise<unknown> | undefined;

  /** @param bytesMax of all lists together */
  constructor(cluster: Keys, clock: Clock, bytesMax: number) {
    this.#cluster = cluster;
    this.#clock = clock;
    this.#bytesMax = bytesMax;
  }

  /**
   * Precomputes `current`, yielding to other work. After a change there may be a hundred manifests
   * to parse and CRLs to sign, which takes longer than the election timeout.
   */
  async prepare(): Promise<void> {
    if (this.#fresh() !== undefined) return;
    this.#making ??= inTurns(this.slices(), nodeScheduler).finally(() => {
      this.#making = undefined;
    });
    await this.#making;
  }

  /** The current revocations, computed synchronously unless `prepare` has cached them. */
  current(): Revocations {
    return this.#fresh() ?? finishSlices(this.slices());
  }

  /** Computes the revocations, yielding after each manifest and each CRL. */
  *slices(): Slices<Revocations> {
    // If the state changes meanwhile, the result has the old cache key and counts as stale.
    const [key, now] = [this.#key(), this.#clock.now()];
    const revocations = yield* this.#make(now);
    this.#made = { key, atMs: now, revocations };
    return revocations;
  }

  #key(): string {
    const { machine } = this.#cluster.state;
    return `${trustVersion(machine)}/${machine.revocationNumber}`;
  }

  #fresh(): Revocations | undefined {
    const made = this.#made;
    const isFresh =
      made?.key === this.#key() && Math.abs(this.#clock.now() - made.atMs) < LOOKED_UP_MS;
    return isFresh ? made.revocations : undefined;
  }

  *#make(now: number): Slices<Revocations> {
    const cluster = this.#cluster;
    const view = cluster.state.machine;
    const table = yield* certificatesOf(view);
    const { issuers, revoked } = yield* revokedByIssuer(view, table, now);
    const roots = rootSigners(cluster);
    // No trusted root covers the CAs of a retired seed.
    const counting = issuers.filter(({ ca }) => seedOf(cluster, ca.seed) !== undefined);
    const kept = withinBudget(counting, this.#bytesMax - roots.length * LIST_BYTES);
    const wanted = [
      ...roots.map((root) => ({ name: toHex(root.keyId), entries: () => [], issuer: () => root })),
      ...kept.map((one) => ({
        name: [
          one.ca.transition,
          one.ca.rotation,
          one.ca.seed,
          one.ca.salt,
          one.unlistedUntilMs,
        ].join('/'),
        unlistedUntilMs: one.unlistedUntilMs,
        entries: () => entriesOf(one),
        issuer: () => this.#meshSigner(one.ca),
      })),
    ];
    const [lists, number]: [Uint8Array[], number] = [[], listNumberOf(view)];
    for (const list of wanted) {
      yield;
      lists.push(this.#signed.get({ ...list, revoked: list.entries(), now, number }));
    }
    const names = wanted.map(({ name }) => name);
    this.#signed.keep(new Set(names));
    return {
      lists,
      listsFor: this.#versions.add(lists, names, now),
      listsLeftOut: counting.length - kept.length,
      revoked: revoked.slice(-RECORDS_MAX),
      revokedCount: revoked.length,
      isRevoked: (one) => view.revocationOf(one) !== undefined || table.lostNames.has(one.serial),
    };
  }

  #meshSigner(ca: MeshCa): CertificateSigner {
    const view = this.#cluster.state.machine;
    const key = held(meshCaKeyOf((number) => seedOf(this.#cluster, number), view, ca));
    return meshCaSigner(key, { ...ca, simulated: ca.isSimulated || isSimulatedRoot(view) });
  }
}

/** Returns a cluster's revocations, always the same instance for the same cluster. */
export type RevocationsOf = (cluster: Cluster) => ClusterRevocations;

/** @param clock determines which certificates have expired */
export function rememberRevocations(clock: Clock): RevocationsOf {
  const known = new WeakMap<Cluster, ClusterRevocations>();
  return (cluster) => {
    const revocations =
      known.get(cluster) ?? new ClusterRevocations(cluster, clock, LISTS_BYTES_MAX);
    known.set(cluster, revocations);
    return revocations;
  };
}

/** A CRL number must increase (RFC 5280), even if a recovery has taken the log index back. */
function listNumberOf(view: StateView): number {
  return lossEpochOf(view) * NUMBERS_PER_EPOCH + view.appliedIndex;
}

type Keys = Pick<Cluster, 'seeds' | 'state'>;

function isSimulatedRoot({ rootCertificate }: StateView): boolean {
  return rootCertificate !== undefined && isSimulatedCertificate(rootCertificate);
}

/** The active root, and the other root during a rotation. */
function rootSigners(cluster: Keys): readonly CertificateSigner[] {
  const { clusterId, rootCertificate, rotations } = cluster.state.machine;
  const { root } = rotations;
  const other = root.phase === 'prepared' ? root.newest : root.active - 1;
  const pairs = [
    [rootCertificate, root.active],
    [root.beside, other],
  ] as const;
  return pairs.flatMap(([certificate, number]) => {
    const seed = rootSeed((one) => seedOf(cluster, one), cluster.state.machine, number);
    if (certificate === undefined || seed === undefined) return [];
    const key = deriveRootCaKey(seed, clusterId, number);
    return [loadCertificateAuthority(key, certificate).signer];
  });
}
