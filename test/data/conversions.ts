/** Repackages upstream files in the formats that guests produce. No signed byte changes. */

type Conversion = (...inputs: Buffer[]) => Buffer;
type PickledChain = readonly { readonly pem: string }[];
type PickledBytes = Readonly<Record<'py/b64', string>>;

/** The objects of NVIDIA's Python verifiers, as go-nvattest-tools stores them. */
interface Board {
  readonly gpus: readonly {
    readonly AttestationReport: PickledBytes;
    readonly CertificateChains: { readonly GpuAttestationCertificateChain: PickledChain };
  }[];
  readonly nvswitches?: readonly {
    readonly attestation_report: PickledBytes;
    readonly attestation_cert_chain: PickledChain;
  }[];
}

/** The conversions that the field `convert` of the index can name. */
export const CONVERSIONS: Readonly<Record<string, Conversion>> = {
  none: (file) => file,
  base64: (file) => Buffer.from(file.toString(), 'base64'),
  'azure-envelope': (file) => toJson((fromJson(file) as { evidence: unknown }).evidence),
  'gpu-list': (file) => gpuEvidence(fromJson(file)),
  'gpu-report': (report, chain) => {
    const text = report.toString().trim();
    const bytes = /^[\da-f]+$/i.test(text) ? Buffer.from(text, 'hex') : report;
    return gpuEvidence([
      { evidence: bytes.toString('base64'), certificate: chain.toString('base64') },
    ]);
  },
  'gpu-board': (file) => {
    const { gpus, nvswitches = [] } = fromJson(file) as Board;
    return gpuEvidence([
      ...gpus.map((gpu) =>
        pickledDevice(gpu.AttestationReport, gpu.CertificateChains.GpuAttestationCertificateChain),
      ),
      ...nvswitches.map((one) => pickledDevice(one.attestation_report, one.attestation_cert_chain)),
    ]);
  },
};

function pickledDevice(report: PickledBytes, chain: PickledChain): object {
  const certificates = Buffer.concat(chain.map(({ pem }) => Buffer.from(pem, 'base64')));
  return { evidence: report['py/b64'], certificate: certificates.toString('base64') };
}

function gpuEvidence(devices: unknown): Buffer {
  return toJson({ nvidia: { device_evidence_list: devices } });
}

function fromJson(file: Buffer): unknown {
  return JSON.parse(file.toString());
}

function toJson(value: unknown): Buffer {
  return Buffer.from(JSON.stringify(value));
}
