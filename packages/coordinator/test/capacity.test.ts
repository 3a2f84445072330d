/** The memory budget of a replica. */
import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { BACKUP_BYTES_MAX } from '@witan/manifest';
import { capacityFor, gibToRestore, memoryGauges } from '../src/capacity.ts';

const [MIB, GIB] = [2 ** 20, 2 ** 30];
const read = (path: string): string =>
  readFileSync(new URL(`../../../${path}`, import.meta.url), 'utf8');

it('fits the installed container, with all connections and a large state (I10)', () => {
  const [, gib] =
    /limits:[^]*?memory: (\d+)Gi/.exec(read('deploy/overlays/snp/stateful-set.yaml')) ?? [];
  const capacity = capacityFor(Number(gib) * GIB);
  expect(capacity.connectionsMax).toBe(6144);
  expect(memoryGauges(capacity, 186 * MIB).memory_needed_bytes).toBe(capacity.limitBytes);
  expect(memoryGauges(capacity, 187 * MIB).memory_needed_bytes).toBe(capacity.limitBytes + GIB);
});

it('names a limit that restores each size of backup', () => {
  for (let bytes = BACKUP_BYTES_MAX; bytes > 0; bytes -= MIB) {
    expect(capacityFor(gibToRestore(bytes) * GIB).restoreBytesMax).toBeGreaterThanOrEqual(bytes);
  }
});

it.for([2, 3, 4, 6])('is what the sizing guide says for %d GiB', (gib) => {
  const { downloadBytesMax, restoreBytesMax } = capacityFor(gib * GIB);
  const cells = [downloadBytesMax / 2, restoreBytesMax].map(
    (bytes) => `${Math.min(Math.floor(bytes / MIB), 512)} MiB`,
  );
  const guide = read('docs/install/sizing.md').replaceAll(/ +/g, ' ');
  expect(guide).toContain(`| ${gib} GiB | ${cells.join(' | ')} |`);
});
