/** Reads little-endian fields of an event log. Every error includes the offset. */
import { ByteReader } from '@witan/core';
import { AttestationError } from '../errors.ts';

/** Methods throw AttestationError EVENT_LOG_MALFORMED on truncated input. */
export class EventLogReader extends ByteReader {
  protected override readonly isLittleEndian: boolean = true;

  malformed(what: string, expected: string, found: number | string): AttestationError {
    const fields = { what, offset: this.offset, expected, found };
    return new AttestationError('EVENT_LOG_MALFORMED', fields);
  }

  protected truncated(length: number, what: string): Error {
    return this.malformed(what, `${length} more bytes`, this.bytesLeft);
  }
}
