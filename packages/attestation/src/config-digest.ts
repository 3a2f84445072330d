/**
 * The digest of the configuration measured at launch. Each TEE has one host-supplied field for it;
 * their lengths differ. On Azure, the image extends a PCR with it.
 */
import { assert, fromHex, type Crypto } from '@witan/core';
import { INIT_DATA_PCR, pcrOf } from './azure/pod-rules.ts';
import { parseTpmAttest, selectedPcrs } from './azure/tpm-quote.ts';
import { isAzureKind, type Evidence, type EvidenceKind } from './evidence.ts';
import { parseSnpReport } from './snp/report.ts';
import { parseTdxQuote } from './tdx/quote.ts';

const SHA256_BYTES = 32;
const MRCONFIGID_BYTES = 48;

/** The field of reference values that pins the configuration. */
export const CONFIG_FIELDS: Readonly<Record<EvidenceKind, string>> = {
  snp: 'hostData',
  tdx: 'mrConfigId',
  'az-snp': 'initData',
  'az-tdx': 'initData',
};

/**
 * The field value for a configuration: HOST_DATA is its SHA-256, and MRCONFIGID is the same digest
 * padded with zeros.
 *
 * @param sha256 SHA-256 of the configuration, 32 bytes
 */
export function configDigestFor(kind: EvidenceKind, sha256: Uint8Array): Uint8Array {
  assert(sha256.byteLength === SHA256_BYTES, 'a configuration is named by its SHA-256');
  if (kind !== 'tdx') return sha256.slice();
  const id = new Uint8Array(MRCONFIGID_BYTES);
  id.set(sha256);
  return id;
}

/** What `readConfigDigestUnverified` finds in a guest that was launched with this field value. */
export function measuredConfigDigest(
  kind: EvidenceKind,
  field: Uint8Array,
  crypto: Crypto,
): Uint8Array {
  return isAzureKind(kind) ? fromHex(pcrOf([field], crypto)) : field;
}

/**
 * Reads HOST_DATA, MRCONFIGID or PCR 8 from unverified evidence, to select candidate reference
 * values or for a guest to inspect its own.
 *
 * @throws AttestationError if the report or quote cannot be parsed
 */
export function readConfigDigestUnverified(evidence: Evidence): Uint8Array {
  if ('tpmQuote' in evidence) {
    const { message, pcrs } = evidence.tpmQuote;
    const quoted = selectedPcrs(parseTpmAttest(message), pcrs);
    return quoted.get(Number(INIT_DATA_PCR)) ?? new Uint8Array();
  }
  return evidence.kind === 'snp'
    ? parseSnpReport(evidence.report).hostData
    : parseTdxQuote(evidence.quote).body.mrConfigId;
}

/** The configuration digest that reference values require, in lower-case hex. */
export function wantedConfigDigest(
  values:
    | { readonly tee: 'snp'; readonly hostData: string }
    | { readonly tee: 'tdx'; readonly mrConfigId: string }
    | { readonly tee: 'az-snp' | 'az-tdx'; readonly initData: string },
): string {
  if ('initData' in values) return values.initData;
  return values.tee === 'snp' ? values.hostData : values.mrConfigId;
}
