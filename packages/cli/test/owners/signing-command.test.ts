/** `--owner-key exec:COMMAND`, with OpenSSL as the signer. */
import { spawn } from 'node:child_process';
import { generateKeyPairSync } from 'node:crypto';
import { existsSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, describe, expect, it, vi } from 'vitest';
import { utf8 } from '@witan/core';
import { jwsAlgorithmOf, parseDetachedJws } from '@witan/manifest';
import type { CommandContext } from '../../src/context.ts';
import { failureText } from '../../src/output/printer.ts';
import { openSigner } from '../../src/owner-keys/signer.ts';
import { run } from '../../src/run.ts';
import { surroundings } from '../support/surroundings.ts';

const directory = mkdtempSync(join(tmpdir(), 'witan-signer-'));
const at = (name: string): string => join(directory, name);
afterAll(() => rmSync(directory, { recursive: true, force: true }));

for (const [name, { privateKey }] of Object.entries({
  p256: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  p384: generateKeyPairSync('ec', { namedCurve: 'P-384' }),
  other: generateKeyPairSync('ec', { namedCurve: 'P-256' }),
  k256: generateKeyPairSync('ec', { namedCurve: 'secp256k1' }),
  ed25519: generateKeyPairSync('ed25519'),
}))
  writeFileSync(at(name), privateKey.export({ type: 'pkcs8', format: 'pem' }));

const PUBLIC = 'openssl pkey -pubout -in p256';
const SIGN = 'openssl dgst -sha256 -sign p256';
const HANG = 'trap "" TERM INT; sleep 600 & echo $$ $! > pids; wait';
const WAITING = { timeout: 20_000 };

function script(publicKey: string, sign: string): string {
  rmSync(at('pids'), { force: true });
  const text = `cd ${directory}\ncase $2 in\npublic-key) ${publicKey};;\nsign) ${sign};;\nesac\n`;
  writeFileSync(at('my signer'), text);
  return `exec:sh "${at('my signer')}" --token=hunter2`;
}

async function signWith(source: string, more: Partial<CommandContext> = {}): Promise<Uint8Array> {
  const { context } = surroundings({ ...process.env, VAULT_TOKEN: 'hvs.hunter3' });
  const signer = await openSigner({ ...context, givenKeys: [source], ...more }, source);
  expect(signer.source).not.toContain('hunter');
  const header = { algorithm: jwsAlgorithmOf(signer.kind), owner: signer.fingerprint };
  return await signer.sign({ ...header, expiresSeconds: 1, use: 'witan-approval+jws' }, utf8('x'));
}

const pids = (): readonly string[] => readFileSync(at('pids'), 'utf8').trim().split(' ');
const started = (): Promise<void> => vi.waitFor(() => expect(pids()).toHaveLength(2), WAITING);

async function expectEnded(): Promise<void> {
  const runs = (pid: string): boolean =>
    existsSync(`/proc/${pid}`) && !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z');
  await vi.waitFor(() => expect(pids().filter(runs)).toEqual([]), WAITING);
}

describe('a signing command', () => {
  it.each([
    [PUBLIC, SIGN],
    [`${PUBLIC} -outform DER`, `${SIGN} | base64 | tr +/ -_ | tr -d =`],
    [
      `${PUBLIC} -outform DER | base64`,
      `printf '\\357\\273\\277'; ${SIGN} | base64 | sed 's/$/\r/'`,
    ],
    ['openssl pkey -pubout -in p384', 'openssl dgst -sha384 -sign p384'],
    [
      'openssl pkey -pubout -in ed25519',
      'cat >i; openssl pkeyutl -sign -rawin -inkey ed25519 -in i',
    ],
  ])('signs after %s', async (publicKey, sign) => {
    expect(parseDetachedJws(await signWith(script(publicKey, sign)))).toBeDefined();
  });

  it.each([
    ['true', SIGN, '0 other bytes'],
    ['cat p256', SIGN, 'other bytes'],
    ['echo "{$1"', SIGN, 'other bytes'],
    ['openssl pkey -pubout -in k256', SIGN, 'KEYS_OWNER_KEY_UNSUPPORTED'],
    [PUBLIC, 'echo $1', 'other bytes'],
    [PUBLIC, 'openssl dgst -sha256 -sign other', 'does not verify'],
    [PUBLIC, `echo | ${SIGN}`, 'does not verify'],
    [PUBLIC, 'head -c 64 /dev/zero', 'does not verify'],
    [PUBLIC, 'yes', 'more than 65536 bytes'],
    [PUBLIC, 'yes >&2', 'more than 65536 bytes'],
    [PUBLIC, `${SIGN}; echo denied $1 $VAULT_TOKEN >&2; exit 3`, 'exit code 3: denied'],
    [PUBLIC, 'kill -9 $$', 'SIGKILL'],
  ])('fails without revealing a secret: %s, %s', async (publicKey, sign, found) => {
    const text = await signWith(script(publicKey, sign)).catch(failureText);
    expect(text).toContain('CLI_SIGNER_FAILED');
    expect(text).toContain(found);
    expect(text).not.toMatch(/hunter|MIG/);
  });

  it.each([
    'exec:',
    'exec:a "hunter2',
    'exec:T=hunter2 a',
    'exec:"./no hunter2"',
    'exec:a hunter\0',
  ])('refuses %j', async (source) => {
    const text = await signWith(source).catch(failureText);
    expect(text).toMatch(/CLI_USAGE|CLI_SIGNER_FAILED/);
    expect(text).not.toContain('hunter');
  });

  it('runs only as the value of --owner-key', async () => {
    const signed = signWith(script(`touch pids; ${PUBLIC}`, SIGN), { givenKeys: [] });
    await expect(signed).rejects.toMatchObject({ code: 'CLI_USAGE' });
    expect(existsSync(at('pids'))).toBe(false);
  });

  it('yields to a file of the same name', async () => {
    const before = process.cwd();
    symlinkSync('p256', at('exec:key.pem'));
    symlinkSync('absent', at('exec:true'));
    process.chdir(directory);
    try {
      expect(parseDetachedJws(await signWith('exec:key.pem'))).toBeDefined();
      await expect(signWith('exec:true')).rejects.toMatchObject({ code: 'CLI_FILE_UNREADABLE' });
    } finally {
      process.chdir(before);
    }
  });

  it.each([
    [['logs', '-', '--key', 'exec:a hunter2'], 'CLI_KEY_ONLY_SIGNS'],
    [['version', '--owner-key=exec:a hunter2'], 'unknown option'],
    [['verify', '--manifest', 'exec:a hunter2'], 'CLI_FILE_UNREADABLE'],
  ])('is not quoted by witan %j', async (argv, expected) => {
    let text = '';
    const write = (more: string): void => void (text += more);
    await run({ argv, env: { WITAN_CONFIG_HOME: directory }, stdout: write, stderr: write });
    expect(text).toContain(expected);
    expect(text).not.toContain('hunter');
  });
});

describe('the processes of a signing command end', () => {
  it('after its success', async () => {
    await signWith(script(PUBLIC, `sleep 600 & echo $! > pids; ${SIGN}`));
    await expectEnded();
  });

  it('after a timeout', async () => {
    const env = { ...process.env, WITAN_SIGNER_TIMEOUT: '1' };
    expect(await signWith(script(HANG, SIGN), { env }).catch(failureText)).toContain('no result');
    await expectEnded();
  });

  it('after Ctrl-C', async () => {
    const stop = new AbortController();
    const text = signWith(script(PUBLIC, HANG), { signal: stop.signal }).catch(failureText);
    await started();
    stop.abort();
    expect(await text).toContain('an interruption');
    await expectEnded();
  });

  it('when the CLI is killed', async () => {
    script(HANG, SIGN);
    const module = join(import.meta.dirname, '../../src/owner-keys/command-process.ts');
    const code = `import(process.argv[1]).then(({ runBounded }) => runBounded(
      { env: process.env, signal: new AbortController().signal }, process.argv.slice(2), '', 600))`;
    const cli = spawn(process.execPath, [
      '-e',
      code,
      module,
      'sh',
      at('my signer'),
      '',
      'public-key',
    ]);
    await started().finally(() => cli.kill('SIGKILL'));
    await expectEnded();
  });
});
