/** `npm run bench -- mesh --compare`: this checkout beside 0.3.0, each with its own pods. */
import { cp, mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { inspect } from 'node:util';
import { REPOSITORY_ROOT, type ProgramSpec } from '@witan/tee-sim';
import { buildCheckout, buildCommit, RELEASE_0_3_0, type Build } from '../../../helm/builds.ts';
import { figure, type Figure } from '../measure.ts';
import { PODS_PROGRAM, withBuiltCluster } from './mesh-pods.ts';
import { agedCluster, fullCluster, ordinaryCluster } from './release-scenes.ts';
import type { Quantity, ReleasePlan } from './release-scenes.ts';

const SCENES = [
  [agedCluster, ['idle']],
  [ordinaryCluster, ['upgrade', 'failover']],
  [fullCluster, ['rotation', 'capacity']],
] as const;
/** The values of `--compare`. */
export const ROWS: readonly string[] = SCENES.flatMap(([, rows]) => rows);

type Results = Partial<Record<Quantity, number>>;

interface Version {
  readonly name: string;
  readonly coordinator: ProgramSpec;
  readonly program: ProgramSpec;
  readonly results: Results;
}

/** Tells the Coordinator its memory limit. Nothing enforces that, so the peak is measured. */
async function withLimit({ coordinator }: Build, memoryMib: number): Promise<ProgramSpec> {
  const { root = '', files } = coordinator;
  const entry = 'limited.js';
  const limit = `process.constrainedMemory = () => ${memoryMib * 2 ** 20};`;
  await writeFile(join(root, entry), `${limit}\nawait import('./${coordinator.entry}');\n`);
  // Under this name it runs with Node's default heap settings, as in the image.
  return { name: 'built-coordinator', root, entry, files: [...files, entry] };
}

async function buildVersions(directory: string, plan: ReleasePlan): Promise<readonly Version[]> {
  const versionOf = async (name: string, build: Build, root: string): Promise<Version> => ({
    name,
    coordinator: await withLimit(build, plan.memoryMib),
    program: { ...PODS_PROGRAM, root },
    results: {},
  });
  const current = await versionOf('this build', await buildCheckout(directory), REPOSITORY_ROOT);
  if (plan.skipsRelease) return [current];
  const [build, root] = [
    await buildCommit(directory, RELEASE_0_3_0),
    join(directory, RELEASE_0_3_0),
  ];
  // There, they import the release's client and renewal loop.
  for (const file of [PODS_PROGRAM.entry, 'test/bench/cluster/many-pods.ts']) {
    await cp(join(REPOSITORY_ROOT, file), join(root, file));
  }
  return [current, await versionOf('0.3.0', build, root)];
}

/** The measured figures, with their targets. */
export function describeVersions(
  { sidecars, memoryMib }: Pick<ReleasePlan, 'sidecars' | 'memoryMib'>,
  current: Results,
  old?: Results,
): readonly Figure[] {
  const rows: readonly (readonly [Quantity, string, string, { own?: number; ratio?: number }])[] = [
    ['upgradeMs', 'upgrade: CPU', 'ms', { ratio: 0.05 }],
    ['renewals', 'upgrade: renewals', '', {}],
    ['checkBytes', 'idle: one check', 'bytes', { own: 3_000 }],
    ['held', 'capacity: pods on two replicas', '', { own: sidecars }],
    ['peakMib', 'capacity: peak memory', 'MiB', { own: memoryMib }],
    ['failoverSeconds', 'failover: 99 % reconnected', 's', { ratio: 0.5 }],
    ['elections', 'rotation: elections', '', { own: 0 }],
    ['rotationSeconds', 'rotation: all renewed', 's', {}],
  ];
  return rows.flatMap(([key, name, unit, targets]) => {
    const [own, other = Number.NaN] = [current[key], old?.[key]];
    if (own === undefined) return [];
    const better = key === 'held' ? 'higher' : 'lower';
    const figures = [figure(name, unit, better, [own], targets.own)];
    if (old === undefined) return figures;
    figures.push(figure(`${name}, 0.3.0`, unit, better, [other]));
    // Noise can exceed a cost, which must not pass as a low ratio.
    const ratio = own > 0 && other > 0 ? own / other : Infinity;
    if (targets.ratio) figures.push(figure(`${name}, ratio`, 'x', better, [ratio], targets.ratio));
    return figures;
  });
}

/** Builds both versions, which then take turns. */
export async function releaseFigures(plan: ReleasePlan): Promise<readonly Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-versions-'));
  const failures: Figure[] = [];
  try {
    const versions = await buildVersions(directory, plan);
    for (const [scene, rows] of SCENES) {
      if (!rows.some((row) => plan.rows.includes(row))) continue;
      for (const { name, coordinator, program, results } of versions) {
        const found = (quantity: Quantity, value: number): void => {
          results[quantity] = value;
          plan.progress(`${process.uptime().toFixed(0)} s, ${name}: ${quantity} ${value}\n`);
        };
        await withBuiltCluster(
          (deployment) => scene({ deployment, program, plan, found, renewsAll: name === '0.3.0' }),
          program,
          coordinator,
        ).catch((error: unknown) => {
          // An overloaded cluster must not cost the other results.
          plan.progress(`${name}: ${inspect(error)}\n`);
          failures.push(figure(`${rows.join(', ')}: failures, ${name}`, '', 'lower', [1], 0));
        });
      }
    }
    const [current = {}, old] = versions.map(({ results }) => results);
    return [...describeVersions(plan, current, old), ...failures];
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}
