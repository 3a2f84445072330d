/** What the cluster has acknowledged to the operators. */

/** What a manifest accepts. */
export interface Accepted {
  readonly versions: readonly number[];
  /** The lowest microcode level. */
  readonly minimum: number;
}

/** The state that owners decide on. */
export interface State {
  readonly manifest: Accepted;
  readonly slots: number;
  /** The number of versions of an imported secret. */
  readonly secret: number;
}

type Key = keyof State;

/** For each part of the state, the last acknowledged value and those of calls that failed since. */
export class Model {
  state: State;
  #doubts: Partial<State>[] = [];
  readonly #serials = new Map<Key, number>();

  constructor(state: State) {
    this.state = state;
  }

  /** @param serial orders changes that overlap, such as the generation of a manifest */
  acknowledge<Part extends Key>(key: Part, value: State[Part], serial: number): void {
    if (serial < (this.#serials.get(key) ?? 0)) return;
    this.#serials.set(key, serial);
    this.state = { ...this.state, [key]: value };
  }

  /** A call has failed, but may have taken effect. */
  doubt(change: Partial<State>): void {
    this.#doubts.push(change);
  }

  /** Adopts what the cluster reports. @returns what no call explains */
  compare(found: State): readonly string[] {
    const wrong = (Object.keys(found) as Key[]).flatMap((key) => {
      const value = JSON.stringify(found[key]);
      const allowed = [this.state, ...this.#doubts].map((one) => JSON.stringify(one[key]));
      return allowed.includes(value) ? [] : [`${key} is ${value}, acknowledged: ${allowed[0]}`];
    });
    [this.state, this.#doubts] = [found, []];
    return wrong;
  }
}
