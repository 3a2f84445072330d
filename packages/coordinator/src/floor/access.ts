/**
 * The connection to the floor keeper, with the client certificate that identifies this cluster. Its
 * key exists only where the seed is, because a host with write access could roll the checkpoint
 * back.
 */
import { generateKeyPairSync } from 'node:crypto';
import { unixMillis, type ClusterId } from '@witan/core';
import { etcdKeeper, type FloorKeeper, type FloorKeeperSettings } from '@witan/floor-keeper';
import {
  certificatePem,
  createFloorKeeperCa,
  deriveFloorKeeperCaKey,
  issueFloorKeeperClient,
  loadCertificateAuthority,
  privateKeyPemOf,
  randomSerial,
  seedFromBytes,
  spkiOf,
  type CertificateAuthority,
} from '@witan/keys';
import { decodeSeeds, type SeedBundle } from '@witan/replica';
import { rootSeed, type KeyView } from '../commands/key-seeds.ts';

/** Effectively unlimited: the keeper has its own clock, and this host's clock is untrusted. */
const VALIDITY = {
  notBefore: unixMillis(Date.UTC(2020, 0, 1)),
  notAfter: unixMillis(Date.UTC(2070, 0, 1)),
};

/** A state and the seeds that it names, from a running cluster or from a disk. */
export interface SeededState {
  readonly machine: KeyView;
  readonly seed: SeedBundle;
}

/**
 * The client CAs that a keeper must trust for this cluster: those of the active root and of a
 * prepared successor.
 */
export function keeperAuthorities({ machine, seed }: SeededState): readonly CertificateAuthority[] {
  const { active, newest } = machine.rotations.root;
  const seedOf = (number: number) => {
    const held = decodeSeeds(seed).seeds.find((candidate) => candidate.number === number);
    return held && seedFromBytes(held.seed.expose());
  };
  return [...new Set([active, newest])].flatMap((rotation) => {
    const ofRoot = rootSeed(seedOf, machine, rotation);
    if (ofRoot === undefined) return [];
    const { clusterId } = machine;
    const caKey = deriveFloorKeeperCaKey(ofRoot, clusterId, rotation);
    const request = { ...VALIDITY, simulated: false, clusterId, rotation, serial: randomSerial() };
    return [loadCertificateAuthority(caKey, createFloorKeeperCa({ ...request, caKey }))];
  });
}

/** One connection, which is replaced when the cluster or its root changes. */
export class KeeperAccess {
  readonly #settings: FloorKeeperSettings;
  #open: { readonly name: string; readonly keeper: Promise<FloorKeeper> } | undefined;

  constructor(settings: FloorKeeperSettings) {
    this.#settings = settings;
  }

  async to(state: SeededState): Promise<FloorKeeper> {
    const { clusterId, rotations } = state.machine;
    const name = `${clusterId}/${rotations.root.active}`;
    if (this.#open?.name !== name) {
      this.close();
      this.#open = { name, keeper: this.#connect(clusterId, state) };
    }
    return this.#open.keeper;
  }

  close(): void {
    void this.#open?.keeper.then((keeper) => {
      keeper.close();
    });
    this.#open = undefined;
  }

  #connect(clusterId: ClusterId, state: SeededState): Promise<FloorKeeper> {
    const [authority] = keeperAuthorities(state);
    if (authority === undefined) throw new Error('the seed of the root in use is held');
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
    const request = { ...VALIDITY, simulated: false, serial: randomSerial() };
    const leaf = issueFloorKeeperClient(authority, clusterId, spkiOf(privateKey), request);
    return etcdKeeper(this.#settings, {
      certificatesPem: certificatePem(leaf),
      privateKeyPem: privateKeyPemOf(privateKey),
    });
  }
}
