/** Bytes of certificates and lists: as before where names depend on them, and as RFC 5280 wants. */
import { execFileSync, spawnSync } from 'node:child_process';
import { X509Certificate, generateKeyPairSync } from 'node:crypto';
import { readFileSync } from 'node:fs';
import 'reflect-metadata';
import * as x509 from '@peculiar/x509';
import { describe, expect, it } from 'vitest';
import { clusterId, fromBase64, generation, sha256Hex, toHex, unixMillis } from '@witan/core';
import {
  createCrossCertificate,
  createIncarnationIdentity,
  createMeshCaCertificate,
  createRevocationList,
  createRootCertificate,
  deriveMeshCaKey,
  deriveRootCaKey,
  isP256Spki,
  isSimulatedCertificate,
  issueLeafCertificate,
  loadCertificateAuthority,
  seedFromBytes,
  spkiOf,
  spkiOfCertificate,
  type CertificateAuthority,
  type LeafCertificateRequest,
} from '@witan/keys';
import { skipUnless } from '@witan/testkit/needs';

const CLUSTER = clusterId('c1'.repeat(32));
const TRANSITION = sha256Hex('7a'.repeat(32));
const SEED = seedFromBytes(new Uint8Array(32).fill(9));
const NOW = 1_790_000_000_000;
const DAY_MS = 86_400_000;

const serial = (byte: number): Uint8Array => new Uint8Array(16).fill(byte);
const at = (days: number): ReturnType<typeof unixMillis> => unixMillis(NOW + days * DAY_MS);

function root(rotation: number, simulated = false, byte = 0x41): CertificateAuthority {
  const rootKey = deriveRootCaKey(SEED, CLUSTER, rotation);
  const place = { rootKey, clusterId: CLUSTER, rotation, serial: serial(byte), simulated };
  const der = createRootCertificate({ ...place, notBefore: at(-1), notAfter: at(20_000) });
  return loadCertificateAuthority(rootKey, der);
}

function mesh(rotation: number, simulated = false): CertificateAuthority {
  const meshCaKey = deriveMeshCaKey(SEED, CLUSTER, generation(3), TRANSITION, rotation);
  const der = createMeshCaCertificate({
    root: root(rotation, simulated),
    meshCaKey,
    generation: generation(3),
    transition: TRANSITION,
    rotation,
    serial: serial(0x42),
    notBefore: at(-1),
    notAfter: at(3650),
    simulated,
  });
  return loadCertificateAuthority(meshCaKey, der);
}

function leaf(changes: Partial<LeafCertificateRequest>, simulated = false): Uint8Array {
  return issueLeafCertificate(mesh(0, simulated), {
    subjectSpki: spkiOf(generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).privateKey),
    commonName: 'web',
    dnsNames: [],
    ipAddresses: [],
    uri: 'spiffe://c1c1.witan/workload/web',
    serial: serial(0x45),
    notBefore: at(-1),
    notAfter: at(30),
    simulated,
    ...changes,
  });
}

const list = (revoked: readonly Uint8Array[]): Uint8Array =>
  createRevocationList({
    issuer: mesh(0).signer,
    number: 300,
    thisUpdate: at(0),
    nextUpdate: at(1),
    revoked: revoked.map((one) => ({ serial: one, revokedAt: at(-1) })),
  });

describe('what was signed by former versions', () => {
  const fixture = JSON.parse(
    readFileSync(new URL('certificate-fixtures/v1.json', import.meta.url), 'utf8'),
  ) as { readonly contents: Readonly<Record<string, string>> };

  it('is written in the same bytes, so that names and key identifiers go on (I8)', () => {
    const cross = createCrossCertificate(root(2), root(3, false, 0x43).certificateDer, {
      serial: serial(0x44),
      notBefore: at(-1),
      notAfter: at(999),
      simulated: false,
    });
    const made: Readonly<Record<string, Uint8Array>> = {
      root: root(2).certificateDer,
      mesh: mesh(2).certificateDer,
      cross,
      crl: list([]),
    };
    expect(Object.keys(fixture.contents)).toEqual(Object.keys(made));
    for (const [name, expected] of Object.entries(fixture.contents)) {
      expect(toHex(made[name] ?? new Uint8Array(0))).toContain(toHex(fromBase64(expected)));
    }
  });
});

describe('a leaf', () => {
  it('has addresses in the bytes of RFC 4291, also with an embedded IPv4 address', () => {
    const ipAddresses = ['10.0.0.7', '::', '::1', '2001:db8::', '::ffff:1.2.3.4', '1:2::7:8'];
    const found = new X509Certificate(leaf({ ipAddresses }));
    for (const address of ipAddresses) expect(found.checkIP(address)).toBe(address);
    expect(found.checkIP('::ffff:0:1')).toBeUndefined();
    const whole = 'abcd:ef01:2345:6789:abcd:ef01:2345:6789';
    expect(new X509Certificate(leaf({ ipAddresses: [whole] })).checkIP(whole)).toBe(whole);
  });

  it('has a name with an underscore, which PrintableString does not have', () => {
    const der = leaf({ commonName: 'a_b' });
    expect(new X509Certificate(der).subject).toContain('CN=a_b');
    expect(toHex(der)).toContain('06035504030c03615f62');
  });

  it('is of any length: 64 long names and 32 addresses', () => {
    const dnsNames = Array.from({ length: 64 }, (_, i) => `${'a'.repeat(60)}.b${i}.example`);
    const ipAddresses = Array.from({ length: 32 }, (_, i) => `fd00::${i}`);
    const found = new X509Certificate(leaf({ dnsNames, ipAddresses }));
    expect(found.checkHost(dnsNames[63] ?? '')).toBe(dnsNames[63]);
    expect(found.checkIP('fd00::31')).toBe('fd00::31');
  });
});

const openssl = spawnSync('openssl', ['version']).status === 0;
const needsOpenssl = skipUnless(openssl, 'openssl is not installed');

describe('the mark of a simulated cluster', () => {
  it('is found by the extension alone, where the organization is another (I11)', () => {
    const der = leaf({}, true);
    const other = Uint8Array.from(der);
    const name = Buffer.from('Witan SIMULATED TEE');
    for (let from = 0; ;) {
      const place = Buffer.from(other).indexOf(name, from);
      if (place < 0) break;
      other.set(Buffer.from('Acme AUTHENTIC TEE '), place);
      from = place + name.byteLength;
    }
    expect(new X509Certificate(other).subject).toContain('O=Acme AUTHENTIC TEE');
    expect(isSimulatedCertificate(other)).toBe(true);
    expect(isSimulatedCertificate(leaf({}))).toBe(false);
  });

  it('is a comment that people read with openssl', needsOpenssl, () => {
    const args = ['x509', '-inform', 'DER', '-noout', '-text'];
    const text = execFileSync('openssl', args, { input: leaf({}, true), encoding: 'utf8' });
    expect(text).toMatch(/Netscape Comment: *\n? *simulated TEE/);
  });

  it('leaves every identifier short enough for Go, which takes arcs of 31 bits', () => {
    const made = [root(0, true).certificateDer, mesh(0, true).certificateDer, leaf({}, true)];
    const arcs = made.flatMap((der) =>
      new x509.X509Certificate(der).extensions.flatMap(({ type }) => type.split('.').map(Number)),
    );
    expect(arcs.length).toBeGreaterThan(50);
    expect(arcs.filter((arc) => !(arc < 2 ** 31))).toEqual([]);
  });

  it('is known in certificates of the first release', () => {
    const former = readFileSync(new URL('certificate-fixtures/simulated-v1.pem', import.meta.url));
    const { raw } = new X509Certificate(former);
    expect(raw.includes(Buffer.from('Witan SIMULATED TEE'))).toBe(false);
    expect(isSimulatedCertificate(raw)).toBe(true);
  });
});

describe('a revocation list', () => {
  it('has times with two digits of the year up to 2049, and with four from 2050', () => {
    const endingAt = (text: string): string => {
      const times = { thisUpdate: at(0), nextUpdate: unixMillis(Date.parse(text)) };
      const issuer = mesh(0).signer;
      return toHex(createRevocationList({ issuer, number: 300, ...times, revoked: [] }));
    };
    const der = (tag: string, text: string): string => tag + Buffer.from(text).toString('hex');
    expect(endingAt('2049-12-31T23:59:59.999Z')).toContain(der('170d', '491231235959Z'));
    expect(endingAt('2050-01-01T00:00:00Z')).toContain(der('180f', '20500101000000Z'));
  });

  it('has no empty extensions in its entries (RFC 5280 section 5.1)', () => {
    const entry = `3021${'0210'}${'45'.repeat(16)}170d`;
    const hex = toHex(list([serial(0x45)]));
    // The signature is random. It follows the second ecdsa-with-SHA256 identifier.
    const signed = hex.slice(0, hex.lastIndexOf('300a06082a8648ce3d040302'));
    expect(signed).toContain(entry);
    expect(signed).not.toContain('3000');
  });
});

describe('an incarnation', () => {
  it('has a certificate of its own key, for TLS and nothing else (I2)', () => {
    const { tlsCertificateDer, tlsCertificatePem, privateKey, spkiDer } =
      createIncarnationIdentity();
    const certificate = new X509Certificate(tlsCertificateDer);
    expect(certificate.checkPrivateKey(privateKey)).toBe(true);
    expect(certificate.verify(certificate.publicKey)).toBe(true);
    expect(certificate.ca).toBe(false);
    expect(tlsCertificatePem).toBe(certificate.toString());
    expect(certificate.subject).toBe('CN=witan incarnation');
    expect(toHex(tlsCertificateDer)).toContain(toHex(spkiDer));
  });
});

describe('the key of a certificate', () => {
  it('has the bytes that are in it, not the spelling that OpenSSL would choose', () => {
    const { tlsCertificateDer, spkiDer } = createIncarnationIdentity();
    expect(spkiOfCertificate(new X509Certificate(tlsCertificateDer))).toEqual(spkiDer);
    // The point by its x and a sign: a spelling that OpenSSL reads, in a certificate made of it.
    const compressed = compress(spkiDer);
    const der = withKey(tlsCertificateDer, spkiDer, compressed);
    const found = spkiOfCertificate(new X509Certificate(der));
    expect(found).toEqual(compressed);
    expect(isP256Spki(found)).toBe(false);
  });
});

/** SubjectPublicKeyInfo with a compressed point (SEC 1 section 2.3.3). */
function compress(spki: Uint8Array): Uint8Array {
  const algorithm = spki.subarray(2, 2 + 21);
  const [x, sign] = [spki.subarray(27, 59), 2 + ((spki.at(-1) ?? 0) & 1)];
  return Uint8Array.of(0x30, 57, ...algorithm, 0x03, 34, 0, sign, ...x);
}

/** The certificate with another key in place of its own; its signature no longer fits. */
function withKey(der: Uint8Array, before: Uint8Array, after: Uint8Array): Uint8Array {
  const at = Buffer.from(der).indexOf(before);
  const shorter = before.byteLength - after.byteLength;
  const changed = Uint8Array.of(
    ...der.subarray(0, at),
    ...after,
    ...der.subarray(at + before.byteLength),
  );
  // Lengths of the whole and of what is signed, two octets each.
  for (const place of [2, 6]) {
    const length = ((changed[place] ?? 0) << 8) + (changed[place + 1] ?? 0) - shorter;
    changed.set([length >> 8, length & 0xff], place);
  }
  return changed;
}

describe('@peculiar/x509, as an independent reader', () => {
  const read = (der: Uint8Array) => new x509.X509Certificate(new Uint8Array(der));
  const date = (days: number): Date => new Date(at(days));
  const period = { notBefore: at(-1), notAfter: at(999), simulated: false };
  const cross = createCrossCertificate(root(0), root(1).certificateDer, {
    ...period,
    serial: serial(0x44),
  });

  it.each([
    ['root CA', root(0).certificateDer, root(0), 0x41, 20_000, true],
    ['mesh CA', mesh(0).certificateDer, root(0), 0x42, 3650, true],
    ['cross-signed CA', cross, root(0), 0x44, 999, true],
    ['workload', leaf({}), mesh(0), 0x45, 30, false],
    ['simulated workload', leaf({}, true), mesh(0, true), 0x45, 30, false],
  ])('reads and verifies a %s certificate', async (_, der, ca, serialByte, days, isCa) => {
    const [certificate, issuer] = [read(der), read(ca.certificateDer)];
    expect(certificate.issuer).toBe(issuer.subject);
    expect(certificate.serialNumber).toBe(toHex(serial(serialByte)));
    expect([certificate.notBefore, certificate.notAfter]).toEqual([date(-1), date(days)]);
    expect(certificate.getExtension(x509.BasicConstraintsExtension)?.ca).toBe(isCa);
    expect(await certificate.verify({ publicKey: issuer, date: date(0) })).toBe(true);
    const other = read(root(7).certificateDer);
    expect(await certificate.verify({ publicKey: other, date: date(0) })).toBe(false);
  });

  it('reads the SANs and key usages of a workload certificate', () => {
    const found = read(leaf({ dnsNames: ['web.shop'], ipAddresses: ['10.0.0.7', 'fd00::1'] }));
    const sans = found.getExtension(x509.SubjectAlternativeNameExtension)?.names.items ?? [];
    expect(sans.map(({ type, value }) => `${type} ${value}`).toSorted()).toEqual([
      'dns web.shop',
      'ip 10.0.0.7',
      'ip fd00::1',
      'url spiffe://c1c1.witan/workload/web',
    ]);
    expect(found.getExtension(x509.ExtendedKeyUsageExtension)?.usages).toEqual([
      x509.ExtendedKeyUsage.serverAuth,
      x509.ExtendedKeyUsage.clientAuth,
    ]);
  });

  it.each([0, 1, 3])('reads and verifies a CRL with %i entries', async (count) => {
    const serials = Array.from({ length: count }, (_, index) => serial(0x50 + index));
    const crl = new x509.X509Crl(new Uint8Array(list(serials)));
    const issuer = read(mesh(0).certificateDer);
    expect(crl.issuer).toBe(issuer.subject);
    expect([crl.thisUpdate, crl.nextUpdate]).toEqual([date(0), date(1)]);
    expect(crl.entries.map((entry) => [entry.serialNumber, entry.revocationDate])).toEqual(
      serials.map((one) => [toHex(one), date(-1)]),
    );
    expect(await crl.verify({ publicKey: issuer })).toBe(true);
    expect(await crl.verify({ publicKey: read(root(0).certificateDer) })).toBe(false);
  });
});
