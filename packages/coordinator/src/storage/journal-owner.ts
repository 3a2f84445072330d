/** The plaintext identity of the writer in each segment. It proves nothing by itself. */
import {
  CanonicalReader,
  CanonicalWriter,
  field,
  type ClusterId,
  type Epoch,
  type IncarnationId,
} from '@witan/core';

const LABEL = 'witan/journal-owner/v1';

/** The writer of a journal. */
export interface JournalOwner {
  readonly clusterId: ClusterId;
  readonly epoch: Epoch;
  readonly incarnation: IncarnationId;
}

const OWNER = field.struct<JournalOwner>({
  clusterId: field.clusterId,
  epoch: field.epoch,
  incarnation: field.incarnation,
});

/** The canonical bytes of an owner. */
export function encodeOwner(owner: JournalOwner): Uint8Array {
  return new CanonicalWriter().text(LABEL).fixed(field.encode(OWNER, owner)).finish();
}

/** @throws CanonicalError or IdError for anything that `encodeOwner` did not write */
export function decodeOwner(bytes: Uint8Array): JournalOwner | undefined {
  const reader = new CanonicalReader(bytes);
  if (reader.text(64) !== LABEL) return undefined;
  const owner = OWNER.read(reader);
  reader.end();
  return owner;
}
