/**
 * Verifies the certificates of peers, both after a handshake and whenever the CRLs change. The
 * chain has a fixed shape: a workload certificate, a mesh CA, and one of the pod's roots. TLS only
 * proves that the peer has the key of the first certificate.
 */
import { verify, X509Certificate } from 'node:crypto';
import {
  parseCrlHead,
  readRevokedSerials,
  type CertificateRevocationList,
  type CrlHead,
} from '@witan/attestation';
import { generationOfSerial } from '@witan/manifest';
import { workloadIdentityOf } from './workload-identity.ts';

/** A peer's own certificate and its issuer's. */
export interface Chain {
  readonly leaf: X509Certificate;
  readonly meshCa: X509Certificate;
}

/** A verified identity in the pod's own cluster. */
export interface Peer {
  readonly workload: string;
  readonly ordinal: number | undefined;
}

/** The result of a verification. */
export type Verdict =
  | { readonly kind: 'valid'; readonly peer: Peer; readonly notAfter: number }
  /** The certificate is not from this cluster. */
  | { readonly kind: 'foreign'; readonly detail: string }
  /** One of the two pods has not renewed yet, or the peer has lost its place in the manifest. */
  | { readonly kind: 'revoked' | 'unknown-ca'; readonly detail: string; readonly peer: Peer };

/** What the pod trusts. */
export interface TrustAnchors {
  /** The pod's own SPIFFE ID. Peers must be in the same trust domain. */
  readonly spiffeId: string;
  readonly rootsPem: string;
  readonly crlPems: readonly string[];
  /** By workload: its certificates of earlier generations are revoked, with or without a record. */
  readonly validFrom?: ReadonlyMap<string, number>;
}

/** The DER of each block in a PEM text. */
export function pemBlocks(pem: string): readonly Buffer[] {
  const blocks = pem.matchAll(/-----BEGIN [A-Z0-9 ]+-----([^-]+)-----END/g);
  return [...blocks].map(([, text = '']) => Buffer.from(text, 'base64'));
}

/** Returns undefined unless the first two items are certificates. */
export function readChain([leaf, meshCa]: readonly (Buffer | undefined)[]): Chain | undefined {
  if (leaf === undefined || meshCa === undefined) return undefined;
  try {
    return { leaf: new X509Certificate(leaf), meshCa: new X509Certificate(meshCa) };
  } catch {
    return undefined;
  }
}

/** Verifies chains against one version of the trust bundle. */
export class PeerVerifier {
  readonly #idPrefix: string;
  readonly #roots: readonly X509Certificate[];
  readonly #crls: readonly CrlHead[];
  readonly #validFrom: TrustAnchors['validFrom'];
  /** By fingerprint. Only CAs of this cluster get an entry, which bounds the size. */
  readonly #revoked = new Map<string, CertificateRevocationList | undefined>();

  constructor({ spiffeId, rootsPem, crlPems, validFrom }: TrustAnchors) {
    this.#validFrom = validFrom;
    this.#idPrefix = `spiffe://${new URL(spiffeId).host}/workload/`;
    this.#roots = pemBlocks(rootsPem).map((der) => new X509Certificate(der));
    this.#crls = crlPems.flatMap(pemBlocks).map((der) => parseCrlHead(der));
  }

  verify(chain: Chain | undefined, now: number = Date.now()): Verdict {
    if (chain === undefined) return { kind: 'foreign', detail: 'no mesh certificate' };
    const { leaf, meshCa } = chain;
    const root = this.#roots.find((one) => isIssuedBy(meshCa, one));
    // The root comes first: only then is the key of the mesh CA known to be well-formed.
    if (root === undefined || !isIssuedBy(leaf, meshCa) || leaf.ca) {
      return { kind: 'foreign', detail: 'the certificate was not issued by this cluster' };
    }
    const identity = workloadIdentityOf(leaf);
    if (identity === undefined || identity.spiffeId !== this.#idPrefix + identity.workload) {
      return { kind: 'foreign', detail: 'the certificate has no SPIFFE ID of this trust domain' };
    }
    const peer = { workload: identity.workload, ordinal: identity.ordinal };
    const all = [leaf, meshCa, root];
    const notAfter = Math.min(...all.map(({ validTo }) => Date.parse(validTo)));
    if (now > notAfter || all.some(({ validFrom }) => now < Date.parse(validFrom))) {
      return { kind: 'revoked', peer, detail: 'the certificate has expired or is not valid yet' };
    }
    const [byRoot, byMeshCa] = [this.#revokedBy(root), this.#revokedBy(meshCa)];
    const isRevoked =
      generationOfSerial(serialOf(leaf)) < (this.#validFrom?.get(peer.workload) ?? 0) ||
      byRoot?.revokedSerials.has(serialOf(meshCa)) === true ||
      byMeshCa?.revokedSerials.has(serialOf(leaf)) === true;
    if (isRevoked) {
      return { kind: 'revoked', peer, detail: 'the certificate is revoked' };
    }
    if (byRoot === undefined || byMeshCa === undefined) {
      return { kind: 'unknown-ca', peer, detail: "this pod has no CRL of the certificate's CA" };
    }
    // The host sets `now`, so expiry alone does not keep out what has left the CRL.
    if (Date.parse(leaf.validTo) < (byMeshCa.completeFrom ?? 0)) {
      return {
        kind: 'revoked',
        peer,
        detail: 'the certificate is too old for the CRL; check the clocks',
      };
    }
    return { kind: 'valid', peer, notAfter };
  }

  /** A CA's CRL; undefined if there is none with its signature. */
  #revokedBy({
    fingerprint256,
    publicKey,
  }: X509Certificate): CertificateRevocationList | undefined {
    if (!this.#revoked.has(fingerprint256)) {
      const crl = this.#crls.find(({ tbs, signature }) =>
        verify('sha256', tbs, publicKey, signature),
      );
      this.#revoked.set(fingerprint256, crl && { ...crl, revokedSerials: readRevokedSerials(crl) });
    }
    return this.#revoked.get(fingerprint256);
  }
}

function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return issuer.ca && certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

/** In the format of `readRevokedSerials`. Node writes whole bytes without leading zero bytes. */
function serialOf({ serialNumber }: X509Certificate): string {
  return serialNumber.toLowerCase();
}
