/** The lifecycle of keys and certificates: rotations and revocations. */
import { assert, type CanonicalReader, type CanonicalWriter } from '@witan/core';
import { Revocations } from './tables/revocations.ts';
import type { GivenShares } from './tables/recovery-shares.ts';
import { Rotations, type RotationRecord } from './tables/rotations.ts';
import type { SeedRecord, Seeds } from './tables/seeds.ts';

/** An accepted rotation step and its new key material. */
export interface Rotation {
  readonly record: RotationRecord;
  readonly certificates: readonly Uint8Array[];
  /** Present only for `seed activate`. */
  readonly seed?: ActivatedSeed | undefined;
}

/** A newly activated seed and its recovery shares. */
export interface ActivatedSeed {
  readonly record: SeedRecord;
  readonly shares: GivenShares;
}

export class Lifecycle {
  readonly rotations: Rotations;
  readonly revocations: Revocations;

  constructor(
    rotations: Rotations = new Rotations(),
    revocations: Revocations = new Revocations(),
  ) {
    this.rotations = rotations;
    this.revocations = revocations;
  }

  /** @param inUse the certificates that were active before the step */
  rotated(
    { record, certificates, seed }: Rotation,
    inUse: {
      readonly rootCertificate: Uint8Array | undefined;
      readonly meshCaCertificate: Uint8Array | undefined;
    },
  ): void {
    const { rootCertificate: root, meshCaCertificate: meshCa } = inUse;
    assert(root !== undefined && meshCa !== undefined, 'rotations follow a manifest');
    this.rotations.append(record, certificates, { root, meshCa });
    const { step, index } = record;
    if (step.target !== 'seed') return;
    const { seeds } = this.rotations;
    if (step.step === 'prepare') seeds.prepared(index);
    else if (step.step === 'retire') seeds.retired(index);
    else {
      assert(seed !== undefined, 'a seed comes into force with its link');
      seeds.activated(seed.record);
      this.rotations.seedActivated(seed.record.firstVersions);
    }
  }

  /** Called after a full recovery, which may have lost every replica that held the next seed. */
  recovered(): void {
    this.rotations.seeds.recovered();
  }

  write(writer: CanonicalWriter): void {
    this.rotations.write(writer);
    this.revocations.write(writer);
  }

  /** @param seeds the seeds of the state that is being read */
  static read(reader: CanonicalReader, seeds: Seeds): Lifecycle {
    return new Lifecycle(Rotations.read(reader, seeds), Revocations.read(reader));
  }
}
