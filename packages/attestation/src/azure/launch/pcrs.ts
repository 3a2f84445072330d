/**
 * The PCRs of a VM whose firmware boots a unified kernel image directly, with Secure Boot off and
 * Linux 6.1 or later. The events follow systemd's `src/boot/stub.c` and `cpio.c`.
 */
import { concatBytes, utf8, type Crypto } from '@witan/core';
import { AttestationError } from '../../errors.ts';
import { kernelImageDigest } from '../../tdx/launch/kernel.ts';
import { utf16 } from '../../tdx/launch/registers.ts';
import { pcrOf, type PodPcr } from '../pod-rules.ts';
import { parseUnifiedImage, type UnifiedImage } from './unified-image.ts';

/** An image with its PCRs in lower-case hex. */
export interface MeasuredImage extends UnifiedImage {
  readonly pcrs: Readonly<Record<PodPcr, string>>;
}

/** From this version on, the stub starts the kernel itself, so the firmware does not measure it. */
const STUB_STARTS_KERNEL = 258;
/** Sections that the stub also passes as files in `/.extra`, with the first stub that does. */
const EXTRA_FILES = [
  ['.pcrsig', 'tpm2-pcr-signature.json', 252],
  ['.pcrpkey', 'tpm2-pcr-public-key.pem', 252],
  ['.osrel', 'os-release', 257],
] as const;

/** @throws AttestationError LAUNCH_IMAGE_UNSUPPORTED */
export function measureUnifiedImage(file: Uint8Array, crypto: Crypto): MeasuredImage {
  try {
    return measure(file, crypto);
  } catch (error) {
    // The hint of that code asks for a plain kernel.
    if (!(error instanceof AttestationError) || error.code !== 'LAUNCH_KERNEL_MALFORMED')
      throw error;
    throw new AttestationError('LAUNCH_IMAGE_UNSUPPORTED', error.fields);
  }
}

function measure(file: Uint8Array, crypto: Crypto): MeasuredImage {
  const image = parseUnifiedImage(file);
  const { stubVersion, commandLine, sections } = image;
  const hash = (...parts: readonly Uint8Array[]): Uint8Array => crypto.hash('sha256', ...parts);
  const kernel = stubVersion < STUB_STARTS_KERNEL ? sections.get('.linux') : undefined;
  const applications = kernel === undefined ? [file] : [file, kernel];
  const boot = [
    hash(utf8('Calling EFI Application from Boot Option')),
    hash(new Uint8Array(4)),
    ...applications.map((one) => kernelImageDigest(one, crypto, 'sha256')),
  ];
  const named = [...sections]
    .filter(([name]) => name !== '.pcrsig')
    .flatMap(([name, content]) => [hash(utf8(`${name}\0`)), hash(content)]);
  const pcrs = {
    4: pcrOf(boot, crypto),
    9: pcrOf([hash(utf16(`${commandLine}\0`)), hash(...initrdParts(image))], crypto),
    11: pcrOf(named, crypto),
    // The stub extends it only for what the host adds: parameters, add-ons and credentials.
    12: pcrOf([], crypto),
  };
  return { ...image, pcrs };
}

/** The initrd as the kernel receives it. The stub pads the parts only if there are several. */
function initrdParts({ sections, stubVersion }: UnifiedImage): readonly Uint8Array[] {
  const extras = EXTRA_FILES.map(([section, name, since]) => {
    const content = stubVersion >= since ? sections.get(section) : undefined;
    return content && extraArchive(name, content);
  });
  const parts = [sections.get('.ucode'), sections.get('.initrd'), ...extras].filter(
    (part) => part !== undefined,
  );
  return parts.length === 1 ? parts : parts.flatMap(padded);
}

/** A cpio archive with the directory `.extra` and one file, byte for byte as the stub writes it. */
function extraArchive(name: string, content: Uint8Array): Uint8Array {
  const header = (inode: number, mode: number, path: string, size: number): string => {
    const words = [inode, mode, 0, 0, 1, 0, size, 0, 0, 0, 0, path.length + 1, 0];
    return `070701${words.map((word) => word.toString(16).padStart(8, '0')).join('')}${path}\0`;
  };
  const parts = [
    utf8(header(1, 0o40555, '.extra', 0)),
    utf8(header(2, 0o100444, `.extra/${name}`, content.byteLength)),
    content,
    // The stub's trailer is a constant with an upper-case digit.
    utf8(header(0, 0, 'TRAILER!!!', 0).toUpperCase()),
  ];
  return concatBytes(...parts.flatMap(padded));
}

function padded(part: Uint8Array): readonly Uint8Array[] {
  return [part, new Uint8Array(-part.byteLength & 3)];
}
