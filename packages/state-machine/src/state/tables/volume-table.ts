/**
 * The records of encrypted volumes, and the certificates that were issued for an ordinal. Only
 * erased-volumes.ts deletes volume records. A certificate's entry is pruned with
 * its record in the `IssuedTable`, which bounds their number.
 */
import {
  badValue,
  field,
  inOrder,
  readList,
  writeList,
  type CanonicalReader,
  type CanonicalWriter,
  type Codec,
  type Sha256Hex,
  type Slices,
  type UnixMillis,
} from '@witan/core';
import { volumeNameText, type VolumeName, type Workload } from '@witan/manifest';
import * as limits from '../../limits.ts';
import {
  emptyRecord,
  isErased,
  mayCreate,
  VOLUME_RECORD,
  type VolumeRecord,
} from './volume-record.ts';

/** The pod that a certificate is for. */
export interface PodInstance {
  readonly ordinal: number;
  /** SHA-256 of the token under which the pod holds its volumes. */
  readonly tokenSha256: Sha256Hex | undefined;
}

/** One ordinal of a workload. */
type Pod = Pick<VolumeName, 'workload' | 'ordinal'>;

/** A certificate that was issued for an ordinal. */
export interface InstanceCertificate extends PodInstance {
  readonly serial: string;
  readonly workload: string;
  /** Set when the pod is displaced from one of its volumes. The leader's clock. */
  readonly revokedAtMs: UnixMillis | undefined;
}

/** Read access to the volumes. */
export interface VolumesView {
  /** How often a change of holder has revoked certificates. */
  readonly revocations: number;
  /** Number of records. */
  readonly size: number;
  /** The erased volumes by name, in no particular order. */
  readonly erased: ReadonlyMap<string, VolumeRecord>;
  /** Returns the record, or an empty one if the name was never used. */
  get(name: VolumeName): VolumeRecord;
  /** Returns all records, in the order of their first use. */
  records(): Iterable<VolumeRecord>;
  /** Returns true if the name has a record or one can be added. */
  hasRoomFor(name: VolumeName): boolean;
  certificateOf(serial: string): InstanceCertificate | undefined;
  /** Returns the serial numbers of the certificates of all holders of an ordinal's volumes. */
  serialsOf(pod: Pod): ReadonlySet<string>;
}

const instance = { ordinal: field.u64, tokenSha256: field.optional(field.digest) };
export const POD_INSTANCE: Codec<PodInstance> = field.struct<PodInstance>(instance);
const CERTIFICATE = field.struct<InstanceCertificate>({
  serial: field.hex(limits.SERIAL_BYTES),
  workload: field.text(limits.WORKLOAD_NAME_BYTES_MAX),
  ...instance,
  revokedAtMs: field.optional(field.time),
});

export class VolumeTable implements VolumesView {
  /** The highest counter of a dropped record. Snapshots store it in `FORGOTTEN_VOLUMES`. */
  forgottenUpTo: number = 0;
  readonly erased: Map<string, VolumeRecord> = new Map();
  readonly #records = new Map<string, VolumeRecord>();
  readonly #certificates = new Map<string, InstanceCertificate>();
  /** Serial numbers of holders' certificates, by ordinal. Derived from `#certificates`. */
  readonly #serials = new Map<string, Set<string>>();
  #revocations = 0;

  /** Snapshots omit an empty table. */
  get isEmpty(): boolean {
    return this.#records.size + this.#certificates.size + this.#revocations === 0;
  }

  get size(): number {
    return this.#records.size;
  }

  /** Number of displacements that have revoked certificates. */
  get revocations(): number {
    return this.#revocations;
  }

  get(name: VolumeName): VolumeRecord {
    return this.#records.get(volumeNameText(name)) ?? emptyRecord(name, this.forgottenUpTo);
  }

  records(): Iterable<VolumeRecord> {
    return this.#records.values();
  }

  hasRoomFor(name: VolumeName): boolean {
    const records = this.#records;
    return records.size < limits.VOLUME_RECORDS_MAX || records.has(volumeNameText(name));
  }

  certificateOf(serial: string): InstanceCertificate | undefined {
    return this.#certificates.get(serial);
  }

  serialsOf(pod: Pod): ReadonlySet<string> {
    return this.#serials.get(podKey(pod)) ?? new Set();
  }

  /**
   * Stores a record. If that displaces the holder, it revokes the holder's certificates.
   *
   * @returns true if it revoked any
   */
  put(record: VolumeRecord, timeMs: UnixMillis): boolean {
    const { name } = record;
    const tokenSha256 = this.get(name).holder?.tokenSha256;
    this.#store(volumeNameText(name), record);
    if (tokenSha256 === undefined || tokenSha256 === record.holder?.tokenSha256) return false;
    const revoked = [...this.serialsOf(name)]
      .flatMap((serial) => this.#certificates.get(serial) ?? [])
      .filter((one) => one.tokenSha256 === tokenSha256 && one.revokedAtMs === undefined);
    if (revoked.length === 0) return false;
    for (const one of revoked) this.#certificates.set(one.serial, { ...one, revokedAtMs: timeMs });
    this.#revocations += 1;
    return true;
  }

  #store(name: string, record: VolumeRecord): void {
    this.#records.set(name, record);
    if (isErased(record)) this.erased.set(name, record);
    else this.erased.delete(name);
  }

  /** Drops the record of an erased volume. */
  forget({ name, erasedUpTo }: VolumeRecord): void {
    this.forgottenUpTo = Math.max(this.forgottenUpTo, erasedUpTo);
    this.#records.delete(volumeNameText(name));
    this.erased.delete(volumeNameText(name));
  }

  /**
   * Called after a recovery that may have lost state. A volume that takes a blank disk may have
   * been created since, and its application must not start on an empty one unnoticed (I13).
   */
  markUnknown(workloads: Iterable<Workload>): void {
    for (const name of volumeNamesOf(workloads)) {
      const record = this.get(name);
      if (!mayCreate(record) || !this.hasRoomFor(name)) continue;
      this.#store(volumeNameText(name), { ...record, state: 'unknown' });
    }
  }

  addCertificate(certificate: InstanceCertificate): void {
    const { serial, tokenSha256 } = certificate;
    this.#certificates.set(serial, certificate);
    if (tokenSha256 === undefined) return;
    const pod = podKey(certificate);
    this.#serials.set(pod, (this.#serials.get(pod) ?? new Set<string>()).add(serial));
  }

  pruneCertificate(serial: string): void {
    const certificate = this.#certificates.get(serial);
    if (certificate === undefined) return;
    this.#certificates.delete(serial);
    const pod = podKey(certificate);
    const serials = this.#serials.get(pod);
    serials?.delete(serial);
    if (serials?.size === 0) this.#serials.delete(pod);
  }

  /** Writes the table as it is at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    return inOrder([
      writeList(writer, [...this.#records.values()], VOLUME_RECORD.write),
      writeList(writer, [...this.#certificates.values()], CERTIFICATE.write),
      writeNumber(writer, this.#revocations),
    ]);
  }

  static *read(reader: CanonicalReader): Slices<VolumeTable> {
    const table = new VolumeTable();
    yield* readList(reader, limits.VOLUME_RECORDS_MAX, (from) => {
      const record = VOLUME_RECORD.read(from);
      const name = volumeNameText(record.name);
      if (table.#records.has(name)) throw badValue('a duplicate volume');
      table.#store(name, record);
    });
    yield* readList(reader, limits.ISSUED_MAX, (from) => {
      const certificate = CERTIFICATE.read(from);
      if (table.#certificates.has(certificate.serial)) throw badValue('a duplicate certificate');
      table.addCertificate(certificate);
    });
    table.#revocations = reader.u64();
    return table;
  }
}

function* volumeNamesOf(workloads: Iterable<Workload>): Iterable<VolumeName> {
  for (const { name: workload, encryptedVolumes, ordinals } of workloads) {
    for (const volume of encryptedVolumes) {
      for (let offset = 0; offset < ordinals.count; offset += 1) {
        yield { workload, volume, ordinal: ordinals.start + offset };
      }
    }
  }
}

function podKey({ workload, ordinal }: Pod): string {
  return `${workload}/${ordinal}`;
}

function* writeNumber(writer: CanonicalWriter, value: number): Slices {
  yield;
  writer.u64(value);
}
