/** What the steps of `renderChart` share. */
import type { ReleaseJob } from '../release.ts';
import { BCRYPT, rehash } from './bcrypt.ts';
import { documentsIn, filesOf, keysIn, type Document } from './documents.ts';
import { contains, formsOf, SEARCHED_BYTES_MIN } from './encodings.ts';
import type { Renderer } from './renderer.ts';
import type { RenderRequest } from './request.ts';
import { LookupValues } from './stored.ts';

/** Each attempt takes about 0.1 seconds. */
const PASSWORDS_MAX = 32;
const BCRYPT_BYTES_MAX = 72;

/** One call of `renderChart`. */
export class Run {
  readonly job: ReleaseJob;
  readonly request: RenderRequest;
  readonly renderer: Renderer;
  readonly stored: LookupValues;
  /** The objects in the record of the current revision. */
  readonly recorded: readonly Document[];
  readonly #held = new Map<readonly Document[], ReadonlySet<string>>();
  readonly #forms = new Map<string, readonly string[]>();
  readonly #hashes = new Map<string, boolean>();

  constructor(job: ReleaseJob, request: RenderRequest, renderer: Renderer) {
    this.job = job;
    this.request = request;
    this.renderer = renderer;
    this.stored = new LookupValues(request);
    this.recorded = documentsIn(request.previous ?? [], job.helm.namespace);
  }

  /** The keys of these documents that will be held. */
  heldIn(documents: readonly Document[]): ReadonlySet<string> {
    const held =
      this.#held.get(documents) ??
      (keysIn(documents).size === 0 ? new Set() : this.request.heldIn(filesOf(documents)));
    this.#held.set(documents, held);
    return held;
  }

  /** The password of a bcrypt hash. @param candidates the most likely first */
  passwordOf(hash: string, candidates: readonly string[]): string | undefined {
    const possible = [...new Set(candidates)].filter(({ length }) => length <= BCRYPT_BYTES_MAX);
    return possible.slice(0, PASSWORDS_MAX).find((password) => {
      const isRight = this.#hashes.get(hash + password) ?? rehash(hash, password) === hash;
      this.#hashes.set(hash + password, isRight);
      return isRight;
    });
  }

  /** Whether a text has the value in one of Helm's encodings, or a salted hash of it. */
  reveals(text: string, value: string): boolean {
    const forms = this.#forms.get(value) ?? formsOf(value);
    this.#forms.set(value, forms);
    if (value.length >= SEARCHED_BYTES_MIN && contains(text, forms)) return true;
    return (text.match(BCRYPT) ?? []).some((hash) => this.passwordOf(hash, [value]) !== undefined);
  }

  warn(text: string): void {
    this.job.session.steps.noteOnce(`Warning: ${text}.`);
  }
}
