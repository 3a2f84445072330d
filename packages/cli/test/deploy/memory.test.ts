/** The Coordinators' memory limit. */
import { expect, it } from 'vitest';
import { memoryFindings } from '../../src/commands/doctor/limits.ts';
import {
  memoryOnTdx,
  mergeOptions,
  readRecordedOptions,
  settingsOfOptions,
} from '../../src/commands/install/recorded-options.ts';

it('changes on TDX only together with new reference values', () => {
  const { memory: _, ...released } = mergeOptions({});
  const previous = readRecordedOptions(released);
  expect(memoryOnTdx({}, previous)).toBe('1Gi');
  expect(memoryOnTdx({}, readRecordedOptions(mergeOptions({})))).toBe('3Gi');
  expect(() => memoryOnTdx({ memory: '3Gi' }, previous)).toThrow(
    expect.objectContaining({ code: 'CLI_USAGE' }),
  );
  expect(memoryOnTdx({ memory: '3Gi', referenceValuesFrom: 'new.json' }, previous)).toBe('3Gi');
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
