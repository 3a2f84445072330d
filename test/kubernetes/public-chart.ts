/** Valkey's public chart, unmodified, in the mesh with a held password and a counting client. */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { cpSync, mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { run, until, type Owner } from '@witan/suite';
import type { Layer } from '../../scripts/images/layer.ts';
import { assembleImage, writeArchive, writeLayout } from '../../scripts/images/layout.ts';
import { valkey } from '../charts/applications/valkey.ts';
import { CHARTS_DIRECTORY, missingFor, PREPARE_IMAGES } from '../charts/sources.ts';
import { CACHE } from '../kata/runner.ts';

const IMAGE = { registry: 'localhost', repository: 'witan-test/valkey', tag: '1' };
const IMAGE_NAME = `${IMAGE.registry}/${IMAGE.repository}`;
const PREPARE_MS = 1_800_000;
const ANSWER_MS = 180_000;
const POLL_MS = 1_000;

/** A round writes to the primary and reads from the replica, each over a new connection. */
const ROUNDS = `trap exit TERM
ask() { timeout 30 valkey-cli -h "$@" 2>&1; }
while sleep 0.2; do
  echo $(ask shop-valkey INCR rounds) $(ask shop-valkey-1.shop-valkey-headless GET rounds)
done`;
const GOOD_ROUND = /^\d+ \d+$/;

/** @returns why the chart cannot be installed here, or undefined if it can */
export async function missingForChart(): Promise<string | undefined> {
  if (process.getuid?.() !== 0) return "building the public chart's image needs root";
  return await missingFor(CHARTS_DIRECTORY, ['valkey']);
}

/** Packs the stand-in image of `npm run test:charts`. @returns the archive */
export async function buildChartImage(directory: string): Promise<string> {
  for (const script of [join(import.meta.dirname, '../kata/prepare.sh'), PREPARE_IMAGES])
    await run(script, [CACHE], { timeoutMs: PREPARE_MS });
  const layers = ['base', 'valkey'].map((purpose): Layer => {
    const path = join(CACHE, 'charts', purpose);
    const diffId = `sha256:${readFileSync(`${path}.diff-id`, 'utf8').trim()}`;
    return { purpose, diffId, blob: readFileSync(`${path}.tar.gz`) };
  });
  const labels = { title: 'Valkey', version: IMAGE.tag, licence: 'BSD-3-Clause' };
  const start = { user: '0:0', path: '/usr/local/bin:/bin', directory: '/', entrypoint: [] };
  await writeLayout(directory, [
    assembleImage(IMAGE_NAME, IMAGE.tag, { ...labels, ...start, layers }),
  ]);
  await writeArchive(`${directory}.tar`, directory);
  return `${directory}.tar`;
}

function clientDeployment(): object {
  const labels = { app: 'shop-client' };
  const secretKeyRef = { name: 'shop-valkey-auth', key: 'default-password' };
  const container = {
    name: 'client',
    image: `${IMAGE_NAME}:${IMAGE.tag}`,
    command: ['/bin/sh', '-c', ROUNDS],
    env: [{ name: 'REDISCLI_AUTH', valueFrom: { secretKeyRef } }],
  };
  const template = { metadata: { labels }, spec: { containers: [container] } };
  const spec = { selector: { matchLabels: labels }, strategy: { type: 'Recreate' }, template };
  return { apiVersion: 'apps/v1', kind: 'Deployment', metadata: { name: 'shop-client' }, spec };
}

async function helm(owner: Owner, command: string, ...options: readonly string[]): Promise<void> {
  const release = ['shop', owner.path('shop'), `--namespace=${owner.cluster.namespace}`];
  const output = await owner.ask(['helm', command, ...release, '--timeout=10m', ...options]);
  assert.match(output, /Verified/);
}

/** Installs the release `shop` with the owner's version of `witan helm`. */
export async function installChart(owner: Owner): Promise<void> {
  cpSync(join(CHARTS_DIRECTORY, 'valkey'), owner.path('shop/charts/valkey'), { recursive: true });
  mkdirSync(owner.path('shop/templates'));
  owner.write('shop/templates/client.yaml', JSON.stringify(clientDeployment()));
  owner.write('shop/Chart.yaml', 'apiVersion: v2\nname: shop\nversion: 1.0.0\n');
  const setup = { secret: () => randomUUID(), applications: new Map(), hasClaims: true };
  // The exporter has no command, so `witan` would need a registry that serves its image.
  const own = { image: IMAGE, metrics: { enabled: false }, podAnnotations: {} };
  const values = JSON.stringify({ valkey: { ...valkey.values(setup), ...own } });
  const file = owner.write('values.json', values);
  await helm(owner, 'install', `--values=${file}`, '--mesh', '--hold-secrets');
}

/** Waits for a good round that begins after this call. @returns the pod's rounds up to that one */
async function awaitRound({ cluster }: Owner): Promise<readonly string[]> {
  const read = async (): Promise<readonly string[]> =>
    (await cluster.kubectl('logs', 'deployment/shop-client', '-c', 'client'))
      .split('\n')
      .slice(0, -1);
  let rounds = await read();
  const { length } = rounds;
  const isAnswered = async (): Promise<boolean> => {
    rounds = await read();
    return rounds.length > length + 1 && GOOD_ROUND.test(rounds.at(-1) ?? '');
  };
  await until(() => `an answer of Valkey after "${rounds.at(-1)}"`, ANSWER_MS, isAnswered, POLL_MS);
  return rounds;
}

/** @throws Error if a request failed, a write was lost, or the replica stopped following */
export function checkRounds(rounds: readonly string[]): void {
  assert.deepEqual(
    rounds.filter((round) => !GOOD_ROUND.test(round)),
    [],
    'no request fails',
  );
  const written = rounds.map((round) => Number.parseInt(round, 10));
  const [first = 0] = written;
  assert.deepEqual(
    written,
    written.map((_, at) => first + at),
    'every write counts once',
  );
  const replicated = Number(rounds.at(-1)?.split(' ')[1]);
  assert.ok(replicated > first + rounds.length / 2, 'the replica follows');
}

/** Replaces Valkey's pods. The values and the password come from the revision of `installChart`. */
export async function upgradeChart(owner: Owner): Promise<void> {
  const counter = async (): Promise<number> =>
    Number.parseInt((await awaitRound(owner)).at(-1) ?? '', 10);
  const before = await counter();
  await helm(owner, 'upgrade', '--reuse-values', '--set=valkey.valkeyConfig=loglevel verbose');
  assert.ok((await counter()) > before);
  const log = await owner.cluster.kubectl('logs', 'shop-valkey-0', '-c', 'shop-valkey');
  assert.match(log, /keys loaded: 1\b/, 'the data is kept');
  assert.match(log, / - Accepted /, 'the new configuration is in use');
}

/** Runs `body`, and checks and counts the client's requests in that time. */
export async function whileChartServes(owner: Owner, body: () => Promise<void>): Promise<void> {
  const { length } = await awaitRound(owner);
  const startedMs = performance.now();
  await body();
  const rounds = (await awaitRound(owner)).slice(length - 1);
  checkRounds(rounds);
  const seconds = Math.round((performance.now() - startedMs) / 1000);
  process.stdout.write(`  Valkey answered all ${2 * rounds.length} requests in ${seconds} s\n`);
}
