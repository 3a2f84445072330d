/** The images' derive-key and Google's go-sev-guest, against one stand-in for /dev/sev-guest. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { tcbBytes } from '@witan/attestation';
import { fromUtf8 } from '@witan/core';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DERIVE_KEY } from '../../packages/coordinator/src/gen/derive-key.ts';
import {
  deriveProcessorKey,
  guestKeyDevice,
} from '../../packages/coordinator/src/sealing/snp-device.ts';

const TCB = tcbBytes('Genoa', { bootloader: 10, tee: 1, snp: 23, microcode: 84 });
const REQUEST = '0200000000000000290000000000000000000000000000000a01000000001754\n';
const KEY = 'abcdefghijklmnopqrstuvwxyz012345';
const ANSWER = `echo $REQUEST >request; head -c 32 /dev/zero; echo ${KEY}`;

const works = (command: string): boolean => spawnSync('sh', ['-c', command]).status === 0;
const NEEDS = skipUnless(
  process.arch === 'x64' && existsSync('/dev/fuse') && works('unshare --mount gcc --version'),
  'needs x86-64, root, FUSE and gcc',
);
const WITH_GO = skipUnless(
  process.env['WITAN_LONG_TESTS'] === '1' && works('go version'),
  'install Go, and set WITAN_LONG_TESTS=1',
);

describe('a request for a derived key', NEEDS, () => {
  let directory = '';
  const path = (name: string): string => join(directory, name);

  /** Writes a script that runs a program with a /dev of its own. */
  function withDevice(program: string, answer: string | undefined): string {
    const device = `touch /dev/sev-guest; ./sev-guest /dev/sev-guest "$1"`;
    const script = `#!/bin/sh
export PATH=/usr/sbin:/usr/bin:/sbin:/bin; cd '${directory}'; rm -f request
exec unshare --mount --pid --fork sh -ec 'mount -t tmpfs tmpfs /dev
  mknod /dev/null c 1 3; mknod /dev/zero c 1 5; mknod /dev/sev-guest.fuse c 10 229
  ${answer === undefined ? '' : device}
  ./${program}' - '${answer}'`;
    writeFileSync(path('run'), script, { mode: 0o755 });
    return path('run');
  }

  const derive = (answer: string | undefined): Promise<Uint8Array> =>
    deriveProcessorKey(guestKeyDevice(withDevice('derive-key', answer)), TCB);

  beforeAll(() => {
    directory = mkdtempSync(join(tmpdir(), 'witan-sev-guest-'));
    writeFileSync(path('derive-key'), Buffer.from(DERIVE_KEY, 'base64'), { mode: 0o755 });
    const source = join(import.meta.dirname, '../kata/guest/sev-guest.c');
    execFileSync('gcc', ['-Wall', '-o', path('sev-guest'), source]);
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  it('reaches the device as an ioctl, and returns its key', async () => {
    expect(fromUtf8(await derive(ANSWER))).toBe(KEY);
    expect(readFileSync(path('request'), 'utf8')).toBe(REQUEST);
  });

  it('has the same bytes and result with go-sev-guest', { ...WITH_GO, timeout: 300_000 }, () => {
    const cwd = join(import.meta.dirname, 'go-sev-guest');
    execFileSync('go', ['build', '-buildvcs=false', '-o', path('library'), '.'], { cwd });
    expect(execFileSync(withDevice('library', ANSWER), { encoding: 'utf8' })).toBe(KEY);
    expect(readFileSync(path('request'), 'utf8')).toBe(REQUEST);
  });

  it.each([
    ['ENOENT', undefined],
    ['EIO', 'false'],
  ])('fails with %s', async (errno, answer) => {
    const fields = { found: `${errno} from /dev/sev-guest` };
    await expect(derive(answer)).rejects.toMatchObject({ fields });
  });
});
