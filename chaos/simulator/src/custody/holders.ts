/**
 * The checker of invariant I12: who holds which seed, share and imported value. It knows each
 * secret by its bytes, from the moment it is drawn or an owner opens it. It looks for those bytes
 * in every message and in every `Secret` that a process makes, and never asks the product.
 */
import { createHash } from 'node:crypto';

/** A process, as the host launched it. */
export interface Holder {
  readonly name: string;
  readonly build: { readonly name: string };
}

/** A secret in the wrong hands. */
export interface Violation {
  readonly code: 'HOLDER_OF_ANOTHER_CLUSTER' | 'HOLDER_NOT_ACCEPTED';
  readonly text: string;
}

interface Tracked {
  readonly bytes: Buffer;
  readonly name: string;
  readonly cluster: string;
  /** Counts secrets in the order of their making. A later one opens the seeds before it. */
  readonly rank: number;
  readonly holders: Set<Holder>;
}

/** The owners of a cluster, and the builds that they accept now. */
interface Owned {
  readonly name: string;
  readonly builds: readonly string[];
}

export class Holders {
  readonly violations: Violation[] = [];
  readonly #secrets: Tracked[] = [];
  /** Clusters that have a manifest, by id. One without a manifest has nothing to protect yet. */
  readonly #clusters = new Map<string, Owned>();
  readonly #bound = new Map<Holder, string>();

  /** How many times a process came to hold a secret. */
  get count(): number {
    return this.#secrets.reduce((sum, { holders }) => sum + holders.size, 0);
  }

  /** From now on, the owners of this cluster accept these builds and no others. */
  accept(cluster: string, name: string, builds: readonly string[]): void {
    this.#clusters.set(cluster, { name, builds });
  }

  /** A process has drawn the first seed of a cluster, from which the cluster id follows. */
  founded(seed: Uint8Array): void {
    const cluster = createHash('sha256').update('witan/cluster-id/v1').update(seed).digest('hex');
    this.#track(seed, 'the first seed', cluster);
  }

  /** A process has drawn the next seed of its cluster. */
  drawn(by: Holder, seed: Uint8Array): void {
    const secret = this.#track(seed, 'a later seed', this.#bound.get(by) ?? '');
    this.#take(by, secret, 'from its own generator', false);
  }

  /** An owner has opened a share. */
  dealt(cluster: string, name: string, value: Uint8Array): void {
    if (this.holdersOf(value) === undefined) this.#track(value, name, cluster);
  }

  /** An owner is about to import a value. Unlike a seed or share, it opens no other secret. */
  imported(cluster: string, value: Uint8Array): void {
    this.#track(value, 'an imported value', cluster, -1);
  }

  /** @returns undefined if these bytes are not tracked */
  holdersOf(secret: Uint8Array): ReadonlySet<Holder> | undefined {
    return this.#secrets.find(({ bytes }) => bytes.equals(secret))?.holders;
  }

  /** Bytes are on their way to a process, from another process or from an owner. */
  sent(from: Holder | string, to: Holder, bytes: Uint8Array): void {
    for (const secret of this.#newIn(bytes, to)) {
      // A build that was retired while it held the secret cannot be made to keep it.
      const isLost = typeof from !== 'string' && !this.#accepts(secret, from);
      this.#take(to, secret, `from ${typeof from === 'string' ? from : nameOf(from)}`, isLost);
    }
  }

  /** A process has these bytes in memory: from a message, a disk, the provider, or its shares. */
  read(by: Holder, bytes: Uint8Array): void {
    for (const secret of this.#newIn(bytes, by)) {
      const isDerived = this.#secrets.some(
        ({ cluster, rank, holders }) =>
          cluster === secret.cluster && rank > secret.rank && holders.has(by),
      );
      this.#take(by, secret, 'in its memory', isDerived);
    }
  }

  /** A process writes a journal of a cluster, so it is a member. */
  wrote(by: Holder, cluster: string): void {
    this.#bind(by, cluster, 'writes a journal');
  }

  #track(bytes: Uint8Array, name: string, cluster: string, rank = this.#secrets.length): Tracked {
    const secret = { bytes: Buffer.from(bytes), name, cluster, rank, holders: new Set<Holder>() };
    this.#secrets.push(secret);
    return secret;
  }

  #newIn(bytes: Uint8Array, holder: Holder): readonly Tracked[] {
    if (bytes.byteLength < 32) return [];
    const all = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
    return this.#secrets.filter(
      (secret) =>
        !secret.holders.has(holder) &&
        this.#clusters.has(secret.cluster) &&
        all.includes(secret.bytes),
    );
  }

  #take(holder: Holder, secret: Tracked, how: string, isExcused: boolean): void {
    secret.holders.add(holder);
    const what = `has ${secret.name}`;
    this.#bind(holder, secret.cluster, what, ` ${how}`);
    if (isExcused || this.#accepts(secret, holder)) return;
    const text = `${nameOf(holder)} ${what} of ${this.#nameOf(secret.cluster)} ${how}`;
    this.violations.push({ code: 'HOLDER_NOT_ACCEPTED', text });
  }

  #bind(holder: Holder, cluster: string, what: string, how = ''): void {
    const first = this.#bound.get(holder) ?? cluster;
    this.#bound.set(holder, first);
    if (first === cluster) return;
    const [own, other] = [this.#nameOf(first), this.#nameOf(cluster)];
    const text = `${nameOf(holder)} belongs to ${own} and ${what} of ${other}${how}`;
    if (this.violations.some((known) => known.text === text)) return;
    this.violations.push({ code: 'HOLDER_OF_ANOTHER_CLUSTER', text });
  }

  #accepts({ cluster }: Tracked, { build }: Holder): boolean {
    return this.#clusters.get(cluster)?.builds.includes(build.name) === true;
  }

  #nameOf(cluster: string): string {
    return this.#clusters.get(cluster)?.name ?? `cluster ${cluster.slice(0, 8)}`;
  }
}

function nameOf({ name, build }: Holder): string {
  return `${name} (build ${build.name})`;
}
