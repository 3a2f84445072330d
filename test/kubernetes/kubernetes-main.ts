/**
 * `npm run test:kubernetes`: the life of a cluster on the Kubernetes that KUBECONFIG names, from
 * installation to the loss of everything, while a workload asks for certificates all the time.
 * Everything happens in a namespace of its own, which is removed at the end.
 *
 *   npm run test:kubernetes -- [--load-images COMMAND] [--leaders N] [--only STEP,…] [--keep]
 *                              [--stop-node COMMAND --start-node COMMAND]
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { describeError } from '@witan/core';
import { Kubernetes, Owner } from '@witan/suite';
import { first, STEPS, type Settings } from './steps.ts';
import { FAULTS } from './doctor/faults.ts';
import { KubernetesFixture } from './fixture.ts';
import { describeSeen } from './load.ts';

const USAGE = `Usage: npm run test:kubernetes -- [options]

  --load-images COMMAND  puts the images of the file {} on all nodes, for example
                         "kind load image-archive {}"; omit it if they are already loaded
  --stop-node COMMAND    switches the node {} off, for example "docker stop {}"
  --start-node COMMAND   switches it on again; without both the step \`node\` is skipped
  --release DIR          the dist directory of an earlier release after npm run images; without
                         it the step \`release\` is skipped
  --leaders N            number of leader failures in the steps leaders and node (default 3)
  --only STEP,...        only these steps, besides install: ${Object.keys(STEPS).join(', ')}
  --faults FAULT,...     only these faults in the step doctor: ${Object.keys(FAULTS).join(', ')}
  --namespace NAME       default witan-test; must not exist
  --keep                 leave everything running
`;

const OPTIONS = {
  'load-images': { type: 'string' },
  'stop-node': { type: 'string' },
  'start-node': { type: 'string' },
  leaders: { type: 'string', default: '3' },
  release: { type: 'string' },
  only: { type: 'string' },
  faults: { type: 'string' },
  namespace: { type: 'string', default: 'witan-test' },
  keep: { type: 'boolean', default: false },
  help: { type: 'boolean', default: false },
} as const;

type Values = ReturnType<typeof parseArgs<{ options: typeof OPTIONS }>>['values'];

function selected(list: string | undefined, all: object, problem: string): readonly string[] {
  const names = list?.split(',') ?? Object.keys(all);
  const unknown = names.find((name) => !Object.hasOwn(all, name));
  if (unknown !== undefined) throw new Error(`${problem} ${unknown}; see --help`);
  return names;
}

function settingsOf(values: Values): Settings {
  const { 'stop-node': stop, 'start-node': start, 'load-images': loadImages } = values;
  const leaders = Number(values.leaders);
  if (!Number.isInteger(leaders) || leaders < 1) throw new Error('--leaders: a number from 1');
  return {
    leaders,
    only: selected(values.only, STEPS, '--only: there is no step'),
    faults: selected(values.faults, FAULTS, '--faults: there is no fault'),
    ...(values.release === undefined ? {} : { release: resolve(values.release) }),
    ...(loadImages === undefined ? {} : { loadImages }),
    ...(stop === undefined || start === undefined ? {} : { power: { stop, start } }),
  };
}

async function play(fixture: KubernetesFixture, settings: Settings): Promise<number> {
  let passed = 0;
  let failed = 0;
  const isAlone = settings.only.every((name) => STEPS[name]?.isAlone);
  for (const [name, step] of Object.entries(STEPS)) {
    // Nothing can follow an installation that failed.
    if (failed > 0 || !(settings.only.includes(name) || (step.isNeeded && !isAlone))) continue;
    try {
      const skipped = await step.run(fixture, settings);
      if (skipped === undefined) passed += 1;
      else process.stdout.write(`SKIPPED ${name}: ${skipped}\n`);
    } catch (error) {
      failed += 1;
      process.stdout.write(`\nFAILED ${name}: ${describeError(error)}\n`);
    }
  }
  process.stdout.write(`\n${describeSeen(fixture.seen)}`);
  process.stdout.write(`${passed} passed, ${failed} failed\n`);
  return failed === 0 ? 0 : 1;
}

async function main(): Promise<number> {
  const { values } = parseArgs({ options: OPTIONS });
  if (values.help) {
    process.stdout.write(USAGE);
    return 0;
  }
  const settings = settingsOf(values);
  const missing = await Kubernetes.missing();
  if (missing !== undefined) {
    process.stderr.write(`test:kubernetes: ${missing}\n`);
    return 2;
  }
  const cluster = new Kubernetes(values.namespace);
  const directory = mkdtempSync(join(tmpdir(), 'witan-kubernetes-'));
  const fixture = new KubernetesFixture(new Owner(cluster, directory, first.dist));
  await cluster.create();
  try {
    return await play(fixture, settings);
  } finally {
    if (values.keep) process.stdout.write(`left running in ${cluster.namespace}; ${directory}\n`);
    else {
      await cluster.remove();
      rmSync(directory, { recursive: true, force: true });
    }
  }
}

process.exitCode = await main().catch((error: unknown) => {
  process.stderr.write(`test:kubernetes: ${describeError(error)}\n`);
  return 2;
});
