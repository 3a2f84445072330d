/** The split into `npm test` and `npm run test:e2e`, and the lookup of external test data. */
import { globSync } from 'node:fs';
import { join, matchesGlob } from 'node:path';
import { describe, expect, it } from 'vitest';
import { testData } from '@witan/testkit/needs';
import { projectOf, SLOW, testFiles } from '../../scripts/test-suites.ts';

const ROOT = join(import.meta.dirname, '../..');

describe('suites', () => {
  const files = [...testFiles().keys()];

  it('include every test file of the repository', () => {
    const all = globSync('{packages,chaos,test,scripts}/**/*.test.ts', {
      cwd: ROOT,
      exclude: ['**/node_modules'],
    });
    expect(files.toSorted()).toEqual(all.toSorted());
  });

  it.each(SLOW)('list slow files that exist: %s', (glob) => {
    expect(files.filter((file) => matchesGlob(file, glob))).not.toEqual([]);
  });

  it.each([
    ['expect(1).toBe(1);', 'shared'],
    ["vi.mock('node:dns');", 'mocked'],
    ["import * as a from './a.ts';\nvi.spyOn(a, 'b');", 'mocked'],
    ['process.memoryUsage();', 'isolated'],
    ['vi.useFakeTimers();', 'clocks'],
    ["vi.spyOn(performance, 'now');", 'clocks'],
    ["vi.spyOn(client, 'close');", 'shared'],
    ["process.env['HOME'] = '/';", 'isolated'],
  ])('run a file with %s as %s', (source, project) => {
    expect(projectOf('packages/telemetry/test/new.test.ts', source)).toBe(project);
  });

  it.each([
    ['expect(1).toBe(1);', ''],
    ['process.memoryUsage();', '-isolated'],
    ['vi.useFakeTimers();', '-isolated'],
  ])('keep a slow file with %s out of npm test', (source, suffix) => {
    expect(projectOf('test/integration/new.test.ts', source)).toBe(`integration${suffix}`);
    expect(projectOf('test/mutants/new.test.ts', source)).toBe(`slow${suffix}`);
  });
});

describe('external test data', () => {
  it('is found in the named directory', () => {
    expect(testData('repository', 'test')).toMatchObject({
      path: import.meta.dirname,
      needed: { skip: false },
    });
  });

  it('is required when a directory is named', () => {
    expect(() => testData('absent', 'test')).toThrow('WITAN_TEST_DATA=none');
  });

  it('needs a filled cache with "public", and skips what is not published', () => {
    const cache = import.meta.dirname;
    expect(() => testData('absent', 'public', `${cache}/absent`)).toThrow('npm run test-data');
    expect(testData('suites.test.ts', 'public', cache).needed.skip).toBe(false);
    expect(testData('absent', 'public', cache).needed.skip).toBe(true);
  });

  it.each(['', 'none'])('is skipped with a reason when the directory is "%s"', (directory) => {
    expect(testData('absent', directory).needed).toEqual({
      skip: true,
      meta: { skipReason: 'test data absent is not published' },
    });
  });
});
