/**
 * The page with the hashes of kernel, initrd and command line, against which measured firmware
 * verifies them at boot (QEMU target/i386/sev.c, edk2 OvmfPkg BlobVerifierLibSevHashes).
 */
import { concatBytes, fromHex, toHex, utf8, type Crypto } from '@witan/core';
import { guidBytes } from './firmware.ts';
import { PAGE_BYTES } from '../launch-digest/running-digest.ts';
import { AttestationError } from '../../errors.ts';

/** Inputs of a direct kernel boot. */
export interface DirectBoot {
  readonly kernel: Uint8Array;
  /** Absent is equivalent to empty. */
  readonly initrd?: Uint8Array;
  /** Absent is equivalent to empty. */
  readonly commandLine?: string;
}

/** The same, with the SHA-256 digest of each file in lower-case hex. */
export interface BootDigests {
  readonly kernel: string;
  readonly initrd: string;
  readonly commandLine: string;
}

/** Hashes the files of a direct kernel boot. */
export function bootDigests(boot: DirectBoot, crypto: Crypto): BootDigests {
  return {
    kernel: toHex(crypto.hash('sha256', boot.kernel)),
    initrd: toHex(crypto.hash('sha256', boot.initrd ?? new Uint8Array())),
    commandLine: boot.commandLine ?? '',
  };
}

const TABLE_GUID = fromHex(guidBytes('9438d606-4f22-4cc9-b479-a793d411fd21'));
const COMMAND_LINE_GUID = fromHex(guidBytes('97d02dd8-bd20-4c94-aa78-e7714d36ab2a'));
const INITRD_GUID = fromHex(guidBytes('44baf731-3a2f-4bd7-9af1-41e29169781d'));
const KERNEL_GUID = fromHex(guidBytes('4de79437-abd2-427f-b835-d5b172d2045b'));
const ENTRY_BYTES = 50;
const TABLE_BYTES = 168;
const PADDED_BYTES = 176;

/**
 * @param tableGpa guest physical address of the table
 * @throws AttestationError LAUNCH_FIRMWARE_MALFORMED when the table would cross the page
 */
export function kernelHashesPage(boot: BootDigests, tableGpa: number, crypto: Crypto): Uint8Array {
  const offset = tableGpa % PAGE_BYTES;
  if (offset + PADDED_BYTES > PAGE_BYTES) {
    throw new AttestationError('LAUNCH_FIRMWARE_MALFORMED', {
      expected: 'kernel hashes within a page',
      found: offset,
    });
  }
  const entry = (guid: Uint8Array, digest: Uint8Array): Uint8Array =>
    concatBytes(guid, u16(ENTRY_BYTES), digest);
  const table = concatBytes(
    TABLE_GUID,
    u16(TABLE_BYTES),
    entry(COMMAND_LINE_GUID, crypto.hash('sha256', utf8(boot.commandLine), Uint8Array.of(0))),
    entry(INITRD_GUID, fromHex(boot.initrd)),
    entry(KERNEL_GUID, fromHex(boot.kernel)),
  );
  const page = new Uint8Array(PAGE_BYTES);
  page.set(table, offset);
  return page;
}

function u16(value: number): Uint8Array {
  return Uint8Array.of(value & 0xff, value >>> 8);
}
