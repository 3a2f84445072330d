/** `psql` reaches a public chart through `witan connect`, and the node reads nothing. */
import assert from 'node:assert/strict';
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Kubernetes, run, until, type Owner } from '@witan/suite';
import { postgres } from '../../charts/applications/postgres.ts';
import { serveImages } from '../../charts/images/index.ts';
import { nodeScope } from '../../charts/release.ts';
import { scan } from '../../charts/scan.ts';
import { missingFor } from '../../charts/sources.ts';
import { clusterOf } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import { REGISTRY_URL } from '../registry.ts';
import { step, type Rig } from '../rig.ts';

const NAMESPACE = 'database';
const TARGET = 'shop-postgres:5432';
/** This address stands for the user's machine. */
const USER = '127.0.0.2';
const LOCAL = `${USER}:15432`;
const WAIT_MS = 90_000;
/** Sparse files of the size of the node's disk. In their place, the test's guests mount memory. */
export const EMPTY_DIR_DISKS: RegExp = /\/kubernetes\.io~empty-dir\/[^/]+\/disk\.img$/;
const VALUES =
  'image.tag=18.6,persistence.enabled=false,livenessProbe.enabled=false,' +
  'startupProbe.initialDelaySeconds=5';

const children: ChildProcess[] = [];

/** Starts a program, and waits for output that matches. */
async function start(
  program: string,
  argv: readonly string[],
  ready: RegExp,
): Promise<() => string> {
  const child = spawn(program, argv);
  children.push(child);
  let output = '';
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', (data: Buffer) => (output += data.toString()));
  await until(`the start of ${program}`, WAIT_MS, () =>
    Promise.resolve(ready.test(output) || child.exitCode !== null || undefined),
  );
  assert.match(output, ready);
  return () => output;
}

/** Installs or upgrades the chart with these annotations. @returns the command's notes */
async function deploy(rig: Rig, owner: Owner, annotations: object): Promise<string> {
  const { registry } = await clusterOf(rig);
  const { code, stderr } = await owner.tryWitan([
    'helm',
    'upgrade',
    '--install',
    'shop',
    join(rig.charts, 'postgres'),
    `--set=${VALUES}`,
    `--namespace=${NAMESPACE}`,
    '--mesh',
    '--hold-secrets',
    '--encrypt-logs',
    '--resolve-tags',
    `--config=${owner.write('witan.json', JSON.stringify({ workloads: [{ annotations }] }))}`,
    `--image-configurations=${owner.write('images.json', JSON.stringify(registry.configurations))}`,
    `--endpoint=${owner.endpoint}`,
  ]);
  assert.equal(code, 0, stderr);
  return stderr;
}

async function psql(rig: Rig, address: string, password: string, sql: string): Promise<string> {
  const url = `postgresql://postgres@${address}/postgres?connect_timeout=60`;
  const argv = [join(rig.cache, 'charts/postgres'), '/usr/local/bin/psql', '-qAtc', sql, url];
  return (await run('chroot', argv, { env: { PGPASSWORD: password } })).trim();
}

/** Writes the packets of all of the node's interfaces to a file while `body` runs. */
async function capture(rig: Rig, name: string, body: () => Promise<unknown>): Promise<string> {
  const path = join(rig.directory, 'node', name);
  const argv = ['-i', 'any', '-Z', 'root', '-U', '-B', '65536', '-w', path, `not host ${USER}`];
  const output = await start('tcpdump', argv, /listening on/);
  const tcpdump = children.at(-1);
  await body();
  // Once this last packet is in the file, all earlier ones are too.
  const last = randomUUID();
  await (await fetch(`${REGISTRY_URL}/${last}`)).text();
  await waitFor('the end of the capture', () => readFileSync(path).includes(last));
  tcpdump?.kill();
  await waitFor('the exit of tcpdump', () => output().includes('dropped by kernel'));
  assert.match(output(), /^0 packets dropped by kernel/m);
  return path;
}

async function waitFor(what: string, isDone: () => boolean): Promise<void> {
  await until(what, WAIT_MS, () => Promise.resolve(isDone() || undefined));
}

/** @returns the password that the chart has generated */
async function install(rig: Rig, owner: Owner): Promise<string> {
  const created = await owner.witan(['owner', 'create', '--name=dba', '--json']);
  const { fingerprint } = JSON.parse(created) as { readonly fingerprint: string };
  const annotations = { 'witan.dev/ingress': '5432/clients', 'witan.dev/clients': fingerprint };
  const notes = await deploy(rig, owner, annotations);
  assert.ok(notes.includes(`witan connect ${TARGET}`) && notes.includes(fingerprint), notes);
  const name = `${NAMESPACE}/shop-postgres/postgres-password`;
  return await owner.ask(['secret', 'get', name, `--owner-key=${owner.keyFile}`]);
}

async function play(rig: Rig, owner: Owner): Promise<void> {
  const [sinceMs, row, control] = [Date.now(), randomUUID(), randomUUID()];
  const password = await step('installed the chart for one key', () => install(rig, owner));
  const accepted = owner.write('accepted.json', await owner.ask(['manifest']));
  const access = [`--endpoint=${owner.endpoint}`, `--config-dir=${owner.path('dba')}`];
  const connect = ['connect', TARGET, `--manifest=${accepted}`, `--listen=${LOCAL}`, ...access];
  const argv = [join(owner.dist, 'bin/witan.js'), ...connect, `--key=${owner.path('dba.key.pem')}`];
  const output = await start(process.execPath, argv, /Forwarding from/);
  const ask = (sql: string): Promise<string> =>
    psql(rig, LOCAL, password, sql).finally(() =>
      writeFileSync(owner.path('connect.log'), output()),
    );
  await step('psql wrote and read a row through witan connect', () =>
    capture(rig, 'connect.pcap', async () => {
      await ask(`CREATE TABLE notes AS SELECT '${row}'::text AS note`);
      const queries = ['SELECT note FROM notes, pg_sleep(3)', 'SELECT note FROM notes'];
      assert.deepEqual(await Promise.all(queries.map(ask)), [row, row]);
    }),
  );
  await step("the owner read the row in PostgreSQL's log", async () => {
    await assert.rejects(ask('SELECT note::integer FROM notes'));
    const logs = ['logs', 'statefulset/shop-postgres', `--namespace=${NAMESPACE}`];
    const isLogged = async (): Promise<true | undefined> =>
      (await owner.ask([...logs, `--key=${owner.keyFile}`])).includes(row) || undefined;
    await until('the error in the log', WAIT_MS, isLogged, 2_000);
  });
  await step('a deleted forwarder pod was replaced', async () => {
    await owner.cluster.kubectl('delete', 'pods', '-l=app.kubernetes.io/name=witan-forwarder');
    // Its container runs for a moment longer.
    await until('another forwarder', WAIT_MS, async () => {
      await ask('SELECT pg_sleep(1)').catch(() => undefined);
      return output().split('Connecting to').length > 2 || undefined;
    });
    assert.equal(await ask('SELECT note FROM notes'), row);
  });
  const get = ['get', 'service/shop-postgres', '-o=jsonpath={.spec.clusterIP}:5432'];
  const service = await new Kubernetes(NAMESPACE).kubectl(...get);
  const askDirectly = (): Promise<string> => psql(rig, service, password, `SELECT '${control}'`);
  await step('psql alone, and another key, were refused', async () => {
    await assert.rejects(askDirectly());
    const { stderr } = await owner.tryWitan([...connect, `--key=${owner.keyFile}`]);
    assert.match(stderr, /CLIENT_PORT_CLOSED/);
  });
  // Not captured: witan helm gives Helm the password over the owner's loopback, which is this one.
  await step('opened the port for the control, which ended witan connect', async () => {
    await deploy(rig, owner, { 'witan.dev/ingress': '5432/open' });
    await until('the open port', WAIT_MS, () => askDirectly().catch(() => undefined));
    await waitFor('the refusal', () => output().includes('CLIENT_APPLICATION_DIFFERS'));
  });
  await step("the node's files and traffic have only the control's query", async () => {
    const path = await capture(rig, 'control.pcap', askDirectly);
    const secrets = new Map(Object.entries({ row, password, control }));
    const findings = scan(nodeScope(rig, [EMPTY_DIR_DISKS], sinceMs), secrets);
    assert.deepEqual(findings, [{ secret: 'control', form: 'plain', path }]);
  });
}

export async function connectScenario(rig: Rig): Promise<string | void> {
  if (spawnSync('tcpdump', ['--version']).status !== 0) return 'tcpdump is not installed';
  const missing = await missingFor(rig.charts, ['postgres']);
  if (missing !== undefined) return missing;
  const { registry } = await clusterOf(rig);
  const owner = await installCoordinators(rig, 'connect', 1);
  await serveImages(registry, rig.cache, postgres.images.slice(0, 1));
  try {
    await play(rig, owner);
  } finally {
    for (const child of children) child.kill();
  }
}
