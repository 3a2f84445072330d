/** The search for copies of held values, and the edits that remove and restore the values. */
import { createHash } from 'node:crypto';
import { gzipSync } from 'node:zlib';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { stringify } from 'yaml';
import {
  findCopies,
  readSources,
  secretKeysIn,
  withoutHeld,
  withSecretValues,
} from '../../src/index.ts';
import { stopAtFirst } from '../../src/report.ts';
import { IMAGE, transform } from '../support/deployments.ts';

const NAME = 'default/db/password';
const PASSWORD = 'c0rrect "hörse" <&> 100%/\\';

const base64 = (text: string | Buffer): string => Buffer.from(text).toString('base64');
const base32 = (text: string): string =>
  [...Buffer.from(text)]
    .map((byte) => byte.toString(2).padStart(8, '0'))
    .join('')
    .replaceAll(/.{1,5}/g, (bits) =>
      'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567'.charAt(Number(`0b${bits.padEnd(5, '0')}`)),
    );
const ENCODINGS: Readonly<Record<string, (text: string) => string>> = {
  base64,
  base32,
  base64url: (text) => Buffer.from(text).toString('base64url'),
  wrapped: (text) => base64(text).replaceAll(/.{20}/g, '$&\r\n  '),
  hex: (text) => Buffer.from(text).toString('hex').toUpperCase(),
  gzip: (text) => base64(gzipSync(text)),
  url: encodeURIComponent,
  json: (text) => JSON.stringify(text).replaceAll('<', '\\u003c').replaceAll('ö', '\\u00f6'),
  xml: (text) => text.replaceAll('&', '&amp;').replaceAll('"', '&#34;'),
};

function isIn(text: string, value: string, key: string = 'password'): boolean {
  return (
    findCopies([{ name: 'a', text }], new Map([[`default/db/${key}`, Buffer.from(value)]])).length >
    0
  );
}

function configMap(setting: string): string {
  return stringify({ kind: 'ConfigMap', metadata: { name: 'shop-postgres' }, data: { setting } });
}

describe('findCopies', () => {
  it('finds a value under three nested encodings at any offset, and no other value', () => {
    const layer = fc.tuple(fc.constantFrom(...Object.keys(ENCODINGS)), fc.nat(8));
    fc.assert(
      fc.property(fc.array(layer, { maxLength: 3 }), (layers) => {
        const encoded = layers.reduce(
          (text, [name, offset]) => ENCODINGS[name]?.(`${'A'.repeat(offset)}${text};`) ?? '',
          PASSWORD,
        );
        expect(isIn(configMap(encoded), PASSWORD)).toBe(true);
        expect(isIn(configMap(encoded), PASSWORD.replace('100', '101'))).toBe(false);
      }),
      { numRuns: 400 },
    );
  });

  it('accepts any text', () => {
    const piece = fc.constantFrom(
      '%',
      '\\u',
      '\\x',
      'd83d',
      '&#',
      ';',
      'H4sI',
      'AAAA',
      '\n',
      '"',
      ': ',
    );
    fc.assert(
      fc.property(
        fc.string({ unit: piece, size: 'medium' }),
        (text) => !isIn(text, PASSWORD) && !isIn(configMap(text), PASSWORD),
      ),
    );
  });

  it.each(['md5', 'sha1', 'sha256', 'sha512'])('finds the %s of even a short password', (hash) => {
    const digest = createHash(hash).update('admin').digest();
    expect(isIn(configMap(digest.toString('hex').slice(0, 20)), 'admin')).toBe(true);
    expect(isIn(configMap(`{SHA}${base64(digest)}`), 'admin')).toBe(true);
  });

  it.each([
    ['password', 'hunter2', '# was hunter2\n'],
    ['pin', '012345678901234567890', 'pin: 012345678901234567890\n'],
    ['password', 'changeme', configMap('requirepass changeme')],
    ['password', 'postgres', configMap('postgres://shop:postgres@db')],
    ['password', "it's a secret", configMap("PASSWORD 'it''s a secret'")],
    ['password', 'a long phrase', configMap('?p=a+long+phrase')],
    ['password', 'x7k2m9q4', 'metadata: { name: x7k2m9q4 }'],
    ['license', 'correct-horse-battery', configMap('correct-horse-battery')],
    ['url', 'https://hooks.example/T0/Xy12', configMap('https://hooks.example/T0/Xy12')],
    ['database', 'mysql://a:b@db/shop', configMap('mysql://a:b@db/shop')],
    ['tls.crt', 'PRIVATE KEY\nMIIB\n', configMap('key: |\n    PRIVATE KEY\n    MIIB')],
  ])('finds the %s %j', (key, value, text) => {
    expect(isIn(text, value, key)).toBe(true);
  });

  it.each([
    ['password', 'postgres'],
    ['password', 'shop-postgres'],
    ['password', ''],
    ['rootUser', 'shop_admin1'],
    ['KEYCLOAK_HOST', 'login.example.com'],
    ['AUTH_URL', 'http://login.shop.svc:8080/api/v1'],
    ['STAGE', 'production'],
    ['ca.pem', '-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n'],
    ['authorized_keys', 'ssh-ed25519 AAAAC3Nz alice'],
  ])('does not report the %s %j', (key, value) => {
    expect(isIn(configMap(value), value, key)).toBe(false);
  });

  it('searches a long repetitive text for many values, and refuses a compression bomb', () => {
    const valueOf = (index: number): string => `${'ab'.repeat(500)}${1000 + index}`;
    const values = new Map(
      Array.from({ length: 300 }, (_, at) => [`a/b/key${at}`, Buffer.from(valueOf(at))]),
    );
    const files = [{ name: 'a', text: `a: ${'ab'.repeat(100_000)}${valueOf(7)}` }];
    expect(findCopies(files, values)).toEqual([{ secret: 'a/b/key7', path: 'a' }]);
    const bomb = configMap(base64(gzipSync(Buffer.alloc(2 ** 25))));
    expect(() => isIn(bomb, PASSWORD)).toThrow('too large');
  });
});

const FILE = `# The shop
apiVersion: v1
kind: Secret
metadata: { name: db, namespace: "", annotations: { witan.dev/held: password } }
stringData:
  password: correct-horse
---
apiVersion: v1
kind: Pod
metadata:
  name: web
  annotations:
    checksum/login: ${'ab'.repeat(32)}
spec:
  runtimeClassName: kata-qemu-snp
  containers:
    - name: app
      image: ${IMAGE}
      args: [t0ken-in-args]
      volumeMounts: [{ name: db, mountPath: /db }]
  volumes: [{ name: db, secret: { secretName: db } }]
`;

it('finds a copy that only the initdata has', () => {
  expect(isIn(transform(FILE).yaml.replaceAll('t0ken-in-args', 'x'), 't0ken-in-args')).toBe(true);
});

it.each([FILE, `\uFEFF${FILE.replaceAll('\n', '\r\n')}`])(
  'removes and restores values %#',
  (text) => {
    const blank = withoutHeld([{ name: 'a', text }], 'default', new Set([NAME]));
    expect(blank[0]?.text).toContain('# The shop');
    expect(blank[0]?.text).not.toMatch(/correct-horse|checksum/);
    expect(transform(blank[0]?.text ?? '').workloads).toEqual(transform(text).workloads);
    const texts = fc.string({
      unit: fc.constantFrom('a', ' ', '\n', '\r', '#', '"', 'ö', 'no', '1'),
    });
    fc.assert(
      fc.property(fc.oneof(fc.uint8Array(), texts), (given) => {
        const value = Buffer.from(given);
        const files = withSecretValues(blank, 'default', new Map([[NAME, value]]));
        expect(secretKeysIn(readSources(files), 'default', stopAtFirst)).toMatchObject([
          { name: NAME, value },
        ]);
      }),
    );
  },
);
