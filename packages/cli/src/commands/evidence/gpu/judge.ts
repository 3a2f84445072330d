/** The verdict of `witan evidence verify` on GPU evidence or a RIM. */
import {
  AttestationError,
  CheckList,
  checkGpuReferenceValues,
  checkGpusGenuine,
  checkNvidiaRevocation,
  gpuOcspChains,
  parseGpuEvidence,
  parseOcspResponse,
  type Certificate,
  type Check,
  type GpuReferenceValues,
  type OcspResponse,
} from '@witan/attestation';
import type { UnixMillis } from '@witan/core';
import { nodeCrypto } from '@witan/keys';
import { checkTopology, claimsOf, type DeviceClaims } from './devices.ts';
import type { NvidiaDocument } from '../../../evidence/nvidia-documents.ts';
import { checkRim, parseRim, rimOcspChains } from './rim.ts';

/** What a document is checked against. */
export interface NvidiaRequest {
  readonly now: UnixMillis;
  readonly nonce?: Uint8Array | undefined;
  readonly addedRoots?: readonly string[];
  readonly responses?: readonly OcspResponse[];
  readonly values?: GpuReferenceValues | undefined;
}

/** The document is accepted if all checks pass. */
export interface NvidiaVerdict {
  /** Whether NVIDIA's keys vouch for the document. */
  readonly genuine: readonly Check[];
  /** Against the reference values; none unless the evidence is genuine. */
  readonly compared: readonly Check[];
  /** A failed check for each certificate without an OCSP response. */
  readonly unrated: readonly Check[];
  readonly claims: readonly DeviceClaims[];
}

/** Never throws for a malformed document. */
export function judgeNvidia(
  { kind, bytes }: Pick<NvidiaDocument, 'kind' | 'bytes'>,
  request: NvidiaRequest,
): NvidiaVerdict {
  try {
    return kind === 'rim' ? judgeRim(bytes, request) : judgeDevices(bytes, request);
  } catch (error) {
    if (!(error instanceof AttestationError)) throw error;
    const checks = new CheckList();
    checks.failedBy(error);
    return { genuine: checks.checks, compared: [], unrated: [], claims: [] };
  }
}

function judgeDevices(bytes: Uint8Array, request: NvidiaRequest): NvidiaVerdict {
  const { now, nonce, addedRoots: developmentRoots = [], responses = [], values } = request;
  const { devices, ocspResponses } = parseGpuEvidence(bytes);
  const all = [...responses, ...ocspResponses.map(parseOcspResponse)];
  const { checks, unrated } = revocationOf(gpuOcspChains(devices, values), {
    ...request,
    responses: all,
  });
  const genuine = [
    ...checkGpusGenuine(devices, { now, nonce, developmentRoots, crypto: nodeCrypto }),
    ...checkTopology(devices),
    ...checks,
  ];
  const isCompared = values !== undefined && genuine.every(({ passed }) => passed);
  const compared = isCompared ? checkGpuReferenceValues(devices, values) : [];
  return { genuine, compared, unrated, claims: devices.map(claimsOf) };
}

function judgeRim(bytes: Uint8Array, request: NvidiaRequest): NvidiaVerdict {
  const rim = parseRim(bytes);
  const { checks, unrated } = revocationOf(rimOcspChains(rim), request);
  const { model, version, measurements } = rim.firmware;
  const claims = {
    model,
    version,
    activeIndexes: Object.keys(measurements).join(','),
    signerValidUntil: new Date(rim.chain[0]?.notAfter ?? 0).toISOString(),
  };
  const genuine = [...checkRim(rim, request.now, request.addedRoots ?? []), ...checks];
  return { genuine, compared: [], unrated, claims: [claims] };
}

function revocationOf(
  chains: readonly (readonly Certificate[])[],
  { now, responses = [], values }: NvidiaRequest,
): { readonly checks: readonly Check[]; readonly unrated: readonly Check[] } {
  const options = { now, crypto: nodeCrypto, maxAgeSeconds: values?.ocspMaxAgeSeconds };
  const all = checkNvidiaRevocation(chains, responses, options);
  const missing = all.filter(({ code }) => code === 'GPU_OCSP_MISSING');
  const checks = all.filter((check) => !missing.includes(check));
  return { checks, unrated: missing };
}
