/** Assigns virtual addresses to names outside the mesh. */
import { hash } from 'node:crypto';
import { EGRESS_COUNT, EGRESS_FIRST } from './addresses.ts';

/** Wildcards match any number of names. Beyond this limit the least recently used is forgotten. */
const NAMES_MAX = 16_384;

/** The address depends on the name's hash, so it is almost always the same after a restart. */
export class EgressNames {
  readonly #numbers = new Map<string, number>();
  readonly #names = new Map<number, string>();

  numberOf(name: string): number {
    const number = this.#numbers.get(name) ?? this.#assign(name);
    this.#numbers.delete(name);
    this.#numbers.set(name, number);
    return number;
  }

  nameOf(number: number): string | undefined {
    return this.#names.get(number);
  }

  #assign(name: string): number {
    const [oldest] = this.#numbers;
    if (oldest !== undefined && this.#numbers.size >= NAMES_MAX) {
      this.#numbers.delete(oldest[0]);
      this.#names.delete(oldest[1]);
    }
    for (let offset = hash('sha256', name, 'buffer').readUInt32BE(0); ; offset += 1) {
      const number = EGRESS_FIRST + (offset % EGRESS_COUNT);
      if (this.#names.has(number)) continue;
      this.#names.set(number, name);
      return number;
    }
  }
}
