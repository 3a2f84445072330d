/**
 * Parses the paravisor's report and the vTPM's quote during evidence collection. It uses the
 * verifier's parsers, so unreadable evidence is rejected at its source.
 */
import { createHash } from 'node:crypto';
import {
  AttestationError,
  HCL_OFFSETS,
  parseHclReport,
  parseRuntimeData,
  parseTpmAttest,
  SNP_OFFSETS,
  TDREPORT_OFFSETS,
  type TpmAttest,
} from '@witan/attestation';
import { bytesEqual, concatBytes, toHex } from '@witan/core';
import { AttesterError, type AttesterErrorCode } from '../errors.ts';

/** The parts of the paravisor's report that evidence collection needs. */
export interface ParavisorReport {
  readonly kind: 'az-snp' | 'az-tdx';
  /** Header, hardware report and runtime data, without trailing zeros. */
  readonly bytes: Uint8Array;
  /** SEV-SNP report or TDREPORT. */
  readonly hardwareReport: Uint8Array;
  /** The 64 bytes that the hardware binds: the document's SHA-256 and zeros. */
  readonly reportData: Uint8Array;
  /** 64 bytes of the guest in the document, as lower-case hex; undefined when there are none. */
  readonly userData: string | undefined;
}

/** @throws AttesterError ATTESTER_HCL_MALFORMED */
export function readParavisorReport(bytes: Uint8Array): ParavisorReport {
  return readable('ATTESTER_HCL_MALFORMED', "the paravisor's report cannot be read", () => {
    const { tee, hardwareReport, runtimeData } = parseHclReport(bytes);
    const digest = createHash('sha256').update(runtimeData).digest();
    const reportData = concatBytes(digest, new Uint8Array(32));
    const at = tee === 'snp' ? SNP_OFFSETS.reportData : TDREPORT_OFFSETS.reportData;
    const bound = hardwareReport.subarray(at, at + reportData.byteLength);
    if (!bytesEqual(bound, reportData)) {
      throw new AttesterError('ATTESTER_HCL_MALFORMED', {
        fields: { what: 'report data', expected: toHex(reportData), found: toHex(bound) },
      });
    }
    return {
      kind: `az-${tee}`,
      bytes: bytes.slice(0, HCL_OFFSETS.runtimeData + runtimeData.byteLength),
      hardwareReport,
      reportData,
      userData: parseRuntimeData(runtimeData).userData,
    };
  });
}

/** @throws AttesterError ATTESTER_TPM_MALFORMED */
export function readTpmAttest(message: Uint8Array): TpmAttest {
  return readable('ATTESTER_TPM_MALFORMED', "the vTPM's quote cannot be read", () =>
    parseTpmAttest(message),
  );
}

/** Translates a parser's error to this package's code, keeping its fields. */
function readable<Result>(code: AttesterErrorCode, message: string, parse: () => Result): Result {
  try {
    return parse();
  } catch (error) {
    if (!(error instanceof AttestationError)) throw error;
    throw new AttesterError(code, message, { fields: error.fields, cause: error });
  }
}
