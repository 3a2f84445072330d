/** `npm run bench -- connect`: the CPU time of `witan connect` and of `socat` with TLS. */
import assert from 'node:assert/strict';
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createServer, type Server } from 'node:tls';
import { startDeployment } from '../../../packages/devcluster/src/deployment.ts';
import { parseCommandLine } from '../../support/command-line.ts';
import { certify, writeVersion } from '../../support/served-application.ts';
import { figure, tellFigures, type Figure } from './measure.ts';
import { cpuMsOf } from './process-figures.ts';

const USAGE = `Usage: npm run bench -- connect [--json]

Sends 500 MB in each direction through witan connect and through socat to the same TLS server, in
three alternating rounds, and compares their CPU time per GB. Needs socat.

Example: npm run -s bench -- connect
`;

const CLI = join(import.meta.dirname, '../../../packages/cli/src/main.ts');
const CHUNK = Buffer.alloc(1e6, 'witan');
const BYTES = 500e6;
const ROUNDS = 3;
const RATIO_MAX = 2;

/** One connection through a relay. */
interface Relayed {
  readonly pid: number;
  readonly upload: readonly [Socket, Socket];
  readonly download: readonly [Socket, Socket];
}

const children: ChildProcess[] = [];

async function start(server: Server, program: string, argv: readonly string[]): Promise<Relayed> {
  const child = spawn(program, argv);
  children.push(child);
  let output = '';
  const port = await new Promise<string>((resolve, reject) => {
    child.on('error', reject).on('close', () => reject(new Error(output)));
    for (const stream of [child.stdout, child.stderr]) {
      stream.on('data', (data: Buffer) => {
        output += data.toString();
        const found = /(?:Forwarding from|listening on).*?:(\d+)\s/.exec(output)?.[1];
        if (found !== undefined) resolve(found);
      });
    }
  });
  const local = connect(Number(port), '127.0.0.1');
  const [pod] = (await once(server, 'secureConnection')) as [Socket];
  for (const socket of [local, pod]) socket.on('error', () => undefined).unref();
  return { pid: child.pid ?? 0, upload: [local, pod], download: [pod, local] };
}

async function secondsPerGb(pid: number, [from, to]: readonly [Socket, Socket]): Promise<number> {
  const beforeMs = await cpuMsOf(pid);
  let received = 0;
  const { promise, resolve } = Promise.withResolvers<void>();
  const count = ({ length }: Buffer): void => {
    received += length;
    if (received >= BYTES) resolve();
  };
  to.on('data', count).once('close', () => resolve());
  for (let sent = 0; sent < BYTES; sent += CHUNK.length) {
    if (!from.write(CHUNK)) await once(from, 'drain');
  }
  await promise;
  to.off('data', count);
  assert.equal(received, BYTES);
  return (((await cpuMsOf(pid)) - beforeMs) * 1e6) / BYTES;
}

async function compare(
  witan: Relayed,
  socat: Relayed,
  way: 'upload' | 'download',
): Promise<readonly Figure[]> {
  const [own, other]: [number[], number[]] = [[], []];
  for (let round = 0; round < ROUNDS; round += 1) {
    own.push(await secondsPerGb(witan.pid, witan[way]));
    other.push(await secondsPerGb(socat.pid, socat[way]));
  }
  const ratios = own.map((seconds, at) => seconds / (other[at] ?? 0));
  return [
    figure(`${way}: witan connect`, 's/GB', 'lower', own),
    figure(`${way}: socat`, 's/GB', 'lower', other),
    figure(`${way}: ratio`, 'x', 'lower', ratios, RATIO_MAX),
  ];
}

async function measure(): Promise<readonly Figure[]> {
  const directory = await mkdtemp(join(tmpdir(), 'witan-bench-'));
  const deployment = await startDeployment(directory, { slotCount: 1 });
  try {
    await deployment.set(await writeVersion(deployment, 1));
    const server = createServer(await certify(deployment, 1)).unref();
    await once(server.listen(0, '127.0.0.1'), 'listening');
    const via = `127.0.0.1:${(server.address() as AddressInfo).port}`;
    const command = [CLI, 'connect', 'orders:8000', '--follow-owners', '--via', via];
    const witan = await start(server, process.execPath, [...command, ...deployment.options]);
    const ends = ['TCP4-LISTEN:0,bind=127.0.0.1', `OPENSSL:${via},verify=0`];
    const socat = await start(server, 'socat', ['-d', '-d', ...ends]);
    return [
      ...(await compare(witan, socat, 'upload')),
      ...(await compare(witan, socat, 'download')),
    ];
  } finally {
    for (const child of children) child.kill();
    await deployment.cluster.shutdown();
    await rm(directory, { recursive: true, force: true });
  }
}

const options = { json: { type: 'boolean' }, help: { type: 'boolean' } } as const;
const { values } = parseCommandLine({ options }, USAGE);
if (values.help === true) process.stdout.write(USAGE);
else process.exitCode = tellFigures(await measure(), values.json);
