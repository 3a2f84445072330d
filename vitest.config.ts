/** The vitest projects. scripts/test-suites.ts assigns the test files to them. */
import { availableParallelism } from 'node:os';
import { defineConfig, type TestProjectInlineConfiguration } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';
import { testFiles, type Project } from './scripts/test-suites.ts';

/**
 * Vitest starts with the largest files. These and the smoke test are small but take minutes:
 * started last, they would leave the other workers idle.
 */
const FIRST = [
  /\/test\/mutants\//,
  /\/test\/integration\/helm\//,
  /\/test\/integration\/(\w+\/)?(chaos|drill|floor-keeper|operators|released|tutorial)\.test\.ts$/,
];

class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    const isFirst = ({ moduleId, project }: TestSpecification): boolean =>
      project.name === 'smoke' || FIRST.some((pattern) => pattern.test(moduleId));
    return [...sorted.filter(isFirst), ...sorted.filter((file) => !isFirst(file))];
  }
}

const FILES = [...testFiles()];
/** Node loads the product's sources, which run faster without vitest's support for `vi.mock`. */
const NATIVE = { server: { deps: { external: [/\/(packages|chaos)\/[^/]+\/(src|testing)\//] } } };
/** Node loads these even for tests that mock, so mocks do not apply inside them. */
const LEAVES =
  /\/packages\/(attestation|core|downloads|kubernetes|manifest|oci|protocol|raft-ts)\/src\//;
const TIMEOUTS = { testTimeout: 60_000, hookTimeout: 60_000 };
const UNIT = { ...NATIVE, ...TIMEOUTS };
const CLUSTER = { ...NATIVE, testTimeout: 180_000, hookTimeout: 180_000 };
/** Except for the smoke test, real clusters run after the unit tests, two files at a time. */
const CLUSTERS = { ...CLUSTER, maxWorkers: 2, sequence: { groupOrder: 1 } };

function project(
  name: Project,
  options: TestProjectInlineConfiguration['test'],
): TestProjectInlineConfiguration {
  const include = FILES.filter(([, owner]) => owner === name).map(([file]) => file);
  // The default of one second is too short on a busy machine.
  const expect = { poll: { timeout: 10_000 } };
  const setupFiles = ['scripts/test-seed.ts', 'scripts/test-cleanup.ts'];
  return { test: { name, include, expect, setupFiles, ...options } };
}

export default defineConfig({
  test: {
    // One more worker than cores, because many tests wait for I/O or timers.
    maxWorkers: availableParallelism() + 1,
    globalSetup: ['scripts/test-bundles.ts'],
    sequence: { sequencer: LongestFirst },
    projects: [
      project('shared', { ...UNIT, isolate: false }),
      project('clocks', { ...UNIT, isolate: false }),
      project('isolated', UNIT),
      // Another mode gets another Vite server. A shared one would cache the decisions of `NATIVE`.
      project('mocked', { ...TIMEOUTS, server: { deps: { external: [LEAVES] } }, mode: 'mocked' }),
      project('slow', { ...UNIT, isolate: false }),
      project('slow-isolated', UNIT),
      project('smoke', CLUSTER),
      project('integration', { ...CLUSTERS, isolate: false }),
      project('integration-isolated', CLUSTERS),
      project('clients', CLUSTERS),
    ],
  },
});
