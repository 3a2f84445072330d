/** One run's cluster and operators, and the checks that follow every step. */
import type { Client } from '@witan/client';
import { refusalOf } from '../custody/owners.ts';
import { Stuck, type World } from '../custody/world.ts';
import type { SimRandom } from '../random.ts';
import { Model, type State } from './model.ts';
import { observe, Operator } from './operator.ts';
import { FIRST_LEVEL, Site, SLOTS, type Replica } from './site.ts';

const SERVE_MS = 30_000;
/** For a change to reach every member, and for the leader to notice one that has stopped. */
export const SETTLE_MS = 3_000;

/** An invariant of docs/security/threat-model.md does not hold. */
export class Violation extends Stuck {}

/** The state of a run. */
export class Fixture {
  readonly world: World;
  readonly random: SimRandom;
  readonly site: Site;
  readonly model: Model = new Model({
    manifest: { versions: [0], minimum: FIRST_LEVEL },
    slots: 3,
    secret: 0,
  });
  readonly operators: readonly [Operator, Operator] = [new Operator('alice'), new Operator('bob')];
  /** What the current step did. */
  readonly notes: string[] = [];

  constructor(world: World, random: SimRandom) {
    this.world = world;
    this.random = random;
    this.site = new Site(world);
  }

  get slots(): readonly string[] {
    return SLOTS.slice(0, this.model.state.slots);
  }

  /** The running replicas that have a slot, and that the manifest accepts. */
  get members(): readonly Replica[] {
    const { versions, minimum } = this.model.state.manifest;
    return this.site.alive.filter(
      ({ guest, version, level }) =>
        this.slots.includes(guest.slot) && versions.includes(version) && level >= minimum,
    );
  }

  /**
   * Makes a change through one member. The cluster may refuse it.
   *
   * @returns whether it was acknowledged
   */
  async attempt(
    operator: Operator,
    change: Partial<State>,
    call: (client: Client, model: Model) => Promise<void>,
  ): Promise<boolean> {
    const at = this.random.shuffled(this.members).slice(0, 1);
    const refusal = await refusalOf(operator.use(at, (client) => call(client, this.model)));
    if (refusal !== undefined) this.model.doubt(change);
    const outcome =
      /"remoteCode":"(\w+)"/.exec(refusal ?? '')?.[1] ?? refusal?.split(' ')[0] ?? 'done';
    this.notes.push(`${operator.name} sets ${JSON.stringify(change)}: ${outcome}`);
    this.world.say(operator.name, `${JSON.stringify(change)}: ${refusal ?? 'done'}`);
    return refusal === undefined;
  }

  /** @returns whether all members serve within the time */
  async serves(withinMs: number = SERVE_MS): Promise<boolean> {
    const { time } = this.world;
    for (const endMs = time.nowMs + withinMs; time.nowMs < endMs; await time.sleep(50)) {
      const { members } = this;
      if (members.length > 0 && members.every(({ guest }) => guest.isServing)) return true;
    }
    return false;
  }

  /** Every member serves (I14), and has what was acknowledged (I15). @throws Violation */
  async check(): Promise<void> {
    await this.world.time.sleep(SETTLE_MS);
    if (!(await this.serves())) {
      const found = this.site.alive.map(
        ({ guest }) => `${guest.slot}: ${guest.node?.view().explanation ?? ''}`,
      );
      throw new Violation(`I14: not every accepted replica serves. ${found.join(' ')}`);
    }
    // A client of its own, so that no operator's floor rises.
    const found = await new Operator('auditor').use(this.members, observe);
    const wrong = this.model.compare(found);
    if (wrong.length > 0) throw new Violation(`I15: ${wrong.join('; ')}`);
  }
}
