/**
 * Builds and signs CRLs from the state, one for each CA whose certificates may still be in use.
 * Workloads control the number of certificates, so the total CRL size is bounded: if it exceeded
 * the message limit, no workload could get credentials (I10).
 */
import {
  finishSlices,
  fromHex,
  toHex,
  type Clock,
  type Generation,
  type Sha256Hex,
  type Slices,
  type UnixMillis,
} from '@witan/core';
import {
  deriveMeshCaKey,
  deriveRootCaKey,
  isSimulatedCertificate,
  loadCertificateAuthority,
  meshCaSigner,
  type CertificateSigner,
  type RevokedCertificate,
  type Seed,
} from '@witan/keys';
import { inTurns, type Cluster } from '@witan/replica';
import {
  lossEpochOf,
  SALTS_SINCE,
  type IssuedIdentity,
  type RotationRecord,
  type StateView,
} from '@witan/state-machine';
import { FormerManifests } from './former-manifests.ts';
import { nodeScheduler } from '../../scheduler.ts';
import { SignedLists } from './signed-lists.ts';
import { meshCaSeed, rootSeed } from '../../commands/key-seeds.ts';
import { seedOf } from '../../commands/seed-parts.ts';

/** Cache lifetime of the revocations, because certificates expire. */
const LOOKED_UP_MS = 60_000;
/** Maximum total size of all CRLs: half of the limit for a message to a workload. */
const LISTS_BYTES_MAX = 2 * 1024 * 1024;
/** Maximum number of certificates listed in a response. The newest are listed. */
const RECORDS_MAX = 8192;
/** Size of one CRL entry: a 16-byte serial number, a time, and DER overhead. */
const ENTRY_BYTES = 37;
/** Size of an empty CRL. */
const LIST_BYTES = 400;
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

/** A revoked certificate. */
export interface RevokedIdentity extends IssuedIdentity {
  /** The leader's clock at the revocation. */
  readonly revokedAt: UnixMillis;
}

/** The revoked certificates and the CRLs. */
export interface Revocations {
  /** DER, in the order of generations, the lists of roots before them. */
  readonly lists: readonly Uint8Array[];
  /**
   * Number of CAs of previous manifests with too many revoked certificates for a CRL. A verifier
   * that requires a CRL for each CA rejects all certificates of such a CA.
   */
  readonly listsLeftOut: number;
  /** Revoked and not expired, in the order of their issue; the newest where there are more. */
  readonly revoked: readonly RevokedIdentity[];
  readonly revokedCount: number;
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
  readonly #formerManifests = new FormerManifests();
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

  /** A test for revoked certificates. It is fast after `prepare`. */
  matcher(): (record: IssuedIdentity) => boolean {
    const view = this.#cluster.state.machine;
    const takenAt = this.#formerManifests.takenNames(view);
    return (record) => (view.revocationOf(record) ?? takenAt(record)) !== undefined;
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
    yield* this.#readFormerManifests(view, now);
    const { issuers, revoked } = revokedByIssuer(view, now, this.#formerManifests.takenNames(view));
    const roots = rootSigners(cluster);
    const budget = this.#bytesMax - roots.length * LIST_BYTES;
    // No trusted root covers the CAs of a retired seed.
    const counting = issuers.filter((place) => seedOfPlace(cluster, place) !== undefined);
    const kept = withinBudget(counting, budget);
    const wanted = [
      ...roots.map((issuer) => ({ name: toHex(issuer.keyId), revoked: [], issuer: () => issuer })),
      ...kept.map(({ revoked: ofIssuer, ...place }) => ({
        name: `${place.generation}/${place.rotation}`,
        revoked: ofIssuer,
        issuer: () => this.#meshSigner(place),
      })),
    ];
    const lists: Uint8Array[] = [];
    for (const list of wanted) {
      yield;
      lists.push(this.#signed.get({ ...list, now, number: listNumberOf(view) }));
    }
    this.#signed.keep(new Set(wanted.map(({ name }) => name)));
    return {
      lists,
      listsLeftOut: counting.length - kept.length,
      revoked: revoked.slice(-RECORDS_MAX),
      revokedCount: revoked.length,
    };
  }

  /** Parses each manifest that still has valid certificates, so that later steps stay short. */
  *#readFormerManifests(view: StateView, now: number): Slices {
    const generations = new Set<Generation>();
    for (const { generation: number, notAfterMs } of view.issued()) {
      if (notAfterMs > now && number !== view.generation) generations.add(number);
    }
    for (const number of generations) {
      yield;
      this.#formerManifests.of(view, number);
    }
  }

  #meshSigner(place: CaPosition): CertificateSigner {
    const { generation: number, rotation } = place;
    const view = this.#cluster.state.machine;
    const transition = transitionOf(view, number);
    const seed = seedOfPlace(this.#cluster, place);
    if (seed === undefined) throw new Error('only CAs whose seed counts get a list');
    const key = deriveMeshCaKey(seed, view.clusterId, number, transition, rotation);
    // The mark of simulated hardware is part of the CA's name (I11).
    const simulated =
      isSimulatedRoot(view) || (this.#formerManifests.of(view, number)?.isSimulated ?? false);
    return meshCaSigner(key, { generation: number, transition, rotation, simulated });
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

interface CaPosition {
  readonly generation: Generation;
  readonly rotation: number;
}

interface Issuer extends CaPosition {
  readonly revoked: RevokedCertificate[];
}

/** Every mesh CA whose certificates may still be in use, with its revoked certificates. */
function revokedByIssuer(
  view: StateView,
  now: number,
  takenAt: ReturnType<FormerManifests['takenNames']>,
): { readonly issuers: readonly Issuer[]; readonly revoked: readonly RevokedIdentity[] } {
  const issuers = new Map<string, Issuer>();
  const enter = (place: CaPosition): RevokedCertificate[] => {
    const name = `${place.generation}/${place.rotation}`;
    const entry = issuers.get(name) ?? { ...place, revoked: [] };
    issuers.set(name, entry);
    return entry.revoked;
  };
  const { meshCa, records } = view.rotations;
  const activations = records.filter(
    ({ step }) => step.target === 'mesh-ca' && step.step === 'activate',
  );
  enter({ generation: view.generation, rotation: meshCa.active });
  if (meshCa.phase === 'prepared') {
    enter({ generation: view.generation, rotation: meshCa.newest });
  }
  const all: RevokedIdentity[] = [];
  for (const record of view.issued()) {
    if (record.notAfterMs <= now) continue;
    const revoked = enter(issuerOf(view, activations, record));
    const revokedAt = view.revocationOf(record)?.timeMs ?? takenAt(record);
    if (revokedAt === undefined) continue;
    revoked.push({ serial: fromHex(record.serial), revokedAt });
    all.push({ ...record, revokedAt });
  }
  const sorted = [...issuers.values()].toSorted((one, other) => one.generation - other.generation);
  return { issuers: sorted, revoked: all };
}

/** Prefers short CRLs. The active manifest's CAs revoke only displaced holders of volumes. */
function withinBudget(issuers: readonly Issuer[], bytesMax: number): readonly Issuer[] {
  let left = bytesMax;
  const kept = new Set<Issuer>();
  const sizeOf = ({ revoked }: Issuer): number => LIST_BYTES + revoked.length * ENTRY_BYTES;
  for (const issuer of issuers.toSorted((one, other) => sizeOf(one) - sizeOf(other))) {
    left -= sizeOf(issuer);
    if (left < 0) break;
    kept.add(issuer);
  }
  return issuers.filter((issuer) => kept.has(issuer));
}

/** A CRL number must increase (RFC 5280), even if a recovery has taken the log index back. */
function listNumberOf(view: StateView): number {
  return lossEpochOf(view) * NUMBERS_PER_EPOCH + view.appliedIndex;
}

type Keys = Pick<Cluster, 'seeds' | 'state'>;

/** The seed from which a mesh CA's key derives; undefined if it is retired. */
function seedOfPlace(cluster: Keys, place: CaPosition): Seed | undefined {
  return meshCaSeed((number) => seedOf(cluster, number), cluster.state.machine, place);
}

/** The CA that was in use when a certificate was recorded. */
function issuerOf(
  view: StateView,
  activations: readonly RotationRecord[],
  { generation: number, index }: IssuedIdentity,
): CaPosition {
  if (activations.length === 0) return { generation: number, rotation: 0 };
  const transition = transitionOf(view, number);
  const activated = activations.findLast(
    (record) => record.transition === transition && record.index < index,
  );
  return { generation: number, rotation: activated?.version ?? 0 };
}

function transitionOf(view: StateView, number: Generation): Sha256Hex {
  return view.transitions[number]?.transition.previous ?? view.head;
}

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
