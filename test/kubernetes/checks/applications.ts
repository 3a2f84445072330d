/**
 * The tutorial's commands and charts, with real Helm. They use the namespaces `default` and
 * `blog`. While one application changes, the other keeps its pods and its open connection.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { COORDINATORS, Kubernetes, Owner, run, until } from '@witan/suite';
import type { KubernetesFixture } from '../fixture.ts';

const CHARTS = join(import.meta.dirname, '../../../deploy/examples/charts');
const SHOP = 'helm upgrade --install shop ./shop';
const BLOG = 'helm upgrade --install blog ./blog --namespace blog';
const PASSWORD = 'correct-horse-battery';
const WAIT_MS = 180_000;

const shop = new Kubernetes('default');
const blog = new Kubernetes('blog');

/** Runs a command that must succeed. @returns all that it printed */
async function witan(owner: Owner, line: string): Promise<string> {
  const startedMs = Date.now();
  const { code, stdout, stderr } = await owner.tryWitan(line.split(' '));
  assert.equal(code, 0, `witan ${line}\n${stderr}${stdout}`);
  process.stdout.write(`  witan ${line} (${Math.round((Date.now() - startedMs) / 1000)} s)\n`);
  return stderr + stdout;
}

async function revisions(): Promise<readonly string[]> {
  const text = await run('helm', ['history', 'shop', '--namespace=default', '--output=json']);
  return (JSON.parse(text) as readonly { readonly status: string }[]).map(({ status }) => status);
}

/** Kills the command and its Helm while Helm is changing the release. */
async function killDuringHelm(owner: Owner, line: string): Promise<void> {
  const env = { ...process.env, WITAN_CONFIG_HOME: owner.path('config') };
  const argv = [join(owner.dist, 'bin/witan.js'), ...line.split(' ')];
  const options = { cwd: owner.directory, env, detached: true, stdio: 'ignore' } as const;
  const child = spawn(process.execPath, argv, options);
  const ended = once(child, 'exit');
  const isPending = async (): Promise<boolean> => (await revisions()).at(-1) === 'pending-upgrade';
  await until('a pending upgrade', WAIT_MS, async () => (await isPending()) || undefined);
  assert.ok(child.pid !== undefined);
  process.kill(-child.pid, 'SIGKILL');
  await ended;
  assert.ok(await isPending(), 'Helm was killed before it could finish');
}

/** Waits for a new line of this kind, so that a connection that has stalled does not pass. */
async function says(cluster: Kubernetes, workload: string, line: string): Promise<void> {
  const logs = ['logs', `--selector=app=${workload}`, '--container=app', '--since=2s'];
  await until(`"${line}" from ${workload}`, WAIT_MS, async () => {
    const text = await cluster.kubectl(...logs).catch(() => '');
    return text.split('\n').includes(line) || undefined;
  });
}

/** Changes if a pod is replaced or a container restarts. */
function podsOf(cluster: Kubernetes, ...workloads: readonly string[]): Promise<string> {
  const counts = '.status.initContainerStatuses[*].restartCount';
  const columns = `UID:.metadata.uid,INIT:${counts},MAIN:${counts.replace('initC', 'c')}`;
  const selector = `--selector=app in (${workloads.join()})`;
  return cluster.kubectl('get', 'pods', selector, `--output=custom-columns=${columns}`);
}

/** The number of reference values of each workload; more than one during a rollout. */
async function accepted(owner: Owner): Promise<Readonly<Record<string, number>>> {
  const { workloads } = JSON.parse(await owner.witan(['manifest'])) as {
    readonly workloads: Readonly<Record<string, { readonly referenceValues: readonly unknown[] }>>;
  };
  const entries = Object.entries(workloads);
  return Object.fromEntries(entries.map(([name, one]) => [name, one.referenceValues.length]));
}

/** All Secrets of the shop's namespace, with Helm's releases unpacked. */
async function visibleToHost(): Promise<string> {
  type Secrets = { readonly items: readonly { readonly data?: Record<string, string> }[] };
  const values = (await shop.json<Secrets>('get', 'secrets')).items.flatMap(({ data = {} }) =>
    Object.entries(data).map(([key, value]) =>
      key === 'release' ? gunzipSync(Buffer.from(atob(value), 'base64')).toString() : atob(value),
    ),
  );
  const text = values.join('\n');
  return [
    text,
    ...(text.match(/[\w+/]{16,}=*/g) ?? []).map((one) => Buffer.from(one, 'base64')),
  ].join('\n');
}

async function fiveCommands(owner: Owner): Promise<void> {
  const install = 'install --simulated --apply';
  assert.notEqual((await owner.tryWitan(install.split(' '), /Waiting for the/)).code, 0);
  const installed = await witan(owner, install);
  const [, key = '', id] = /Back up (\S+):.*\nCluster ID: (\w+)/.exec(installed) ?? [];
  assert.ok(readFileSync(key, 'utf8').endsWith(`Witan-Cluster: ${id}\n`));
  await witan(owner, `${SHOP} --mesh`);
  await witan(owner, BLOG);
  await witan(owner, 'doctor');
  assert.match(await witan(owner, 'helm rollback shop'), /stays at revision 1/);
  assert.deepEqual(readdirSync(owner.directory).toSorted(), ['blog', 'config', 'shop']);
  await says(shop, 'shop-web', 'hello: the database says ok on connection 1');
  await says(blog, 'blog-reader', 'read first post on connection 1');
}

/** Without `--mesh`, which the release keeps. */
async function updateShop(owner: Owner): Promise<void> {
  const others = (): Promise<readonly string[]> =>
    Promise.all([podsOf(blog, 'blog-server', 'blog-reader'), podsOf(shop, 'shop-db')]);
  const [pods, values] = [await others(), await accepted(owner)];
  const upgrade = `${SHOP} --set greeting=welcome --wait`;
  await killDuringHelm(owner, upgrade);
  assert.match(await witan(owner, upgrade), /Removing revision 2, which was interrupted/);
  assert.deepEqual(await revisions(), ['superseded', 'deployed']);
  await says(shop, 'shop-web', 'welcome: the database says ok on connection 1');
  assert.deepEqual(await accepted(owner), values);
  await witan(owner, 'helm test shop');
  const killed = await owner.tryWitan(['helm', 'rollback', 'shop'], /Rollback was a success/);
  assert.notEqual(killed.code, 0);
  await witan(owner, 'helm rollback shop');
  assert.deepEqual(await revisions(), ['superseded', 'superseded', 'deployed']);
  await says(shop, 'shop-web', 'hello: the database says ok on connection 1');
  assert.deepEqual(await accepted(owner), values);
  await says(blog, 'blog-reader', 'read first post on connection 1');
  assert.deepEqual(await others(), pods);
}

/** The second machine has the charts and the key, and nothing else. */
async function updateBlogElsewhere(owner: Owner, key: string): Promise<void> {
  const pods = (): Promise<readonly string[]> =>
    Promise.all([podsOf(shop, 'shop-db', 'shop-web'), podsOf(blog, 'blog-reader')]);
  const before = await pods();
  // The other steps may have a second installation.
  const upgrade = `${BLOG} --set title=news --owner-key ${key} --endpoint ${owner.endpoint}`;
  assert.match(await witan(owner, upgrade), /First contact/);
  await says(blog, 'blog-reader', 'read news on connection 2');
  await says(shop, 'shop-web', 'hello: the database says ok on connection 1');
  assert.deepEqual(await pods(), before);
}

async function holdSecrets(owner: Owner): Promise<void> {
  // The control: the scan finds the password that is not held.
  const exposed = atob(
    await shop.kubectl('get', 'secret/shop-login', '-o=jsonpath={.data.password}'),
  );
  assert.ok((await visibleToHost()).includes(exposed));
  await witan(owner, 'helm uninstall shop --wait');
  assert.deepEqual(Object.keys(await accepted(owner)).toSorted(), ['blog-reader', 'blog-server']);
  await witan(owner, `helm install shop ./shop --mesh --hold-secrets --set password=${PASSWORD}`);
  const database = await podsOf(shop, 'shop-db');
  await witan(owner, `${SHOP} --reuse-values --set greeting=again`);
  await says(shop, 'shop-web', 'again: the database says ok on connection 1');
  assert.equal(await podsOf(shop, 'shop-db'), database);
  const mounted = await shop.kubectl('get', 'pods', '-l', 'app=shop-db', '-o=name');
  const read = "process.stdout.write(fs.readFileSync('/login/password'))";
  assert.equal(await shop.runIn(mounted.trim(), read), PASSWORD);
  assert.ok(!(await visibleToHost()).includes(PASSWORD));
}

/**
 * The commands of docs/install/kubernetes.md, which must not wait for the Coordinators' grace
 * period.
 */
async function uninstall(): Promise<void> {
  const own = ['--selector=app.kubernetes.io/instance=witan'];
  await run('helm', ['uninstall', 'shop', '--namespace=default', '--ignore-not-found']);
  await blog.remove(false);
  await shop.kubectl('delete', 'statefulset', ...own, '--cascade=orphan');
  await shop.kubectl('delete', 'pod', ...own, '--grace-period=1', '--timeout=90s');
  const kinds = 'service,serviceaccount,configmap,secret,networkpolicy,pdb,controllerrevision,pvc';
  await shop.kubectl('delete', kinds, ...own);
}

/** @returns why the step is skipped */
export async function checkApplications({
  owner: { directory, dist },
}: KubernetesFixture): Promise<string | undefined> {
  if ((await run('helm', ['version']).catch(() => '')) === '') return 'helm is not installed';
  const taken = await shop.kubectl('get', 'namespace/blog', '--ignore-not-found');
  if (taken !== '' || (await shop.pods(COORDINATORS)).length > 0)
    return 'the namespace blog, or Coordinators in the namespace default, exist already';
  const [first, second] = ['first', 'second'].map((name) => {
    cpSync(CHARTS, join(directory, name), { recursive: true });
    return new Owner(shop, join(directory, name), dist);
  });
  assert.ok(first !== undefined && second !== undefined);
  try {
    await fiveCommands(first);
    await updateShop(first);
    const key = first.path('config/installations/witan/keys/owner.key.pem');
    await updateBlogElsewhere(second, key);
    await holdSecrets(first);
    await witan(first, 'doctor');
  } finally {
    await uninstall();
  }
  return undefined;
}
