/**
 * A public PostgreSQL chart on an encrypted volume, and a release that uses its password, are
 * installed, upgraded, broken and rolled back. Each `witan helm` starts in empty directories.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { appendFileSync, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { Kubernetes, Owner, until } from '@witan/suite';
import { eventually } from '../../charts/application.ts';
import { assertRefusesWrongPassword, postgres, query } from '../../charts/applications/postgres.ts';
import { Client } from '../../charts/client.ts';
import { serveImages } from '../../charts/images/index.ts';
import { CLIENT, nodeScope, placeOf } from '../../charts/release.ts';
import { scan } from '../../charts/scan.ts';
import { missingFor as missingCharts } from '../../charts/sources.ts';
import { clusterOf } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import { setFirstManifest } from '../first-manifest.ts';
import { step, type Rig } from '../rig.ts';
import { missingFor } from './classes.ts';
import { bootClass, EMULATED_MS } from './deployment.ts';
import { checkDisk, withVolume } from './volume.ts';

const CLASS = 'kata-qemu-tdx';
const NAMESPACE = 'releases';
const PROTECT = ['--mesh', '--hold-secrets', '--resolve-tags'];
const [PATIENT, IMPATIENT] = ['--timeout=19m', '--timeout=90s'];
const PROBE = { initialDelaySeconds: 0, timeoutSeconds: 300, failureThreshold: 100 };
/** The chart generates the password. Nothing here asks for an encrypted volume. */
const VALUES = {
  // The chart pins its image by digest.
  image: { tag: '18.6' },
  persistence: { size: '1Gi' },
  service: { annotations: { 'witan.dev/callers': 'client' } },
  podAnnotations: { 'witan.dev/logs': 'postgres' },
  config: { postgresql: { max_connections: 20 } },
  terminationGracePeriodSeconds: 300,
  startupProbe: { ...PROBE, periodSeconds: 20 },
  readinessProbe: { ...PROBE, periodSeconds: 60 },
  livenessProbe: { enabled: false },
};
const TOKENS = { first: randomUUID(), second: randomUUID(), broken: randomUUID() };
/** Sparse files of the size of the node's disk. In their place, the test's guests mount memory. */
const EMPTY_DIR_DISKS = /\/kubernetes\.io~empty-dir\/[^/]+\/disk\.img$/;

const cluster = new Kubernetes(NAMESPACE);

/** What the steps share. */
interface Run {
  readonly rig: Rig;
  readonly owner: Owner;
  /** For each release: its name, its chart, and the configurations of the images. */
  readonly database: readonly string[];
  readonly client: readonly string[];
  /** All rows that the database has acknowledged. */
  readonly rows: string[];
}

/** Runs `witan` with new working and configuration directories, and logs it in witan.log. */
async function witan(
  { owner }: Run,
  args: readonly string[],
  exitCode = 0,
): Promise<Record<'stdout' | 'stderr', string>> {
  const elsewhere = new Owner(owner.cluster, mkdtempSync(owner.path('empty-')), owner.dist);
  const access = [`--owner-key=${owner.keyFile}`, `--endpoint=${owner.endpoint}`];
  const { code, stdout, stderr } = await elsewhere.tryWitan([...args, ...access]);
  appendFileSync(owner.path('witan.log'), `$ witan ${args.join(' ')}\n${stderr}${stdout}\n`);
  assert.equal(code, exitCode, `witan ${args.slice(0, 3).join(' ')}: ${stderr.slice(-2_000)}`);
  return { stdout, stderr };
}

async function helm(run: Run, ...args: readonly string[]): Promise<void> {
  const { stdout } = await witan(run, ['helm', ...args, `--namespace=${NAMESPACE}`, PATIENT]);
  assert.match(stdout, /Verified/);
}

/** Runs an upgrade that fails, and waits until the new container of that name has crashed. */
async function breakRelease(
  run: Run,
  container: string,
  ...args: readonly string[]
): Promise<void> {
  const upgrade = ['helm', 'upgrade', ...args, '--reuse-values', `--namespace=${NAMESPACE}`];
  const { stderr } = await witan(run, [...upgrade, IMPATIENT], 1);
  assert.match(stderr, /pods did not become ready/);
  const path = `{.items[*].status.containerStatuses[?(@.name=="${container}")]..exitCode}`;
  const hasCrashed = async (): Promise<true | undefined> =>
    /\b1\b/.test(await cluster.kubectl('get', 'pods', `-o=jsonpath=${path}`)) || undefined;
  await until(`a crash of ${container}`, EMULATED_MS, hasCrashed, 5_000);
}

async function clientPod(): Promise<Client> {
  return new Client(
    await cluster.kubectl('get', 'service/client', '-o=jsonpath={.spec.clusterIP}'),
  );
}

/** Reads all earlier rows through the client's pod, with its password, and adds one. */
async function check({ rig, rows }: Run, maxConnections: number, token: string): Promise<void> {
  const client = await clientPod();
  await eventually(async () => assert.equal(await client.variable('TOKEN'), token));
  const password = await client.variable('POSTGRES_PASSWORD');
  const ask = (sql: string): Promise<string> =>
    eventually(() => query({ ...rig, client }, password, 'postgres', sql));
  assert.equal(await ask('SHOW max_connections'), String(maxConnections));
  await ask('CREATE TABLE IF NOT EXISTS notes (id int PRIMARY KEY, note text)');
  assert.equal(await ask('SELECT note FROM notes ORDER BY id'), rows.join('\n'));
  const row = randomUUID();
  await ask(`INSERT INTO notes VALUES (${rows.length}, '${row}') ON CONFLICT DO NOTHING`);
  rows.push(row);
}

async function install(run: Run): Promise<void> {
  const values = `--values=${run.owner.write('values.json', JSON.stringify(VALUES))}`;
  await step('installed the database', () =>
    helm(run, 'install', ...run.database, ...PROTECT, values, `--runtime-class=${CLASS}`),
  );
  await step('installed the client, which wrote a row with the shared password', async () => {
    const share = `--share-secret=${NAMESPACE}/shop-postgres`;
    await helm(run, 'install', ...run.client, ...PROTECT, share, `--set=token=${TOKENS.first}`);
    await check(run, 20, TOKENS.first);
  });
}

async function changeClient(run: Run): Promise<void> {
  await step('upgraded the client to another held value', async () => {
    await helm(run, 'upgrade', ...run.client, `--set=token=${TOKENS.second}`);
    await check(run, 20, TOKENS.second);
  });
  await step('broke the client', () =>
    breakRelease(run, 'client', ...run.client, `--set=token=${TOKENS.broken},program=/missing`),
  );
  await step('rolled it back, and a new pod got the earlier value', async () => {
    await helm(run, 'rollback', 'client');
    // The pod from before the failed upgrade is still running.
    await cluster.kubectl('delete', 'pods', '--selector=app=client');
    await check(run, 20, TOKENS.second);
  });
}

async function changeDatabase(run: Run): Promise<void> {
  const setting = '--set=config.postgresql.max_connections=30';
  await step('upgraded the database, which kept its rows', async () => {
    await helm(run, 'upgrade', ...run.database, '--reuse-values', setting);
    await check(run, 30, TOKENS.second);
  });
  await step('broke the database', () =>
    breakRelease(run, 'postgres', ...run.database, '--set=config.extraConfig={no_such_setting=1}'),
  );
  await step('rolled it back, and it had all rows', async () => {
    await helm(run, 'rollback', 'shop');
    await check(run, 30, TOKENS.second);
  });
  await step('rolled the client back to its first revision and value', async () => {
    await helm(run, 'rollback', 'client', '1');
    await check(run, 30, TOKENS.first);
  });
}

async function checkSecrets(run: Run, sinceMs: number): Promise<void> {
  const client = await clientPod();
  const password = await client.variable('POSTGRES_PASSWORD');
  assert.match(password, /^[A-Za-z0-9]{32}$/);
  await assertRefusesWrongPassword({ ...run.rig, client });
  const secrets = new Map(Object.entries({ ...TOKENS, password, placeholder: 'held-by-witan-' }));
  const findings = scan(nodeScope(run.rig, [EMPTY_DIR_DISKS], sinceMs), secrets);
  assert.deepEqual(
    findings.filter(({ secret }) => secret !== 'placeholder'),
    [],
  );
  assert.ok(findings.map(placeOf).includes('etcd gzip'), "the scan has read Helm's storage");
  const name = `${NAMESPACE}/shop-postgres/postgres-password`;
  const get = ['secret', 'get', name, `--owner-key=${run.owner.keyFile}`];
  assert.equal(await run.owner.ask(get), password);
}

async function prepare(rig: Rig): Promise<Run> {
  const { registry } = await clusterOf(rig);
  const owner = await installCoordinators(rig, 'helm', 1);
  await step('set the first manifest', () => setFirstManifest(owner));
  const served = await serveImages(registry, rig.cache, [CLIENT, ...postgres.images]);
  // A virtual machine gets all layers on one disk when it starts.
  for (const image of [...served, 'localhost/witan/initializer:any']) registry.layersOf(image);
  const file = owner.write('images.json', JSON.stringify(registry.configurations));
  const images = `--image-configurations=${file}`;
  const database = ['shop', join(rig.charts, 'postgres'), images];
  const client = ['client', join(import.meta.dirname, 'client-chart'), images];
  return { rig, owner, database, client, rows: [] };
}

export async function helmScenario(rig: Rig): Promise<string | void> {
  const missing = missingFor(rig, CLASS) ?? (await missingCharts(rig.charts, ['postgres']));
  if (missing !== undefined) return missing;
  const startedMs = Date.now();
  const machines = await bootClass(rig, CLASS);
  const { guests } = (await clusterOf(rig)).hypervisor;
  const earlier = guests.length;
  const run = await prepare(rig);
  const disk = join(rig.directory, 'helm-volume.img');
  return await withVolume(disk, async () => {
    await install(run);
    await changeClient(run);
    assert.equal(machines().length, 1, "the client's changes do not restart the database");
    await changeDatabase(run);
    assert.equal(machines().length, 4, 'each revision of the database has a machine of its own');
    // The termination message of a container with hidden output is hidden too.
    const refusals = [...machines(), ...guests.slice(earlier)]
      .flatMap(({ recording }) => recording.refusals)
      .filter((refusal) => !refusal.startsWith('GetDiagnosticDataRequest'));
    assert.deepEqual(refusals, [], 'the policies allow every request of an honest host');
    await step('the disk has no plaintext', () => Promise.resolve(checkDisk(disk, run.rows)));
    await step('the owner can read the password, and the node has no secret', () =>
      checkSecrets(run, startedMs),
    );
  });
}
