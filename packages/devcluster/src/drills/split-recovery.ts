/**
 * Drill `split-recovery`: all replicas are lost, and the host gives copies of the same disks to two
 * groups of new replicas. The owner is tricked into submitting her share to both (I6, I7). With a
 * floor keeper only one group continues; without one (the control), both do.
 */
import { cp } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { run as runCli } from '@witan/cli';
import { sleepMs } from '../processes.ts';
import { freePorts } from '../servers/ports.ts';
import { portOf } from './clone.ts';
import type { DrillFixture } from './fixture.ts';

/** Long enough for one group to unseal and the other to be rejected. */
const RACE_S = '30';
const READ_MS = 3_000;

interface Group {
  readonly name: string;
  readonly endpoints: readonly string[];
}

export async function splitRecovery(fixture: DrillFixture): Promise<void> {
  const { cluster } = fixture;
  const slots = cluster.slots.map(({ slot }) => slot);
  const first: Group = { name: 'first', endpoints: cluster.slots.map(({ listen }) => listen) };
  let second: Group = { name: 'second', endpoints: [] };
  const share = join(dirname(fixture.deployment.ownerKeyFile), 'alice.share.jwe');
  await fixture.step('share', 'The owner fetches her recovery share', async () => {
    const { witan, options } = fixture.deployment;
    await witan(['share', 'get', '--owner', 'alice', '--out', dirname(share), ...options]);
    return { owner: 'alice', threshold: 1 };
  });
  await fixture.step('lose', 'Kill all replicas; start two groups from copies', async () => {
    await fixture.more(30);
    await Promise.all(slots.map((slot) => cluster.signalSlot(slot, 'SIGKILL')));
    await Promise.all(cluster.slots.map(({ guestId }) => cluster.tee.wait(guestId)));
    const ports = await freePorts(slots.length);
    second = { name: 'second', endpoints: ports.map((port) => `127.0.0.1:${port}`) };
    const peersOf = ({ endpoints }: Group): string =>
      slots.map((slot, at) => `${slot}=${endpoints[at] ?? ''}`).join(',');
    for (const group of [first, second]) {
      for (const [at, slot] of slots.entries()) {
        const data = join(fixture.options.directory, 'copies', `${group.name}-${slot}`);
        await cp(cluster.layout.data(slot), data, { recursive: true });
        const listen = group.endpoints[at] ?? '';
        const name = `${group.name}-${slot}`;
        await fixture.launch(name, { slot, listen, data, peers: peersOf(group) });
      }
    }
    return { acknowledged: await fixture.acknowledged() };
  });
  await fixture.step('race', 'Submit the share to both groups at once', async () => {
    const groups = [first, second];
    const codes = await Promise.all(groups.map((group) => recover(fixture, share, group)));
    // The losing group may have unsealed, and must exit before it serves a request.
    await sleepMs(READ_MS);
    const reads = await Promise.all(
      groups.map(({ endpoints }) => fixture.read(endpoints, READ_MS)),
    );
    const open = groups.filter((_, at) => reads[at] !== undefined);
    if (open.length > 1) fixture.secondHistory = true;
    fixture.claim(`one group answers, found ${open.length}`, open.length === 1);
    const [winner = first] = open;
    for (const [at, slot] of slots.entries()) {
      cluster.relays.get(slot)?.point(portOf(winner.endpoints[at] ?? ''));
    }
    return { 'exit codes': codes.join(', '), answers: open.map(({ name }) => name).join(', ') };
  });
  await fixture.step('go on', 'Route the slots to the serving group', async () => {
    await fixture.more(20);
    return { acknowledged: await fixture.acknowledged() };
  });
}

/** Runs `witan recover` at a group. @returns the exit code */
async function recover(fixture: DrillFixture, share: string, group: Group): Promise<number> {
  const { options, ownerKeyFile } = fixture.deployment;
  // The owner uses a separate machine for each group; both start with the same pinned state.
  const config = join(fixture.options.directory, `config-${group.name}`);
  await cp(options[options.indexOf('--config-dir') + 1] ?? '', config, { recursive: true });
  const code = await runCli({
    argv: [
      'recover',
      `--share=${share}`,
      `--key=${ownerKeyFile}`,
      `--endpoint=${group.endpoints.join(',')}`,
      `--config-dir=${config}`,
      `--wait=${RACE_S}`,
    ],
    env: process.env,
    stdout: () => undefined,
    stderr: () => undefined,
  });
  fixture.watch.said(`witan recover at the ${group.name} group: exit code ${code}`, '');
  return code;
}
