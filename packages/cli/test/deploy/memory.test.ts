/** The Coordinators' memory limit. */
import { expect, it } from 'vitest';
import { memoryFindings } from '../../src/diagnosis/limits.ts';
import {
  memoryOnTdx,
  mergeOptions,
  settingsOfOptions,
} from '../../src/installation/recorded-options.ts';

it('changes on TDX only together with new reference values', () => {
  expect(memoryOnTdx({}, '1Gi', '3Gi')).toBe('1Gi');
  expect(() => memoryOnTdx({ memory: '3Gi' }, '1Gi')).toThrow(
    expect.objectContaining({ code: 'CLI_USAGE' }),
  );
  expect(memoryOnTdx({ memory: '3Gi' }, '1Gi', '3Gi')).toBe('3Gi');
  expect(memoryOnTdx({ memory: '3Gi', referenceValuesFrom: 'new.json' }, '1Gi')).toBe('3Gi');
});

it('is the former one on TDX for a backup, which does not record it', () => {
  expect(memoryOnTdx({}, '')).toBe('1Gi');
});

it.for(['3', '0Gi', '3GB'])('is not %s', (memory) => {
  expect(() => settingsOfOptions(mergeOptions({ memory }))).toThrow(
    expect.objectContaining({ code: 'CLI_USAGE' }),
  );
});

it('is reported if it is too small', () => {
  const at = (gib: number) =>
    memoryFindings({
      slot: 'witan-0',
      counters: { memory_limit_bytes: gib * 2 ** 30, memory_needed_bytes: 2 ** 31 },
    });
  expect(at(2)).toEqual([]);
  expect(at(1)[0]?.next).toContain('witan upgrade --memory 2Gi');
});
