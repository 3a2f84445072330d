/**
 * A cluster with a sealing provider and a floor keeper loses every process, and opens without a
 * person: at its newest state, or not at all (I4, I6, I7, I8).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { ReplicaStatus } from '@witan/client';
import { COORDINATORS, until, type Pod } from '@witan/suite';
import { readDisks, whileOff, writeDisks, type Disks } from '../disks.ts';
import { demandEpoch, demandHeld, heldByWorkloads, members, settle } from './life.ts';
import { loadLines } from '../load.ts';
import type { KubernetesFixture } from '../fixture.ts';

const SLOTS = ['witan-0', 'witan-1', 'witan-2'];
const WAIT_MS = 120_000;
/** Each replica waits for the successor of the one before. */
const IN_TURN_MS = 300_000;
const STAYS_SHUT_MS = 10_000;
/** Recorded for every certificate of the load. */
const SECRET = 'greeting';

/** See the head of this file. The cluster has its services, and they know it. */
export async function openUnattended(fixture: KubernetesFixture): Promise<void> {
  const { cluster } = fixture;
  await ready(fixture);
  const held = await heldByWorkloads(fixture);

  await opensAgain(fixture, 'all pods killed, nobody helps', async () => {
    const startedMs = Date.now();
    await cluster.kubectl('delete', 'pods', '-l', COORDINATORS, '--force', '--grace-period=0');
    await settle(fixture, SLOTS.length);
    process.stdout.write(`\n${await timeline(fixture, startedMs)}`);
  });
  await ready(fixture);

  let earlier: Disks = new Map();
  await opensAgain(fixture, 'all pods off, volumes copied', async () => {
    await whileOff(cluster, SLOTS, async () => {
      earlier = await readDisks(cluster, SLOTS);
    });
    await settle(fixture, SLOTS.length);
  });
  await ready(fixture);
  await opensAgain(fixture, 'volumes put back, and the newest again', async () => {
    let newest: Disks = new Map();
    await whileOff(cluster, SLOTS, async () => {
      newest = await readDisks(cluster, SLOTS);
      await writeDisks(cluster, earlier);
    });
    await staysShut(fixture);
    await whileOff(cluster, SLOTS, () => writeDisks(cluster, newest));
    await settle(fixture, SLOTS.length);
  });
  await demandHeld(fixture, held);

  const { epoch } = await members(fixture);
  await fixture.during('all pods deleted', async () => {
    const before = new Set((await cluster.pods(COORDINATORS)).map(({ metadata }) => metadata.uid));
    await cluster.kubectl('delete', 'pods', '-l', COORDINATORS, '--wait=false');
    await until('other pods', IN_TURN_MS, async () => {
      const pods = await cluster.pods(COORDINATORS);
      return pods.some(({ metadata }) => before.has(metadata.uid)) ? undefined : true;
    });
    await settle(fixture, SLOTS.length);
  });
  await demandEpoch(fixture, epoch);
}

/** Loses everything once, and demands what was acknowledged before. */
async function opensAgain(
  fixture: KubernetesFixture,
  name: string,
  lose: () => Promise<void>,
): Promise<void> {
  const { epoch } = await members(fixture);
  await fixture.during(name, lose, true);
  await demandEpoch(fixture, epoch + 1);
  const lines = await loadLines(fixture.cluster);
  const answer = await fixture.owner.ask(['audit', 'secret', SECRET, '--json']);
  const { releases } = JSON.parse(answer) as { releases: readonly { readonly serial: string }[] };
  const known = new Set(releases.map(({ serial }) => serial));
  const acknowledged = lines.filter((line) => line.kind === 'acknowledged');
  const lost = acknowledged.filter(({ serial }) => !known.has(serial));
  if (lost.length > 0 || acknowledged.length === 0) {
    throw new Error(`${lost.length} of ${acknowledged.length} acknowledged certificates are lost`);
  }
}

/** Waits until both services have what a recovery needs. */
async function ready(fixture: KubernetesFixture): Promise<void> {
  await until('the services to have all that a recovery needs', WAIT_MS, async () => {
    const replicas = await statuses(fixture);
    const isReady = replicas.every(
      ({ sealing, floorKeeper }) =>
        sealing?.succeededAtMs !== undefined &&
        sealing.failure === undefined &&
        (floorKeeper?.keptMark ?? '') !== '' &&
        floorKeeper?.failure === '',
    );
    return replicas.length === SLOTS.length && isReady ? true : undefined;
  });
}

async function statuses(fixture: KubernetesFixture): Promise<readonly ReplicaStatus[]> {
  const { replicas } = JSON.parse(await fixture.owner.ask(['status', '--json'])) as {
    readonly replicas: readonly (ReplicaStatus & { readonly reached: boolean })[];
  };
  return replicas.filter(({ reached }) => reached);
}

/** @throws Error when a replica serves from volumes that are older than the kept mark */
async function staysShut(fixture: KubernetesFixture): Promise<void> {
  await until('BELOW_KEPT_MARK', WAIT_MS, async () => {
    const replicas = await statuses(fixture).catch(() => []);
    const isBelow = replicas.some(({ recovery }) => recovery?.obstacle?.code === 'BELOW_KEPT_MARK');
    return isBelow ? true : undefined;
  });
  await sleep(STAYS_SHUT_MS);
  const serving = (await statuses(fixture)).filter(({ phase }) => phase !== 'sealed');
  if (serving.length > 0) throw new Error(`${serving.length} replicas opened earlier volumes`);
}

/** Where the time went, in seconds since the pods were deleted. */
async function timeline(fixture: KubernetesFixture, startedMs: number): Promise<string> {
  const after = (time: string | undefined): string =>
    ((Date.parse(time ?? '') - startedMs) / 1000).toFixed(1);
  const lines: string[] = [];
  for (const slot of SLOTS) {
    const pod = await fixture.cluster.json<Pod>('get', 'pod', slot);
    const container = pod.status.containerStatuses?.[0]?.state.running?.startedAt;
    const log = (await fixture.cluster.kubectl('logs', slot)).split('\n');
    const phases = log.flatMap((line) => {
      const [, phase] = /"phase":"([a-z]+)"/.exec(line) ?? [];
      const [, time] = /"time":"([^"]+)"/.exec(line) ?? [];
      return phase === undefined ? [] : [`${phase} ${after(time)}`];
    });
    lines.push(`  ${slot}: container ${after(container)}, ${phases.join(', ')}\n`);
  }
  return lines.join('');
}
