/** A leader that is taken out may be the only one who knows that its vote counts no more. */
import { expect, it } from 'vitest';
import { encodeMembershipContext } from '../../src/membership/membership-context.ts';
import { RecoveryWorld } from '../../testing/recovery-world.ts';

it('does not end before another one leads, whom its vote may have to elect', async () => {
  const world = new RecoveryWorld(['witan-0', 'witan-1', 'witan-2', 'witan-3']);
  await world.found();
  await world.until(() => world.live().every(({ replica }) => replica.phase() === 'serving'));
  const leader = world.leader();
  const dead = world.live().find((node) => node !== leader);
  if (leader === undefined || dead === undefined) throw new Error('no cluster');
  // Of four voters three have to agree until the change is known to be over: two stay.
  world.kill(dead);
  const change = {
    addLearners: [],
    promote: [],
    remove: [leader.self.nodeId],
    removesVoter: true,
    context: encodeMembershipContext([]),
  };
  const changed = leader.replica.cluster?.engine.changeMembership(change, { timeoutMs: 5_000 });
  changed?.catch(() => undefined);
  await world.until(() => leader.replica.phase() === 'removed');
  world.kill(leader);
  const configuration = () => world.leader()?.replica.cluster?.status().configuration;
  await world.until(() => configuration()?.votersOutgoing.length === 0);
  expect(configuration()?.voters).not.toContain(leader.self.nodeId);
  await world.update();
});
