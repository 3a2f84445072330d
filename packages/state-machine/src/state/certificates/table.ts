/**
 * The mesh CAs whose certificates may still be in use, and what revocation needs beside the
 * certificate records. See docs/operate/revocation.md.
 */
import {
  badValue,
  field,
  inOrder,
  readList,
  writeBytes,
  writeList,
  type CanonicalReader,
  type CanonicalWriter,
  type Codec,
  type Generation,
  type Sha256Hex,
  type Slices,
  type UnixMillis,
} from '@witan/core';
import { WORKLOADS_MAX, type MeshCaPolicy } from '@witan/manifest';
import type { TableSection } from '../../encoding/sections.ts';
import { ISSUED_MAX, SERIAL_BYTES, WORKLOAD_NAME_BYTES_MAX } from '../../limits.ts';
import type { IssuedIdentity } from '../results.ts';

/** The state version that has this table. */
export const CERTIFICATES_SINCE: number = 5;

/** What a mesh CA's key derives from. */
export interface MeshCaKey {
  /** The generation in which it was created, and the hash of that transition. */
  readonly generation: Generation;
  readonly transition: Sha256Hex;
  /** 0 if it was created with a manifest. */
  readonly rotation: number;
  /** The number of its seed. */
  readonly seed: number;
  readonly salt: Sha256Hex | undefined;
}

export interface MeshCa extends MeshCaKey {
  /** Whether its manifest accepted simulated hardware, which is part of its name (I11). */
  readonly isSimulated: boolean;
  /** Whether it may sign under later manifests. Those who pinned it rely on this not changing. */
  readonly isStable: boolean;
  /** It signed the certificates that were recorded from this log index until the next CA's. */
  readonly sinceIndex: number;
  /** The latest start and the latest end of its certificates' validity. */
  readonly lastNotBeforeMs: number;
  readonly lastNotAfterMs: number;
  /** The latest expiry among its pruned records. */
  readonly prunedUntilMs: number;
  /** The same among those that may be revoked. Its CRL covers only later expiries. */
  readonly unlistedUntilMs: number;
  /**
   * `incomplete`: it may have valid certificates without a record. `distrusted`: one of those may
   * have been revoked, so it gets no CRL.
   */
  readonly records: 'complete' | 'incomplete' | 'distrusted';
}

/** The fields of a CA that has signed nothing. */
export const UNUSED: Omit<MeshCa, keyof MeshCaKey | 'isSimulated' | 'isStable' | 'sinceIndex'> = {
  lastNotBeforeMs: 0,
  lastNotAfterMs: 0,
  prunedUntilMs: 0,
  unlistedUntilMs: 0,
  records: 'complete',
};

/** The earliest timestamps of the current and the previous batch of certificates. */
interface Witnesses {
  readonly count: number;
  readonly currentMs: number;
  readonly previousMs: number;
}

/** Read access to the table. */
export interface CertificatesView {
  /** Undefined until the state version is in use. The table is empty until then. */
  readonly policy: MeshCaPolicy | undefined;
  /** Oldest first. The last one is active. */
  readonly cas: readonly MeshCa[];
  /** The next CA, during a rotation. */
  readonly prepared: MeshCa | undefined;
  /** By serial number: when a certificate was revoked for a name, address or ordinal. */
  readonly lostNames: ReadonlyMap<string, UnixMillis>;
  /** By serial number: the generation of the first certificate that a record also stands for. */
  readonly mergedFrom: ReadonlyMap<string, number>;
  /** By workload of the manifest: its certificates of earlier generations are revoked. */
  readonly validFrom: ReadonlyMap<string, number>;
  /** A time that at least a whole batch of the latest certificates had reached. */
  readonly witnessedMs: number;
  /** The position in `cas` of a certificate's issuer. */
  issuerOf(record: Pick<IssuedIdentity, 'index'>): number;
}

/** More than a month of updates, at one a second. */
const CAS_MAX = 2 ** 22;
const MESH_CA = field.struct<MeshCa>({
  generation: field.generationNumber,
  transition: field.digest,
  rotation: field.u64,
  seed: field.u64,
  salt: field.optional(field.digest),
  isSimulated: field.bool,
  isStable: field.bool,
  sinceIndex: field.u64,
  lastNotBeforeMs: field.u64,
  lastNotAfterMs: field.u64,
  prunedUntilMs: field.u64,
  unlistedUntilMs: field.u64,
  records: field.oneOf(['complete', 'incomplete', 'distrusted'], () => badValue('a CA state')),
});
const HEAD = field.struct<Pick<CertificateTable, 'policy' | 'prepared' | 'witnesses'>>({
  policy: field.optional(field.oneOf(['per-update', 'stable'], () => badValue('a CA policy'))),
  prepared: field.optional(MESH_CA),
  witnesses: field.struct<Witnesses>({
    count: field.u64,
    currentMs: field.u64,
    previousMs: field.u64,
  }),
});
const SERIAL = field.hex(SERIAL_BYTES);
const WORKLOAD = field.text(WORKLOAD_NAME_BYTES_MAX);

export class CertificateTable implements CertificatesView {
  policy: MeshCaPolicy | undefined = undefined;
  cas: MeshCa[] = [];
  prepared: MeshCa | undefined = undefined;
  witnesses: Witnesses = { count: 0, currentMs: 0, previousMs: 0 };
  lostNames: Map<string, UnixMillis> = new Map();
  mergedFrom: Map<string, number> = new Map();
  validFrom: Map<string, number> = new Map();

  get isEmpty(): boolean {
    return this.policy === undefined;
  }

  get witnessedMs(): number {
    return Math.min(this.witnesses.currentMs, this.witnesses.previousMs);
  }

  witness(timeMs: number, batchSize: number): void {
    const { count, currentMs, previousMs } = this.witnesses;
    const leastMs = count === 0 ? timeMs : Math.min(currentMs, timeMs);
    this.witnesses =
      count + 1 < batchSize
        ? { count: count + 1, currentMs: leastMs, previousMs }
        : { count: 0, currentMs: leastMs, previousMs: leastMs };
  }

  issuerOf({ index }: Pick<IssuedIdentity, 'index'>): number {
    let [low, high] = [0, this.cas.length - 1];
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if ((this.cas[middle]?.sinceIndex ?? 0) <= index) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Changes the issuer of a certificate. */
  updateIssuer(record: IssuedIdentity, change: (ca: MeshCa) => MeshCa): void {
    const at = this.issuerOf(record);
    const ca = this.cas[at];
    if (ca !== undefined) this.cas[at] = change(ca);
  }

  /** Notes a new certificate with its issuer. */
  signed(record: IssuedIdentity): void {
    // If the clock went back, certificates whose records were pruned are valid again.
    for (const [at, ca] of this.cas.entries()) {
      const lostUntilMs = ca.isStable ? ca.prunedUntilMs : ca.unlistedUntilMs;
      if (record.notBeforeMs < lostUntilMs) this.cas[at] = incomplete(ca);
    }
    this.updateIssuer(record, (ca) => ({
      ...ca,
      lastNotBeforeMs: Math.max(ca.lastNotBeforeMs, record.notBeforeMs),
      lastNotAfterMs: Math.max(ca.lastNotAfterMs, record.notAfterMs),
    }));
  }

  /** Notes a pruned record with the issuers of all certificates that it stood for. */
  pruned(record: IssuedIdentity, isRevoked: boolean): void {
    const [issuer, first] = [this.issuerOf(record), this.mergedFrom.get(record.serial) ?? Infinity];
    for (let at = issuer; ; at -= 1) {
      const ca = this.cas[at];
      if (ca === undefined || (at < issuer && ca.generation < first)) return;
      this.cas[at] = {
        ...ca,
        prunedUntilMs: Math.max(ca.prunedUntilMs, record.notAfterMs),
        unlistedUntilMs: Math.max(ca.unlistedUntilMs, isRevoked ? record.notAfterMs : 0),
      };
    }
  }

  /** Called at each revocation, because it may concern certificates whose records are pruned. */
  revokePruned(): void {
    this.cas = this.cas.map((ca) => ({ ...ca, unlistedUntilMs: ca.prunedUntilMs }));
  }

  /** Withdraws the CRLs of the CAs with lost records. @param spared keeps its CRL */
  distrustIncomplete(spared?: MeshCa): void {
    this.cas = this.cas.map((ca) =>
      ca !== spared && ca.records === 'incomplete' ? { ...ca, records: 'distrusted' } : ca,
    );
  }

  /**
   * Called after a recovery that may have lost records. That includes former CAs, which sign again
   * if an older backup is restored in between.
   */
  markLoss(): void {
    this.cas = this.cas.map(incomplete);
    this.prepared &&= incomplete(this.prepared);
  }

  write(writer: CanonicalWriter): Slices {
    return inOrder([
      writeBytes(writer, field.encode(HEAD, this)),
      writeList(writer, [...this.cas], MESH_CA.write),
      writeMap(writer, this.lostNames, SERIAL),
      writeMap(writer, this.mergedFrom, SERIAL),
      writeMap(writer, this.validFrom, WORKLOAD),
    ]);
  }

  static *read(reader: CanonicalReader): Slices<CertificateTable> {
    const table = Object.assign(new CertificateTable(), HEAD.read(reader));
    table.cas = yield* readList(reader, CAS_MAX, MESH_CA.read);
    table.lostNames = yield* readMap(reader, ISSUED_MAX, SERIAL, field.time);
    table.mergedFrom = yield* readMap(reader, ISSUED_MAX, SERIAL, field.u64);
    table.validFrom = yield* readMap(reader, WORKLOADS_MAX, WORKLOAD, field.u64);
    return table;
  }
}

export const CERTIFICATES: TableSection<CertificateTable> = { tag: 21, table: CertificateTable };

export function incomplete(ca: MeshCa): MeshCa {
  return ca.records === 'complete' ? { ...ca, records: 'incomplete' } : ca;
}

function writeMap(
  writer: CanonicalWriter,
  map: ReadonlyMap<string, number>,
  key: Codec<string>,
): Slices {
  return writeList(writer, [...map], (to, [name, value]) => {
    key.write(to, name);
    to.u64(value);
  });
}

function* readMap<Value>(
  reader: CanonicalReader,
  sizeMax: number,
  key: Codec<string>,
  value: Codec<Value>,
): Slices<Map<string, Value>> {
  const map = new Map<string, Value>();
  yield* readList(reader, sizeMax, (from) => {
    const name = key.read(from);
    if (map.has(name)) throw badValue('a duplicate entry');
    map.set(name, value.read(from));
  });
  return map;
}
