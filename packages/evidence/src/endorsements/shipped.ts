/**
 * AMD's CA certificates, bundled with the program. All chips of a product line share them, and
 * AMD's service allows one identical request per client address only every ten seconds.
 */
import { amdIntermediateCertificate, amdRootCertificate } from '@witan/attestation';
import type { HeldItem } from './cache/memory.ts';
import type { EndorsementRequest } from './request.ts';
import { verifyItem } from './verify/item.ts';
import { pemOf, type Trust } from './verify/trust.ts';

/**
 * The bundled endorsement for a request, if any. None is returned if development roots are
 * accepted, because a report without certificates does not identify its root.
 */
export function shippedItem(request: EndorsementRequest, trust: Trust): HeldItem | undefined {
  if (request.kind !== 'amd-chain') return undefined;
  const { product, signer } = request;
  const { production, development } = trust.snp;
  const isAmd = development.length === 0 && production.some((pin) => pin.product === product);
  if (!isAmd) return undefined;
  const body = pemOf(amdIntermediateCertificate(product, signer), amdRootCertificate(product));
  const item = verifyItem(request, { issuerChain: new Uint8Array(), body }, trust);
  return { item, fetchedAt: item.notBefore };
}
