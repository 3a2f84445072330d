/** Owners' keys as people keep them: encrypted, in old forms, with marks of editors, in tokens. */
import { generateKeyPairSync } from 'node:crypto';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { loadApprovalKey, spkiFingerprint, spkiOf } from '@witan/keys';
import type { CommandContext } from '../../src/context.ts';
import { readKeyFile } from '../../src/owner-keys/key-file.ts';
import { isTokenUri, parseTokenUri } from '../../src/owner-keys/token-uri.ts';
import { Desk } from '../support/desk.ts';
import { surroundings } from '../support/surroundings.ts';

const PASSPHRASE = 'correct horse ünd staple';
const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
const FINGERPRINT = spkiFingerprint(spkiOf(publicKey));
const PLAIN = privateKey.export({ format: 'pem', type: 'pkcs8' }).toString();

let desk: Desk;

beforeEach(async () => {
  desk = await Desk.open();
});

afterEach(async () => {
  await desk.close();
});

function around(
  env: Readonly<Record<string, string>> = {},
  askSecret?: CommandContext['askSecret'],
): CommandContext {
  return surroundings({ PATH: process.env['PATH'], ...env }, askSecret).context;
}

async function fingerprintOf(context: CommandContext, text: string): Promise<string> {
  const path = await desk.write('owner.key.pem', text);
  const key = await readKeyFile(context, path, loadApprovalKey);
  return spkiFingerprint(spkiOf(key));
}

function encrypted(type: 'pkcs8' | 'sec1'): string {
  const options = { format: 'pem', cipher: 'aes-256-cbc', passphrase: PASSPHRASE } as const;
  return privateKey.export({ ...options, type }).toString();
}

describe('an encrypted key', () => {
  it.each(['pkcs8', 'sec1'] as const)('of the form %s opens with what is typed', async (type) => {
    const asked: string[] = [];
    const context = around({}, (question) => {
      asked.push(question);
      return Promise.resolve(PASSPHRASE);
    });
    expect(await fingerprintOf(context, encrypted(type))).toBe(FINGERPRINT);
    expect(asked).toEqual([`Passphrase of ${desk.path('owner.key.pem')}: `]);
  });

  it('opens with a file and with a command, whose line ends there', async () => {
    const file = await desk.write('passphrase', `${PASSPHRASE}\r\n`);
    const fromFile = around({ WITAN_PASSPHRASE_FILE: file });
    expect(await fingerprintOf(fromFile, encrypted('pkcs8'))).toBe(FINGERPRINT);
    const fromCommand = around({ WITAN_PASSPHRASE_COMMAND: `cat '${file}'` });
    expect(await fingerprintOf(fromCommand, encrypted('pkcs8'))).toBe(FINGERPRINT);
  });

  it.each([
    ['without a passphrase', {}, 'none'],
    ['with a wrong one', { WITAN_PASSPHRASE_COMMAND: 'echo wrong' }, 'wrong passphrase'],
    ['with a command that fails', { WITAN_PASSPHRASE_COMMAND: 'exit 3' }, '3'],
  ])('is refused %s, by the name of its file', async (_name, env, found) => {
    await expect(fingerprintOf(around(env), encrypted('pkcs8'))).rejects.toMatchObject({
      code: 'CLI_KEY_LOCKED',
      fields: {
        path: desk.path('owner.key.pem'),
        found: expect.stringContaining(found) as string,
      },
    });
  });
});

describe('a key file', () => {
  it.each([
    ['a byte-order mark', `\ufeff${PLAIN}`],
    ['lines as Windows ends them', PLAIN.replaceAll('\n', '\r\n')],
    ['words around the key', `Alice's key\n\n${PLAIN}\n`],
  ])('is read with %s', async (_name, text) => {
    expect(await fingerprintOf(around(), text)).toBe(FINGERPRINT);
  });

  it('is named where it holds something else', async () => {
    const path = desk.path('owner.key.pem');
    const wrong = publicKey.export({ format: 'pem', type: 'spki' }).toString();
    await expect(fingerprintOf(around(), wrong)).rejects.toMatchObject({
      code: 'KEYS_PEM_WRONG_KIND',
      fields: { path, found: 'PUBLIC KEY' },
    });
  });
});

describe('the name of a key in a token', () => {
  it('has token, key and module (RFC 7512)', () => {
    const uri =
      'pkcs11:token=my%20card;id=%01%ff;type=private?module-path=/lib/p11.so&pin-source=file:/pin';
    expect(isTokenUri(uri)).toBe(true);
    expect(parseTokenUri(uri)).toEqual({
      token: 'my card',
      id: '01ff',
      module: '/lib/p11.so',
      pinFile: '/pin',
    });
    expect(isTokenUri('alice.key.pem')).toBe(false);
  });

  it.each(['Jürgens Schlüssel', 'J%C3%BCrgens%20Schl%c3%bcssel'])(
    'may have labels in any script: %s',
    (label) => {
      const uri = `pkcs11:token=${label};object=${label}?module-path=/lib/p11.so`;
      const object = 'Jürgens Schlüssel';
      expect(parseTokenUri(uri)).toMatchObject({ token: object, object });
    },
  );

  it('may have an id of any bytes', () => {
    const { id } = parseTokenUri('pkcs11:token=a;id=%C3%ff1?module-path=/m');
    expect(id).toBe('c3ff31');
  });

  it.each([
    'pkcs11:',
    'pkcs11:token=a;object=b',
    'pkcs11:object=b?module-path=/m',
    'pkcs11:token=a?module-path=/m',
    'pkcs11:token=a;token=b;object=c?module-path=/m',
    'pkcs11:token;object=c?module-path=/m&pin-value=1234',
  ])('is refused where it lacks one: %s', (uri) => {
    expect(() => parseTokenUri(uri)).toThrow(expect.objectContaining({ code: 'CLI_USAGE' }));
    try {
      parseTokenUri(uri);
    } catch (error) {
      expect(JSON.stringify(error)).not.toContain('1234');
      expect(String((error as { fields: { found: string } }).fields.found)).not.toContain('1234');
    }
  });
});
