/** The PCRs of a unified kernel image, compared with systemd's own tool and with its events. */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { skipUnless } from '@witan/testkit/needs';
import { kernelImageDigest, measureUnifiedImage } from '../../src/index.ts';
import {
  SAMPLE_COMMAND_LINE,
  sampleKernel,
  sampleUnifiedImage,
  testCrypto,
} from '../../testing/index.ts';

const SYSTEMD_MEASURE = '/usr/lib/systemd/systemd-measure';
const OPTIONS = Buffer.from(`${SAMPLE_COMMAND_LINE}\0`, 'utf16le');

const sha256 = (data: Uint8Array | string): Buffer => createHash('sha256').update(data).digest();
const pcrsOf = (image: Uint8Array) => measureUnifiedImage(image, testCrypto).pcrs;

function replay(...digests: readonly Uint8Array[]): string {
  const extend = (value: Buffer, digest: Uint8Array) => sha256(Buffer.concat([value, digest]));
  return digests.reduce(extend, Buffer.alloc(32)).toString('hex');
}

it(
  'computes PCR 11 as systemd-measure does',
  skipUnless(existsSync(SYSTEMD_MEASURE), 'needs systemd-measure'),
  () => {
    const folder = mkdtempSync(join(tmpdir(), 'witan-uki-'));
    onTestFinished(() => rmSync(folder, { recursive: true }));
    const parts = {
      pcrpkey: 'key',
      initrd: 'i',
      cmdline: 'a=b',
      osrel: 'o',
      linux: sampleKernel(),
    };
    const argv = Object.entries(parts).map(([name, content]) => {
      writeFileSync(join(folder, name), content);
      return `--${name}=${join(folder, name)}`;
    });
    const options = ['calculate', '--bank=sha256', '--phase=:', ...argv];
    const { stdout } = spawnSync(SYSTEMD_MEASURE, options, { encoding: 'utf8' });
    const sections = Object.entries(parts).map(([name, content]) => [`.${name}`, content] as const);
    const image = sampleUnifiedImage(252, { ...Object.fromEntries(sections), '.pcrsig': '{}' });
    expect(stdout).toContain(`11:sha256=${pcrsOf(image)[11]}`);
  },
);

it('has the events of a real pod VM, in their order', () => {
  const image = sampleUnifiedImage(256, { '.ucode': 'microcode' });
  const sections = [
    ['.linux', sampleKernel()],
    ['.osrel', 'ID=sample\n'],
    ['.cmdline', `${SAMPLE_COMMAND_LINE}\0`],
    ['.initrd', 'an initrd'],
    ['.ucode', 'microcode'],
    ['.uname', '6.12.0'],
    ['.sbat', 'sbat,1\n'],
  ] as const;
  expect(pcrsOf(image)).toEqual({
    4: replay(
      Buffer.from('3d6772b4f84ed47595d72a2c4c5ffd15f5bb72c7507fe26f2aaee2c69d5633ba', 'hex'),
      Buffer.from('df3f619804a92fdb4057192dc43dd748ea778adc52bc498ce80524c014b81119', 'hex'),
      ...[image, sampleKernel()].map((one) => kernelImageDigest(one, testCrypto, 'sha256')),
    ),
    9: replay(sha256(OPTIONS), sha256('microcode\0\0\0an initrd\0\0\0')),
    11: replay(...sections.flatMap(([name, content]) => [sha256(`${name}\0`), sha256(content)])),
    12: '00'.repeat(32),
  });
});

it('does not pad a single initrd, and adds os-release to it from systemd 257 on', () => {
  expect(pcrsOf(sampleUnifiedImage(256))[9]).toBe(replay(sha256(OPTIONS), sha256('an initrd')));
  const zeros = (words: number): string => '00000000'.repeat(words);
  const archive =
    `070701000000010000416d${zeros(2)}00000001${zeros(6)}00000007${zeros(1)}.extra\0\0\0\0` +
    `0707010000000200008124${zeros(2)}00000001${zeros(1)}0000000a${zeros(4)}00000012${zeros(1)}` +
    '.extra/os-release\0ID=sample\n\0\0' +
    `070701${zeros(4)}00000001${zeros(6)}0000000B${zeros(1)}TRAILER!!!\0\0\0\0`;
  const initrd = sha256(`an initrd\0\0\0${archive}`);
  expect(pcrsOf(sampleUnifiedImage(257))[9]).toBe(replay(sha256(OPTIONS), initrd));
});

it('leaves the kernel out of PCR 4 from systemd 258 on', () => {
  const image = sampleUnifiedImage(258);
  const start = [sha256('Calling EFI Application from Boot Option'), sha256(new Uint8Array(4))];
  expect(pcrsOf(image)[4]).toBe(replay(...start, kernelImageDigest(image, testCrypto, 'sha256')));
});

it.each([
  ['a plain kernel', sampleKernel(), 'systemd-stub 252'],
  ['a file that is no executable', new Uint8Array(4096), ''],
  ['a damaged kernel', sampleUnifiedImage(256, { '.linux': 'text' }), ''],
  ['an old stub', sampleUnifiedImage(251), 'systemd-stub 252'],
  ['profiles', sampleUnifiedImage(257, { '.profile': 'ID=a' }), 'selected at boot'],
  ['no command line', sampleUnifiedImage(256, { '.cmdline': undefined }), '.cmdline'],
  ['a line break', sampleUnifiedImage(256, { '.cmdline': 'quiet\n' }), 'printable'],
  ['a repeated section', sampleUnifiedImage(256, { '.initrd\0': 'more' }), 'one section'],
  ['a cut file', sampleUnifiedImage().subarray(0, -1024), 'all of section .linux'],
])('refuses %s (I10)', (_, image, expected) => {
  const fields: unknown = expect.objectContaining({
    expected: expect.stringContaining(expected) as string,
  });
  const error = { code: 'LAUNCH_IMAGE_UNSUPPORTED', fields };
  expect(() => pcrsOf(image)).toThrow(expect.objectContaining(error) as Error);
});
