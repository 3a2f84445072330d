/** Assigns every test file to a vitest project, and every project to a command. */
import { globSync, readFileSync } from 'node:fs';
import { join, matchesGlob } from 'node:path';

const ROOT = join(import.meta.dirname, '..');

/** The projects that `npm test`, `npm run test:e2e` and `npm run test:clients` run. */
export const SUITES = {
  fast: ['pure', 'shared', 'isolated', 'mocked', 'smoke'],
  e2e: ['slow', 'integration'],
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

/** Packages without I/O. Their test files share processes, so modules are loaded once. */
const PURE = ['packages/{core,raft-ts,manifest,attestation,state-machine,replica,keys}/test/**'];

/** Packages with I/O whose test files share processes too. */
const SHARED = [
  'packages/{cli,client,coordinator,evidence,kubernetes,oci,telemetry}/test/**',
  'packages/{downloads,floor-keeper,journal,tee-sim,transport}/test/**',
  'packages/initializer/test/{*,renewer/*}',
  'chaos/suite/test/**',
  'test/{repository,testkit/test}/**',
];

/** These test helpers register hooks when imported, which happens once for each process. */
const REGISTERS_HOOKS = /support\/(daemon|hierarchy|pod)\.ts'/;

/** Replaces a module, or spies on one of its exports. */
const MOCKS_MODULES = /\bvi\.(?:mock|doMock|resetModules)\b|import \* as (\w+) .*spyOn\(\1,/s;

/** A file that fakes timers, changes globals or measures memory runs alone. */
const CHANGES_GLOBALS = [
  /\bvi\.(spyOn|stub|useFakeTimers|setSystemTime)/,
  /process\.(chdir|memoryUsage)|\bqueryObjects\(|process\.env\S* = |\.prototype\.\w+ = /,
];

/** The project of a test file, given its path relative to the repository and its source. */
export function projectOf(file: string, source: string): Project {
  const isIn = (globs: readonly string[]): boolean => globs.some((glob) => matchesGlob(file, glob));
  if (isIn(SMOKE)) return 'smoke';
  if (isIn(INTEGRATION)) return 'integration';
  if (isIn(CLIENTS)) return 'clients';
  if (isIn(SLOW)) return 'slow';
  if (MOCKS_MODULES.test(source)) return 'mocked';
  if (CHANGES_GLOBALS.some((pattern) => pattern.test(source))) return 'isolated';
  if (isIn(PURE)) return 'pure';
  return isIn(SHARED) && !REGISTERS_HOOKS.test(source) ? 'shared' : 'isolated';
}

/** All test files, relative to the repository, with their projects. */
export function testFiles(): ReadonlyMap<string, Project> {
  const files = globSync([...UNIT, ...INTEGRATION, ...CLIENTS], { cwd: ROOT });
  return new Map(
    files.map((file) => [file, projectOf(file, readFileSync(join(ROOT, file), 'utf8'))]),
  );
}
