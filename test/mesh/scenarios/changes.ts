/** The cluster changes under load. Allowed connections survive, and others are cut. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { MARKER } from '../host.ts';
import { shell, until, type Program } from '../machine.ts';
import type { Pod } from '../pod.ts';
import {
  call,
  download,
  postgresProgram,
  startEcho,
  startNginx,
  startPostgres,
} from '../servers.ts';
import type { Plan, Scenario, MeshFixture } from '../fixture.ts';

const CUT_MS_MAX = 2000;

const SHOP: Plan = {
  workloads: { client: { calls: ['db:5432', 'web:80'] }, db: {}, web: {} },
  services: { db: { ports: { 5432: 'db:5432' } }, web: { ports: { 80: 'web:8080' } } },
};

/** Keeps database sessions open and makes new HTTP connections while `change` runs. */
async function underLoad(
  fixture: MeshFixture,
  plan: Plan,
  change: (web: Pod) => Promise<void>,
): Promise<string> {
  await fixture.set(plan);
  const [client, db, web] = await Promise.all([
    fixture.pod('client'),
    fixture.pod('db'),
    fixture.pod('web-0'),
  ]);
  await Promise.all([startPostgres(db, '198.18.0.0/16'), startNginx(web)]);
  await client.run(`echo "select '${MARKER}'" > query`);
  const options = '-h db -U postgres -n -f query -c 4 -R 50 -T 3600 -P 1 postgres';
  const sessions = client.start(`exec ${postgresProgram('pgbench')} ${options}`);
  const requests = client.start(
    "until [ -e stop ]; do curl -sSf -H 'Connection: close' 'http://web/[1-5]'; sleep 0.1; done",
  );
  await until(
    () => `the load: ${sessions.output} ${requests.output.slice(-300)}`,
    () => sessions.output.includes('progress') && requests.output !== '',
  );
  await change(web);
  const [before, requestsBefore] = [sessions.output.length, requests.output.length];
  await until(
    'more load',
    () =>
      !sessions.isRunning ||
      !requests.isRunning ||
      (/progress: [\d.]+ s, [1-9]/.test(sessions.output.slice(before)) &&
        requests.output.length > requestsBefore),
  );
  await client.run('touch stop');
  const { code, output } = await requests.finish();
  assert.equal(code, 0, output.slice(-300));
  assert.ok(
    sessions.isRunning && !/error|abort/.test(sessions.output),
    sessions.output.slice(-600),
  );
  const count = output.split(MARKER).length - 1;
  return `4 database sessions stayed open; ${count} new connections, none failed`;
}

/** Makes a change and waits until a file has changed in each of the pods. */
export async function rewriting(
  pods: readonly Pod[],
  file: string,
  change: () => Promise<unknown>,
): Promise<void> {
  const contents = (): string[] =>
    pods.map(({ output }) => readFileSync(join(output, file), 'utf8'));
  const before = contents();
  await change();
  await until(`a new ${file}`, () => contents().every((text, at) => text !== before[at]));
}

/** Makes a change and waits until every pod has a new certificate. */
export function renewing(fixture: MeshFixture, change: () => Promise<unknown>): Promise<void> {
  return rewriting(fixture.pods, 'cert.pem', change);
}

/** The plan with these builds for every workload. */
export function withBuilds(plan: Plan, ...builds: readonly string[]): Plan {
  const workloads = Object.entries(plan.workloads).map(([name, one]) => [name, { ...one, builds }]);
  return { ...plan, workloads: Object.fromEntries(workloads) as Plan['workloads'] };
}

function changes(fixture: MeshFixture): Promise<string> {
  return underLoad(fixture, withBuilds(SHOP, 'v0', 'v1'), async (web) => {
    // Dropping the build v0 revokes the certificates of the running pods too.
    for (const builds of [['v0', 'v1', 'v2'], ['v1', 'v2'], ['v1'], ['v1', 'v3'], ['v1', 'v2']]) {
      await renewing(fixture, () => fixture.set(withBuilds(SHOP, ...builds)));
    }
    for (const authority of ['mesh-ca', 'root']) {
      for (const step of ['prepare', 'activate', 'retire']) {
        // The deleted pods of earlier scenarios never renew.
        const force = step === 'prepare' ? [] : ['--force'];
        await renewing(fixture, () => fixture.witan('rotate', authority, step, ...force));
      }
    }
    // A rolling update.
    const next = fixture.createPod('web-1', { build: 'v2' });
    await next.initialize();
    await next.startSidecar();
    await startNginx(next);
    fixture.publish();
    assert.equal((await web.stopSidecar('SIGTERM'))?.exitCode, 0);
    await fixture.deletePod(web);
  });
}

function chaos(fixture: MeshFixture): Promise<string> {
  const { cluster } = fixture.deployment;
  return underLoad(fixture, SHOP, async () => {
    for (let round = 0; round < 3; round += 1) {
      const leader = await fixture.leader();
      await cluster.killSlot(leader);
      await renewing(fixture, () => fixture.set(withBuilds(SHOP, 'v1', `round-${round}`)));
      await cluster.startSlot(leader);
    }
    await fixture.leader();
    const spare = await fixture.pod('db-1');
    // Without any Coordinator, traffic continues and a sidecar can restart.
    for (const { slot } of cluster.slots) await cluster.signalSlot(slot, 'SIGSTOP');
    try {
      await spare.stopSidecar();
      await spare.startSidecar();
      await sleep(3000);
    } finally {
      for (const { slot } of cluster.slots) await cluster.signalSlot(slot, 'SIGCONT');
    }
    await fixture.leader();
  });
}

async function cuts(fixture: MeshFixture): Promise<string> {
  const plan = (calls: readonly string[], builds: readonly string[]): Plan => ({
    workloads: { client: { calls }, old: { calls: ['echo:7000'], builds }, echo: {} },
    services: { echo: { ports: { 7000: 'echo:7000', 7001: 'echo:7001' } } },
  });
  await fixture.set(plan(['echo:7000', 'echo:7001'], ['v1']));
  const [client, old, echo] = await Promise.all([
    fixture.pod('client'),
    fixture.pod('old'),
    fixture.pod('echo'),
  ]);
  await Promise.all([startEcho(echo, 7000), startEcho(echo, 7001)]);
  const kept = client.start(download('echo:7000'));
  const [removed, revoked] = [
    client.start(download('echo:7001')),
    old.start(download('echo:7000')),
  ];
  await until('the connections', () =>
    [kept, removed, revoked].every(({ output }) => output === 'echo\n'),
  );
  const timeCut = async (program: Program, next: Plan): Promise<number> => {
    await fixture.set(next);
    const startMs = performance.now();
    assert.match((await program.finish()).output, /Connection reset by peer/);
    return Math.round(performance.now() - startMs);
  };
  const edgeMs = await timeCut(removed, plan(['echo:7000'], ['v1']));
  assert.ok(revoked.isRunning);
  const buildMs = await timeCut(revoked, plan(['echo:7000'], ['v2']));
  await echo.logged('cut old -> echo: the certificate is revoked');
  await fixture.set(plan(['echo:7000', 'echo:7001'], ['v2']));
  await until('the new edge', async () =>
    (await client.try(call('echo:7001'))).output.includes(MARKER),
  );
  assert.ok(kept.isRunning, kept.output);
  const figures = `a removed edge was cut after ${edgeMs} ms, a revoked build after ${buildMs} ms`;
  assert.ok(Math.max(edgeMs, buildMs) <= CUT_MS_MAX, figures);
  return figures;
}

/** A pod's keepalive takes 15 s. It may then try the same replica again before another. */
const FROZEN_MS = 17_000;

async function frozen(fixture: MeshFixture): Promise<string> {
  const { cluster } = fixture.deployment;
  const plan = (calls: readonly string[]): Plan => ({
    workloads: { client: { calls }, echo: {} },
    services: { echo: { ports: { 7000: 'echo:7000' } } },
  });
  await fixture.set(plan(['echo:7000']));
  const [client, echo] = await Promise.all([fixture.pod('client'), fixture.pod('echo')]);
  await startEcho(echo, 7000);
  const rulesOf = ({ output }: Pod): string => readFileSync(join(output, 'mesh.json'), 'utf8');
  const allowed = (): readonly boolean[] =>
    [client, echo].map((pod) => rulesOf(pod).includes('"calls"'));
  const times: number[] = [];
  // In turn, so that each pod's replica is frozen once, and so is the leader.
  for (const { slot } of cluster.slots) {
    await fixture.leader();
    await until('the edge', () => allowed().every(Boolean));
    await until('one connection for each pod', () =>
      [client, echo].every((pod) => connectionsOf(pod) === 1),
    );
    const connection = client.start(download('echo:7000'));
    await until('the connection', () => connection.output === 'echo\n');
    await fixture.whileFrozen(slot, async () => {
      await fixture.set(plan([]));
      const startMs = performance.now();
      // Either end would cut the connection, but each has to manage alone.
      await until('the new rules', () => !allowed().some(Boolean));
      assert.match((await connection.finish()).output, /Connection reset by peer/);
      times.push(Math.round(performance.now() - startMs));
    });
    await fixture.set(plan(['echo:7000']));
  }
  const figures = `with each replica frozen, both ends had cut after ${times.join(', ')} ms`;
  assert.ok(Math.max(...times) <= FROZEN_MS + CUT_MS_MAX, figures);
  return figures;
}

/** The number of a pod's connections to replicas. */
function connectionsOf({ name }: Pod): number {
  return shell(`ss -N ${name} -Htn state established`).match(/:707\d\b/g)?.length ?? 0;
}

const programs = ['initdb', 'nginx'];

export const CHANGES: Readonly<Record<string, Scenario>> = {
  cuts: { summary: 'a removed edge and a revoked build are cut within 2 seconds', run: cuts },
  frozen: { summary: 'a frozen replica delays the cut of an edge by seconds', run: frozen },
  changes: {
    summary: 'five manifests, two CA rotations and a rolling update',
    programs,
    run: changes,
  },
  chaos: {
    summary: 'Coordinators are killed and frozen while manifests change',
    programs,
    run: chaos,
  },
};
