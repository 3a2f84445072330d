/** Azure's paravisor and vTPM, as the attestation agent of a pod VM presents them. */
import { createHash } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { encodeAzureEvidence, parseCertificateTable, parseTdxQuote } from '@witan/attestation';
import {
  attestationKey,
  documentReportData,
  makeTpmQuote,
  runtimeDocument,
  serializeHclReport,
  tdReportOf,
  type AttestationKey,
} from '@witan/attestation/testing';
import { fromHex, toHex } from '@witan/core';
import { AttesterError, type EvidenceService } from '@witan/evidence';
import type { SignedReport } from './reports.ts';

/** Returns the agent's JSON for a nonce. */
export type Vtpm = (nonce: Uint8Array) => Uint8Array;

/** The longest nonce that Azure's vTPM takes. */
export const VTPM_NONCE_BYTES_MAX = 50;
/** The agent waits 3 s for the paravisor's report, and then asks for a quote. */
const CALL_MS = 3_100;
const IMAGE_PCRS: readonly number[] = [4, 9, 11];

/** The launch digest or MRTD of the paravisor, and its signer on SEV-SNP. */
export const PARAVISOR: Readonly<Record<'measurement' | 'idKeyDigest', Uint8Array>> = {
  measurement: new Uint8Array(createHash('sha384').update('witan-tee-sim paravisor').digest()),
  idKeyDigest: new Uint8Array(createHash('sha384').update('witan-tee-sim ID key').digest()),
};

/** @param report asks the processor, as the paravisor does */
export function simulatedVtpm(
  tee: 'snp' | 'tdx',
  { program, configDigest }: Readonly<Record<'program' | 'configDigest', Uint8Array>>,
  report: (reportData: Uint8Array) => SignedReport,
): Vtpm {
  const key: AttestationKey = attestationKey();
  const pcrs = Array.from({ length: 24 }, (_, pcr) => {
    if (pcr === 8) return extended(configDigest);
    return IMAGE_PCRS.includes(pcr) ? imagePcr(pcr, program) : new Uint8Array(32);
  });
  return (nonce) => {
    const document = runtimeDocument(key, {
      'vm-configuration': { 'secure-boot': false },
      'user-data': toHex(nonce).padEnd(128, '0').toUpperCase(),
    });
    const { outblob, auxblob } = report(documentReportData(document));
    const inner = tee === 'snp' ? outblob : tdReportOf(parseTdxQuote(outblob).body);
    const parts = {
      hclReport: serializeHclReport(tee, inner, document),
      tpmQuote: makeTpmQuote(key, { nonce, pcrs }),
    };
    if (tee === 'tdx') {
      return encodeAzureEvidence({ kind: 'az-tdx', ...parts, quote: outblob, endorsements: {} });
    }
    const { vcek: vek } = parseCertificateTable(auxblob);
    return encodeAzureEvidence({ kind: 'az-snp', ...parts, endorsements: vek ? { vek } : {} });
  };
}

/** Enforces Azure's limits: 50 bytes, over 3 s for a call, and one call at a time. */
export function limitedVtpm(
  vtpm: (nonce: Uint8Array) => Uint8Array | Promise<Uint8Array>,
  wait: (ms: number) => Promise<void> = sleep,
): EvidenceService {
  const source = 'simulated vTPM';
  let isBusy = false;
  const call: EvidenceService['call'] = async (nonce) => {
    if (isBusy || nonce.byteLength > VTPM_NONCE_BYTES_MAX) {
      const fields = { source, said: isBusy ? 'the TPM is busy' : 'the nonce is too long' };
      return { kind: 'transient', error: new AttesterError('ATTESTER_REST_FAILED', { fields }) };
    }
    isBusy = true;
    try {
      await wait(CALL_MS);
      return { kind: 'done', result: await vtpm(nonce) };
    } finally {
      isBusy = false;
    }
  };
  return { source, call };
}

/**
 * Turns the reference values of simulated SEV-SNP guests into those of the same programs on Azure.
 *
 * @param tdxRoots gives `az-tdx` values for these development roots instead
 */
export function simulatedAzureValues(
  snp: object,
  tdxRoots?: readonly string[],
): Readonly<Record<string, unknown>> {
  const { measurement, hostData, ...platform } = snp as {
    measurement: string[];
    hostData?: string;
  };
  const image = IMAGE_PCRS.map(
    (pcr) => [pcr, measurement.map((one) => toHex(imagePcr(pcr, fromHex(one))))] as const,
  );
  const pod = {
    pcrs: { ...Object.fromEntries(image), 12: ['00'.repeat(32)] },
    secureBoot: false,
    ...(hostData !== undefined && { initData: hostData }),
  };
  if (tdxRoots === undefined) {
    const paravisor = {
      idKeyDigest: [toHex(PARAVISOR.idKeyDigest)],
      familyId: ['00'.repeat(16)],
      imageId: ['00'.repeat(16)],
      hostData: '00'.repeat(32),
    };
    return { tee: 'az-snp', hardware: { ...platform, ...paravisor }, ...pod };
  }
  const zero = '00'.repeat(48);
  const registers = {
    rtmr0: [zero],
    rtmr1: [zero],
    rtmr2: [zero],
    rtmr3: [zero],
    mrConfigId: zero,
  };
  const paravisor = { tee: 'tdx', mrTd: [toHex(PARAVISOR.measurement)], ...registers };
  return { tee: 'az-tdx', hardware: { ...paravisor, developmentRoots: tdxRoots }, ...pod };
}

function imagePcr(pcr: number, program: Uint8Array): Uint8Array {
  return extended(createHash('sha256').update(`PCR ${pcr}`).update(program).digest());
}

function extended(digest: Uint8Array): Uint8Array {
  return new Uint8Array(createHash('sha256').update(new Uint8Array(32)).update(digest).digest());
}
