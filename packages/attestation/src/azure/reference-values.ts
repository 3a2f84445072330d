/**
 * Reference values for Azure confidential VMs. The hardware's values measure the paravisor, and the
 * vTPM's PCRs measure the guest's software.
 *
 * Nothing is skipped implicitly: to leave the PCRs unchecked, set them to the string `any`.
 */
import { ObjectReader, type Any } from '../schema.ts';
import { AttestationError } from '../errors.ts';
import { parseSnpReferenceValues, type SnpReferenceValues } from '../snp/reference-values.ts';
import { parseTdxReferenceValues, type TdxReferenceValues } from '../tdx/reference-values.ts';
import { TPM_PCR_BYTES, TPM_PCR_COUNT_MAX } from './tpm-quote.ts';

/** Requirements on the vTPM and paravisor, with defaults applied. */
export interface AzureDemands {
  /** Accepted values of SHA-256 registers by number, 32 bytes each in hex; or not compared. */
  readonly pcrs: Readonly<Record<string, readonly string[]>> | Any;
  /**
   * SHA-256 of the initdata, which must be the only value extended into PCR 8. Default: not checked
   * beyond `pcrs`.
   */
  readonly initData?: string;
  /** Require `secure-boot` from the paravisor. Default true. */
  readonly secureBoot: boolean;
}

/** Reference values of an SEV-SNP guest below Azure's paravisor. */
export interface AzSnpReferenceValues extends AzureDemands {
  readonly tee: 'az-snp';
  /** For the paravisor's report from VMPL 0. `idKeyDigest` may replace `measurement`. */
  readonly hardware: SnpReferenceValues;
}

/** Reference values of a TDX guest below Azure's paravisor. */
export interface AzTdxReferenceValues extends AzureDemands {
  readonly tee: 'az-tdx';
  /** For the quote; its MRTD is the paravisor's, its RTMRs are zero. */
  readonly hardware: TdxReferenceValues;
}

/** Reference values of either kind. */
export type AzureReferenceValues = AzSnpReferenceValues | AzTdxReferenceValues;

const PCR_NUMBER = /^(?:0|[1-9][0-9]?)$/;

/**
 * Validates reference values and applies defaults. Idempotent.
 *
 * @param value parsed JSON
 * @param path JSON path of the value, for error messages
 * @throws AttestationError REFERENCE_VALUES_INVALID with `path`, `expected` and `found`
 */
export function parseAzureReferenceValues(value: unknown, path: string): AzureReferenceValues {
  const reader = new ObjectReader(value, path);
  const tee = reader.choice('tee', ['az-snp', 'az-tdx']);
  const hardware = reader.value('hardware');
  const at = path === '' ? 'hardware' : `${path}.hardware`;
  const demands = readDemands(reader);
  reader.end();
  if (tee === 'az-tdx') return { tee, hardware: parseTdxReferenceValues(hardware, at), ...demands };
  const snp = parseSnpReferenceValues(hardware, at, true);
  // Every guest that was launched without an ID block reports zeros.
  if (snp.measurement.length === 0 && snp.idKeyDigest?.includes('00'.repeat(48)) === true) {
    const fields = { path: `${at}.idKeyDigest`, expected: 'the digest of a key', found: 'zeros' };
    throw new AttestationError('REFERENCE_VALUES_INVALID', fields);
  }
  if (snp.vmpl !== 0) {
    const fields = { path: `${at}.vmpl`, expected: '0, the paravisor', found: snp.vmpl };
    throw new AttestationError('REFERENCE_VALUES_INVALID', fields);
  }
  return { tee, hardware: snp, ...demands };
}

function readDemands(reader: ObjectReader): AzureDemands {
  return {
    pcrs: readPcrs(reader),
    ...reader.ifPresent('initData', () => ({ initData: reader.hex('initData', TPM_PCR_BYTES) })),
    secureBoot: reader.boolean('secureBoot', true),
  };
}

function readPcrs(reader: ObjectReader): AzureDemands['pcrs'] {
  if (reader.value('pcrs') === 'any') return reader.choice<Any>('pcrs', ['any']);
  const registers = reader.child('pcrs');
  const names = registers.names();
  const invalid = names.find((name) => !PCR_NUMBER.test(name) || Number(name) >= TPM_PCR_COUNT_MAX);
  if (invalid !== undefined || names.length === 0) {
    throw new AttestationError('REFERENCE_VALUES_INVALID', {
      path: 'pcrs',
      expected: 'numbers of registers with lists of values, or any',
      found: (invalid ?? 'none').slice(0, 80),
    });
  }
  const pcrs = Object.fromEntries(
    names.map((name) => [name, registers.hexList(name, TPM_PCR_BYTES)]),
  );
  registers.end();
  return pcrs;
}
