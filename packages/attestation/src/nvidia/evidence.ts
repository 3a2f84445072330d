/** GPU evidence as the Confidential Containers guest components return it. */
import { BytesError, fromBase64, fromUtf8, isObject } from '@witan/core';
import { AttestationError } from '../errors.ts';
import { GPU_DEVICES_MAX, GPU_EVIDENCE_BYTES_MAX, PEM_BLOCKS_MAX } from '../limits.ts';
import { parseCertificate, type Certificate } from '../x509/certificate.ts';
import { parsePemCertificates } from '../x509/pem.ts';
import { parseGpuReport, type GpuReport } from './report.ts';

/** A GPU or NVSwitch. Parsing does not verify any of it. */
export interface GpuDevice {
  readonly report: GpuReport;
  /** Leaf first. */
  readonly chain: readonly Certificate[];
  /** Common name of the device certificate, such as `GH100 A01 GSP BROM`. */
  readonly name: string;
  /** The first word of `name`. */
  readonly model: string;
  /** Serial number of the device certificate, in hex. */
  readonly serial: string;
}

/** The devices that answered. */
export interface GpuEvidence {
  readonly devices: readonly GpuDevice[];
  /** DER, from the optional member `ocsp_responses`, which the guest components do not write. */
  readonly ocspResponses: readonly Uint8Array[];
}

/**
 * The members `arch` and `uuid` are not signed, and are ignored. A guest without a readable device
 * returns no bytes at all.
 *
 * @throws AttestationError GPU_EVIDENCE_MALFORMED, GPU_REPORT_…, PEM_… or X509_…
 */
export function parseGpuEvidence(bytes: Uint8Array): GpuEvidence {
  if (bytes.byteLength === 0) return { devices: [], ocspResponses: [] };
  if (bytes.byteLength > GPU_EVIDENCE_BYTES_MAX) {
    throw malformed(`at most ${GPU_EVIDENCE_BYTES_MAX} bytes`);
  }
  try {
    const document: unknown = JSON.parse(fromUtf8(bytes));
    const nvidia = memberOf(document, 'nvidia');
    const devices = listOf(memberOf(nvidia, 'device_evidence_list'), GPU_DEVICES_MAX);
    const responses = listOf(memberOf(nvidia, 'ocsp_responses') ?? [], 3 * GPU_DEVICES_MAX);
    const known = new Map<string, readonly Certificate[]>();
    return {
      devices: devices.map((one) => deviceOf(one, known)),
      ocspResponses: responses.map(bytesOf),
    };
  } catch (error) {
    if (error instanceof SyntaxError) throw malformed('JSON');
    throw error instanceof BytesError ? malformed('UTF-8 and base64', error) : error;
  }
}

/** @param known certificates by their text, because the devices share most of their chains */
function deviceOf(value: unknown, known: Map<string, readonly Certificate[]>): GpuDevice {
  const report = parseGpuReport(bytesOf(memberOf(value, 'evidence')));
  const pem = fromUtf8(bytesOf(memberOf(value, 'certificate')));
  const blocks = pem.split(/(?=-----BEGIN )/, PEM_BLOCKS_MAX);
  const chain = blocks.flatMap((block) => {
    const parsed = known.get(block) ?? parsePemCertificates(block).map(parseCertificate);
    known.set(block, parsed);
    return parsed;
  });
  // The leaf changes with the firmware. The second certificate identifies the device.
  const name = chain[1]?.subject.commonName ?? '';
  return { report, chain, name, model: name.split(' ')[0] ?? '', serial: chain[1]?.serial ?? '' };
}

function memberOf(value: unknown, name: string): unknown {
  if (isObject(value)) return value[name];
  throw malformed(`an object with the member ${name}`);
}

function listOf(value: unknown, itemsMax: number): readonly unknown[] {
  if (Array.isArray(value) && value.length <= itemsMax) return value;
  throw malformed(`a list of at most ${itemsMax} items`);
}

function bytesOf(value: unknown): Uint8Array {
  if (typeof value === 'string') return fromBase64(value);
  throw malformed('a base64 string');
}

function malformed(expected: string, cause?: unknown): AttestationError {
  return new AttestationError('GPU_EVIDENCE_MALFORMED', { expected }, cause);
}
