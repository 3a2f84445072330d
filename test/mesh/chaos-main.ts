/**
 * The scenario `mesh` of `npm run chaos`. It is a program of its own because it needs its own
 * namespaces. Arguments: the seed, and the duration in milliseconds. Prints a `MeshOutcome`.
 */
import { spawnSync } from 'node:child_process';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { MeshOutcome } from '../../chaos/suite/src/play-mesh.ts';
import { SimRandom } from '../../chaos/simulator/src/index.ts';
import { MARKER, startCapture } from './host.ts';
import { enterNamespaces, findProgram, until, type Program } from './machine.ts';
import type { Pod } from './pod.ts';
import { renewing, withBuilds } from './scenarios/changes.ts';
import { call, startEcho } from './servers.ts';
import { MeshFixture, type Plan } from './fixture.ts';

const PROGRAMS = ['ip', 'ss', 'nft', 'unshare', 'nsenter', 'setpriv', 'socat', 'tcpdump'];
const PLAN: Plan = {
  workloads: { client: { calls: ['echo:7000'] }, echo: {} },
  services: { echo: { ports: { 7000: 'echo:7000' } } },
};
const DOWN_MS_MAX = 2000;

function whySkipped(): string | undefined {
  if (process.getuid?.() !== 0) return 'the mesh needs root';
  const missing = PROGRAMS.filter((name) => findProgram(name) === undefined);
  if (missing.length > 0) return `these programs are not in PATH: ${missing.join(', ')}`;
  const trial = spawnSync('unshare', ['--net', '--mount', '--pid', '-f', 'nft', 'list', 'ruleset']);
  return trial.status === 0 ? undefined : `no namespaces with nftables: ${String(trial.stderr)}`;
}

/** Each program prints the marker for every exchange, and exits with an error if one fails. */
function startTraffic(client: Pod): ReadonlyMap<string, Program> {
  const repeat = (step: string): string => `until [ -e stop ]; do ${step}; sleep 0.1; done`;
  const exchange = `echo ${MARKER} >&3; read -r line <&3; echo "$line" | grep ${MARKER}`;
  const kept = `exec 3<>/dev/tcp/echo/7000; read -r name <&3; ${repeat(exchange)}`;
  const fresh = repeat(`${call('echo:7000')} | grep ${MARKER}`);
  return new Map([
    ['A connection through the mesh survives every Coordinator failure (I8).', client.start(kept)],
    ['No new connection through the mesh fails.', client.start(fresh)],
  ]);
}

/** Kills the leader or any replica, and makes the others revoke and renew both certificates. */
async function killOne(fixture: MeshFixture, random: SimRandom, round: number): Promise<string> {
  const { cluster } = fixture.deployment;
  const leader = await fixture.leader();
  const slot = round % 2 === 0 ? leader : (random.pick(cluster.slots)?.slot ?? leader);
  await cluster.killSlot(slot);
  await renewing(fixture, () => fixture.set(withBuilds(PLAN, 'v1', `round-${round}`)));
  await sleep(random.between(0, DOWN_MS_MAX));
  await cluster.startSlot(slot);
  return slot;
}

async function play(
  fixture: MeshFixture,
  random: SimRandom,
  lastsMs: number,
): Promise<MeshOutcome> {
  const stopCapture = await startCapture(join(fixture.directory, 'capture.pcap'));
  await fixture.set(withBuilds(PLAN, 'v1', 'v0'));
  const [client, echo] = await Promise.all([fixture.pod('client'), fixture.pod('echo')]);
  await startEcho(echo, 7000);
  const traffic = startTraffic(client);
  const countOf = ({ output }: Program): number => output.split(MARKER).length - 1;
  const flows = async (): Promise<void> => {
    for (const program of traffic.values()) {
      const before = countOf(program);
      await until('traffic', () => !program.isRunning || countOf(program) > before);
    }
  };
  await flows();
  const beganMs = performance.now();
  const nowMs = (): number => Math.round(performance.now() - beganMs);
  const faults: MeshOutcome['faults'][number][] = [];
  do {
    const startedMs = nowMs();
    const slots = [await killOne(fixture, random, faults.length)];
    const endedMs = nowMs();
    await fixture.leader();
    const wholeAfterMs = nowMs() - endedMs;
    faults.push({ fault: 'kill', slots, note: '', startedMs, endedMs, wholeAfterMs });
    await flows();
  } while (nowMs() < lastsMs);
  await client.run('touch stop');
  const claims: MeshOutcome['claims'][number][] = [];
  for (const [claim, program] of traffic) {
    const { code, output } = await program.finish();
    const errors = code === 0 ? '' : `; then: ${output.replaceAll(`${MARKER}\n`, '')}${client.log}`;
    claims.push({ claim, holds: code === 0, found: `${countOf(program)} exchanges${errors}` });
  }
  const { packets, dropped, hasMarker } = await stopCapture();
  const found = `${packets} packets captured, ${dropped} missed`;
  claims.push({ claim: 'The network sees no payload.', holds: !hasMarker && dropped === 0, found });
  const operations = [...traffic.values()].reduce((sum, one) => sum + countOf(one), 0);
  return { skipped: '', claims, faults, operations, durationMs: nowMs() };
}

const [seed = 1, lastsMs = 0] = process.argv.slice(2).map(Number);
const skipped = whySkipped();
let outcome: MeshOutcome = {
  skipped: skipped ?? '',
  claims: [],
  faults: [],
  operations: 0,
  durationMs: 0,
};
if (skipped === undefined) {
  enterNamespaces();
  outcome = await MeshFixture.use(3, (fixture) => play(fixture, new SimRandom(seed, 0), lastsMs));
}
process.stdout.write(`${JSON.stringify(outcome)}\n`, () => process.exit(0));
