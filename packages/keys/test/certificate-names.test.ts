/** Wildcards and addresses in certificates, as openssl and Node's TLS match them. */
import { spawnSync } from 'node:child_process';
import { generateKeyPairSync, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { isIP, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkServerIdentity, connect, createServer } from 'node:tls';
import { afterAll, describe, expect, it } from 'vitest';
import { clusterId, generation, sha256Hex, unixMillis } from '@witan/core';
import {
  certificatePem,
  createMeshCaCertificate,
  createRootCertificate,
  deriveMeshCaKey,
  deriveRootCaKey,
  issueLeafCertificate,
  loadCertificateAuthority,
  randomSerial,
  seedFromBytes,
  spkiOf,
  workloadIdentityOf,
  workloadSpiffeId,
} from '@witan/keys';
import { skipUnless } from '@witan/testkit/needs';

const CLUSTER = clusterId('c1'.repeat(32));
const TRANSITION = sha256Hex('7a'.repeat(32));
const SEED = seedFromBytes(new Uint8Array(32).fill(9));
const DAY_MS = 86_400_000;

const span = {
  notBefore: unixMillis(Date.now() - DAY_MS),
  notAfter: unixMillis(Date.now() + DAY_MS),
  simulated: false,
};
const rootKey = deriveRootCaKey(SEED, CLUSTER);
const root = createRootCertificate({
  rootKey,
  clusterId: CLUSTER,
  serial: randomSerial(),
  ...span,
});
const meshCaKey = deriveMeshCaKey(SEED, CLUSTER, generation(1), TRANSITION);
const mesh = createMeshCaCertificate({
  root: loadCertificateAuthority(rootKey, root),
  meshCaKey,
  generation: generation(1),
  transition: TRANSITION,
  serial: randomSerial(),
  ...span,
});
const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
const leaf = issueLeafCertificate(loadCertificateAuthority(meshCaKey, mesh), {
  subjectSpki: spkiOf(privateKey),
  commonName: 'orders',
  dnsNames: ['*.orders.svc', 'orders'],
  ipAddresses: ['10.0.0.7', 'fd00::7'],
  uri: workloadSpiffeId('c1c1.witan', 'orders'),
  serial: randomSerial(),
  ...span,
});

const FITTING = ['orders-0.orders.svc', 'orders', '10.0.0.7', 'fd00::7', 'fd00:0:0::7'];
const OTHERS = ['orders.svc', 'a.b.orders.svc', 'a.other.svc', '10.0.0.8', 'fd00::8'];

const directory = mkdtempSync(join(tmpdir(), 'witan-names-'));
const openssl = spawnSync('openssl', ['version']).status === 0;
afterAll(() => {
  rmSync(directory, { recursive: true, force: true });
});

function opensslTakes(name: string): boolean {
  for (const [file, der] of Object.entries({ root, mesh, leaf })) {
    writeFileSync(join(directory, `${file}.pem`), certificatePem(der));
  }
  const option = isIP(name) === 0 ? '-verify_hostname' : '-verify_ip';
  const chain = ['-CAfile', 'root.pem', '-untrusted', 'mesh.pem', 'leaf.pem'];
  const args = ['verify', '-x509_strict', option, name, ...chain];
  return spawnSync('openssl', args, { cwd: directory }).status === 0;
}

/** Connects to a server with this certificate, as a client that looked for `name`. */
async function nodeTakes(name: string): Promise<boolean> {
  const server = createServer({
    key: privateKey.export({ type: 'pkcs8', format: 'pem' }),
    cert: certificatePem(leaf) + certificatePem(mesh),
  });
  server.listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  const socket = connect({
    port,
    host: '127.0.0.1',
    ca: certificatePem(root),
    checkServerIdentity: (_host, certificate) => checkServerIdentity(name, certificate),
  });
  try {
    await once(socket, 'secureConnect');
    return true;
  } catch (error) {
    expect(error).toMatchObject({ code: 'ERR_TLS_CERT_ALTNAME_INVALID' });
    return false;
  } finally {
    socket.destroy();
    server.close();
  }
}

const needsOpenssl = skipUnless(openssl, 'openssl is not installed');

describe('a certificate with a wildcard and addresses', () => {
  it('fits what openssl verify matches', needsOpenssl, () => {
    expect(FITTING.filter((name) => !opensslTakes(name))).toEqual([]);
    expect(OTHERS.filter(opensslTakes)).toEqual([]);
  });

  it('fits what Node matches when it connects', async () => {
    const taken = async (names: readonly string[]) => await Promise.all(names.map(nodeTakes));
    expect(await taken(FITTING)).toEqual(FITTING.map(() => true));
    expect(await taken(OTHERS)).toEqual(OTHERS.map(() => false));
  });
});

describe('the identity in a certificate', () => {
  const spiffeId = workloadSpiffeId('c1c1.witan', 'db');

  it.each([undefined, 0, 17])('has the ordinal %s', (ordinal) => {
    const der = issueLeafCertificate(loadCertificateAuthority(meshCaKey, mesh), {
      subjectSpki: spkiOf(privateKey),
      commonName: 'ordinal-3',
      dnsNames: ['db'],
      ipAddresses: [],
      uri: spiffeId,
      ordinal,
      serial: randomSerial(),
      ...span,
    });
    const identity = workloadIdentityOf(new X509Certificate(der));
    expect(identity).toEqual({ spiffeId, workload: 'db', ordinal });
  });

  it('is absent from a CA certificate', () => {
    expect(workloadIdentityOf(new X509Certificate(mesh))).toBeUndefined();
  });
});
