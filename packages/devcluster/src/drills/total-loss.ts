/**
 * Drill `total-loss`: the host kills all replicas at once. Owners unseal the cluster with their
 * shares, at any replicas and despite another kill. Then the host rolls back every disk, and
 * finally it leaves only one replica running (I4, I6, I7, I8).
 */
import { cp, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { run as runCli } from '@witan/cli';
import { statusesOf, waitForStatuses } from '../harness.ts';
import { sleepMs } from '../processes.ts';
import type { DrillFixture } from './fixture.ts';

const QUIET_MS = 3_000;
const OPEN_S = '60';
/** Exit code of `witan recover` while the cluster is still sealed. */
const NOT_OPEN = 6;
const OTHERS = ['bob', 'carol'] as const;

export async function totalLoss(fixture: DrillFixture): Promise<void> {
  const owners = new Owners(fixture);
  await fixture.step('owners', 'Three owners hold shares, with a threshold of two', async () => {
    await owners.deal();
    return { owners: 'alice, bob, carol', threshold: 2 };
  });
  await loseAll(fixture, owners);
  await putAllBack(fixture, owners);
  await fixture.step('survivor', 'Kill two of three; the third keeps the seed', async () => {
    const [kept, ...lost] = fixture.cluster.slots.map(({ slot }) => slot);
    for (const slot of lost) await fixture.cluster.killSlot(slot);
    for (const slot of lost) await fixture.cluster.startSlot(slot);
    await fixture.whole();
    await fixture.more(20);
    return { survivor: kept ?? '', epoch: await epochOf(fixture), shares: 'none needed' };
  });
}

async function loseAll(fixture: DrillFixture, owners: Owners): Promise<void> {
  const { cluster } = fixture;
  const slots = cluster.slots.map(({ slot }) => slot);
  for (const slot of slots) owners.old.set(slot, await fixture.image(slot));
  await fixture.step('lose', 'Kill all replicas at once, and keep their disks', async () => {
    await fixture.more(60);
    await endAll(fixture);
    for (const slot of slots) await cluster.startSlot(slot);
    await waitSealed(fixture);
    return { acknowledged: await fixture.acknowledged() };
  });
  await fixture.step('silence', 'Waiting does not unseal the cluster', async () => {
    const before = await fixture.acknowledged();
    await sleepMs(QUIET_MS);
    const read = await fixture.read(cluster.endpoints, QUIET_MS);
    const written = (await fixture.acknowledged()) - before;
    fixture.claim('a cluster without a quorum serves no reads', read === undefined);
    fixture.claim(`and acknowledges nothing, found ${written}`, written === 0);
    return { acknowledged: written };
  });
  await fixture.step('one share', 'Submit Bob’s share to a replica, and kill it', async () => {
    const code = await owners.recover('bob', 1, '0');
    fixture.claim(`one of two shares does not unseal it, exit code ${code}`, code === NOT_OPEN);
    await waitForStatuses(cluster, 'all have the share', (all) =>
      all.every(({ recovery }) => recovery?.shares.received === 1),
    );
    const slot = slots[1] ?? '';
    await cluster.killSlot(slot);
    await cluster.startSlot(slot);
    await waitSealed(fixture);
    return { 'exit code': code };
  });
  await fixture.step('second share', 'Submit Carol’s share to another replica', async () => {
    const startMs = performance.now();
    const code = await owners.recover('carol', 2, OPEN_S);
    const openMs = Math.round(performance.now() - startMs);
    fixture.claim(`the second share unseals the cluster, exit code ${code}`, code === 0);
    await fixture.whole();
    await fixture.more(20);
    return { 'exit code': code, 'last share to open, ms': openMs, epoch: await epochOf(fixture) };
  });
}

/** Rolls back all disks at once to a state older than the owners have seen. */
async function putAllBack(fixture: DrillFixture, owners: Owners): Promise<void> {
  const { cluster } = fixture;
  const slots = cluster.slots.map(({ slot }) => slot);
  const kept = new Map<string, string>();
  await fixture.step('put all back', 'Kill all replicas and roll back every disk', async () => {
    // The state that the owners have seen is the floor below which they refuse to unseal.
    await fixture.update();
    await fixture.more(20);
    await endAll(fixture);
    for (const slot of slots) {
      const copy = `${owners.old.get(slot) ?? ''}-kept`;
      await cp(cluster.layout.data(slot), copy, { recursive: true });
      kept.set(slot, copy);
      await fixture.cluster.replaceDisk(slot, owners.old.get(slot) ?? '');
      await cluster.startSlot(slot);
    }
    await waitSealed(fixture);
    const codes = [await owners.recover('bob', 0, '0'), await owners.recover('carol', 1, '5')];
    const all = await statusesOf(cluster);
    const obstacle = all[0]?.recovery?.obstacle?.code ?? 'none';
    fixture.watch.said(`witan recover: exit codes ${codes.join(', ')}`, `obstacle ${obstacle}`);
    const isShut = all.every(({ phase }) => phase === 'sealed');
    fixture.claim(`disks below the owners’ floor stay sealed, found ${obstacle}`, isShut);
    if (!isShut) fixture.secondHistory = true;
    return { 'exit codes': codes.join(', '), obstacle };
  });
  await fixture.step('newest disks', 'Restore the newest disks and recover', async () => {
    await endAll(fixture);
    for (const slot of slots) {
      await fixture.cluster.replaceDisk(slot, kept.get(slot) ?? '');
      await cluster.startSlot(slot);
    }
    await waitSealed(fixture);
    await owners.recover('alice', 2, '0');
    const code = await owners.recover('bob', 1, OPEN_S);
    fixture.claim(`the newest disks are unsealed, exit code ${code}`, code === 0);
    await fixture.whole();
    await fixture.more(20);
    return { 'exit code': code, epoch: await epochOf(fixture) };
  });
}

async function endAll(fixture: DrillFixture): Promise<void> {
  const { cluster } = fixture;
  await Promise.all(cluster.slots.map(({ slot }) => cluster.signalSlot(slot, 'SIGKILL')));
  await Promise.all(cluster.slots.map(({ guestId }) => cluster.tee.wait(guestId)));
}

async function waitSealed(fixture: DrillFixture): Promise<void> {
  const { cluster } = fixture;
  await waitForStatuses(cluster, 'all replicas sealed, with their disks read', (all) => {
    const isSealed = all.every(
      ({ phase, recovery }) => phase === 'sealed' && (recovery?.shares.threshold ?? 0) > 0,
    );
    return all.length === cluster.slots.length && isSealed;
  });
}

async function epochOf(fixture: DrillFixture): Promise<number> {
  return (await statusesOf(fixture.cluster))[0]?.epoch ?? 0;
}

/** Three owners with their keys and shares, and the host's earlier copies of the disks. */
class Owners {
  /** Copies of the disks, by slot. */
  readonly old = new Map<string, string>();
  readonly #fixture: DrillFixture;
  readonly #keys: string;

  constructor(fixture: DrillFixture) {
    this.#fixture = fixture;
    this.#keys = dirname(fixture.deployment.ownerKeyFile);
  }

  /** Makes the other owners, sets a manifest with all of them, and fetches their shares. */
  async deal(): Promise<void> {
    const { deployment, manifestFile, options } = this.#fixture;
    for (const name of OTHERS) {
      await deployment.witan(['owner', 'create', '--name', name, '--out', this.#keys]);
    }
    const manifest = JSON.parse(await readFile(manifestFile, 'utf8')) as object;
    const owners = ['alice', ...OTHERS].map(async (name) => ({
      name,
      publicKey: await readFile(join(this.#keys, `${name}.pub.pem`), 'utf8'),
      roles: name === 'alice' ? ['update', 'recovery'] : ['recovery'],
    }));
    const next = { ...manifest, owners: await Promise.all(owners), recoveryThreshold: 2 };
    const file = join(options.directory, 'manifest-owners.json');
    await writeFile(file, JSON.stringify(next));
    await this.#fixture.set(file);
    await deployment.witan(['share', 'get', '--all', '--out', this.#keys, ...deployment.options]);
  }

  /** Submits an owner's share to one replica. @returns the exit code */
  async recover(name: string, at: number, waitSeconds: string): Promise<number> {
    const { cluster, deployment } = this.#fixture;
    const config = deployment.options.slice(deployment.options.indexOf('--config-dir'));
    return await runCli({
      argv: [
        'recover',
        `--share=${join(this.#keys, `${name}.share.jwe`)}`,
        `--key=${join(this.#keys, `${name}.key.pem`)}`,
        `--endpoint=${cluster.endpoints[at] ?? ''}`,
        `--wait=${waitSeconds}`,
        ...config,
        '--json',
      ],
      env: process.env,
      stdout: () => undefined,
      stderr: () => undefined,
    });
  }
}
