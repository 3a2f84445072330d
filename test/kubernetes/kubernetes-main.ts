/**
 * `npm run test:kubernetes`: the life of a cluster on the Kubernetes that KUBECONFIG names, from
 * installation to the loss of everything, while a workload asks for certificates all the time.
 * Each step has its own namespace and Coordinators, so steps can run in any selection and order.
 *
 *   npm run test:kubernetes -- [--load-images COMMAND] [--leaders N] [--only STEP,…] [--keep]
 *                              [--stop-node COMMAND --start-node COMMAND]
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { assert, describeError } from '@witan/core';
import { Kubernetes, Owner } from '@witan/suite';
import { reportScenario } from '../support/results.ts';
import { playSteps } from './play.ts';
import { first, loadImages, STEPS, type Settings } from './steps.ts';
import { FAULTS } from './doctor/faults.ts';
import { KubernetesFixture } from './fixture.ts';
import { interruptible } from './interruption.ts';
import { describeSeen, type LoadResult } from './load.ts';

const USAGE = `Usage: npm run test:kubernetes -- [options]

  --load-images COMMAND  puts the images of the file {} on all nodes, for example
                         "kind load image-archive {}"; omit it if they are already loaded
  --stop-node COMMAND    switches the node {} off, for example "docker stop {}"
  --start-node COMMAND   switches it on again; without both the step \`node\` is skipped
  --release DIR          the dist directory of an earlier release after npm run images; without
                         it or the charts of test:charts, the step \`release\` is skipped
  --leaders N            number of leader failures in the steps leaders and node (default 3)
  --only STEP,...        only these steps, in this order: ${Object.keys(STEPS).join(', ')}
  --faults FAULT,...     only these faults in the step doctor: ${Object.keys(FAULTS).join(', ')}
  --namespace NAME       prefix of the steps' namespaces, which must not exist (default witan-test)
  --keep                 keep the files, and leave the clusters under load running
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
  return [...new Set(names)];
}

function settingsOf(values: Values): Settings {
  const { 'stop-node': stop, 'start-node': start, 'load-images': load } = values;
  const leaders = Number(values.leaders);
  if (!Number.isInteger(leaders) || leaders < 1) throw new Error('--leaders: a number from 1');
  return {
    leaders,
    only: selected(values.only, STEPS, '--only: there is no step'),
    faults: selected(values.faults, FAULTS, '--faults: there is no fault'),
    ...(values.release === undefined ? {} : { release: resolve(values.release) }),
    ...(load === undefined ? {} : { loadImages: load }),
    ...(stop === undefined || start === undefined ? {} : { power: { stop, start } }),
  };
}

async function play({ namespace, keep }: Values, settings: Settings): Promise<number> {
  const directory = mkdtempSync(join(tmpdir(), 'witan-kubernetes-'));
  const seen: LoadResult[] = [];
  const run = async (name: string): Promise<string | undefined> => {
    const step = STEPS[name];
    assert(step !== undefined, 'the names were checked');
    const cluster = new Kubernetes(`${namespace}-${name}`);
    const fixture = new KubernetesFixture(new Owner(cluster, join(directory, name), first.dist));
    await loadImages(settings, first.archive);
    await cluster.create();
    try {
      const test = (): Promise<string | undefined> => step.run(fixture, settings);
      return await (keep ? test() : interruptible(cluster, test));
    } finally {
      seen.push(...fixture.seen);
      if (!keep) await cluster.remove(name === settings.only.at(-1));
    }
  };
  const counts = { passed: 0, failed: 0, skipped: 0 };
  for await (const outcome of playSteps(settings.only, run)) {
    const { name, result, detail, seconds } = outcome;
    reportScenario(outcome);
    counts[result] += 1;
    process.stdout.write(`\n${result.toUpperCase()} ${name}: ${detail || `${seconds} s`}\n`);
  }
  if (keep) process.stdout.write(`left running in ${namespace}-STEP; ${directory}\n`);
  else rmSync(directory, { recursive: true, force: true });
  process.stdout.write(`\n${describeSeen(seen)}${counts.passed} passed, ${counts.failed} failed\n`);
  return counts.failed === 0 ? 0 : 1;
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
  return await play(values, settings);
}

process.exitCode = await main().catch((error: unknown) => {
  process.stderr.write(`test:kubernetes: ${describeError(error)}\n`);
  return 2;
});
