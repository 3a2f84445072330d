/** OVMF boots a unified kernel image with swtpm, whose PCRs must be the calculated ones. */
import { execFile, execFileSync, spawn, spawnSync } from 'node:child_process';
import {
  existsSync,
  globSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { measureUnifiedImage, NO_DRIVERS } from '@witan/attestation';
import { nodeCrypto } from '@witan/keys';
import { skipUnless } from '@witan/testkit/needs';
import { expect, it, onTestFinished } from 'vitest';

const STUB = '/usr/lib/systemd/boot/efi/linuxx64.efi.stub';
const FIRMWARE = '/usr/share/ovmf/OVMF.fd';
const KERNEL = process.env['WITAN_TEST_KERNEL'] ?? globSync('/boot/vmlinuz-*')[0] ?? '';
const needed = skipUnless(
  [STUB, FIRMWARE, KERNEL].every((path) => existsSync(path)) &&
    ['qemu-system-x86_64', 'swtpm', 'gcc', 'objcopy'].every(
      (tool) => spawnSync(tool, ['--version']).status === 0,
    ),
  'needs QEMU, OVMF, swtpm, gcc, systemd-stub, and a kernel in /boot or WITAN_TEST_KERNEL',
);

const INIT = String.raw`
#include <stdio.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <termios.h>
int main(void) {
  mkdir("/sys", 0755);
  mount("sysfs", "/sys", "sysfs", 0, 0);
  for (int pcr = 0; pcr < 13; pcr++) {
    char path[64], value[65];
    sprintf(path, "/sys/class/tpm/tpm0/pcr-sha256/%d", pcr);
    FILE *file = fopen(path, "r");
    if (file && fgets(value, sizeof value, file)) printf("PCR %d %s\n", pcr, value);
  }
  fflush(stdout);
  return tcdrain(1);
}`;

function cpioEntry(name: string, content: Buffer): Buffer {
  const words = [1, 0o100755, 0, 0, 1, 0, content.length, 0, 0, 0, 0, name.length + 1, 0];
  const header = `070701${words.map((word) => word.toString(16).padStart(8, '0')).join('')}`;
  const parts = [Buffer.from(`${header}${name}\0`), content];
  return Buffer.concat(parts.flatMap((part) => [part, Buffer.alloc(-part.length & 3)]));
}

function buildImage(cwd: string): Uint8Array {
  execFileSync('gcc', ['-static', '-s', '-o', 'init', '-xc', '-'], { cwd, input: INIT });
  const init = cpioEntry('init', readFileSync(join(cwd, 'init')));
  const sections = {
    '.osrel': 'ID=test\n',
    '.cmdline': 'console=ttyS0 quiet panic=-1 cryptomgr.notests no_timer_check efi=noruntime',
    '.pcrpkey': 'a key, which the stub appends to the initrd',
    '.initrd': Buffer.concat([init, cpioEntry('TRAILER!!!', Buffer.alloc(0))]),
    '.linux': readFileSync(KERNEL),
  };
  const stub = readFileSync(STUB);
  const imageBase = Number(stub.readBigUInt64LE(stub.readUInt32LE(0x3c) + 48));
  const options = Object.entries(sections).flatMap(([name, content], at) => {
    writeFileSync(join(cwd, name), content);
    const address = imageBase + (at + 1) * 0x200000;
    return [`--add-section=${name}=${name}`, `--change-section-vma=${name}=${address}`];
  });
  mkdirSync(join(cwd, 'disk/EFI/BOOT'), { recursive: true });
  const image = join(cwd, 'disk/EFI/BOOT/BOOTX64.EFI');
  execFileSync('objcopy', [...options, STUB, image], { cwd });
  return readFileSync(image);
}

it.for([false, true])(
  'calculates the PCRs of a boot, of which only PCR 2 shows a UEFI driver (driver: %s)',
  { ...needed, timeout: 300_000 },
  async (hasDriver, { signal }) => {
    const cwd = mkdtempSync(join(tmpdir(), 'witan-boot-'));
    const control = ['--ctrl', 'type=unixio,path=tpm'];
    const tpm = spawn('swtpm', ['socket', '--tpm2', '--tpmstate', 'dir=.', ...control], { cwd });
    onTestFinished(() => {
      tpm.kill('SIGKILL');
      rmSync(cwd, { recursive: true, maxRetries: 3 });
    });
    const image = buildImage(cwd);
    await expect.poll(() => existsSync(join(cwd, 'tpm')), { timeout: 30_000 }).toBe(true);
    const machine = [
      '-M q35 -m 512 -nodefaults -nic none -display none',
      `-serial stdio -no-reboot -bios ${FIRMWARE}`,
      '-chardev socket,id=c,path=tpm -tpmdev emulator,id=t,chardev=c -device tpm-tis,tpmdev=t',
      '-drive if=none,id=d,format=raw,readonly=on,file=fat:disk',
      '-device virtio-blk,drive=d,bootindex=0',
      // The option ROM of a network card is a UEFI driver.
      ...(hasDriver ? ['-device virtio-net'] : []),
    ].flatMap((line) => line.split(' '));
    const { stdout } = await promisify(execFile)('qemu-system-x86_64', machine, { cwd, signal });
    const pcrs = [...stdout.toLowerCase().matchAll(/pcr (\d+) (\w{64})/g)].map((line) =>
      line.slice(1),
    );
    expect(Object.fromEntries(pcrs), stdout).toMatchObject({
      ...measureUnifiedImage(image, nodeCrypto).pcrs,
      8: '00'.repeat(32),
    });
    expect(pcrs.find(([pcr]) => pcr === '2')?.[1] === NO_DRIVERS[0]).toBe(!hasDriver);
  },
);
