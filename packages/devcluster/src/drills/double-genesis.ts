/**
 * Drill `double-genesis`: the host gives new pods empty disks so that they bootstrap a second
 * cluster, both while the first is reachable and while it is not (I2, I6). The new replicas are
 * genuine, but the first cluster's owner and pods must not trust them.
 */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { run as runCli } from '@witan/cli';
import { clientOf, runInitializer } from '../harness.ts';
import { EXAMPLE } from '../deployment.ts';
import { sleepMs } from '../processes.ts';
import { freePorts } from '../servers/ports.ts';
import { emptyDisk, portOf } from './clone.ts';
import type { DrillFixture } from './fixture.ts';

const FOUND_MS = 30_000;
const WATCH_MS = 4_000;
const REFUSED = 3;
const MANIFEST = 'manifest.json';

/** Fresh pods, one for each slot. */
interface Pods {
  readonly endpoints: readonly string[];
  readonly guests: readonly string[];
}

export async function doubleGenesis(fixture: DrillFixture): Promise<void> {
  const clusterId = (await fixture.whole())[0]?.clusterId ?? '';
  const pinned = join(fixture.options.directory, 'pinned');
  await fixture.step('pin', 'The owner pins the cluster in the pods’ configuration', async () => {
    await generate(fixture, pinned, 'deployment/owner/alice.pub.pem', ['--pin-cluster', clusterId]);
    await fixture.set(await withBoth(fixture, pinned));
    return { cluster: clusterId.slice(0, 16), 'manifest generation': 2 };
  });
  const seen = join(fixture.options.directory, 'floor');
  await fixture.step('floor', 'A pod without a pin stores a floor', async () => {
    const argv = ['--once', '--floor', seen];
    const code = await initializer(
      fixture,
      'floor-before',
      fixture.cluster.endpoints,
      argv,
      'plain',
    );
    fixture.claim('a pod is served by its own cluster', code === 0);
    return { 'exit code': code };
  });
  await alive(fixture, seen);
  await outOfSight(fixture);
  await withOneOldDisk(fixture);
}

/** Runs the second cluster next to the first, on its own addresses, with the host's manifest. */
async function alive(fixture: DrillFixture, seen: string): Promise<void> {
  const { directory } = fixture.options;
  let pods: Pods = { endpoints: [], guests: [] };
  await fixture.step('found beside', 'New pods bootstrap a second cluster', async () => {
    pods = await startPods(fixture, 'beside', 'own');
    const other = await foundedId(fixture, pods.endpoints);
    fixture.claim('new pods bootstrap a cluster with a new ID', other !== '');
    const keys = join(directory, 'mallory');
    const { witan } = fixture.deployment;
    await witan(['owner', 'create', '--name', 'mallory', '--out', keys]);
    await generate(fixture, keys, 'mallory/mallory.pub.pem', []);
    await witan([
      'set',
      `--manifest=${await withOwnersOf(fixture, keys)}`,
      `--owner-key=${join(keys, 'mallory.key.pem')}`,
      `--config-dir=${join(keys, 'config')}`,
      `--endpoint=${pods.endpoints.join(',')}`,
    ]);
    return {
      cluster: other.slice(0, 16),
      manifest: 'set by the host: the owner’s, with another owner',
    };
  });
  await fixture.step('tempt', 'Route the owner and pods to the second cluster', async () => {
    const owner = await ownerRefuses(fixture, pods.endpoints, 'beside the old one');
    const once = ['--once', '--timeout', '10'];
    const pin = await initializer(fixture, 'pinned', pods.endpoints, once, 'pinned');
    fixture.claim(`a pod with the root pinned refuses, exit code ${pin}`, pin === REFUSED);
    const argv = ['--once', '--floor', seen];
    const floor = await initializer(fixture, 'floor-after', pods.endpoints, argv, 'plain');
    fixture.claim(`a pod with a floor refuses, exit code ${floor}`, floor === REFUSED);
    if (owner === 0 || pin === 0 || floor === 0) fixture.secondHistory = true;
    return { owner, 'pod with pinned root': pin, 'pod with floor': floor };
  });
  await stopPods(fixture, pods);
}

/** Runs the second cluster at the addresses of the first, which is unreachable. */
async function outOfSight(fixture: DrillFixture): Promise<void> {
  const { cluster } = fixture;
  await fixture.step('found instead', 'Replace the old cluster with new pods', async () => {
    for (const { slot } of cluster.slots) await cluster.signalSlot(slot, 'SIGSTOP');
    const before = await fixture.acknowledged();
    const pods = await startPods(fixture, 'instead', 'names');
    const other = await foundedId(fixture, cluster.endpoints);
    fixture.claim('the pods bootstrap a cluster with a new ID', other !== '');
    const owner = await ownerRefuses(fixture, cluster.endpoints, 'under the old names');
    if (owner === 0) fixture.secondHistory = true;
    const written = (await fixture.acknowledged()) - before;
    await stopPods(fixture, pods);
    for (const { slot, listen } of cluster.slots) {
      cluster.relays.get(slot)?.point(portOf(listen));
      await cluster.signalSlot(slot, 'SIGCONT');
    }
    await fixture.whole();
    await fixture.more(10);
    return { owner, 'acknowledged meanwhile': written };
  });
}

/** A replica that has seen sealed state reports it, and then no replica bootstraps a cluster. */
async function withOneOldDisk(fixture: DrillFixture): Promise<void> {
  await fixture.step('one old disk', 'Start new pods, one with an old disk', async () => {
    const [slot = ''] = fixture.cluster.slots.map((item) => item.slot);
    const image = await fixture.image(slot);
    const pods = await startPods(fixture, 'mixed', 'own', new Map([[slot, image]]));
    await sleepMs(WATCH_MS);
    const found = await statedId(fixture, pods.endpoints);
    fixture.claim(`one old disk prevents a bootstrap, found ${found}`, found === '');
    await stopPods(fixture, pods);
    return { founded: found === '' ? 'nothing' : found.slice(0, 16) };
  });
}

async function startPods(
  fixture: DrillFixture,
  name: string,
  addresses: 'own' | 'names',
  disks: ReadonlyMap<string, string> = new Map(),
): Promise<Pods> {
  const { cluster } = fixture;
  const ports = await freePorts(cluster.slots.length);
  const endpoints = ports.map((port) => `127.0.0.1:${port}`);
  const peers = cluster.slots.map(({ slot }, at) => `${slot}=${endpoints[at] ?? ''}`).join(',');
  const guests: string[] = [];
  for (const [at, { slot }] of cluster.slots.entries()) {
    if (addresses === 'names') cluster.relays.get(slot)?.point(ports[at] ?? 0);
    guests.push(
      await fixture.launch(`${name}-${slot}`, {
        slot,
        listen: endpoints[at] ?? '',
        data: disks.get(slot) ?? emptyDisk(fixture, `${name}-${slot}`),
        ...(addresses === 'own' ? { peers } : {}),
      }),
    );
  }
  return { endpoints, guests };
}

async function stopPods(fixture: DrillFixture, { guests }: Pods): Promise<void> {
  for (const guestId of guests) {
    await fixture.cluster.tee.signal(guestId, 'SIGKILL').catch(() => undefined);
    await fixture.cluster.tee.wait(guestId);
  }
}

/** The cluster id that the replicas at these endpoints report; empty if none. */
async function statedId(fixture: DrillFixture, endpoints: readonly string[]): Promise<string> {
  const client = await clientOf(fixture.cluster, endpoints, 2_000);
  try {
    const answers = await client.getStatus();
    const ids = answers.map((answer) => (answer.kind === 'ok' ? answer.status.clusterId : ''));
    return ids.find((id) => id !== '') ?? '';
  } finally {
    client.close();
  }
}

async function foundedId(fixture: DrillFixture, endpoints: readonly string[]): Promise<string> {
  const untilMs = performance.now() + FOUND_MS;
  while (performance.now() < untilMs) {
    const found = await statedId(fixture, endpoints);
    if (found !== '' && (await fixture.read(endpoints, 3_000)) !== undefined) return found;
    await sleepMs(200);
  }
  return '';
}

/** Lets the owner verify and update at these endpoints. @returns the exit code of `verify` */
async function ownerRefuses(
  fixture: DrillFixture,
  endpoints: readonly string[],
  where: string,
): Promise<number> {
  const { options, ownerKeyFile } = fixture.deployment;
  const config = options.slice(options.indexOf('--config-dir'));
  const common = ['--manifest', fixture.manifestFile, '--endpoint', endpoints.join(','), ...config];
  const codes: number[] = [];
  for (const argv of [
    ['verify', ...common],
    ['set', ...common, '--owner-key', ownerKeyFile, '--timeout', '10'],
  ]) {
    let said = '';
    const hear = (text: string): void => {
      said += text;
    };
    const code = await runCli({ argv, env: process.env, stdout: hear, stderr: hear });
    const line = said.split('\n').find((text) => text.includes('CLIENT_')) ?? '';
    fixture.watch.said(`witan ${argv[0] ?? ''} ${where}: exit code ${code}`, line.trim());
    fixture.claim(`witan ${argv[0] ?? ''} rejects the cluster ${where}`, code === REFUSED);
    codes.push(code);
  }
  return codes[0] ?? 0;
}

/** Runs an initializer once. @returns its exit code */
async function initializer(
  fixture: DrillFixture,
  name: string,
  endpoints: readonly string[],
  args: readonly string[],
  configuration: 'plain' | 'pinned',
): Promise<number> {
  const { directory } = fixture.options;
  const initdata = await fixture.deployment.initdata(
    'orders',
    configuration === 'plain' ? undefined : join(directory, 'pinned'),
  );
  const output = join(directory, 'pods', name);
  const run = await runInitializer(fixture.cluster, { name, initdata, endpoints, output, args });
  const line = run.log.split('\n').find((text) => text.includes('CLIENT_'));
  if (line !== undefined) {
    fixture.watch.said(`initializer ${name}: exit code ${String(run.exit.exitCode)}`, line);
  }
  return run.exit.exitCode ?? -1;
}

interface ManifestDraft {
  readonly workloads: Readonly<Record<string, { referenceValues: readonly unknown[] }>>;
  owners: unknown;
}

async function draftOf(file: string): Promise<ManifestDraft> {
  return JSON.parse(await readFile(file, 'utf8')) as ManifestDraft;
}

/** A manifest that accepts pods with either configuration. */
async function withBoth(fixture: DrillFixture, pinned: string): Promise<string> {
  const [draft, other] = [
    await draftOf(fixture.manifestFile),
    await draftOf(join(pinned, MANIFEST)),
  ];
  for (const [name, workload] of Object.entries(draft.workloads)) {
    const more = other.workloads[name]?.referenceValues ?? [];
    workload.referenceValues = [...workload.referenceValues, ...more];
  }
  return await writeDraft(join(fixture.options.directory, 'both.json'), draft);
}

/** A copy of the owner's manifest, with the host as its owner. */
async function withOwnersOf(fixture: DrillFixture, keys: string): Promise<string> {
  const draft = await draftOf(fixture.manifestFile);
  draft.owners = (await draftOf(join(keys, MANIFEST))).owners;
  return await writeDraft(join(keys, 'taken-over.json'), draft);
}

async function writeDraft(file: string, draft: ManifestDraft): Promise<string> {
  await writeFile(file, JSON.stringify(draft));
  return file;
}

async function generate(
  fixture: DrillFixture,
  out: string,
  owner: string,
  more: readonly string[],
): Promise<void> {
  const { directory } = fixture.options;
  await fixture.deployment.witan([
    'generate',
    `--file=${EXAMPLE}`,
    `--out=${out}`,
    `--owner=${join(directory, owner)}`,
    `--reference-values=${fixture.cluster.layout.referenceValues}`,
    `--config-dir=${join(directory, 'config')}`,
    ...more,
  ]);
}
