/**
 * The snapshot of a state that has grown, made without the half million commands that would lead to
 * it: 100,000 certificates are valid, and the audit log has 350,000 leaves.
 */
import { finishSlices, sha256Hex, unixMillis, type Slices } from '@witan/core';
import { REQUESTS_MAX } from '../src/limits.ts';
import { readSnapshot, writeSnapshot } from '../src/state/parts.ts';
import { IssuingState } from './issuing.ts';
import { key, reading } from './support.ts';

const VALID = 100_000;
const LEAVES = 350_000;

/** In pieces, one behind the other: 105 MiB. */
export function largeSnapshot(): Slices<readonly Uint8Array[]> {
  const small = new IssuingState(1_000);
  small.issue(1);
  const parts = finishSlices(readSnapshot(small.state.encodeSnapshot(), reading));
  const [like] = parts.issued.values();
  if (like === undefined) throw new Error('nothing was issued');
  const { issued, requests, log, epoch, appliedIndex } = parts;
  for (let number = 1; number <= LEAVES; number += 1) {
    const serial = `ff${number.toString(16).padStart(30, '0')}`;
    const digest = sha256Hex(serial.repeat(2));
    const index = appliedIndex + number;
    const record = { ...like, serial, spkiSha256: digest, evidenceSha256: digest, index };
    if (number <= VALID) issued.add(record);
    if (number <= REQUESTS_MAX) {
      requests.add({
        key: key(2 ** 31 + number),
        index,
        digest,
        result: { kind: 'issued', record },
      });
    }
    const leaf = { kind: 'issuance', ...record, measurement: 'ab'.repeat(48) } as const;
    log.append({ ...leaf, epoch, timeMs: unixMillis(record.notBeforeMs) });
  }
  return writeSnapshot({ ...parts, appliedIndex: appliedIndex + LEAVES });
}
