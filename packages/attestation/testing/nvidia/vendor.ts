/** Simulated NVIDIA GPUs: certificates, reports and OCSP responses in NVIDIA's formats. */
import { createHash, generateKeyPairSync, randomBytes, sign, type KeyObject } from 'node:crypto';
import { concatBytes, fromHex, toBase64, toHex, utf8 } from '@witan/core';
import {
  DerReader,
  GPU_FIELD,
  parseCertificate,
  toPem,
  type GpuReferenceValues,
} from '../../src/index.ts';
import {
  bits,
  boolean,
  der,
  extension,
  integer,
  name,
  octets,
  oid,
  sequence,
  time,
} from '../der-writer.ts';

/** A certificate chain with the means to sign as its first certificate. */
export interface GpuIssuer {
  /** DER, ending with the root. */
  readonly chain: readonly Uint8Array[];
  /** DER AlgorithmIdentifier of `sign`. */
  readonly algorithm: Uint8Array;
  readonly sign: (data: Uint8Array) => Uint8Array;
}

/** An issuer with a P-384 key. */
export interface GpuKeyHolder extends GpuIssuer {
  readonly privateKey: KeyObject;
}

/** Deviations of a report from that of a healthy GPU. */
export interface GpuReportPlan {
  /** Hex by index. */
  readonly measurements?: Readonly<Record<number, string>>;
  /** Opaque fields by type; undefined omits one. */
  readonly fields?: Readonly<Record<number, Uint8Array | undefined>>;
}

/** Deviations of an OCSP response from a good one that was just issued. */
export interface OcspPlan {
  readonly status?: 'good' | 'revoked' | 'unknown';
  readonly thisUpdateMs?: number;
  /** Default: a responder that the issuer appoints. */
  readonly signer?: GpuIssuer;
}

/** One device's entry in the evidence. */
export interface GpuAnswer {
  readonly report: Uint8Array;
  readonly chain: readonly Uint8Array[];
}

const DAY_MS = 86_400_000;
const ORGANISATION = 'Witan simulated GPU';
const ECDSA_SHA384 = sequence(oid('1.2.840.10045.4.3.3'));
const SHA384 = oid('2.16.840.1.101.3.4.2.2');
const [MODEL, DRIVER, VBIOS] = ['SIM100', '595.58.03', '96.00.00.00.01'];
const FWID = sha384(utf8('simulated firmware'));
const STATUSES = { good: der(0x80), unknown: der(0x82) };

/** The extensions of a CA. */
export const GPU_CA: readonly Uint8Array[] = [
  extension('2.5.29.19', sequence(boolean(true)), true),
  extension('2.5.29.15', Uint8Array.of(0x03, 0x02, 0x01, 0x06), true),
];
/** The extension of a delegated OCSP responder. */
export const OCSP_RESPONDER: readonly Uint8Array[] = [
  extension('2.5.29.37', sequence(oid('1.3.6.1.5.5.7.3.9')), true),
];

/** The reference values that every simulated GPU matches. */
export const SIMULATED_GPU_VALUES: GpuReferenceValues = {
  drivers: [{ model: MODEL, version: DRIVER, measurements: tableOf([7, 21, 35]) }],
  vbios: [{ model: MODEL, version: VBIOS, measurements: tableOf([0, 1, 9]) }],
};

/** Issues a certificate for a new key; without an issuer, a root. */
export function issueGpuCertificate(
  issuer: GpuIssuer | undefined,
  commonName: string,
  extensions: readonly Uint8Array[],
  notAfterMs: number = Date.UTC(9999, 11, 31),
): GpuKeyHolder {
  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-384' });
  const own = {
    algorithm: ECDSA_SHA384,
    sign: (data: Uint8Array) => sign('sha384', data, privateKey),
  };
  const [signer, subject] = [issuer ?? own, name(commonName, ORGANISATION)];
  const tbs = sequence(
    der(0xa0, integer(2)),
    der(0x02, Uint8Array.of(0x41), randomBytes(8)),
    signer.algorithm,
    issuer === undefined ? subject : certificateOf(issuer).subject.der,
    sequence(time(Date.UTC(2020, 0)), time(notAfterMs)),
    subject,
    publicKey.export({ type: 'spki', format: 'der' }),
    ...(extensions.length === 0 ? [] : [der(0xa3, sequence(...extensions))]),
  );
  const certificate = sequence(tbs, signer.algorithm, bits(signer.sign(tbs)));
  return { ...own, privateKey, chain: [certificate, ...(issuer?.chain ?? [])] };
}

/** A manufacturer of simulated GPUs. It protects nothing (I11). */
export class GpuVendor {
  readonly root: GpuIssuer;
  readonly rootFingerprint: string;
  readonly family: GpuIssuer;
  readonly provisioner: GpuIssuer;
  readonly #devices = new Map<number, { device: GpuIssuer; leaf: GpuKeyHolder }>();
  readonly #responders = new Map<GpuIssuer, GpuIssuer>();

  constructor(root: GpuIssuer = issueGpuCertificate(undefined, 'Development root', GPU_CA)) {
    this.root = root;
    this.rootFingerprint = createHash('sha256').update(certificateOf(root).der).digest('hex');
    this.family = issueGpuCertificate(root, `${MODEL} Identity`, GPU_CA);
    this.provisioner = issueGpuCertificate(this.family, `${MODEL} Provisioner`, GPU_CA);
  }

  /** The certificate of the GPU with this number, which is made on first use. */
  device(number: number): GpuIssuer {
    return this.#keysOf(number).device;
  }

  /** A GPU's answer to a nonce. */
  answer(number: number, nonce: Uint8Array, plan: GpuReportPlan = {}): GpuAnswer {
    return gpuAnswer(this.#keysOf(number).leaf, nonce, plan);
  }

  /** The responses that these GPUs need, those of the CAs first. `plan` applies to the devices. */
  ocspResponses(numbers: readonly number[], plan: OcspPlan = {}): readonly Uint8Array[] {
    return [
      this.ocsp(this.family, this.root),
      this.ocsp(this.provisioner, this.family),
      ...numbers.map((number) => this.ocsp(this.device(number), this.provisioner, plan)),
    ];
  }

  /** An OCSP response for one certificate. */
  ocsp(subject: GpuIssuer, issuer: GpuIssuer, plan: OcspPlan = {}): Uint8Array {
    const { status = 'good', thisUpdateMs = Date.now(), signer = this.#responder(issuer) } = plan;
    const { subject: issuerName, spki } = certificateOf(issuer);
    const id = sequence(
      sequence(SHA384, der(0x05)),
      octets(sha384(issuerName.der)),
      octets(sha384(keyBitsOf(spki))),
      der(0x02, signedSerial(certificateOf(subject).serial)),
    );
    const now = generalizedTime(thisUpdateMs);
    const state = status === 'revoked' ? der(0xa1, now) : STATUSES[status];
    const single = sequence(id, state, now, der(0xa0, generalizedTime(thisUpdateMs + DAY_MS)));
    const { subject: responder, der: certificate } = certificateOf(signer);
    const tbs = sequence(der(0xa1, responder.der), now, sequence(single));
    const certificates = der(0xa0, sequence(certificate));
    const basic = sequence(tbs, signer.algorithm, bits(signer.sign(tbs)), certificates);
    const typed = sequence(oid('1.3.6.1.5.5.7.48.1.1'), octets(basic));
    return sequence(der(0x0a, Uint8Array.of(0)), der(0xa0, typed));
  }

  /** The evidence of the first `count` GPUs, with their OCSP responses. */
  evidence(nonce: Uint8Array, count: number): Uint8Array {
    const numbers = Array.from({ length: count }, (_, number) => number);
    const answers = numbers.map((number) => this.answer(number, nonce));
    return gpuEvidenceOf(answers, this.ocspResponses(numbers));
  }

  #responder(issuer: GpuIssuer): GpuIssuer {
    const responder =
      this.#responders.get(issuer) ?? issueGpuCertificate(issuer, 'Responder', OCSP_RESPONDER);
    this.#responders.set(issuer, responder);
    return responder;
  }

  #keysOf(number: number): { device: GpuIssuer; leaf: GpuKeyHolder } {
    const known = this.#devices.get(number);
    if (known !== undefined) return known;
    const device = issueGpuCertificate(this.provisioner, `${MODEL} A01 GSP BROM`, GPU_CA);
    this.#devices.set(number, { device, leaf: issueGpuLeaf(device) });
    return this.#keysOf(number);
  }
}

/** The certificate of a device's firmware, with the FWID as Blackwell has it. */
export function issueGpuLeaf(device: GpuIssuer): GpuKeyHolder {
  const tcbInfo = sequence(der(0x80, utf8('Witan')), der(0xa6, sequence(SHA384, octets(FWID))));
  const extensions = [extension('2.23.133.5.4.1.1', tcbInfo)];
  return issueGpuCertificate(device, `${MODEL} A01 GSP FMC LF`, extensions);
}

/** A report that `leaf` signs. */
export function gpuAnswer(
  leaf: GpuKeyHolder,
  nonce: Uint8Array,
  plan: GpuReportPlan = {},
): GpuAnswer {
  const blocks = Array.from({ length: 64 }, (_, index) => {
    const value = fromHex(plan.measurements?.[index] ?? measurementAt(index));
    return concatBytes(Uint8Array.of(index + 1, 1), sized(2, Uint8Array.of(1), sized(2, value)));
  });
  const fields = Object.entries({
    [GPU_FIELD.driver]: utf8(`${DRIVER}\0`),
    [GPU_FIELD.vbios]: fromHex('0000009601000000'),
    [GPU_FIELD.nvdec0]: Uint8Array.of(0xaa),
    [GPU_FIELD.fwid]: FWID,
    ...plan.fields,
  }).flatMap(([type, value]) => (value ? [littleEndian(Number(type), 2), sized(2, value)] : []));
  const signed = concatBytes(
    fromHex('11e001ff'),
    nonce,
    fromHex('001160000040'),
    sized(3, ...blocks),
    randomBytes(32),
    sized(2, ...fields),
  );
  const signature = sign('sha384', signed, { key: leaf.privateKey, dsaEncoding: 'ieee-p1363' });
  return { report: concatBytes(signed, signature), chain: leaf.chain };
}

/** The JSON of the guest components, which is empty if no device answered. */
export function gpuEvidenceOf(
  answers: readonly GpuAnswer[],
  ocspResponses: readonly Uint8Array[] = [],
): Uint8Array {
  if (answers.length === 0) return new Uint8Array();
  const list = answers.map(({ report, chain }) => ({
    arch: 'BLACKWELL',
    uuid: 'unknown',
    evidence: toBase64(report),
    certificate: toBase64(utf8(chain.map((one) => toPem('CERTIFICATE', one)).join(''))),
  }));
  const responses = ocspResponses.length > 0 && { ocsp_responses: ocspResponses.map(toBase64) };
  return utf8(JSON.stringify({ nvidia: { device_evidence_list: list, ...responses } }));
}

function certificateOf({ chain }: GpuIssuer): ReturnType<typeof parseCertificate> {
  return parseCertificate(chain[0] ?? new Uint8Array());
}

/** The content of the BIT STRING that ends a SubjectPublicKeyInfo. */
function keyBitsOf(spki: Uint8Array): Uint8Array {
  const key = new DerReader(spki).sequence();
  key.sequence();
  return key.any().content.subarray(1);
}

function signedSerial(hex: string): Uint8Array {
  return fromHex(hex >= '8' ? `00${hex}` : hex);
}

function measurementAt(index: number): string {
  return toHex(sha384(utf8(`simulated measurement ${index}`)));
}

function tableOf(indexes: readonly number[]): Record<string, readonly string[]> {
  return Object.fromEntries(indexes.map((index) => [index, [measurementAt(index)]]));
}

function generalizedTime(millis: number): Uint8Array {
  return der(0x18, utf8(new Date(millis).toISOString().replaceAll(/[-:T]|\.\d+/g, '')));
}

function littleEndian(value: number, length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, at) => value >> (8 * at));
}

function sized(lengthBytes: number, ...parts: readonly Uint8Array[]): Uint8Array {
  const content = concatBytes(...parts);
  return concatBytes(littleEndian(content.byteLength, lengthBytes), content);
}

function sha384(bytes: Uint8Array): Uint8Array {
  return new Uint8Array(createHash('sha384').update(bytes).digest());
}

/** `SIMULATED_GPU_VALUES`, as if they came from RIMs of this signer. */
export function simulatedValuesSignedBy({ chain }: GpuIssuer): GpuReferenceValues {
  const signerChain = chain.map((one) => toPem('CERTIFICATE', one)).join('');
  return {
    drivers: SIMULATED_GPU_VALUES.drivers.map((one) => ({ ...one, signerChain })),
    vbios: SIMULATED_GPU_VALUES.vbios.map((one) => ({ ...one, signerChain })),
  };
}
