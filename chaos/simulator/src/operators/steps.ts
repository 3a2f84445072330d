/** What operators and a stranger do. A step may leave a replica stopped or a change unfinished. */
import { copyOf } from '../custody/disks.ts';
import { refusalOf } from '../custody/owners.ts';
import type { Accepted } from './model.ts';
import { fetchShare, Operator, setManifest, setSecret, setSlots } from './operator.ts';
import { SETTLE_MS, Violation, type Fixture } from './fixture.ts';
import { FIRST_LEVEL, VERSIONS } from './site.ts';

type Step = (fixture: Fixture, operator: Operator) => Promise<unknown>;

const FLOOD_MS = 5_000;

function set(fixture: Fixture, operator: Operator, manifest: Accepted): Promise<boolean> {
  return fixture.attempt(operator, { manifest }, (...use) => setManifest(...use, manifest));
}

function changeSecret(fixture: Fixture, operator: Operator): Promise<boolean> {
  return fixture.attempt(operator, { secret: fixture.model.state.secret + 1 }, setSecret);
}

/** Any manifest that the operators once had or may write: it can drop builds and nodes. */
function setAnyManifest(fixture: Fixture, operator: Operator): Promise<boolean> {
  const { random, site } = fixture;
  const known = Array.from({ length: site.version + 1 }, (_, at) => at);
  const versions = random.shuffled(known).slice(0, random.between(1, known.length));
  return set(fixture, operator, { versions, minimum: random.between(FIRST_LEVEL, site.level) });
}

/** The other size. New slots stay vacant until a later step starts their replicas. */
function scale(fixture: Fixture, operator: Operator): Promise<boolean> {
  const slots = 8 - fixture.model.state.slots;
  return fixture.attempt(operator, { slots }, (...use) => setSlots(...use, slots));
}

/** Lists the newest build, and starts a replica in every slot that has no member. */
async function heal(fixture: Fixture, operator: Operator): Promise<void> {
  const { site, model, slots, members } = fixture;
  // Only later builds have the slots of a larger cluster.
  if (slots.length > 3) site.version = Math.max(1, site.version);
  const { versions, minimum } = model.state.manifest;
  const shutOut = site.alive.filter((one) => !members.includes(one));
  fixture.world.kill(...shutOut.map(({ guest }) => guest));
  if (!versions.includes(site.version)) {
    const isSet = await set(fixture, operator, { versions: [...versions, site.version], minimum });
    if (!isSet) throw new Violation('I14: a manifest that only adds a build is refused');
  }
  const empty = slots.filter((slot) => !members.some(({ guest }) => guest.slot === slot));
  for (const slot of empty) {
    fixture.notes.push(`starts ${slot}`);
    await site.start(slot, {
      level: Math.max(minimum, site.replicas.get(slot)?.level ?? site.level),
    });
  }
  if (empty.length > 0) await fixture.check();
}

/** Restarts some of these slots, one at a time. */
async function roll(fixture: Fixture, slots: readonly string[], level?: number): Promise<void> {
  const { random, site } = fixture;
  for (const slot of random.shuffled(slots).slice(0, random.between(1, slots.length))) {
    fixture.notes.push(`restarts ${slot}`);
    await site.start(slot, level === undefined ? {} : { level });
    await fixture.check();
  }
}

async function updateFirmware(fixture: Fixture, operator: Operator): Promise<void> {
  await heal(fixture, operator);
  const { site, members } = fixture;
  if (members.every(({ level }) => level === site.level)) site.level += 1;
  const behind = members.filter(({ level }) => level < site.level);
  await roll(
    fixture,
    behind.map(({ guest }) => guest.slot),
    site.level,
  );
}

async function upgrade(fixture: Fixture, operator: Operator): Promise<void> {
  const { site } = fixture;
  const isDone = fixture.members.every(({ version }) => version === site.version);
  if (isDone) site.version = Math.min(site.version + 1, VERSIONS.length - 1);
  await heal(fixture, operator);
  const behind = fixture.members.filter(({ version }) => version < site.version);
  await roll(
    fixture,
    behind.map(({ guest }) => guest.slot),
  );
}

/** Drains a node if `witan cluster can-stop` allows it. */
async function drain(fixture: Fixture, operator: Operator): Promise<void> {
  const { members, random, world } = fixture;
  const { guest } = random.pick(members) ?? {};
  if (guest === undefined) return;
  const { safe } = await operator.use(members, (client) => client.canStop(guest.slot));
  fixture.notes.push(`${guest.slot} ${safe ? 'stops' : 'must not stop'}`);
  if (safe) world.kill(guest);
}

async function twoOperators(fixture: Fixture): Promise<void> {
  const changes = fixture.operators.map((operator) =>
    fixture.random.pick<Step>([setAnyManifest, scale, changeSecret])(fixture, operator),
  );
  await Promise.all(changes);
}

/** A stranger keeps asking the leader to step down, for the current term or a later one. */
async function stepDowns(fixture: Fixture): Promise<void> {
  const { world, members, random } = fixture;
  const ahead = random.pick([0, 1, 1_000_000]);
  const startMs = world.time.nowMs;
  const elections = await new Operator('stranger').use(members, async (client) => {
    const { term: before } = await client.getMembers();
    for (let term = before; world.time.nowMs < startMs + FLOOD_MS; await world.time.sleep(20)) {
      await refusalOf(client.stepDown(term + ahead).then((answer) => (term = answer.term)));
    }
    return (await client.getMembers()).term - before;
  });
  const seconds = Math.ceil((world.time.nowMs - startMs) / 1000);
  const found = `${elections} elections in ${seconds} s`;
  fixture.notes.push(found);
  if (elections > seconds + 2) throw new Violation(`I14: a stranger forces ${found}`);
}

/**
 * An operator makes a change, and all replicas are lost. The host first offers disks from before
 * the change, which must not open, and then the latest ones.
 */
async function recover(fixture: Fixture, operator: Operator): Promise<void> {
  await heal(fixture, operator);
  const { site, world, members, random } = fixture;
  const share = await operator.use(members, fetchShare);
  const old = members.map(({ guest }) => copyOf(guest.disk));
  const isChanged = random.chance(0.7) && (await changeSecret(fixture, operator));
  await fixture.check();
  const latest = members.map(({ guest }) => copyOf(guest.disk));
  for (const disks of isChanged ? [old, latest] : [latest]) {
    world.kill(...site.alive.map(({ guest }) => guest));
    for (const [at, { guest, version }] of members.entries()) {
      // A recovery needs the address of every slot, which the first build lacks after a scaling.
      const build = version === 0 && members.length > 3 ? {} : { version };
      await site.start(guest.slot, { ...build, disk: disks[at] ?? guest.disk });
    }
    await world.time.sleep(SETTLE_MS);
    const submission = { share, floor: operator.known.floor, acceptMissing: [] };
    await operator.use(site.alive, (one) =>
      one.submitShare({ ...submission, toAllEndpoints: true }),
    );
    fixture.notes.push(`recovers from ${disks === old ? 'old' : 'the latest'} disks`);
    if (disks === old && (await fixture.serves(2 * SETTLE_MS))) return;
  }
}

/** By name. One that is listed twice is drawn twice as often. */
export const STEPS: readonly (readonly [string, Step])[] = [
  ['manifest', setAnyManifest],
  ['manifest', setAnyManifest],
  ['secret', changeSecret],
  ['scale', scale],
  ['firmware', updateFirmware],
  ['upgrade', upgrade],
  ['drain', drain],
  ['heal', heal],
  ['two operators', twoOperators],
  ['step-downs', stepDowns],
  ['recover', recover],
];
