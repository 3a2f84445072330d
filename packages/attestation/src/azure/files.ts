/**
 * File formats of Azure evidence that no guest needs. Bincode has a u64 length and signature, a u64
 * length and message, and a u64 count and PCRs of 32 bytes, little-endian.
 */
import { toBase64Url, toHex, utf8 } from '@witan/core';
import { TPM_ATTEST_BYTES_MAX, TPM_SIGNATURE_BYTES_MAX } from '../limits.ts';
import { toPem } from '../x509/pem.ts';
import { malformed, type AzureEvidence } from './evidence.ts';
import { TPM_PCR_BYTES, TPM_PCR_COUNT_MAX, type TpmQuote } from './tpm-quote.ts';

/** A quote as bincode writes it. @throws AttestationError AZURE_EVIDENCE_MALFORMED */
export function parseTpmQuoteBincode(bytes: Uint8Array): TpmQuote {
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength);
  let offset = 0;
  const take = (length: number): Uint8Array => {
    const left = bytes.byteLength - offset;
    if (length > left) throw malformed('quote', `${length} bytes at offset ${offset}`);
    offset += length;
    return bytes.slice(offset - length, offset);
  };
  const count = (what: string, max: number): number => {
    take(8);
    const value = view.getBigUint64(offset - 8, true);
    if (value > BigInt(max)) throw malformed(what, `at most ${max}`);
    return Number(value);
  };
  const signature = take(count('signature', TPM_SIGNATURE_BYTES_MAX));
  const message = take(count('message', TPM_ATTEST_BYTES_MAX));
  const registers = count('pcrs', TPM_PCR_COUNT_MAX);
  const pcrs = Array.from({ length: registers }, () => take(TPM_PCR_BYTES));
  if (offset !== bytes.byteLength) throw malformed('quote', 'no more bytes');
  return { message, signature, pcrs };
}

/**
 * Writes evidence as version 1 of the attester JSON. The certificate chain goes into an extra
 * member, `cert_chain` (PEM), which other readers ignore. TDX collateral is not included.
 */
export function encodeAzureEvidence(evidence: AzureEvidence): Uint8Array<ArrayBuffer> {
  const { hclReport, tpmQuote } = evidence;
  const common = {
    version: 1,
    hcl_report: toBase64Url(hclReport),
    tpm_quote: {
      message: toHex(tpmQuote.message),
      signature: toHex(tpmQuote.signature),
      pcrs: tpmQuote.pcrs.map(toHex),
    },
  };
  if (evidence.kind === 'az-tdx') {
    return utf8(`${JSON.stringify({ ...common, td_quote: toBase64Url(evidence.quote) })}\n`);
  }
  const { vek, intermediate, root } = evidence.endorsements;
  const chain = [intermediate, root]
    .filter((each) => each !== undefined)
    .map((der) => toPem('CERTIFICATE', der));
  const own = {
    ...common,
    ...(vek === undefined ? {} : { vcek: toBase64Url(vek) }),
    ...(chain.length === 0 ? {} : { cert_chain: chain.join('') }),
  };
  return utf8(`${JSON.stringify(own)}\n`);
}
