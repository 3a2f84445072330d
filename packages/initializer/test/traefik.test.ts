/**
 * A program that takes its identity by SPIFFE's own library: Traefik, which uses go-spiffe, as the
 * client of a server that demands certificates. Skipped, visibly, where it is not installed. The
 * certificates are those of real hardware: Go reads no others.
 */
import { spawn, spawnSync } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:https';
import { createServer as createTcpServer, type AddressInfo, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TLSSocket } from 'node:tls';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';
import { clusterId, generation, sha256Hex, unixMillis } from '@witan/core';
import {
  certificatePem,
  createMeshCaCertificate,
  createRootCertificate,
  createSeed,
  deriveMeshCaKey,
  deriveRootCaKey,
  issueLeafCertificate,
  loadCertificateAuthority,
  randomSerial,
  spkiOf,
  workloadSpiffeId,
} from '@witan/keys';
import { skipUnless } from '@witan/testkit/needs';
import { openAnnouncer } from '../src/renewer/announcer.ts';
import { parseSettings } from '../src/settings.ts';

const isInstalled = spawnSync('traefik', ['version']).error === undefined;
const TRUST_DOMAIN = 'witan-c1c1c1c1c1c1c1c1';
const WEB = workloadSpiffeId(TRUST_DOMAIN, 'web');
const HOUR_MS = 3_600_000;
let directory = '';
const ends: (() => unknown)[] = [];

beforeEach(async () => {
  directory = await mkdtemp(join(tmpdir(), 'witan-traefik-'));
});

afterEach(async () => {
  for (const end of ends.splice(0).toReversed()) await end();
  await rm(directory, { recursive: true });
});

/** @returns a function that writes a new certificate, as a renewal does */
async function certify(): Promise<() => Promise<void>> {
  const [seed, cluster, transition] = [createSeed(), clusterId('c1'.repeat(32)), 'ab'.repeat(32)];
  const common = () => ({
    notBefore: unixMillis(Date.now() - HOUR_MS),
    notAfter: unixMillis(Date.now() + HOUR_MS),
    serial: randomSerial(),
    simulated: false,
  });
  const rootKey = deriveRootCaKey(seed, cluster);
  const validity = common();
  const rootDer = createRootCertificate({ ...validity, rootKey, clusterId: cluster });
  const place = { generation: generation(1), transition: sha256Hex(transition) };
  const meshCaKey = deriveMeshCaKey(seed, cluster, place.generation, place.transition);
  const root = loadCertificateAuthority(rootKey, rootDer);
  const meshDer = createMeshCaCertificate({ ...validity, ...place, root, meshCaKey });
  const meshCa = loadCertificateAuthority(meshCaKey, meshDer);
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  await writeFile(join(directory, 'key.pem'), privateKey.export({ type: 'pkcs8', format: 'pem' }));
  await writeFile(join(directory, 'ca.pem'), certificatePem(rootDer));
  return async () => {
    const leaf = issueLeafCertificate(meshCa, {
      ...common(),
      notAfter: validity.notAfter,
      notBefore: validity.notBefore,
      subjectSpki: spkiOf(privateKey),
      commonName: 'web',
      dnsNames: ['web'],
      ipAddresses: [],
      uri: WEB,
    });
    const chain = [leaf, meshDer].map(certificatePem).join('');
    await writeFile(join(directory, 'cert.pem'), chain);
  };
}

async function listen(server: Server): Promise<number> {
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

/** Answers with the caller's names and the number of its certificate. */
async function serveMutually(): Promise<number> {
  const [key, cert, ca] = await Promise.all(
    ['key', 'cert', 'ca'].map((name) => readFile(join(directory, `${name}.pem`))),
  );
  const server = createServer({ key, cert, ca, requestCert: true }, (request, response) => {
    const { subjectaltname, serialNumber } = (request.socket as TLSSocket).getPeerCertificate();
    response.setHeader('connection', 'close');
    response.end(`${subjectaltname} ${serialNumber}`);
  });
  ends.push(() => server.close());
  return await listen(server);
}

/**
 * Leads plain HTTP to the server, with the identity that the socket gives.
 *
 * @returns what the server answers now; undefined for none
 */
async function startTraefik(to: number): Promise<() => Promise<string | undefined>> {
  const free = createTcpServer();
  const port = await listen(free);
  free.close();
  const loadBalancer = { servers: [{ url: `https://127.0.0.1:${to}` }], serversTransport: 'own' };
  const routes = {
    http: {
      routers: { all: { rule: 'PathPrefix(`/`)', service: 'server' } },
      services: { server: { loadBalancer } },
      serversTransports: { own: { spiffe: { ids: [WEB] } } },
    },
  };
  const file = join(directory, 'routes.yaml');
  await writeFile(file, JSON.stringify(routes));
  const argv = [
    '--global.checknewversion=false',
    '--global.sendanonymoususage=false',
    `--entrypoints.http.address=127.0.0.1:${port}`,
    `--providers.file.filename=${file}`,
    `--spiffe.workloadapiaddr=unix://${join(directory, 'api.sock')}`,
  ];
  const child = spawn('traefik', argv, { stdio: 'ignore', cwd: directory });
  const ended = once(child, 'exit');
  ends.push(async () => {
    child.kill('SIGKILL');
    await ended;
  });
  return async () => {
    const signal = AbortSignal.timeout(2_000);
    const response = await fetch(`http://127.0.0.1:${port}/`, { signal }).catch(() => undefined);
    return response?.ok === true ? await response.text() : undefined;
  };
}

const needsTraefik = skipUnless(isInstalled, 'traefik is not installed');

describe('Traefik with go-spiffe', needsTraefik, () => {
  it('shows the certificate of this pod, and the next one after a renewal', async () => {
    const renew = await certify();
    await renew();
    const argv = ['--initdata', 'none', '--output', directory, '--renew'];
    const settings = parseSettings([...argv, '--workload-api', join(directory, 'api.sock')], {});
    if (settings === undefined) throw new Error('help was not asked for');
    const tokens = { issue: () => Promise.resolve(''), close: () => undefined };
    const announcer = await openAnnouncer(settings, tokens, () => undefined);
    ends.push(announcer.close);
    const ask = await startTraefik(await serveMutually());
    const first = await vi.waitUntil(ask, { timeout: 30_000, interval: 200 });
    expect(first).toContain(`URI:${WEB}`);
    await renew();
    await announcer.written();
    const isOther = async (): Promise<boolean> => {
      const next = await ask();
      return next !== undefined && next !== first;
    };
    await vi.waitUntil(isOther, { timeout: 30_000, interval: 200 });
  }, 90_000);
});
