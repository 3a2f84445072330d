/** NVIDIA's certificate chains, for devices and for signers of reference manifests. */
import { bytesEqual, toHex, type Crypto, type UnixMillis } from '@witan/core';
import type { CheckList } from '../check-list.ts';
import { DER_TAG, contextTag, readWhole } from '../der/reader.ts';
import { AttestationError } from '../errors.ts';
import {
  certificateFingerprint,
  isSignedBy,
  isValidAt,
  type Certificate,
} from '../x509/certificate.ts';
import { EXTENSION_OID, KEY_USAGE, unknownCritical } from '../x509/extension.ts';

/** SHA-256 of the certificate "NVIDIA Device Identity CA". */
export const NVIDIA_DEVICE_ROOT: string =
  '102bf659d5419614c9d8e6aecebc80454eb26b1df6a769ac720b9a690b167b48';
/** SHA-256 of the certificate "NVIDIA CoRIM signing Root CA". */
export const NVIDIA_RIM_ROOT: string =
  '12977b5115acb0381179279fffeb5a8c4d264971ebb32298023a465fa41df5d1';

/** Extensions of the TCG DICE specifications that contain the firmware's digest (FWID). */
const HOPPER_FWID = '2.23.133.5.4.1';
const BLACKWELL_FWID = '2.23.133.5.4.1.1';
const KNOWN_EXTENSIONS = [...Object.values(EXTENSION_OID), HOPPER_FWID, BLACKWELL_FWID];

/** What a chain is checked against. */
export interface NvidiaChainOptions {
  /** Fingerprints of the accepted roots. */
  readonly roots: readonly string[];
  readonly crypto: Crypto;
  /** Undefined leaves validity periods unchecked. */
  readonly now: UnixMillis | undefined;
}

/** Checks a chain that starts with its leaf and ends with its root. */
export function checkNvidiaChain(
  chain: readonly Certificate[],
  { roots, crypto, now }: NvidiaChainOptions,
  checks: CheckList,
): void {
  const root = chain.at(-1);
  const fingerprint = root === undefined ? 'none' : certificateFingerprint(crypto, root.der);
  checks.judge('GPU_ROOT_UNTRUSTED', roots.includes(fingerprint), roots.join(' or '), fingerprint);
  const broken = chain.slice(0, -1).find((certificate, below) => {
    const issuer = chain[below + 1];
    const pathLength = issuer?.basicConstraints?.pathLength ?? below;
    return issuer === undefined || pathLength < below || !isIssuer(issuer, certificate, crypto);
  });
  checks.judge('GPU_CHAIN', !broken, undefined, broken?.subject.commonName);
  if (now === undefined) return;
  const invalid = chain.find((certificate) => !isValidAt(certificate, now));
  const period = invalid && `${invalid.notBefore} to ${invalid.notAfter} ms`;
  checks.judge('GPU_CERTIFICATE_VALIDITY', !invalid, period, invalid && `${now} ms`);
}

/** Whether a CA has issued a certificate, and all its critical extensions are known. */
export function isIssuer(issuer: Certificate, certificate: Certificate, crypto: Crypto): boolean {
  return (
    bytesEqual(certificate.issuer.der, issuer.subject.der) &&
    issuer.basicConstraints?.ca === true &&
    ((issuer.keyUsage ?? KEY_USAGE.keyCertSign) & KEY_USAGE.keyCertSign) !== 0 &&
    unknownCritical(certificate.extensions, KNOWN_EXTENSIONS) === undefined &&
    isSignedBy(certificate, issuer, crypto)
  );
}

/** The FWID in a leaf certificate, in hex; undefined if it is missing or malformed. */
export function fwidOf({ extensions }: Certificate): string | undefined {
  const extension = extensions.get(BLACKWELL_FWID) ?? extensions.get(HOPPER_FWID);
  if (extension === undefined) return undefined;
  try {
    let reader = readWhole(extension.value, (outer) => outer.sequence());
    if (extension.oid === HOPPER_FWID) {
      reader.value(DER_TAG.integer); // Version.
      reader.sequence(); // The device's key.
    } else {
      while (reader.peek() !== contextTag(6)) reader.any();
      reader = reader.inside(contextTag(6));
    }
    const fwid = reader.sequence();
    fwid.value(DER_TAG.oid);
    return toHex(fwid.value(DER_TAG.octetString).content);
  } catch (error) {
    if (error instanceof AttestationError) return undefined;
    throw error;
  }
}
