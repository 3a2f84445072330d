/** Finds tables that keep growing, and extrapolates them to the lifetime of the root CA. */
import type { Usage } from '@witan/state-machine';
import { Fault } from './state.ts';

const HORIZON_DAYS = 20 * 365;
const SAMPLES_MIN = 6;

type Sample = Usage & { readonly day: number };

export class Growth {
  readonly #samples: Sample[] = [];

  /** @throws Fault if the table is over its limit already */
  record(day: number, usage: Usage): void {
    const { name, used, limit } = usage;
    if (used > limit) throw new Fault(`${name} is at ${used}, above ${limit}`);
    this.#samples.push({ ...usage, day });
  }

  /** The highest sample of each table. */
  get peaks(): readonly Usage[] {
    return this.#series().map((all) => all.reduce((a, b) => (b.used > a.used ? b : a)));
  }

  /**
   * Windows fill up during the first half of a run. A table grows if its whole last sixth lies
   * above the sixth that follows that half.
   *
   * @throws Fault
   */
  check(): void {
    for (const all of this.#series()) {
      if (all.length < SAMPLES_MIN) continue;
      const sixth = Math.floor(all.length / 6);
      const from = all.slice(-3 * sixth, -2 * sixth).reduce((a, b) => (b.used >= a.used ? b : a));
      const to = all.slice(-sixth).reduce((a, b) => (b.used < a.used ? b : a));
      const perDay = (to.used - from.used) / (to.day - from.day);
      const fullOnDay = Math.ceil(to.day + (to.limit - to.used) / perDay);
      if (perDay > 0 && fullOnDay < HORIZON_DAYS) {
        throw new Fault(`I17: ${to.name} would reach ${to.limit} on day ${fullOnDay}`);
      }
    }
  }

  #series(): readonly (readonly Sample[])[] {
    return [...Map.groupBy(this.#samples, ({ name }) => name).values()];
  }
}
