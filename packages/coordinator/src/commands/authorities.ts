/**
 * The cluster's CAs: the certificates that a leader creates for a command, and the keys of the
 * active CAs. Every seed holder derives the same keys; the certificates are in the state (I8).
 */
import {
  unixMillis,
  type ClusterId,
  type Crypto,
  type Generation,
  type Sha256Hex,
} from '@witan/core';
import {
  createCrossCertificate,
  createMeshCaCertificate,
  createRootCertificate,
  deriveMeshCaKey,
  deriveRootCaKey,
  loadCertificateAuthority,
  randomSerial,
  type CertificateAuthority,
  type Seed,
} from '@witan/keys';
import { transitionHash, type RotationStep, type Transition } from '@witan/manifest';
import { activeMeshCa, saltFor, type StateView } from '@witan/state-machine';
import { held, rootSeed, salted } from './key-seeds.ts';

const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;
const ROOT_LIFETIME_MS = 20 * YEAR_MS;
/**
 * A root is valid from the first date, and for its lifetime after the second at least. Every other
 * CA has its root's validity, so none depends on the clock that created it.
 */
const [ROOT_START_MS, ROOT_CREATED_MS_MIN] = [Date.UTC(2000, 0), Date.UTC(2026, 0)];

/** Inputs for creating CAs. */
export interface AuthorityOptions {
  /** A seed by its number; undefined where it is not held. */
  readonly seedOf: (number: number) => Seed | undefined;
  readonly view: StateView;
  readonly crypto: Crypto;
}

/** The active root, or a new one for the first manifest, and the mesh CA of a new generation. */
export function createCertificates(
  { seedOf, view, crypto }: AuthorityOptions,
  transition: Transition,
  simulated: boolean,
): { readonly root: Uint8Array; readonly meshCa: Uint8Array } {
  const { clusterId, rotations } = view;
  const seed = seedInUse(seedOf, rotations.seeds.number);
  const root = view.rootCertificate ?? createRoot(seed, clusterId, 0, transition.timeMs, simulated);
  const ofRoot = held(rootSeed(seedOf, view, rotations.root.active));
  const rootKey = deriveRootCaKey(ofRoot, clusterId, rotations.root.active);
  const authority = loadCertificateAuthority(rootKey, root);
  const place = { generation: transition.generation, hash: transitionHash(transition, crypto) };
  const meshCa = createMeshCa({ seed, clusterId, ...place, rotation: 0 }, authority, simulated);
  return { root, meshCa };
}

/** The certificates for a rotation step, in the order that the state machine expects. */
export function rotationCertificates(
  { seedOf, view }: AuthorityOptions,
  step: RotationStep,
  timeMs: number,
  simulated: boolean,
): readonly Uint8Array[] {
  const { clusterId, generation, head: hash, rotations, rootCertificate } = view;
  if (rootCertificate === undefined) return [];
  const seed = salted(seedInUse(seedOf, rotations.seeds.number), view, saltFor(view, step));
  const ofRoot = held(rootSeed(seedOf, view, rotations.root.active));
  const rootKey = deriveRootCaKey(ofRoot, clusterId, rotations.root.active);
  const inUse = loadCertificateAuthority(rootKey, rootCertificate);
  if (step.target === 'mesh-ca' && step.step === 'prepare') {
    const rotation = rotations.meshCa.newest + 1;
    const place = { seed, clusterId, generation, hash, rotation };
    return [createMeshCa(place, inUse, simulated)];
  }
  if (step.target !== 'root') return [];
  if (step.step === 'prepare') {
    const next = createRoot(seed, clusterId, rotations.root.newest + 1, timeMs, simulated);
    const cross = createCrossCertificate(inUse, next, {
      serial: randomSerial(),
      ...inUse.validity,
      simulated,
    });
    return [next, cross];
  }
  const { beside, newest } = rotations.root;
  if (step.step !== 'activate' || beside === undefined) return [];
  const ofNext = held(rootSeed(seedOf, view, newest));
  const next = loadCertificateAuthority(deriveRootCaKey(ofNext, clusterId, newest), beside);
  const ca = activeMeshCa(view);
  const ofMeshCa = salted(held(seedOf(ca.seed)), view, ca.salt);
  return [createMeshCa({ ...ca, seed: ofMeshCa, clusterId, hash: ca.transition }, next, simulated)];
}

/** A seed that the state names as one in use, so that every member holds it. */
export function seedInUse(seedOf: AuthorityOptions['seedOf'], number: number): Seed {
  return held(seedOf(number));
}

function createRoot(
  seed: Seed,
  clusterId: ClusterId,
  rotation: number,
  timeMs: number,
  simulated: boolean,
): Uint8Array {
  return createRootCertificate({
    rootKey: deriveRootCaKey(seed, clusterId, rotation),
    clusterId,
    rotation,
    serial: randomSerial(),
    notBefore: unixMillis(Math.max(0, Math.min(ROOT_START_MS, timeMs - 24 * HOUR_MS))),
    notAfter: unixMillis(Math.max(timeMs, ROOT_CREATED_MS_MIN) + ROOT_LIFETIME_MS),
    simulated,
  });
}

interface MeshCaPosition {
  readonly seed: Seed;
  readonly clusterId: ClusterId;
  readonly generation: Generation;
  readonly hash: Sha256Hex;
  readonly rotation: number;
}

function createMeshCa(
  { seed, clusterId, generation, hash, rotation }: MeshCaPosition,
  root: CertificateAuthority,
  simulated: boolean,
): Uint8Array {
  return createMeshCaCertificate({
    root,
    meshCaKey: deriveMeshCaKey(seed, clusterId, generation, hash, rotation),
    generation,
    transition: hash,
    rotation,
    serial: randomSerial(),
    ...root.validity,
    simulated,
  });
}
