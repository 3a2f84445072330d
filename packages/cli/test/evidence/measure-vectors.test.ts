/** Launch measurements against the answers of real machines and of other people's calculators. */
import { expect, it } from 'vitest';
import { testData } from '@witan/testkit/needs';
import { runMeasureVectors } from '../../testing/measure-vectors.ts';
import { Desk } from '../support/desk.ts';

const DATA = testData('vectors/measure/expected.json');
const FILE = DATA.path;

it('gives the known answers', DATA.needed, () => {
  const outcomes = runMeasureVectors(FILE);
  expect(outcomes.filter(({ status }) => status === 'FAILED')).toEqual([]);
  expect(outcomes.filter(({ status }) => status === 'passed').length).toBeGreaterThan(20);
});

it('fails wrong answers, unknown fields and kinds, and skips absent firmware', async () => {
  const desk = await Desk.open();
  const input = { runtime: 'go', kata: '4.1.0', podCpuLimitMillis: 1, configuration: {} };
  const path = await desk.write('expected.json', {
    external: { absent: { path: desk.path('absent'), sha256: '' } },
    cases: [
      { kind: 'kata', input, expected: { vcpus: 2 } },
      { kind: 'kata', input, expected: { vcpus: 1 } },
      { kind: 'kata', input, expected: { other: 1 } },
      { kind: 'other', input, expected: { vcpus: 2 } },
      { kind: 'mrtd', input: { firmware: 'absent' }, expected: { mrTd: '' } },
    ],
  });
  const statuses = runMeasureVectors(path).map(({ status }) => status);
  await desk.close();
  expect(statuses).toEqual(['passed', 'FAILED', 'FAILED', 'FAILED', 'skipped']);
});
