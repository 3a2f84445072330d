/** Unified kernel images with valid headers and no code. */
import { utf8 } from '@witan/core';
import { sampleKernel } from './boot-files.ts';

const ALIGNMENT = 512;
const HEADER_BYTES = 1536;
const OPTIONAL = 0x58;
const TABLE: number = OPTIONAL + 240;

/** The command line of `sampleUnifiedImage`. */
export const SAMPLE_COMMAND_LINE: string = [
  `roothash=${'ab'.repeat(32)}`,
  'systemd.gpt_auto=0',
  'nohibernate',
].join(' ');

/** @param changes sections to add, replace or, with undefined, leave out */
export function sampleUnifiedImage(
  stubVersion: number = 256,
  changes: Readonly<Record<string, Uint8Array | string | undefined>> = {},
): Uint8Array {
  const sections = Object.entries({
    '.sdmagic': `#### LoaderInfo: systemd-stub ${stubVersion}.1 ####\0`,
    '.sbat': 'sbat,1\n',
    '.osrel': 'ID=sample\n',
    '.cmdline': `${SAMPLE_COMMAND_LINE}\0`,
    '.uname': '6.12.0',
    '.initrd': 'an initrd',
    '.linux': sampleKernel(),
    ...changes,
  } as typeof changes);
  const parts: Uint8Array[] = [];
  const header = Buffer.alloc(HEADER_BYTES);
  let offset = HEADER_BYTES;
  for (const [name, given] of sections) {
    if (given === undefined) continue;
    const content = typeof given === 'string' ? utf8(given) : given;
    const part = new Uint8Array(Math.ceil(content.byteLength / ALIGNMENT) * ALIGNMENT);
    part.set(content);
    const at = TABLE + 40 * parts.length;
    header.write(name, at, 8);
    const words = [content.byteLength, offset, part.byteLength, offset];
    for (const [index, word] of words.entries()) header.writeUInt32LE(word, at + 8 + 4 * index);
    parts.push(part);
    offset += part.byteLength;
  }
  header.write('MZ');
  header.writeUInt32LE(0x40, 0x3c);
  header.write('PE', 0x40);
  header.writeUInt16LE(0x8664, 0x44);
  header.writeUInt16LE(parts.length, 0x46);
  header.writeUInt16LE(TABLE - OPTIONAL, 0x54);
  header.writeUInt16LE(0x20b, OPTIONAL);
  header.writeUInt32LE(HEADER_BYTES, OPTIONAL + 60);
  header.writeUInt32LE(16, OPTIONAL + 108);
  return new Uint8Array(Buffer.concat([header, ...parts]));
}
