/** Reads a unified kernel image (UKI): systemd-stub with kernel, initrd and command line. */
import { AttestationError } from '../../errors.ts';
import { peHeaders } from '../../tdx/launch/kernel.ts';

/** The parts of an image that decide its measurements. */
export interface UnifiedImage {
  /** Major version of systemd-stub. */
  readonly stubVersion: number;
  readonly commandLine: string;
  /** The sections that the stub knows, as it sees them in memory, in the order of measurement. */
  readonly sections: ReadonlyMap<string, Uint8Array>;
}

/** The first stub that measures sections into PCR 11. */
const STUB_VERSION_MIN = 252;
/** In the order of systemd's `UnifiedSection`, each with the first stub that reads it. */
const SECTIONS: readonly (readonly [name: string, since: number])[] = [
  ['.linux', 252],
  ['.osrel', 252],
  ['.cmdline', 252],
  ['.initrd', 252],
  ['.ucode', 256],
  ['.splash', 252],
  ['.dtb', 252],
  ['.uname', 254],
  ['.sbat', 254],
  ['.pcrsig', 252],
  ['.pcrpkey', 252],
];
const REQUIRED = ['.linux', '.cmdline', '.initrd'];
/** With these, the stub chooses among sections at boot. */
const SELECTED_AT_BOOT = ['.profile', '.dtbauto', '.hwids', '.efifw'];
const TEXT_BYTES_MAX = 8192;

/** @throws AttestationError LAUNCH_IMAGE_UNSUPPORTED, LAUNCH_KERNEL_MALFORMED */
export function parseUnifiedImage(file: Uint8Array): UnifiedImage {
  const headers = peHeaders(file).sections;
  const read = (name: string): Uint8Array | undefined => {
    const [header, ...more] = headers.filter((one) => one.name === name);
    if (more.length > 0) throw unsupported(`one section ${name}`, more.length + 1);
    if (header === undefined || header.memoryBytes === 0) return undefined;
    const { offset, fileBytes, memoryBytes } = header;
    if (memoryBytes > fileBytes || offset + memoryBytes > file.byteLength) {
      throw unsupported(`all of section ${name} in the file`, `${memoryBytes} bytes at ${offset}`);
    }
    return file.subarray(offset, offset + memoryBytes);
  };
  const stubVersion = stubVersionOf(read('.sdmagic'));
  const selected = headers.find(({ name }) => SELECTED_AT_BOOT.includes(name));
  if (selected !== undefined) throw unsupported('no section selected at boot', selected.name);
  const sections = new Map<string, Uint8Array>();
  for (const [name, since] of SECTIONS) {
    const content = since <= stubVersion ? read(name) : undefined;
    if (content !== undefined) sections.set(name, content);
    else if (REQUIRED.includes(name)) throw unsupported(`a section ${name}`, 'none');
  }
  return { stubVersion, commandLine: commandLineOf(sections.get('.cmdline')), sections };
}

function stubVersionOf(magic: Uint8Array | undefined): number {
  const version = /^#### LoaderInfo: systemd-stub v?(\d{3})/.exec(textOf(magic))?.[1];
  if (Number(version) >= STUB_VERSION_MIN) return Number(version);
  throw unsupported(`systemd-stub ${STUB_VERSION_MIN} or later`, version ?? 'no systemd-stub');
}

/** Stubs rewrite other command lines, and not all versions in the same way. */
function commandLineOf(section: Uint8Array | undefined): string {
  const text = textOf(section);
  if (/^(?! )[ -~]+(?<! )$/.test(text) && text.length < TEXT_BYTES_MAX) return text;
  const expected = 'a command line of printable ASCII, without leading or trailing spaces';
  throw unsupported(expected, JSON.stringify(text.slice(-80)));
}

/** The text before the first NUL. */
function textOf(section: Uint8Array = new Uint8Array()): string {
  return String.fromCharCode(...section.subarray(0, TEXT_BYTES_MAX)).split('\0')[0] ?? '';
}

function unsupported(expected: string, found: string | number): AttestationError {
  return new AttestationError('LAUNCH_IMAGE_UNSUPPORTED', { expected, found });
}
