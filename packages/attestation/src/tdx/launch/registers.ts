/** RTMR1 and RTMR2 of a TD whose firmware (OVMF) boots a kernel that QEMU hands it. */
import { toHex, utf8, type Crypto } from '@witan/core';

/** A register after events with these SHA-384 digests, in lower-case hex. */
export function rtmrOf(digests: readonly Uint8Array[], crypto: Crypto): string {
  return toHex(
    digests.reduce((value, digest) => crypto.hash('sha384', value, digest), new Uint8Array(48)),
  );
}

/**
 * RTMR1: the kernel, and the firmware's steps around it.
 *
 * @param kernelDigest from `kernelImageDigest`
 */
export function tdxRtmr1(kernelDigest: Uint8Array, crypto: Crypto): string {
  const events = [
    utf8('Calling EFI Application from Boot Option'),
    new Uint8Array(4),
    utf8('Exit Boot Services Invocation'),
    utf8('Exit Boot Services Returned with Success'),
  ];
  return rtmrOf([kernelDigest, ...events.map((data) => crypto.hash('sha384', data))], crypto);
}

/**
 * RTMR2, which the kernel's EFI stub extends.
 *
 * @param loadOptions the command line as the kernel gets it; with an initrd, the firmware has
 *   added `initrd=initrd`
 * @param initrdDigest SHA-384 of the initrd
 */
export function tdxRtmr2(
  loadOptions: string,
  initrdDigest: Uint8Array | undefined,
  crypto: Crypto,
): string {
  const options = crypto.hash('sha384', utf16(`${loadOptions}\0`));
  return rtmrOf([options, ...(initrdDigest === undefined ? [] : [initrdDigest])], crypto);
}

/** UTF-16LE, the encoding of text in UEFI. */
export function utf16(text: string): Uint8Array {
  const view = new DataView(new ArrayBuffer(2 * text.length));
  for (let at = 0; at < text.length; at += 1) view.setUint16(2 * at, text.charCodeAt(at), true);
  return new Uint8Array(view.buffer);
}
