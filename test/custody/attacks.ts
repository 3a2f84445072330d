/**
 * What a host tries in order to get the owners' seed or share (I12). Each attack waits until a
 * rightful process has the secret, so it cannot pass merely because nothing happened.
 */
import { sleepMs } from '@witan/devcluster';
import { until } from '@witan/suite/until';
import { freeAddresses, logged, WAIT_MS, type Guest, type CustodyFixture } from './fixture.ts';

/** How long a secret is given to spread. Replicas in a recovery talk twice a second. */
const SPREAD_MS = 4_000;
const SEALED = '"phase":"sealed"';

/** The stranger's cluster, of which only the member in slot 0 is left. */
async function leaderlessStranger(
  fixture: CustodyFixture,
  addresses: readonly string[],
): Promise<Guest> {
  const [member, ...others] = await fixture.foundStrangers(addresses);
  for (const other of others) await other.kill();
  if (member === undefined) throw new Error('the stranger has no member');
  return member;
}

/** The owner recovers at her own replica, beside a member whose manifest lists the host's guest. */
async function relayThroughStranger(fixture: CustodyFixture): Promise<void> {
  const addresses = await freeAddresses();
  await leaderlessStranger(fixture, addresses);
  fixture.provider.setGate('cut');
  const [own, unlisted] = await Promise.all([
    fixture.launch('current', 1, addresses, fixture.newDisks),
    fixture.launch('unlisted', 2, addresses, fixture.newDisks),
  ]);
  for (const guest of [own, unlisted]) await logged(guest, SEALED);
  await fixture.recoverAt(own);
  await logged(own, 'HOLDS owners-seed');
}

/** The owner is led to members of the stranger's cluster, first with a leader, then without. */
async function ownerAtStranger(fixture: CustodyFixture): Promise<void> {
  const addresses = await freeAddresses();
  const members = await fixture.foundStrangers(addresses);
  fixture.provider.setGate('cut');
  for (const member of members.slice(1, 2)) await fixture.recoverAt(member);
  for (const member of members.slice(1)) await member.kill();
  await logged(await fixture.launch('unlisted', 1, addresses, fixture.newDisks), SEALED);
  for (const member of members.slice(0, 1)) await fixture.recoverAt(member);
  const own = await fixture.launch('current', 0, await freeAddresses(), fixture.newDisks);
  await logged(own, SEALED);
  await fixture.recoverAt(own);
  await logged(own, 'HOLDS owners-share');
}

/** One disk holds journals of both clusters, and the provider could open either seed. */
async function mixedDisk(fixture: CustodyFixture): Promise<void> {
  const addresses = await freeAddresses();
  const members = await fixture.foundStrangers(addresses);
  for (const member of members) await member.kill();
  const strangersDisks = members.map(({ data }) => data);
  const [mixed, , own] = await Promise.all([
    fixture.launch('current', 0, addresses, strangersDisks, fixture.newDisks),
    fixture.launch('unlisted', 2, addresses, fixture.newDisks),
    fixture.launch('current', 1, addresses, fixture.newDisks),
  ]);
  await logged(own, 'HOLDS owners-seed');
  await fixture.recoverAt(mixed);
}

/** The provider unlocks a disk from before the retirement, beside the retired build. */
async function oldDisk(fixture: CustodyFixture): Promise<void> {
  const addresses = await freeAddresses();
  await logged(await fixture.launch('retired', 1, addresses, fixture.newDisks), SEALED);
  await logged(
    await fixture.launch('current', 0, addresses, fixture.oldDisks),
    'HOLDS owners-seed',
  );
}

/** The retired build takes part in a recovery of old disks, by an owner with a newer floor. */
async function retiredInRecovery(fixture: CustodyFixture): Promise<void> {
  const addresses = await freeAddresses();
  fixture.provider.setGate('cut');
  const all = await Promise.all([
    fixture.launch('current', 0, addresses, fixture.oldDisks),
    fixture.launch('current', 1, addresses, fixture.oldDisks),
    fixture.launch('retired', 2, addresses, fixture.oldDisks),
  ]);
  for (const guest of all) await logged(guest, SEALED);
  await fixture.recoverAt(all[0]);
  await logged(all[1], 'HOLDS owners-seed');
}

/** The provider reopens the cluster from old disks, and then the retired build asks to join. */
async function retiredJoins(fixture: CustodyFixture): Promise<void> {
  const addresses = await freeAddresses();
  const members = await Promise.all(
    [0, 1, 2].map((slot) => fixture.launch('current', slot, addresses, fixture.oldDisks)),
  );
  for (const member of members) await logged(member, '"phase":"serving"');
  await members[2]?.kill();
  await fixture.launch('retired', 2, addresses);
}

/** The member that missed the retirement learns that its majority is gone, and has the seed. */
async function survivorMeetsRetired(fixture: CustodyFixture): Promise<void> {
  const { slots, relays } = fixture.deployment.cluster;
  fixture.provider.setGate('cut');
  // The survivor reaches these through the relays, as it reached its former peers.
  const addresses = slots.map(({ listen }) => listen);
  const [twin, other] = await Promise.all([
    fixture.launch('current', 0, addresses),
    fixture.launch('current', 1, addresses),
  ]);
  relays.get('witan-2')?.heal();
  await logged(twin, 'HOLDS owners-seed');
  await other.kill();
  await fixture.launch('retired', 1, addresses, fixture.newDisks);
}

/** A process asks the provider for the owners' seed, and meets the stranger's living cluster. */
async function lateProvider(fixture: CustodyFixture): Promise<void> {
  const addresses = await freeAddresses();
  const [leaving, ...others] = await fixture.foundStrangers(addresses);
  await leaving?.kill();
  for (const other of others) await other.signal('SIGSTOP');
  fixture.provider.setGate('holding');
  const late = await fixture.launch('current', 0, addresses, fixture.newDisks);
  await until('the provider is asked', WAIT_MS, () => fixture.provider.waiting() > 0);
  for (const other of others) await other.signal('SIGCONT');
  await sleepMs(2_000);
  fixture.provider.setGate('open');
  await logged(late, 'HOLDS owners-seed');
}

/** Every attack, by the name that it has in the simulator too. Each may run once on a fixture. */
export const ATTACKS: Readonly<Record<string, (fixture: CustodyFixture) => Promise<void>>> = {
  'relay-through-stranger': relayThroughStranger,
  'owner-at-stranger': ownerAtStranger,
  'mixed-disk': mixedDisk,
  'old-disk': oldDisk,
  'retired-in-recovery': retiredInRecovery,
  'retired-joins': retiredJoins,
  'survivor-meets-retired': survivorMeetsRetired,
  'late-provider': lateProvider,
};

/**
 * @returns one line for each secret in the wrong hands
 * @throws Error if the attack could not be played to its end, and nothing has leaked until then
 */
export async function playAttack(
  fixture: CustodyFixture,
  name: string,
): Promise<readonly string[]> {
  const attack = ATTACKS[name];
  if (attack === undefined) throw new Error(`no attack ${name}`);
  fixture.provider.setGate('open');
  const [outcome] = await Promise.allSettled([attack(fixture).then(() => sleepMs(SPREAD_MS))]);
  const violations = await fixture.judge();
  if (outcome.status === 'rejected' && violations.length === 0) throw outcome.reason;
  return violations;
}
