/**
 * The small state that simulated clients work on: a string for each key. It rides on the real state
 * machine: its commands are ordered like any other, and it travels inside the sealed snapshots.
 */
import { CanonicalReader, CanonicalWriter, concatBytes, fromUtf8, utf8 } from '@witan/core';
import type { Keyring } from '@witan/replica';
import { kvModel, type KvInput } from '../linearizability/history.ts';

const STATE_BYTES_MAX: number = 64 * 1024 * 1024;

/** `{`, with which each command of a client begins. */
const JSON_OBJECT = 0x7b;

interface Kept {
  readonly index: number;
  readonly state: Uint8Array;
}

export class Register {
  #values = new Map<string, string>();
  /** Commands applied since the start of the cluster. */
  #applied = 0;
  #kept: Kept | undefined;

  read(key: string): string {
    return this.#values.get(key) ?? '';
  }

  get applied(): number {
    return this.#applied;
  }

  apply(input: KvInput): void {
    this.#applied += 1;
    const state = kvModel.step(this.read(input.key), input, undefined);
    this.#values.set(input.key, state ?? '');
  }

  /**
   * A snapshot begins: it holds what is here now, whatever is applied until it is sealed.
   *
   * @param index the last log entry in it
   */
  keep(index: number): void {
    this.#kept = { index, state: this.encode() };
  }

  /** @returns what `keep` kept; the state that a cluster begins with needs none */
  takeKept(): Kept {
    const kept = this.#kept ?? { index: 0, state: this.encode() };
    this.#kept = undefined;
    return kept;
  }

  encode(): Uint8Array {
    const pairs = [...this.#values].toSorted(([a], [b]) => (a < b ? -1 : 1));
    return utf8(JSON.stringify([this.#applied, pairs]));
  }

  decode(bytes: Uint8Array): void {
    const [applied, pairs] = JSON.parse(fromUtf8(bytes)) as [number, [string, string][]];
    this.#applied = applied;
    this.#values = new Map(pairs);
  }
}

/** Told what a replica does with its state, at the moment in which it does it. */
export interface StateHooks {
  readonly onApplied: () => void;
  readonly onRestored: () => void;
  /** States that were sealed at one index are compared through this. */
  readonly onSealed: (index: number, register: Uint8Array, machine: Uint8Array) => void;
}

/** Lets the register ride on whatever is sealed and opened. */
export function registerKeyring(inner: Keyring, register: Register, hooks: StateHooks): Keyring {
  return {
    sealCommand: (bytes) => inner.sealCommand(bytes),
    // Applying is the only thing that opens commands, once each and in order. The cluster's own,
    // such as those that begin a generation of keys, are not JSON.
    openCommand: (sealed) => {
      const bytes = inner.openCommand(sealed);
      if (bytes[0] !== JSON_OBJECT) return bytes;
      register.apply(decodeInput(bytes));
      hooks.onApplied();
      return bytes;
    },
    *sealSnapshot(plaintext) {
      const { index, state } = register.takeKept();
      const machine = concatBytes(...plaintext);
      hooks.onSealed(index, state, machine);
      const both = new CanonicalWriter().bytes(state).bytes(machine).finish();
      return yield* inner.sealSnapshot([both]);
    },
    *openSnapshot(sealed) {
      const reader = new CanonicalReader(yield* inner.openSnapshot(sealed));
      register.decode(reader.bytes(STATE_BYTES_MAX));
      hooks.onRestored();
      return reader.bytes(STATE_BYTES_MAX);
    },
    seedOfSnapshot: (sealed) => inner.seedOfSnapshot(sealed),
    generations: inner.generations,
  };
}

export function encodeInput(input: KvInput): Uint8Array {
  return utf8(JSON.stringify(input));
}

function decodeInput(bytes: Uint8Array): KvInput {
  return JSON.parse(fromUtf8(bytes)) as KvInput;
}
