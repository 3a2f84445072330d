/**
 * Claims that Azure evidence adds to the hardware report. They have three sources. The hardware
 * signs its report, which covers the digest of the paravisor's runtime data. The paravisor writes
 * the runtime data, and is trusted only if its launch digest is known. The vTPM, which the
 * paravisor runs and whose key is in the runtime data, signs the PCRs and the nonce.
 */

/** Claims of Azure's paravisor and vTPM. Byte strings are lower-case hex. */
export interface AzureClaims {
  /** SHA-256 of the runtime data. Attested by the hardware: REPORT_DATA begins with it. */
  readonly runtimeDataDigest: string;
  /** The guest's 64 bytes in the runtime data. Attested by the hardware through the paravisor. */
  readonly userData: string | undefined;
  /** VM configuration reported by the paravisor, such as `secure-boot`. */
  readonly vmConfiguration: Readonly<Record<string, string | number | boolean>>;
  /** SHA-256 of the vTPM's attestation key (SubjectPublicKeyInfo) from the runtime data. */
  readonly attestationKey: string;
  /** Qualifying data of the quote. Attested by the vTPM; provides freshness. */
  readonly nonce: string;
  /** Indexes of the quoted PCRs; their values are among the measurements, as `pcr0`… */
  readonly pcrSelection: readonly number[];
  /** Counts resets of the vTPM; proven by the vTPM. */
  readonly resetCount: number;
  readonly restartCount: number;
}
