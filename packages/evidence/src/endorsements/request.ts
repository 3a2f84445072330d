/**
 * Endorsement requests and their keys.
 *
 * The same key is used in the cache index, in bundles and in reports. Keys are canonical: one that
 * does not round-trip through parsing is rejected.
 */
import type { SnpProduct, SnpSigner, SnpTcb } from '@witan/attestation';

/** The certificate of a chip's endorsement key at one TCB. */
export interface AmdVcekRequest {
  readonly kind: 'amd-vcek';
  readonly product: SnpProduct;
  /** 64 bytes in lower-case hex; on Turin 8 bytes. */
  readonly chipId: string;
  readonly tcb: SnpTcb;
}

/** ASK or ASVK, and ARK. */
export interface AmdChainRequest {
  readonly kind: 'amd-chain';
  readonly product: SnpProduct;
  readonly signer: SnpSigner;
}

/** Revocation list of the ARK. */
export interface AmdCrlRequest {
  readonly kind: 'amd-crl';
  readonly product: SnpProduct;
  readonly signer: SnpSigner;
}

/** TCB info of TDX for a family of platforms. */
export interface IntelTcbInfoRequest {
  readonly kind: 'intel-tcb-info';
  /** 6 bytes in lower-case hex. */
  readonly fmspc: string;
}

/** Identity of the quoting enclave for trust domains. */
export interface IntelQeIdentityRequest {
  readonly kind: 'intel-qe-identity';
}

/** The CA that issued a PCK certificate. */
export type PckAuthority = 'platform' | 'processor';

/** CRL of a CA for PCK certificates. */
export interface IntelPckCrlRequest {
  readonly kind: 'intel-pck-crl';
  readonly authority: PckAuthority;
}

/** Revocation list of Intel's root. */
export interface IntelRootCrlRequest {
  readonly kind: 'intel-root-crl';
}

/** The OCSP status of one of NVIDIA's certificates. */
export interface NvidiaOcspRequest {
  readonly kind: 'nvidia-ocsp';
  /** As `ocspId` of `@witan/attestation` returns it. */
  readonly id: string;
}

/** One endorsement, by what it endorses. */
export type EndorsementRequest =
  | AmdVcekRequest
  | AmdChainRequest
  | AmdCrlRequest
  | IntelTcbInfoRequest
  | IntelQeIdentityRequest
  | IntelPckCrlRequest
  | IntelRootCrlRequest
  | NvidiaOcspRequest;

/** Which kind of endorsement. */
export type EndorsementKind = EndorsementRequest['kind'];

/** The name of a request, such as `amd-crl/Milan/VCEK`. */
export function keyOf(request: EndorsementRequest): string {
  switch (request.kind) {
    case 'amd-vcek': {
      const { product, chipId, tcb } = request;
      return `amd-vcek/${product}/${chipId}/${tcbKeyOf(tcb)}`;
    }
    case 'amd-chain':
    case 'amd-crl':
      return `${request.kind}/${request.product}/${request.signer}`;
    case 'intel-tcb-info':
      return `intel-tcb-info/${request.fmspc}`;
    case 'intel-pck-crl':
      return `intel-pck-crl/${request.authority}`;
    case 'nvidia-ocsp':
      return `nvidia-ocsp/${request.id}`;
    default:
      return request.kind;
  }
}

function tcbKeyOf(tcb: SnpTcb): string {
  const { fmc, bootloader, tee, snp, microcode } = tcb;
  const parts = [bootloader, tee, snp, microcode].join('.');
  return fmc === undefined ? parts : `${fmc}.${parts}`;
}
