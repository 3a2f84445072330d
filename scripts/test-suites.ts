/** Assigns every test file to a vitest project, and every project to a command. */
import { globSync, readFileSync } from 'node:fs';
import { join, matchesGlob } from 'node:path';

const ROOT = join(import.meta.dirname, '..');

/** The projects that `npm test`, `npm run test:e2e` and `npm run test:clients` run. */
export const SUITES = {
  fast: ['shared', 'clocks', 'isolated', 'mocked', 'smoke'],
  e2e: ['slow', 'slow-isolated', 'integration', 'integration-isolated'],
  clients: ['clients'],
} as const;

export type Project = (typeof SUITES)[keyof typeof SUITES][number];

const UNIT = [
  'test/{data,volumes}/*.test.ts',
  '{packages,chaos,test}/*/test/**/*.test.ts',
  'test/{repository,fuzz,mutants}/**/*.test.ts',
];
const INTEGRATION = ['test/{integration,images,package}/**/*.test.ts'];
/** Tests with other projects' programs as clients. */
const CLIENTS = ['test/clients/*.test.ts'];

/** The integration test that is part of `npm test`. */
const SMOKE = ['test/integration/quickstart.test.ts'];

/** Tests of packages that start real servers, clusters or simulations, or take 8 s or more. */
export const SLOW: readonly string[] = [
  'chaos/simulator/test/**',
  'chaos/suite/test/{command,disk,etcd,namespaces,planted,proxies,work}.test.ts',
  'packages/attestation/test/{azure-,snp/,tdx/}robustness.test.ts',
  'packages/cli/test/**/{completion-shells,deploy,evidence-vtpm,generate-binding}.test.ts',
  'packages/cli/test/**/{kubernetes,pages,process-ends,recover,signers,softhsm}.test.ts',
  'packages/cli/test/cluster/{cluster,doctor-faults,doctor-pods}.test.ts',
  'packages/cli/test/deploy/{applications,helm-values,install}.test.ts',
  'packages/cli/test/evidence/{closed-guest,reference-values}.test.ts',
  'packages/cli/test/generate/{generate,generate-charts,machines}.test.ts',
  'packages/cli/test/gpu/values.test.ts',
  'packages/cli/test/owners/unreadable-shares.test.ts',
  'packages/cli/test/owners/{cluster-file,signing-command,signing-command-vault}.test.ts',
  'packages/cli/test/{evidence/evidence-vectors,owners/volume-image}.test.ts',
  'packages/cli/test/{local,owners/approve,owners/share}.test.ts',
  'packages/client/test/{approved-builds,connection/not-served,connection/overload}.test.ts',
  'packages/client/test/{pruned-history,verify-again}.test.ts',
  'packages/coordinator/test/{ending,large-state,recovery/real-vault,seed-rotation}.test.ts',
  'packages/coordinator/test/{recovery/backup-upload,rotation-leader-dies}.test.ts',
  'packages/coordinator/test/{storage/full-volume,update-scope}.test.ts',
  'packages/devcluster/test/**',
  'packages/evidence/test/network.test.ts',
  'packages/floor-keeper/test/etcd.test.ts',
  'packages/initializer/test/{renewer/renew,renewer/reload,own-cluster,traefik}.test.ts',
  'packages/initializer/test/{run,renewer/token-files,renewer/workload-api}.test.ts',
  'packages/journal/test/{crash,damage,device-crash,room}.test.ts',
  'packages/kubernetes/test/policy/{agent-outcomes,hosts,recordings}.test.ts',
  'packages/kubernetes/test/policy/{cgroups,cri-o,hostname,kinds}.test.ts',
  'packages/kubernetes/test/{admission-policy,alerts,attacks,holes,random}.test.ts',
  'packages/kubernetes/test/{inject/encrypted-volumes,install,secrets/secret-uses}.test.ts',
  'packages/oci/test/real-registry.test.ts',
  'packages/raft-ts/test/pack.test.ts',
  'packages/state-machine/test/revisions/content.test.ts',
  'packages/state-machine/test/{deployers/**,owners/set-manifest.test.ts}',
  'packages/tee-sim/test/{daemon,derived-keys,guests,pod,tdx-guests}.test.ts',
  'packages/transport/test/{attacks-time,connection,streams}.test.ts',
  'test/bench/test/**',
  'test/fuzz/fuzz.test.ts',
  'test/mutants/**',
  'test/repository/{commands,interrupted,reference,release,release-inputs,released,tools}.test.ts',
  'test/volumes/protocol.test.ts',
];

/** Test files share processes, so that modules are loaded once. These run alone. */
const ISOLATED = [
  // The simulator instruments the product's classes.
  'chaos/simulator/test/**',
  // It checks the process's buffer budget.
  'packages/initializer/test/mesh/buffers.test.ts',
  'test/{images,package}/**',
];

/** A file runs alone if its source matches one of these. */
const NEEDS_PROCESS = [
  // These helpers register hooks when imported, which happens once for each process.
  /support\/(daemon|hierarchy|pod)\.ts'/,
  // Measurements of the whole process.
  /process\.(memoryUsage|getActiveResourcesInfo)|\bqueryObjects\(/,
  // Changes that vitest cannot undo.
  /process\.chdir|process\.env\S* = |\.prototype\.\w+ = /,
];

/** Replaces a module, or spies on one of its exports. */
const MOCKS_MODULES = /\bvi\.(?:mock|doMock|resetModules)\b|import \* as (\w+) .*spyOn\(\1,/s;

/** Modules may remember a time, so these files share processes only with each other. */
const FAKES_CLOCK = /\bvi\.(useFakeTimers|setSystemTime|spyOn\((performance|Date)\b)/;

/** The project of a test file, given its path relative to the repository and its source. */
export function projectOf(file: string, source: string): Project {
  const isIn = (globs: readonly string[]): boolean => globs.some((glob) => matchesGlob(file, glob));
  if (isIn(SMOKE)) return 'smoke';
  if (isIn(CLIENTS)) return 'clients';
  const isAlone = isIn(ISOLATED) || NEEDS_PROCESS.some((pattern) => pattern.test(source));
  const isShared = !isAlone && !FAKES_CLOCK.test(source);
  if (isIn(INTEGRATION)) return isShared ? 'integration' : 'integration-isolated';
  if (isIn(SLOW)) return isShared ? 'slow' : 'slow-isolated';
  if (MOCKS_MODULES.test(source)) return 'mocked';
  if (isAlone) return 'isolated';
  return isShared ? 'shared' : 'clocks';
}

/** All test files, relative to the repository, with their projects. */
export function testFiles(): ReadonlyMap<string, Project> {
  const files = globSync([...UNIT, ...INTEGRATION, ...CLIENTS], { cwd: ROOT });
  return new Map(
    files.map((file) => [file, projectOf(file, readFileSync(join(ROOT, file), 'utf8'))]),
  );
}
