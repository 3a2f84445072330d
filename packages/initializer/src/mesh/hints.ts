/**
 * Asks the host's DNS where a Service's pods or an outside server are. The answers are only hints:
 * a wrong one makes a connection fail, because the proxy checks the identity of every peer.
 */
import { randomInt } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { isIP } from 'node:net';
import { familyOf, isRoutable, ownAddresses } from './addresses.ts';

/** Resolves with the addresses of a name, or with none. */
export type Lookup = (name: string) => Promise<readonly string[]>;

const TTL_MS = 2000;
/** A failed connection triggers a new lookup, but no more often than this. */
const REFRESH_MS = 200;
const TIMEOUT_MS = 5000;
/** Older addresses may be those of a former leader. They are used only if the lookup is slow. */
const STALE_MS = 2 * TTL_MS;
const STALE_TIMEOUT_MS = 250;
const NAMES_MAX = 4096;
const ADDRESSES_MAX = 1024;

/** Returns addresses of one family, so that a dual-stack pod is listed once. */
export async function lookUpAtHost(name: string): Promise<readonly string[]> {
  const found = await lookup(name, { all: true }).catch(() => []);
  const all = found.map(({ address }) => address).filter(isRoutable);
  const byFamily = ownAddresses().map((own) => all.filter((a) => familyOf(a) === familyOf(own)));
  return byFamily.find(({ length }) => length > 0) ?? [];
}

interface Entry {
  addresses: readonly string[];
  updatedMs: number;
  pending: Promise<void> | undefined;
  /** Resolves with `pending`, or shortly after its start. */
  prompt?: Promise<void>;
  /** Position in the round robin. */
  turn: number;
}

/** A cache of lookups. It keeps the last addresses while the host's DNS is unavailable. */
export class Hints {
  readonly #lookup: Lookup;
  readonly #entries = new Map<string, Entry>();

  constructor(lookUp: Lookup) {
    this.#lookup = lookUp;
  }

  /**
   * The addresses to try. Each call starts with the next one.
   *
   * @param isRetry whether to wait for a new lookup instead of using cached addresses
   */
  async addresses(name: string, isRetry: boolean): Promise<readonly string[]> {
    const entry = this.#entry(name);
    const mustWait = isRetry || entry.addresses.length === 0;
    const ageMs = performance.now() - entry.updatedMs;
    if (ageMs > (mustWait ? REFRESH_MS : TTL_MS)) {
      if (entry.pending === undefined) {
        entry.pending = this.#update(name, entry);
        entry.prompt = withTimeout(entry.pending, STALE_TIMEOUT_MS);
      }
      if (mustWait) await withTimeout(entry.pending, TIMEOUT_MS);
      else if (ageMs > STALE_MS) await entry.prompt;
    }
    const { addresses } = entry;
    const first = entry.turn % Math.max(1, addresses.length);
    if (!isRetry) entry.turn += 1;
    return first === 0 ? addresses : [...addresses.slice(first), ...addresses.slice(0, first)];
  }

  /** The addresses of the first name that has any. */
  async firstOf(names: readonly string[]): Promise<readonly string[]> {
    for (const name of names) {
      const addresses = await this.addresses(name, false);
      if (addresses.length > 0) return addresses;
    }
    return [];
  }

  #entry(name: string): Entry {
    let entry = this.#entries.get(name);
    if (entry === undefined) {
      const [oldest = ''] = this.#entries.keys();
      if (this.#entries.size >= NAMES_MAX) this.#entries.delete(oldest);
      // Pods start at different positions, so that their first connections are spread out too.
      const turn = randomInt(ADDRESSES_MAX);
      const updatedMs = isIP(name) === 0 ? -Infinity : Infinity;
      entry = { addresses: isIP(name) === 0 ? [] : [name], updatedMs, pending: undefined, turn };
      this.#entries.set(name, entry);
    }
    return entry;
  }

  async #update(name: string, entry: Entry): Promise<void> {
    const found = await this.#lookup(name);
    if (found.length > 0) entry.addresses = [...new Set(found)].sort().slice(0, ADDRESSES_MAX);
    entry.updatedMs = performance.now();
    entry.pending = undefined;
  }
}

function withTimeout(pending: Promise<void>, timeoutMs: number): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, timeoutMs);
    void pending.then(() => resolve(clearTimeout(timer)));
  });
}
