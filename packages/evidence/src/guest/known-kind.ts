/** Tracks the evidence kind of a provider that detects it from the hardware. */
import { AttesterError } from './errors.ts';
import type { AnyEvidenceKind } from './provider.ts';

/** Stores the detected kind, which is known from the start if only one is accepted. */
export class KnownKind<Kind extends AnyEvidenceKind> {
  readonly #accept: readonly Kind[];
  #kind: Kind | undefined;

  /** @param accept evidence kinds that the caller accepts, at least one */
  constructor(accept: readonly Kind[]) {
    this.#accept = accept;
    if (accept.length === 1) this.#kind = accept[0];
  }

  /** @throws AttesterError ATTESTER_KIND_UNKNOWN if the kind has not been detected yet */
  get(): Kind {
    if (this.#kind !== undefined) return this.#kind;
    throw new AttesterError('ATTESTER_KIND_UNKNOWN', {
      fields: {
        expected: this.#accept.join(', '),
        nextStep: 'collect evidence first, or accept one kind only',
      },
    });
  }

  /**
   * @param found the detected kind
   * @param source the name that the hardware reported
   * @throws AttesterError ATTESTER_PROVIDER_UNKNOWN unless the kind is accepted
   */
  learn(found: AnyEvidenceKind | undefined, source: string): Kind {
    const kind = this.#accept.find((accepted) => accepted === found);
    if (kind === undefined) {
      throw new AttesterError('ATTESTER_PROVIDER_UNKNOWN', {
        fields: {
          expected: this.#accept.join(', '),
          found: source.slice(0, 64),
          nextStep: 'run on a host with a TEE that this program supports',
        },
      });
    }
    this.#kind = kind;
    return kind;
  }
}
