/**
 * What reference values must pin to identify a pod VM on Azure. The hardware measures only the
 * paravisor, so the image and the initdata are known only from the vTPM's PCRs.
 */
import { toHex, type Crypto } from '@witan/core';
import { AttestationError } from '../errors.ts';
import { parseAzureReferenceValues, type AzureReferenceValues } from './reference-values.ts';
import { TPM_PCR_BYTES } from './tpm-quote.ts';

/**
 * Boot applications; command line and initrd; sections of the image; the host's additions to them.
 * Without PCR 4, another boot loader could extend the others with the expected digests.
 */
export const POD_PCRS = ['4', '9', '11', '12'] as const;

/** Number of a PCR that identifies the image. */
export type PodPcr = (typeof POD_PCRS)[number];

/** The PCR that the image extends once, with the digest of the initdata. */
export const INIT_DATA_PCR = '8';

/** Reference values that pin image and initdata. */
export type AzurePodValues = AzureReferenceValues & {
  readonly pcrs: Pcrs & Readonly<Record<PodPcr, readonly string[]>>;
  readonly initData: string;
};

type Pcrs = Readonly<Record<string, readonly string[]>>;

const UNEXTENDED: string = '00'.repeat(TPM_PCR_BYTES);

/** UEFI drivers and option ROMs, which run before the image and can control it. */
export const DRIVERS_PCR = '2';

/** PCR 2 without a driver: only the firmware's separator event, or no event, as in simulation. */
export const NO_DRIVERS: readonly string[] = [
  '3d458cfe55cc03ea1f443f1562beec8df51c75e14a9fcf9a7234a13f198e7969',
  UNEXTENDED,
];

/**
 * Values that pin a pod VM image accept no driver unless they list PCR 2 (I1). A default also
 * protects the manifests of Witan 0.3.0, which could not list it.
 */
export function withDriversPcr(pcrs: Pcrs): Pcrs {
  return POD_PCRS.every((pcr) => pcr in pcrs) ? { [DRIVERS_PCR]: NO_DRIVERS, ...pcrs } : pcrs;
}

/** A PCR after events with these SHA-256 digests, in lower-case hex. */
export function pcrOf(digests: readonly Uint8Array[], crypto: Crypto): string {
  const start = new Uint8Array(TPM_PCR_BYTES);
  return toHex(digests.reduce((value, digest) => crypto.hash('sha256', value, digest), start));
}

/**
 * As `parseAzureReferenceValues`, and refuses values that another guest could meet.
 *
 * @throws AttestationError REFERENCE_VALUES_INVALID with `path`, `expected` and `found`
 */
export function parseAzurePodValues(value: unknown, path: string): AzurePodValues {
  const values = parseAzureReferenceValues(value, path);
  const invalid = (field: string, expected: string, found: string): AttestationError => {
    const fields = { path: path === '' ? field : `${path}.${field}`, expected, found };
    return new AttestationError('REFERENCE_VALUES_INVALID', fields);
  };
  const { pcrs, initData } = values;
  const required = `values for PCRs ${POD_PCRS.join(', ')}`;
  if (pcrs === 'any') throw invalid('pcrs', required, 'any');
  for (const pcr of POD_PCRS) {
    if (pcrs[pcr] === undefined) throw invalid(`pcrs.${pcr}`, required, 'nothing');
    if (pcr !== '12' && pcrs[pcr].includes(UNEXTENDED)) {
      throw invalid(`pcrs.${pcr}`, 'the measurement of a unified kernel image', 'zeros');
    }
  }
  if (INIT_DATA_PCR in pcrs) throw invalid('pcrs.8', 'initData instead', 'a list');
  if (initData === undefined) throw invalid('initData', 'SHA-256 of the initdata', 'nothing');
  // One key signs several products, each with its own SVNs, and only a paravisor guards the PCRs.
  if (values.tee === 'az-snp' && values.hardware.measurement.length === 0) {
    const open = (['familyId', 'imageId'] as const).find((id) => !(id in values.hardware));
    if (open) throw invalid(`hardware.${open}`, 'that of the paravisor, or measurement', 'nothing');
  }
  return values as AzurePodValues;
}

/**
 * In a manifest, any other PCR could lock out a restarted pod (I14), and could tell apart two
 * replicas that count as twins (I12).
 *
 * @throws AttestationError REFERENCE_VALUES_INVALID
 */
export function refuseOtherPcrs(values: AzurePodValues, path: string): AzurePodValues {
  const pcrs = Object.keys(values.pcrs).filter((pcr) => pcr !== DRIVERS_PCR);
  if (pcrs.length === POD_PCRS.length) return values;
  const expected = `only PCRs ${DRIVERS_PCR}, ${POD_PCRS.join(', ')}; the others vary between VMs`;
  const fields = { path: `${path}.pcrs`, expected, found: pcrs.join(', ') };
  throw new AttestationError('REFERENCE_VALUES_INVALID', fields);
}
