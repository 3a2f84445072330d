/**
 * Helm's `htpasswd` and `bcrypt` use a random salt, so only computing the hash shows which password
 * it is for. Node has no bcrypt. This one authenticates nobody, and is not constant-time.
 */
import { bytesOf } from './encodings.ts';

/** Hashes with Helm's cost of 10, or a lower one. */
export const BCRYPT: RegExp = /\$2[aby]\$(?:0[4-9]|10)\$[./A-Za-z0-9]{53}/g;
const LETTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789';
const [STANDARD, OWN] = [`${LETTERS}+/`, `./${LETTERS}`];
const SUBKEYS = 18;
/** Blowfish's subkeys, followed by its four S-boxes. */
const STATE_WORDS = SUBKEYS + 4 * 256;
const SETTING_CHARACTERS = 29;

let initialState: Int32Array | undefined;

/** The hash of a password, with the cost and the salt of another hash. */
export function rehash(hash: string, password: string): string {
  const setting = hash.slice(0, SETTING_CHARACTERS);
  const salt = wordsOf(Buffer.from(translate(setting.slice(7), OWN, STANDARD), 'base64'));
  const key = wordsOf(bytesOf(`${password}\0`));
  const state = (initialState ??= digitsOfPi()).slice();
  const unsalted = new Int32Array(4);
  expand(state, key, salt);
  for (let round = 2 ** Number(setting.slice(4, 6)); round > 0; round -= 1) {
    expand(state, key, unsalted);
    expand(state, salt, unsalted);
  }
  const text = wordsOf(Buffer.from('OrpheanBeholderScryDoubt'));
  const digest = Buffer.alloc(24);
  for (let at = 0; at < 6; at += 2) {
    const block = text.slice(at, at + 2);
    for (let round = 0; round < 64; round += 1) encrypt(state, block);
    for (const [half, word] of block.entries()) digest.writeInt32BE(word, 4 * (at + half));
  }
  return setting + translate(digest.toString('base64', 0, 23), STANDARD, OWN);
}

function translate(text: string, from: string, to: string): string {
  return text.replaceAll(/./g, (one) => to.charAt(from.indexOf(one)));
}

/** Repeats or truncates the bytes to one word for each subkey. */
function wordsOf(bytes: Buffer): Int32Array {
  const cycled = Buffer.alloc(4 * SUBKEYS, bytes);
  return Int32Array.from({ length: SUBKEYS }, (_, at) => cycled.readInt32BE(4 * at));
}

function expand(state: Int32Array, key: Int32Array, salt: Int32Array): void {
  for (let at = 0; at < SUBKEYS; at += 1) state[at] = (state[at] ?? 0) ^ (key[at] ?? 0);
  const block = new Int32Array(2);
  for (let at = 0; at < STATE_WORDS; at += 2) {
    block[0] = (block[0] ?? 0) ^ (salt[at & 2] ?? 0);
    block[1] = (block[1] ?? 0) ^ (salt[(at & 2) + 1] ?? 0);
    encrypt(state, block);
    state[at] = block[0];
    state[at + 1] = block[1];
  }
}

function encrypt(state: Int32Array, block: Int32Array): void {
  let left = block[0] ?? 0;
  let right = block[1] ?? 0;
  for (let round = 0; round < 16; round += 1) {
    const word = left ^ (state[round] ?? 0);
    const first = state[SUBKEYS + (word >>> 24)] ?? 0;
    const second = state[SUBKEYS + 256 + ((word >>> 16) & 255)] ?? 0;
    const third = state[SUBKEYS + 512 + ((word >>> 8) & 255)] ?? 0;
    const fourth = state[SUBKEYS + 768 + (word & 255)] ?? 0;
    left = right ^ (((first + second) ^ third) + fourth);
    right = word;
  }
  block[0] = right ^ (state[17] ?? 0);
  block[1] = left ^ (state[16] ?? 0);
}

/** Blowfish starts with the fractional part of pi, computed here with Machin's formula. */
function digitsOfPi(): Int32Array {
  const bits = BigInt(32 * STATE_WORDS + 64);
  const arccot = (base: bigint): bigint => {
    let sum = 0n;
    for (let term = (1n << bits) / base, odd = 1n; term !== 0n; odd += 2n) {
      sum += term / odd;
      term /= -base * base;
    }
    return sum;
  };
  const pi = 16n * arccot(5n) - 4n * arccot(239n);
  return Int32Array.from({ length: STATE_WORDS }, (_, at) =>
    Number(BigInt.asIntN(32, pi >> (bits - BigInt(32 * (at + 1))))),
  );
}
