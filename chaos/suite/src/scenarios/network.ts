/** Partitions of every shape, and links that lose packets. */
import type { ScenarioContext, Fault, Scenario } from '../scenario.ts';
import { CLIENTS, VENDOR, type Link } from '../fixture/fixture.ts';
import { between, disturbed } from './faults.ts';

type Shape = (context: ScenarioContext) => Promise<Fault>;

/** The leader alone with its clients; it hears of nothing and may not go on. */
const isolated: Shape = async (context) => {
  const alone = await context.leader();
  return disturbed(
    context.fixture,
    'partition',
    between([alone], context.others(alone)),
    `${alone} alone`,
  );
};

/** The leader is heard and hears nobody: its heartbeats must not keep it in office. */
const deaf: Shape = async (context) => {
  const alone = await context.leader();
  const links = context.others(alone).map((from): Link => ({ from, to: alone, loss: 1 }));
  return disturbed(context.fixture, 'one-way partition', links, `${alone} hears nobody`);
};

/** The leader hears all and is heard by nobody. */
const mute: Shape = async (context) => {
  const alone = await context.leader();
  const links = context.others(alone).map((to): Link => ({ from: alone, to, loss: 1 }));
  return disturbed(context.fixture, 'one-way partition', links, `nobody hears ${alone}`);
};

/** The leader has lost one follower, which still hears the third replica. */
const partial: Shape = async (context) => {
  const from = await context.leader();
  const [to = ''] = context.others(from);
  return disturbed(
    context.fixture,
    'partial partition',
    between([from], [to]),
    `${from} and ${to}`,
  );
};

/** Clients reach a follower that reaches nobody. */
const stranded: Shape = async (context) => {
  const [alone = ''] = context.others(await context.leader());
  return disturbed(
    context.fixture,
    'partition',
    between([alone], context.others(alone)),
    `${alone} alone`,
  );
};

const SHAPES: readonly Shape[] = [isolated, deaf, mute, partial, stranded];

export const partitions: Scenario = {
  name: 'partitions',
  purpose: 'Network partitions: complete, one-way, single-link and flapping.',
  needs: ['cut'],
  isShort: true,
  play: async (context) => {
    for (const shape of context.random.shuffled(SHAPES)) {
      await context.during(await shape(context), context.random.between(1_500, 5_000));
    }
    const links = between([await context.leader()], context.others(await context.leader()));
    await context.during(disturbed(context.fixture, 'flapping partition', links), 0, async () => {
      for (let turn = 0; turn < 6; turn += 1) {
        await context.calm(context.random.between(200, 900));
        await context.fixture.setLinks([]);
        await context.calm(context.random.between(200, 900));
        await context.fixture.setLinks(links);
      }
    });
  },
};

export const badLinks: Scenario = {
  name: 'bad-links',
  purpose: 'All links lose packets, and then one replica loses a third of what it is sent.',
  needs: ['disturb'],
  isShort: false,
  play: async (context) => {
    const ends = [...context.fixture.slots, CLIENTS];
    const every = (loss: number): readonly Link[] =>
      ends.flatMap((from) =>
        ends.filter((to) => to !== from).map((to): Link => ({ from, to, loss })),
      );
    const loss = context.random.between(2, 8) / 100;
    await context.during(disturbed(context.fixture, 'loss', every(loss), `${loss * 100} %`), 6_000);
    const [slot = ''] = context.others();
    const toSlot = every(0.3).filter(({ to }) => to === slot);
    await context.during(disturbed(context.fixture, 'loss', toSlot, `30 % to ${slot}`), 6_000);
  },
};

export const slowLinks: Scenario = {
  name: 'slow-links',
  purpose: 'All links are as slow as between continents, and those of one replica slower still.',
  needs: ['delay'],
  isShort: false,
  play: async (context) => {
    const { fixture, random } = context;
    const [far = ''] = context.others();
    const pairs = fixture.slots.flatMap((from) =>
      fixture.slots.filter((to) => to !== from).map((to) => ({ from, to })),
    );
    const delayMs = random.between(20, 80);
    const slow = pairs.map((pair): Link => ({ ...pair, delayMs }));
    await context.during(disturbed(fixture, 'slow links', slow, `${delayMs} ms`), 6_000);
    const slower = pairs.map((pair): Link => {
      const isFar = pair.from === far || pair.to === far;
      return { ...pair, delayMs: isFar ? 3 * delayMs : 0 };
    });
    await context.during(
      disturbed(fixture, 'slow links', slower, `${3 * delayMs} ms to ${far}`),
      6_000,
    );
  },
};

export const vendorAway: Scenario = {
  name: 'vendor-away',
  purpose: 'The vendor’s endorsement service is down while replicas are replaced.',
  needs: ['processes', 'vendor'],
  isShort: false,
  play: async (context) => {
    const { fixture } = context;
    const links = between([VENDOR], fixture.slots);
    await context.during(disturbed(fixture, 'vendor away', links), 0, async () => {
      for (const slot of context.others()) {
        await fixture.kill(slot);
        await fixture.start(slot);
        await context.whole();
      }
    });
  },
};
