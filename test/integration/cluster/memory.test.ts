/**
 * No flood without an owner's signature adds more than 256 MiB to a real replica. Owners and pods
 * are served meanwhile (I10). The requests come from the service definitions, so a new method or
 * field is covered without a change here.
 */
import { createHash } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import type { ClientHttp2Session } from 'node:http2';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { gzipSync } from 'node:zlib';
import { afterEach, beforeAll, beforeEach, describe, expect, it } from 'vitest';
import { encodeEvidence } from '@witan/attestation';
import { fromHex } from '@witan/core';
import { runInitializer, withWorkloads } from '@witan/devcluster';
import { MANIFEST_BYTES_MAX, WORKLOADS_MAX } from '@witan/manifest';
import { inProcessEvidenceProvider } from '@witan/tee-sim';
import { commonVendor } from '@witan/tee-sim/testing';
import { skipUnless } from '@witan/testkit/needs';
import { SERVER_LIMITS, type ChannelProver } from '@witan/transport';
import { ATTEST_BYTES_MAX } from '../../../packages/coordinator/src/key-broker/listener.ts';
import { encodeFrame } from '../../../packages/transport/src/handshake/frames.ts';
import { helloOf } from '../../../packages/transport/test/support/attacker.ts';
import { encodeHello } from '../../../packages/transport/src/handshake/hello.ts';
import { residentBytesOf } from '../../bench/cluster/process-figures.ts';
import { runWitan, useDeployment } from '../../support/deployment.ts';
import { deployPrivateImages } from '../../support/key-broker-deployment.ts';
import {
  connectFrom,
  framed,
  ignore,
  openSession,
  secured,
  startCall,
  statusOf,
} from '../../support/raw-caller.ts';
import {
  largestUpdates,
  OPEN_METHODS,
  ordinary,
  worstRequests,
  type OpenMethod,
} from '../../support/worst-requests.ts';

const MIB = 1024 * 1024;
const GROWTH_MIB_MAX = 256;
/** For all floods together: the process does not return all freed memory to the kernel. */
const TOTAL_GROWTH_MIB_MAX = 512;
const { clientConnectionsMax, perRole, evidenceBytesMax, handshakesInFlightMax } = SERVER_LIMITS;
const BROKER = 'broker.witan.svc';
/** Also sends each request by itself at full concurrency, which takes several minutes. */
const IS_THOROUGH = process.env['WITAN_TEST_THOROUGH'] !== undefined;
const UNIMPLEMENTED = 12;

const test = useDeployment({ slotCount: 1, keyBroker: true, operators: true });
const replica = () => test.current.cluster.slot('witan-0');
const sockets: Socket[] = [];
let [startBytes, baselineBytes, pods] = [0, 0, 0];
let prover: ChannelProver;
let initdata: Uint8Array;

interface Request extends OpenMethod {
  readonly name: string;
  readonly bytes: () => Uint8Array;
}

const REQUESTS: readonly Request[] = OPEN_METHODS.flatMap((one) =>
  worstRequests(one.method.input).map((request) => ({ ...one, ...request })),
);

/** Callers use four addresses; owners and pods have another. */
function connect(address: string = replica().address): Socket {
  const socket = connectFrom(1 + (sockets.length % 4), address);
  sockets.push(socket);
  return socket;
}

const sessionAs = (role: OpenMethod['role']): Promise<ClientHttp2Session> =>
  openSession(connect(), role === 'client' ? undefined : prover);

function disconnect(): void {
  for (const socket of sockets.splice(0)) socket.destroy();
}

/** Opens as many connections and calls as clients may have, and runs `call` for each. */
async function saturate(
  role: OpenMethod['role'],
  call: (session: ClientHttp2Session, number: number) => Promise<unknown>,
  meanwhile?: () => Promise<void>,
): Promise<void> {
  const calls = perRole[role].concurrentCallsMax;
  const sessions = await Promise.all(
    Array.from({ length: clientConnectionsMax }, () => sessionAs(role)),
  );
  const all = sessions.flatMap((session, at) =>
    Array.from({ length: calls }, (_, index) => call(session, at * calls + index)),
  );
  await Promise.all([...all, meanwhile?.()]);
}

/** Resolves once the bytes are in the kernel, or the connection is closed. */
function written(stream: NodeJS.WritableStream, bytes: Uint8Array | string): Promise<unknown> {
  return new Promise((done) => stream.on('close', done).write(bytes, done));
}

async function expectBounded(what?: string): Promise<number> {
  const peakBytes = await residentBytesOf(replica().pid, 'VmHWM');
  const growthMib = (peakBytes - baselineBytes) / MIB;
  expect((peakBytes - startBytes) / MIB, what).toBeLessThan(TOTAL_GROWTH_MIB_MAX);
  expect(growthMib, what).toBeLessThan(GROWTH_MIB_MAX);
  return growthMib;
}

async function expectServed(): Promise<void> {
  const { cluster, options } = test.current;
  const name = `pod-${(pods += 1)}`;
  const pod = { name, initdata, endpoints: cluster.endpoints, output: join(test.directory, name) };
  const { exit, log } = await runInitializer(cluster, pod);
  expect(exit, log).toMatchObject({ exitCode: 0 });
  expect(await runWitan('manifest', ...options)).toMatchObject({ code: 0 });
}

describe(
  'a replica',
  skipUnless(process.platform === 'linux', 'needs /proc and 127.0.0.0/8'),
  () => {
    beforeAll(async () => {
      const { cluster, manifestFile } = test.current;
      const images = await deployPrivateImages(test.current, test.directory, `${BROKER}:7072`);
      // Nearly the largest manifest that is sent uncompressed, for large responses.
      const { workloads } = withWorkloads(await readFile(manifestFile, 'utf8'), 990);
      const manifest = JSON.parse(await readFile(images.manifestFile, 'utf8')) as {
        workloads: object;
      };
      const file = join(test.directory, 'large.json');
      await writeFile(
        file,
        JSON.stringify({ ...manifest, workloads: { ...workloads, ...manifest.workloads } }),
      );
      await images.asOwner('set', '--manifest', file);
      initdata = await test.current.initdata('orders');
      const provider = inProcessEvidenceProvider(commonVendor('Genoa'), {
        measurement: fromHex(await cluster.tee.measure('initializer')),
        hostData: createHash('sha256').update(initdata).digest(),
      });
      const prove: ChannelProver['prove'] = async (data) =>
        encodeEvidence(await provider.collect(data));
      prover = { evidenceTypes: ['snp'], prove };
      startBytes = await residentBytesOf(replica().pid);
    });

    beforeEach(async () => {
      // Resets the peak.
      await writeFile(`/proc/${replica().pid}/clear_refs`, '5');
      baselineBytes = await residentBytesOf(replica().pid);
    });

    afterEach(async () => {
      try {
        await expectServed();
        const growthMib = await expectBounded();
        process.stdout.write(`this flood added ${Math.round(growthMib)} MiB\n`);
      } finally {
        disconnect();
      }
    });

    it('answers the worst request for each field of each method', async () => {
      for (const { role, path, name, bytes } of REQUESTS) {
        const status = await statusOf(startCall(await sessionAs(role), path).end(framed(bytes())));
        expect([undefined, UNIMPLEMENTED], `${path} ${name}`).not.toContain(status);
        await expectBounded(`${path} ${name}`);
        disconnect();
      }
    }, 300_000);

    it.for(['client', 'initializer'] as const)(
      'takes them at full concurrency from %ss',
      { timeout: 3_600_000 },
      async (role) => {
        const own = REQUESTS.filter((one) => one.role === role);
        for (const requests of [own, ...(IS_THOROUGH ? own.map((one) => [one]) : [])]) {
          disconnect();
          const bodies = requests.map(({ path, bytes }) => ({ path, body: framed(bytes()) }));
          const send = (session: ClientHttp2Session, number: number): Promise<unknown> => {
            const { path, body } = bodies[number % bodies.length] as (typeof bodies)[number];
            return statusOf(startCall(session, path).end(body));
          };
          await saturate(role, send, requests === own ? expectServed : undefined);
          await expectBounded(
            requests.length === 1 ? `${requests[0]?.path} ${requests[0]?.name}` : 'all',
          );
        }
      },
    );

    it('takes the largest manifest updates', async () => {
      const bodies = OPEN_METHODS.flatMap(({ path, method }) =>
        largestUpdates(method.input).map((bytes) => ({ path, body: framed(bytes) })),
      );
      const send = (session: ClientHttp2Session, number: number): Promise<unknown> => {
        const { path, body } = bodies[number % bodies.length] as (typeof bodies)[number];
        return statusOf(startCall(session, path).end(body));
      };
      // One at a time, they are not evicted before they are decoded.
      for (const at of bodies.keys()) await send(await sessionAs('client'), at);
      await saturate('client', send);
      await expectBounded();
    }, 300_000);

    it('takes requests that never end', async () => {
      const body = framed(Buffer.alloc(perRole.client.messageBytesMax)).subarray(0, -1);
      await saturate('client', (session) =>
        written(startCall(session, '/witan.user.v1.UserService/GetStatus'), body),
      );
      await expectBounded();
    });

    it('takes compressed gRPC messages', async () => {
      const message = framed(gzipSync(Buffer.alloc(perRole.client.messageBytesMax)), true);
      const body = Buffer.alloc(3 * message.length, message);
      await saturate('client', (session) =>
        statusOf(startCall(session, '/witan.user.v1.UserService/GetStatus').end(body)),
      );
      await expectBounded();
    });

    it('holds responses that nobody reads', async () => {
      const open = OPEN_METHODS.filter(({ role }) => role === 'client');
      const largest = open.filter(({ method }) => method.name === 'GetDeployment');
      for (const methods of [open, largest]) {
        await saturate('client', (session, number) => {
          const { path, method } = methods[number % methods.length] as OpenMethod;
          const call = startCall(session, path).end(framed(ordinary(method.input)));
          return new Promise((done) => call.on('response', done).on('close', done));
        });
      }
      await expectBounded();
    });

    it('takes handshakes whose evidence never ends', async () => {
      const hello = encodeFrame({ type: 'hello', payload: encodeHello(helloOf('initializer')) });
      const evidence = encodeFrame({ type: 'evidence', payload: Buffer.alloc(evidenceBytesMax) });
      const bytes = Buffer.concat([hello, evidence.subarray(0, -1)]);
      for (let count = 0; count < handshakesInFlightMax; count += 1) {
        await written(await secured(connect()), bytes);
      }
      await expectBounded();
    });

    it('takes unfinished and pipelined HTTP requests', async () => {
      const length = `Content-Length: ${ATTEST_BYTES_MAX}`;
      const head = `POST /kbs/v0/attest HTTP/1.1\r\nHost: a\r\n${length}\r\n\r\n`;
      const attest = Buffer.concat([Buffer.from(head), Buffer.alloc(ATTEST_BYTES_MAX - 1)]);
      const pipelined = 'GET /metrics HTTP/1.1\r\nHost: a\r\n\r\n'.repeat(2000);
      const broker = Array.from({ length: 256 }, (_, at) => {
        const options = {
          socket: connect(replica().keyBroker),
          servername: BROKER,
          rejectUnauthorized: false,
        };
        return written(connectTls(options).on('error', ignore), at % 8 === 0 ? pipelined : attest);
      });
      const metrics = Array.from({ length: 64 }, () =>
        written(connect(replica().operators), pipelined),
      );
      await Promise.all([...broker, ...metrics]);
      await expectBounded();
    });
  },
);

it('accepts the largest manifest from its owner', { timeout: 300_000 }, async () => {
  const { manifestFile, ownerKeyFile, options } = test.current;
  const text = JSON.stringify(withWorkloads(await readFile(manifestFile, 'utf8'), WORKLOADS_MAX));
  const file = join(test.directory, 'largest.json');
  await writeFile(file, text.padEnd(MANIFEST_BYTES_MAX));
  const how = ['--manifest', file, '--owner-key', ownerKeyFile, '--timeout', '240'];
  expect(await runWitan('set', ...how, ...options)).toMatchObject({ code: 0 });
});
