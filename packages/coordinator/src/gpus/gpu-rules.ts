/** Appraises the GPUs of an attested pod. */
import {
  AttestationError,
  checkGpuReferenceValues,
  checkGpusGenuine,
  checkNvidiaRevocation,
  gpuOcspChains,
  hardwareOf,
  parseGpuEvidence,
  parseOcspResponse,
  type Check,
  type GpuEvidence,
  type ReferenceValues,
} from '@witan/attestation';
import type { Clock, Crypto } from '@witan/core';
import type { EndorsementSource } from '@witan/evidence';
import { PublicError } from '@witan/transport';

/** The dependencies of `GpuRules`. */
export interface GpuRulesOptions {
  readonly profile: 'production' | 'development';
  /** Should remember signatures: only those of the reports are new at a renewal. */
  readonly crypto: Crypto;
  readonly clock: Clock;
  readonly endorsements?: EndorsementSource;
  readonly refused?: {
    add(refusal: { role: 'workload'; workload: string; checks: readonly string[] }): void;
  };
}

/** The evidence of one request. */
export interface GpuChallenge {
  readonly evidence: Uint8Array;
  readonly nonce: Uint8Array;
}

type GenuineUnder = (developmentRoots: readonly string[]) => readonly Check[];

/** Decides whether a pod's GPUs are those that the manifest requires. */
export class GpuRules {
  readonly #options: GpuRulesOptions;

  constructor(options: GpuRulesOptions) {
    this.#options = options;
  }

  /**
   * @param entries the workload's reference values that the pod's own evidence matches; the GPUs
   *   must satisfy one of them
   * @throws PublicError with the code of the failed check
   */
  async require(
    workload: string,
    entries: readonly ReferenceValues[],
    challenge: GpuChallenge,
  ): Promise<void> {
    let failure: Pick<Check, 'code' | 'expected' | 'found'> | undefined;
    try {
      const evidence = parseGpuEvidence(challenge.evidence);
      const genuineUnder = this.#genuineChecks(evidence, challenge.nonce);
      for (const entry of entries) {
        const failed = await this.#firstFailure(evidence, genuineUnder, entry);
        if (failed === undefined) return;
        failure ??= failed;
      }
    } catch (error) {
      if (!(error instanceof AttestationError)) throw error;
      failure = { code: error.code };
    }
    const { code = 'APPRAISAL_NO_REFERENCE_VALUES', expected = '', found = '' } = failure ?? {};
    this.#options.refused?.add({ role: 'workload', workload, checks: [code] });
    const fields = { expected: expected.slice(0, 256), found: found.slice(0, 256) };
    throw new PublicError('PERMISSION_DENIED', code, new AttestationError(code).message, fields);
  }

  /** Wrong signatures are not remembered, so they would be checked again for each entry (I10). */
  #genuineChecks({ devices }: GpuEvidence, nonce: Uint8Array): GenuineUnder {
    const { crypto, clock } = this.#options;
    const known = new Map<string, readonly Check[]>();
    return (developmentRoots) => {
      const options = { nonce, crypto, now: clock.now(), developmentRoots };
      const checks = known.get(developmentRoots.join()) ?? checkGpusGenuine(devices, options);
      known.set(developmentRoots.join(), checks);
      return checks;
    };
  }

  async #firstFailure(
    { devices, ocspResponses }: GpuEvidence,
    genuineUnder: GenuineUnder,
    values: ReferenceValues,
  ): Promise<Check | undefined> {
    const { gpus } = values;
    const listed = hardwareOf(values).developmentRoots ?? [];
    if (gpus === undefined) return undefined;
    const { profile, crypto, clock, endorsements } = this.#options;
    const developmentRoots = profile === 'development' ? listed : [];
    const failure = [
      ...genuineUnder(developmentRoots),
      ...checkGpuReferenceValues(devices, gpus),
    ].find(({ passed }) => !passed);
    if (failure !== undefined) return failure;
    // Only now, so that forged certificates cause no downloads.
    const chains = gpuOcspChains(devices, gpus);
    const fetched = (await endorsements?.ocspResponses?.(chains)) ?? [];
    // Simulated GPUs bring their own. Those of other pods could only cost signature checks (I10).
    const own = developmentRoots.length > 0 ? ocspResponses : [];
    const responses = [...fetched, ...own].map(parseOcspResponse);
    const options = { crypto, now: clock.now(), maxAgeSeconds: gpus.ocspMaxAgeSeconds };
    return checkNvidiaRevocation(chains, responses, options).find(({ passed }) => !passed);
  }
}
