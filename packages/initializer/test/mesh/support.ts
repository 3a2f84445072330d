/** Certificates and proxies on loopback, without a firewall or a Coordinator. */
import { generateKeyPairSync, type KeyObject } from 'node:crypto';
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { onTestFinished } from 'vitest';
import { toPem } from '@witan/attestation';
import { clusterId, fromHex, generation, sha256Hex, toHex, unixMillis, utf8 } from '@witan/core';
import {
  certificatePem,
  createMeshCaCertificate,
  createRevocationList,
  createRootCertificate,
  issueLeafCertificate,
  loadCertificateAuthority,
  randomSerial,
  spkiOf,
  type CertificateAuthority,
} from '@witan/keys';
import {
  meshViewOf,
  readMesh,
  workloadSerial,
  type MeshView,
  type ReportedCall,
} from '@witan/manifest';
import { skipUnless } from '@witan/testkit/needs';
import type { LiveCredentials, PodCredentials } from '../../src/shared/live-credentials.ts';
import { virtualAddress } from '../../src/mesh/addresses.ts';
import { dial } from '../../src/mesh/proxy/dial.ts';
import type { LookUpRecords } from '../../src/mesh/egress/records.ts';
import { Proxy } from '../../src/mesh/proxy/proxy.ts';
import type { RelayLimits } from '../../src/mesh/proxy/relays.ts';
import { wasReset } from '../../src/mesh/proxy/socket-options.ts';

export const NEEDS_FFI = skipUnless(
  process.platform === 'linux' && process.getBuiltinModule('node:ffi') !== undefined,
  'the proxy needs Linux and node:ffi',
);

const HOUR_MS = 3_600_000;
const validity = (hours: number) => ({
  notBefore: unixMillis(Date.now() - hours * HOUR_MS),
  notAfter: unixMillis(Date.now() + hours * HOUR_MS),
});
export const newKey = (): KeyObject =>
  generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey;

/** A cluster's CAs and CRLs. */
export class Authority {
  readonly root: CertificateAuthority;
  readonly meshCas: CertificateAuthority[] = [];
  readonly revoked: Uint8Array[] = [];

  constructor() {
    const rootKey = newKey();
    const request = { rootKey, clusterId: clusterId('ab'.repeat(32)), simulated: false };
    const der = createRootCertificate({ ...request, serial: randomSerial(), ...validity(4) });
    this.root = loadCertificateAuthority(rootKey, der);
    this.addMeshCa();
  }

  /** @returns the serial number of the new CA */
  addMeshCa(): Uint8Array {
    const [meshCaKey, serial] = [newKey(), randomSerial()];
    const der = createMeshCaCertificate({
      root: this.root,
      meshCaKey,
      serial,
      generation: generation(this.meshCas.length + 1),
      transition: sha256Hex('cd'.repeat(32)),
      simulated: false,
      ...validity(3),
    });
    this.meshCas.push(loadCertificateAuthority(meshCaKey, der));
    return serial;
  }

  issue(workload: string, key: KeyObject, more: { ordinal?: number; domain?: string } = {}) {
    const meshCa = this.meshCas.at(-1) as CertificateAuthority;
    const serial = fromHex(workloadSerial(toHex(randomSerial()), 7));
    const spiffeId = `spiffe://${more.domain ?? 'witan.test'}/workload/${workload}`;
    const leaf = issueLeafCertificate(meshCa, {
      subjectSpki: spkiOf(key),
      commonName: workload,
      dnsNames: [],
      ipAddresses: [],
      uri: spiffeId,
      ordinal: more.ordinal,
      serial,
      simulated: false,
      ...validity(1),
    });
    const chainPem = [leaf, meshCa.certificateDer].map(certificatePem).join('');
    return { serial, spiffeId, chainPem };
  }

  trust(): { rootsPem: string; crlPems: string[] } {
    const { notBefore: thisUpdate, notAfter: nextUpdate } = validity(1);
    const revoked = this.revoked.map((serial) => ({ serial, revokedAt: thisUpdate }));
    const crlPems = [this.root, ...this.meshCas].map(({ signer: issuer }) =>
      toPem(
        'X509 CRL',
        createRevocationList({ issuer, number: 1, thisUpdate, nextUpdate, revoked }),
      ),
    );
    return { rootsPem: certificatePem(this.root.certificateDer), crlPems };
  }
}

export function viewOf(section: object, workload: string): MeshView {
  return meshViewOf(readMesh(utf8(JSON.stringify(section))), workload);
}

/** Listens on a free loopback port until the test ends. */
export async function listen(
  accept: (socket: Socket) => void,
  pauseOnConnect = false,
): Promise<number> {
  const sockets: Socket[] = [];
  const server = createServer({ allowHalfOpen: true, pauseOnConnect }, (socket) => {
    sockets.push(socket.on('error', () => undefined));
    accept(socket);
  });
  onTestFinished(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return (server.address() as AddressInfo).port;
}

/** Everything that a socket receives, followed by `<end>` or `<reset>`. */
export function transcript(socket: Socket): Promise<string> {
  let text = '';
  return new Promise((resolve) => {
    socket.on('data', (chunk: Buffer) => (text += chunk.toString()));
    socket.on('end', () => resolve(`${text}${wasReset(socket) ? '<reset>' : '<end>'}`));
    socket.on('error', () => resolve(`${text}<reset>`));
  });
}

/** A proxy, with the part of the renewer that feeds it. */
export class TestPod implements LiveCredentials {
  readonly key = newKey();
  readonly proxy: Proxy;
  current: PodCredentials;
  serial: Uint8Array;
  log = '';
  readonly reported: ReportedCall[] = [];
  renewNow: () => Promise<void> = () => Promise.resolve();
  lookUpRecords: LookUpRecords = () => Promise.resolve(undefined);
  /** The port of the application. */
  application = 0;
  readonly #listeners = new Set<(next: PodCredentials) => void>();

  constructor(
    authority: Authority,
    mesh: MeshView,
    more: { ordinal?: number; limits?: RelayLimits; hidesTargets?: boolean } = {},
  ) {
    const { serial, ...issued } = authority.issue(mesh.workload, this.key, more);
    this.serial = serial;
    const keyPem = this.key.export({ type: 'pkcs8', format: 'pem' }).toString();
    const identity = {
      workload: mesh.workload,
      ordinal: more.ordinal,
      notAfter: Date.now() + HOUR_MS,
    };
    this.current = { ...identity, ...issued, ...authority.trust(), keyPem, mesh };
    this.proxy = new Proxy({
      settings: {
        udpIn: [],
        udpOut: [],
        evidence: false,
        metrics: false,
        hostAliases: [],
        probes: [],
      },
      credentials: this,
      hidesTargets: more.hidesTargets ?? false,
      stderr: (text) => (this.log += text),
      lookUp: () => Promise.resolve(['127.0.0.1']),
      lookUpRecords: (question) => this.lookUpRecords(question),
      dialApplication: () => dial(['127.0.0.1'], this.application),
      ownAddresses: () => ['10.0.0.1'],
      ...(more.limits && { limits: more.limits }),
    });
    this.proxy.telemetry.report = (call) => this.reported.push(call);
    onTestFinished(() => this.proxy.close());
  }

  onChange(listener: (next: PodCredentials) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  change(next: Partial<PodCredentials>): void {
    this.current = { ...this.current, ...next };
    for (const listener of this.#listeners) listener(this.current);
  }

  renew(authority: Authority, key: KeyObject = this.key): void {
    const { serial, chainPem } = authority.issue(this.current.workload, key);
    this.serial = serial;
    const keyPem = key.export({ type: 'pkcs8', format: 'pem' }).toString();
    this.change({ chainPem, keyPem, ...authority.trust() });
  }

  /** Connects to a virtual address or a real one, as an application would. */
  async connect(address: number | string, port: number): Promise<Socket> {
    const destination = {
      address: typeof address === 'string' ? address : virtualAddress(address, 4),
      port,
    };
    const outbound = await listen(
      (socket) => void this.proxy.outbound.accept(socket, destination),
      true,
    );
    const socket = connect({ host: '127.0.0.1', port: outbound, allowHalfOpen: true });
    onTestFinished(() => void socket.destroy());
    return socket.on('error', () => undefined);
  }
}
