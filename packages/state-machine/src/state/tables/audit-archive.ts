/**
 * The owners' changes among the leaves that have left the audit log's window. Each page of the
 * window is one tile of the Merkle tree, and is kept as a sparse tree, so its leaves stay provable.
 */
import { badValue, field, readList, writeList } from '@witan/core';
import type { CanonicalReader, CanonicalWriter, Slices } from '@witan/core';
import type { SparseTree } from '@witan/manifest';
import type { TableSection } from '../../encoding/sections.ts';
import { LOG_ARCHIVE_BYTES_MAX } from '../../limits.ts';
import { PAGE } from './leaf-window.ts';

const TILE = field.struct<Omit<SparseTree, 'end'>>({
  start: field.u64,
  bytes: field.bytes(LOG_ARCHIVE_BYTES_MAX),
});

export class AuditArchive {
  readonly #tiles: SparseTree[] = [];
  readonly #bytesMax: number;
  #bytes = 0;

  constructor(bytesMax: number = LOG_ARCHIVE_BYTES_MAX) {
    this.#bytesMax = bytesMax;
  }

  get isEmpty(): boolean {
    return this.#tiles.length === 0;
  }

  /** Oldest first. */
  get tiles(): readonly SparseTree[] {
    return this.#tiles;
  }

  add(tile: SparseTree): void {
    this.#tiles.push(tile);
    this.#bytes += tile.bytes.byteLength;
  }

  /** Drops the tiles before a leaf, and the oldest ones beyond the size limit. */
  prune(before: number): void {
    while (this.#bytes > this.#bytesMax || (this.#tiles[0]?.start ?? before) < before)
      this.#bytes -= this.#tiles.shift()?.bytes.byteLength ?? 0;
  }

  /** Writes the archive as it is at the time of the call. */
  write(writer: CanonicalWriter): Slices {
    return writeList(writer, [...this.#tiles], TILE.write);
  }

  /** Tiles are not hashed here, which would slow down restarts. Clients verify every proof. */
  static *read(reader: CanonicalReader): Slices<AuditArchive> {
    const archive = new AuditArchive();
    yield* readList(reader, Math.ceil(LOG_ARCHIVE_BYTES_MAX / PAGE), (from) => {
      const { start, bytes } = TILE.read(from);
      if (start % PAGE !== 0 || start < (archive.#tiles.at(-1)?.end ?? 0))
        throw badValue('archived leaves at the wrong log position');
      archive.add({ start, end: start + PAGE, bytes });
    });
    return archive;
  }
}

export const AUDIT_ARCHIVE: TableSection<AuditArchive> = { tag: 33, table: AuditArchive };
