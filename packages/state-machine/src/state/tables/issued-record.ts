/** The record of an issued certificate, and its encoding. */
import {
  field,
  type Codec,
  type Generation,
  type Sha256Hex,
  type SlotName,
  type UnixMillis,
} from '@witan/core';
import * as limits from '../../limits.ts';

/** A certificate that the cluster agreed to issue. */
export interface IssuedIdentity {
  /** 32 hex digits; see `workloadSerial`. */
  readonly serial: string;
  readonly workload: string;
  readonly spkiSha256: Sha256Hex;
  readonly evidenceSha256: Sha256Hex;
  /** The manifest that the evidence was appraised against. */
  readonly generation: Generation;
  readonly notBeforeMs: UnixMillis;
  readonly notAfterMs: UnixMillis;
  /** The slot of the replica that appraised the evidence. */
  readonly servedBy: SlotName;
  /** Log index of the command. */
  readonly index: number;
}

export const serialNumber: Codec<string> = field.hex(limits.SERIAL_BYTES);
export const workloadName: Codec<string> = field.text(limits.WORKLOAD_NAME_BYTES_MAX);

export const ISSUED_IDENTITY: Codec<IssuedIdentity> = field.struct<IssuedIdentity>({
  serial: serialNumber,
  workload: workloadName,
  spkiSha256: field.digest,
  evidenceSha256: field.digest,
  generation: field.generationNumber,
  notBeforeMs: field.time,
  notAfterMs: field.time,
  servedBy: field.slot,
  index: field.u64,
});
