/** The GPU firmware that owners accept, as plain hashes. */
import { AttestationError } from '../errors.ts';
import { GPU_DEVICES_MAX } from '../limits.ts';
import { ObjectReader } from '../schema.ts';
import { parseCertificate, type Certificate } from '../x509/certificate.ts';
import { parsePemCertificates } from '../x509/pem.ts';

/** One driver or VBIOS release for one model. */
export interface GpuFirmware {
  /** As in the device certificate, such as `GH100`. */
  readonly model: string;
  readonly version: string;
  /** Accepted SHA-384 values by index; at least one index. */
  readonly measurements: Readonly<Record<string, readonly string[]>>;
  /** PEM, from the signer of the release's RIM to its root. None of them may be revoked. */
  readonly signerChain?: string;
}

/** Each GPU must match one driver and one VBIOS. */
export interface GpuReferenceValues {
  /** The exact number of GPUs. Undefined accepts one or more. */
  readonly count?: number;
  readonly drivers: readonly GpuFirmware[];
  readonly vbios: readonly GpuFirmware[];
  /** Replaces the expiry of OCSP responses, which is 24 hours after NVIDIA issued them. */
  readonly ocspMaxAgeSeconds?: number;
}

const RELEASES_MAX = 32;
const INDEX = /^(?:0|[1-9]\d?|1\d\d|2[0-4]\d|25[0-4])$/;
const WORD = /^[\w.-]{1,32}$/;
const PEM = /^[ -~\r\n]{1,8192}$/;
const CHAIN = 'a signerChain of at least 2 certificates, in up to 8 KiB of PEM';
const HOUR_SECONDS = 3600;
const OCSP_AGE_SECONDS_MAX = 30 * 24 * HOUR_SECONDS;

/** @throws AttestationError REFERENCE_VALUES_INVALID with `path`, `expected` and `found` */
export function parseGpuReferenceValues(value: unknown, path: string): GpuReferenceValues {
  const reader = new ObjectReader(value, path);
  const invalid = (name: string, expected: string, found: string | number): AttestationError =>
    new AttestationError('REFERENCE_VALUES_INVALID', { path: `${path}.${name}`, expected, found });
  const integer = (name: string, least: number, most: number): number => {
    const found = reader.integer(name, most);
    if (found < least) throw invalid(name, `${least} to ${most}`, found);
    return found;
  };
  const releases = (name: string): readonly GpuFirmware[] => {
    const list = reader.wholeObjects(name, RELEASES_MAX, (item) => {
      const table = item.child('measurements');
      const indexes = table.names();
      if (indexes.length === 0 || !indexes.every((index) => INDEX.test(index))) {
        throw invalid(name, 'measurements with indexes from 0 to 254', 'none, or another index');
      }
      const signer = item.ifPresent('signerChain', () => {
        const signerChain = item.pattern('signerChain', PEM, CHAIN);
        if (!isChain(signerChain)) throw invalid(name, CHAIN, 'other text');
        return { signerChain };
      });
      return {
        model: item.pattern('model', WORD, 'a model such as GH100'),
        version: item.pattern('version', WORD, 'a version'),
        measurements: Object.fromEntries(indexes.map((one) => [one, table.hexList(one, 48)])),
        ...signer,
      };
    });
    if (list.length === 0) throw invalid(name, 'at least one release', 0);
    return list;
  };
  const values = {
    ...reader.ifPresent('count', () => ({ count: integer('count', 1, GPU_DEVICES_MAX) })),
    drivers: releases('drivers'),
    vbios: releases('vbios'),
    ...reader.ifPresent('ocspMaxAgeSeconds', () => ({
      ocspMaxAgeSeconds: integer('ocspMaxAgeSeconds', 2 * HOUR_SECONDS, OCSP_AGE_SECONDS_MAX),
    })),
  };
  reader.end();
  return values;
}

/** Each certificate below the root of these releases' signers, followed by its issuers. */
export function signerOcspChains(
  releases: readonly Pick<GpuFirmware, 'signerChain'>[],
): readonly (readonly Certificate[])[] {
  return [...new Set(releases.flatMap(({ signerChain }) => signerChain ?? []))].flatMap((pem) => {
    const chain = parsePemCertificates(pem).map((der) => parseCertificate(der));
    return chain.slice(0, -1).map((_, from) => chain.slice(from));
  });
}

function isChain(signerChain: string): boolean {
  try {
    return signerOcspChains([{ signerChain }]).length > 0;
  } catch (error) {
    if (error instanceof AttestationError) return false;
    throw error;
  }
}
