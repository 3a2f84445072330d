/** The pods of one revision of a workload. They renew together, by the renewer's own rule. */
import { credentialsTag, trustVersion } from '@witan/coordinator/testing';
import type { Sha256Hex } from '@witan/core';
import { isDueAt, mustRenew } from '@witan/initializer';
import { oldestGeneration, type IssuedIdentity } from '@witan/state-machine';
import type { State } from './state.ts';

type Bundle = Parameters<typeof mustRenew>[1];

export class Pods {
  readonly workload: string;
  readonly #state: State;
  readonly #keys: readonly Sha256Hex[];
  #certificates: readonly IssuedIdentity[] = [];
  #issuedTag: string | undefined;
  #issuedAtMs = 0;
  #bundle: Bundle;

  constructor(state: State, workload: string, count: number) {
    this.workload = workload;
    this.#state = state;
    this.#keys = Array.from({ length: count }, () => state.unique());
    this.#bundle = this.#fetchBundle();
    this.#renew();
  }

  get isRevoked(): boolean {
    return this.#certificates.every((one) => this.#state.machine.revocationOf(one) !== undefined);
  }

  /** How long the pods would last without Coordinators. */
  get remainingMs(): number {
    return (this.#certificates[0]?.notAfterMs ?? 0) - this.#state.nowMs;
  }

  renewIfDue(): void {
    const { notBeforeMs: notBefore = 0, notAfterMs: notAfter = 0 } = this.#certificates[0] ?? {};
    if (isDueAt({ notBefore, notAfter }, this.#issuedAtMs, this.#state.nowMs)) this.#renew();
  }

  /** @returns whether the changed trust bundle made the pods renew */
  follow(): boolean {
    const before = this.#bundle;
    this.#bundle = this.#fetchBundle();
    const generation = this.#certificates[0]?.generation;
    const held = { generation, issuedTag: this.#issuedTag, isRevoked: this.isRevoked };
    if (!mustRenew(held, before, this.#bundle)) return false;
    this.#renew();
    return true;
  }

  #renew(): void {
    this.#certificates = this.#keys.map((key) => this.#state.issue(this.workload, key));
    this.#issuedTag = this.#bundle.keeps?.tag;
    this.#issuedAtMs = this.#state.nowMs;
  }

  #fetchBundle(): Bundle {
    const { machine } = this.#state;
    const tag = credentialsTag(machine, this.workload);
    return {
      version: trustVersion(machine),
      meshCas: [machine.meshCaCertificate, machine.rotations.meshCa.beside].filter(
        (one) => one !== undefined,
      ),
      ...(tag !== '' && { keeps: { tag, generation: oldestGeneration(machine) } }),
    };
  }
}
