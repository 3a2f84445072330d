/** `npm run bench -- proxy`: the mesh's two proxies beside a pair of haproxy with mutual TLS. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { REPOSITORY_ROOT } from '@witan/tee-sim';
import { bundleAll } from '../../scripts/build/bundle.ts';
import { GUEST_PRELOAD, PROGRAM_ENTRIES } from '../../scripts/build/entries.ts';
import { PACKAGE_FILE } from '../../scripts/build/programs.ts';
import { enterNamespaces, findProgram, shell, until } from './machine.ts';
import type { Pod } from './pod.ts';
import { startNginx } from './servers.ts';
import { MeshFixture } from './fixture.ts';

const USAGE = `Usage: npm run bench -- proxy [--rounds N] [--seconds N] [--only TEXT]

Measures the CPU time and memory of both proxies of a call to nginx, for the mesh and for haproxy.
Needs Linux, root, nft, haproxy, nginx, wrk and curl. Exits with code 1 if a target is missed.

  --rounds N   measurements of each kind, of which the median counts (default: 3)
  --seconds N  duration of each measurement of requests (default: 4)
  --only TEXT  only the measurements whose name contains this, such as GB, MiB or start
`;
const CONNECTIONS = 5000;
const TICKS_PER_SECOND = 100;
/** V8 returns the memory that it used during start-up after a few idle seconds. */
const IDLE_MS = 15_000;
/** A process that has loaded TLS, and ends with its parent. */
const BARE_NODE = "require('node:tls').createSecureContext(); process.stdin.resume()";

/** A way from a client to nginx. */
interface Path {
  readonly client: Pod;
  readonly host: string;
  readonly pids: readonly number[];
}

interface Options {
  readonly rounds: number;
  readonly seconds: number;
  readonly only: string;
}

interface Figure {
  readonly name: string;
  readonly mesh: number;
  readonly other: number;
  /** The highest ratio that meets the target. */
  readonly target: number | undefined;
}

function cpuSeconds({ pids }: Path): number {
  const ticks = pids.flatMap((pid) =>
    readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/.*\) /, '').split(' ').slice(11, 13),
  );
  return ticks.reduce((sum, text) => sum + Number(text), 0) / TICKS_PER_SECOND;
}

/** The resident memory of the largest process. */
function mebibytes(pids: readonly number[], field: 'VmRSS' | 'RssFile' = 'VmRSS'): number {
  const sizes = pids.map((pid) =>
    new RegExp(`${field}:\\s+(\\d+)`).exec(readFileSync(`/proc/${pid}/status`, 'utf8')),
  );
  return Math.max(...sizes.map((match) => Number(match?.[1]))) / 1024;
}

async function startHaproxy(
  pod: Pod,
  port: number,
  lines: (tls: string) => string,
): Promise<number> {
  const tls =
    `ssl crt own.pem ca-file witan/ca.pem crl-file witan/crl.pem verify required ` +
    'ssl-min-ver TLSv1.3 ciphersuites TLS_AES_128_GCM_SHA256 no-tls-tickets';
  const timeouts = ['connect', 'client', 'server'].map((name) => `timeout ${name} 10m\n`).join('');
  const head = 'global\nnbthread 1\nmaxconn 6000\nlisten mesh\nmode tcp\n';
  const config = `${head}${timeouts}${lines(tls)}\n`;
  writeFileSync(join(pod.directory, 'haproxy.cfg'), config);
  const script = 'cat witan/cert.pem witan/key.pem > own.pem; exec haproxy -db -f haproxy.cfg';
  return (await pod.serve(port, script)).pid;
}

async function memoryWithConnections({ client, host, pids }: Path): Promise<number> {
  // In batches of 100, each connection makes one request and then stays open.
  const holder = client.start(`ulimit -n 16384; for batch in $(seq ${CONNECTIONS / 100}); do
    fds=; for i in $(seq 100); do
      exec {fd}<>/dev/tcp/${host}/80; printf 'GET / HTTP/1.1\\r\\nHost: a\\r\\n\\r\\n' >&$fd
      fds="$fds $fd"
    done
    for fd in $fds; do read -r -N 12 -u $fd; done
  done; echo open; sleep 600`);
  // No timeout: haproxy needs a minute of CPU time for as many handshakes.
  while (holder.isRunning && holder.output === '') await sleep(100);
  assert.equal(holder.output, 'open\n');
  const size = mebibytes(pids);
  holder.signal();
  await until('the connections to close', () => shell(`ss -N ${client.name} -Htn`).length < 2000);
  return size;
}

/** Runs wrk and returns the number of requests. */
async function wrk({ client, host }: Path, options: string): Promise<number> {
  const output = await client.run(`wrk -t 1 --timeout 20s ${options} http://${host}/files/small`);
  assert.doesNotMatch(output, /Socket errors|Non-2xx/);
  return Number(/(\d+) requests in/.exec(output)?.[1]);
}

async function download({ client, host }: Path): Promise<number> {
  const curl = `curl -sSf -o /dev/null -w '%{size_download}' http://${host}/files/large`;
  return Number(await client.run(curl)) / 1e9;
}

async function* compareCpu(
  paths: readonly [Path, Path],
  { rounds, seconds, only }: Options,
): AsyncGenerator<Figure> {
  const requests = (options: string, scale: number) => async (path: Path) =>
    (await wrk(path, `-d ${seconds}s ${options}`)) / scale;
  const loads = [
    ['ms per new connection', 0.33, requests("-c 20 -H 'Connection: close'", 1e3)],
    ['µs per request, 20 connections', 1.5, requests('-c 20', 1e6)],
    ['µs per request, 1 connection', 2.5, requests('-c 1', 1e6)],
    ['s per GB', 1.7, download],
  ] as const;
  for (const [name, target, load] of loads.filter(([name]) => name.includes(only))) {
    const samples: [number[], number[]] = [[], []];
    for (let round = 0; round < rounds; round += 1) {
      for (const [at, path] of paths.entries()) {
        const before = cpuSeconds(path);
        const units = await load(path);
        samples[at]?.push((cpuSeconds(path) - before) / units);
      }
    }
    yield { name, ...medians(samples), target };
  }
}

function medians(samples: readonly number[][]): Pick<Figure, 'mesh' | 'other'> {
  const [mesh = NaN, other = NaN] = samples.map(
    (all) => all.sort((a, b) => a - b)[all.length >> 1],
  );
  return { mesh, other };
}

/** From the start of the initializer until the sidecar is ready, without a kubelet. */
async function compareStart(fixture: MeshFixture, { rounds }: Options): Promise<Figure> {
  const samples: [number[], number[]] = [[], []];
  for (let round = 0; round < rounds; round += 1) {
    for (const [at, name] of ['client-1', 'near-1'].entries()) {
      const pod = fixture.createPod(name);
      const startMs = performance.now();
      await pod.initialize();
      await pod.startSidecar();
      samples[at]?.push(performance.now() - startMs);
      await fixture.deletePod(pod);
    }
  }
  return { name: 'ms to start, beside a plain pod', ...medians(samples), target: undefined };
}

/** @param renewers the renewers of pods outside the mesh */
async function compareMemory(
  [mesh, haproxy]: readonly [Path, Path],
  renewers: readonly number[],
): Promise<Figure[]> {
  const node = spawn(process.execPath, ['-e', BARE_NODE]);
  await sleep(IDLE_MS);
  const bare = mebibytes([node.pid ?? 0]);
  const files = {
    mesh: mebibytes(mesh.pids, 'RssFile'),
    other: mebibytes([node.pid ?? 0], 'RssFile'),
  };
  node.kill();
  const idle = { mesh: mebibytes(mesh.pids), other: mebibytes(renewers) };
  const busy = {
    mesh: await memoryWithConnections(mesh),
    other: await memoryWithConnections(haproxy),
  };
  return [
    { name: `MiB with ${CONNECTIONS} connections`, ...busy, target: 0.75 },
    { name: 'MiB idle, beside a plain renewer', ...idle, target: 1.15 },
    { name: 'MiB idle, beside bare Node', mesh: idle.mesh, other: bare, target: 1.8 },
    { name: 'MiB of that in mapped files', ...files, target: undefined },
  ];
}

/**
 * Simulated guests run from source, with a compile cache. This command runs a bundle of the same
 * sources instead, and without a cache, as the images do.
 */
async function bundledRunner(out: string): Promise<readonly string[]> {
  await bundleAll(REPOSITORY_ROOT, out);
  writeFileSync(join(out, PACKAGE_FILE), JSON.stringify({ type: 'module' }));
  const program = `--import "$0/${GUEST_PRELOAD}" "$0/${PROGRAM_ENTRIES['simulated-initializer']}"`;
  return ['bash', '-c', `unset NODE_COMPILE_CACHE; exec "$1" ${program} "\${@:5}"`, out];
}

async function* measure(fixture: MeshFixture, options: Options): AsyncGenerator<Figure> {
  fixture.runner = await bundledRunner(join(fixture.directory, 'dist'));
  const plain = { isMeshed: false } as const;
  await fixture.set({
    workloads: { client: { calls: ['web:80'] }, web: {}, near: plain, far: plain },
    services: { web: { ports: { 80: 'web:8080' } } },
  });
  const [client, web, near, far] = await Promise.all([
    fixture.pod('client'),
    fixture.pod('web'),
    fixture.pod('near'),
    fixture.pod('far'),
  ]);
  const sidecars = (...pods: Pod[]): number[] => pods.map(({ sidecar }) => sidecar?.pid ?? 0);
  for (const pod of [web, far]) {
    await pod.run('head -c 1024 /dev/urandom > small; truncate -s 500M large');
    await startNginx(pod);
  }
  const haproxies = [
    await startHaproxy(
      near,
      80,
      (tls) => `bind 127.0.0.1:80\nserver s ${far.ipv4}:443 ${tls} verifyhost far no-ssl-reuse`,
    ),
    await startHaproxy(far, 443, (tls) => `bind :443 ${tls}\nserver s 127.0.0.1:8080`),
  ];
  const mesh: Path = { client, host: 'web', pids: sidecars(client, web) };
  const haproxy: Path = { client: near, host: '127.0.0.1', pids: haproxies };
  // Memory comes first, because bulk transfers leave buffers behind.
  if ('MiB'.includes(options.only))
    yield* await compareMemory([mesh, haproxy], sidecars(near, far));
  yield* compareCpu([mesh, haproxy], options);
  if ('start'.includes(options.only)) yield await compareStart(fixture, options);
}

function row(name: string, ...cells: readonly string[]): string {
  return `${name.padEnd(34)}${cells.map((cell) => cell.padStart(9)).join('')}\n`;
}

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '4' },
    only: { type: 'string', default: '' },
    help: { type: 'boolean', default: false },
  },
});
const [rounds = 0, seconds = 0] = [values.rounds, values.seconds].map(Number);
const missing = ['nft', 'haproxy', 'nginx', 'wrk', 'curl'].filter((name) => !findProgram(name));
if (
  values.help ||
  missing.length > 0 ||
  ![rounds, seconds].every((n) => Number.isInteger(n) && n > 0)
) {
  process.stdout.write(USAGE);
  process.exit(values.help ? 0 : 2);
}
enterNamespaces();
process.stdout.write(row('', 'mesh', 'haproxy', 'ratio', 'target'));
const isMet = await MeshFixture.use(1, async (fixture) => {
  let allMet = true;
  for await (const figure of measure(fixture, { rounds, seconds, only: values.only })) {
    const { name, mesh, other, target } = figure;
    const meets = mesh / other <= (target ?? Infinity);
    const cells = [mesh, other, mesh / other].map((value) => value.toFixed(2));
    const verdict = target === undefined ? [] : [target.toFixed(2), meets ? 'met' : 'MISSED'];
    process.stdout.write(row(name, ...cells, ...verdict));
    allMet &&= meets;
  }
  return allMet;
});
process.exit(isMet ? 0 : 1);
