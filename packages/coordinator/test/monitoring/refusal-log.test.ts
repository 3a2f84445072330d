/** A client that is refused asks again and again; the log says so once a minute. */
import { TransportError } from '@witan/transport';
import { afterEach, beforeEach, expect, it, vi } from 'vitest';
import type { EventLog } from '@witan/telemetry';
import { QUIET_MS, RefusalLog } from '../../src/monitoring/channel-log.ts';

beforeEach(() => {
  vi.useFakeTimers();
});
afterEach(() => {
  vi.useRealTimers();
});

function recording(): { readonly lines: string[]; readonly refusals: RefusalLog } {
  const lines: string[] = [];
  const write =
    (level: string): EventLog['info'] =>
    (message, { closed = '' } = {}) =>
      void lines.push(`${level} ${message} ${String(closed)}`.trim());
  return { lines, refusals: new RefusalLog({ info: write('info'), warn: write('warn') }) };
}

const refusal = (code: 'VERIFIER_NOT_READY' | 'EVIDENCE_REFUSED', verifierCode: string) => ({
  kind: 'handshake-failed' as const,
  remoteAddress: '127.0.0.1:1',
  error: new TransportError(code, 'refused', { verifierCode }),
});

it('writes the first refusal for a cause, and then how many followed', () => {
  const { lines, refusals } = recording();
  for (let count = 0; count < 7_000; count += 1) {
    refusals.refused(refusal('VERIFIER_NOT_READY', 'NO_MANIFEST'));
  }
  refusals.refused(refusal('EVIDENCE_REFUSED', 'SNP_MEASUREMENT'));
  expect(lines).toEqual(['info channel refused', 'warn channel refused']);
  vi.advanceTimersByTime(QUIET_MS);
  expect(lines.slice(2)).toEqual(['info more channels refused 6999']);
  vi.advanceTimersByTime(10 * QUIET_MS);
  expect(lines).toHaveLength(3);
  // After a quiet minute it is news again.
  refusals.refused(refusal('VERIFIER_NOT_READY', 'NO_MANIFEST'));
  expect(lines.slice(3)).toEqual(['info channel refused']);
});

it('keeps a bounded number of causes, and lets the others share one (I10)', () => {
  const { lines, refusals } = recording();
  for (let cause = 0; cause < 1_000; cause += 1) {
    refusals.refused(refusal('EVIDENCE_REFUSED', `CODE_${cause}`));
  }
  expect(lines).toHaveLength(65);
  vi.advanceTimersByTime(QUIET_MS);
  expect(lines.slice(65)).toEqual([`warn more channels refused ${1_000 - 65}`]);
});
