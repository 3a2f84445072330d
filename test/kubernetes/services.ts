/**
 * A sealing provider and a floor keeper in a pod of their own. Etcd comes from the machine that
 * runs the test, and Node from the Coordinators' image, so that no other image is needed.
 */
import { readFile } from 'node:fs/promises';
import { delimiter, join } from 'node:path';
import { until, type Kubernetes } from '@witan/suite';
import { bundle } from '../../scripts/build/bundle.ts';
import { ETCD_PORT, TRANSIT_PORT } from './service-ports.ts';
import type { KubernetesFixture } from './fixture.ts';

const NAME = 'services';
const DIRECTORY = '/work';
const WAIT_MS = 60_000;
const root = join(import.meta.dirname, '../..');

/** Programs that have to be installed here. */
const PROGRAMS = ['etcd', 'etcdctl'];
/** Waits for the last file, and becomes the program. */
const WAIT = `const { existsSync } = require('node:fs');
const timer = setInterval(() => {
  if (!existsSync('complete')) return;
  clearInterval(timer);
  import('${DIRECTORY}/services.js');
}, 100);`;
/** Writes standard input, which is in base64, into a file that appears when it is complete. */
const RECEIVE = `const { renameSync, writeFileSync } = require('node:fs');
const { text } = require('node:stream/consumers');
text(process.stdin).then((content) => {
  const [, path] = process.argv;
  writeFileSync(path + '.part', Buffer.from(content, 'base64'), { mode: 0o755 });
  renameSync(path + '.part', path);
});`;

async function send(
  { cluster }: KubernetesFixture,
  name: string,
  content: Uint8Array,
): Promise<void> {
  const input = Buffer.from(content).toString('base64');
  await cluster.runIn(NAME, RECEIVE, { args: [`${DIRECTORY}/${name}`], input });
}

/** The file of a program on this machine, or undefined. */
async function programFile(name: string): Promise<Uint8Array | undefined> {
  for (const directory of (process.env['PATH'] ?? '').split(delimiter)) {
    const content = await readFile(join(directory, name)).catch(() => undefined);
    if (content !== undefined) return content;
  }
  return undefined;
}

/** Starts both services. @returns the file for `witan install --settings`, or why there is none */
export async function startServices(
  fixture: KubernetesFixture,
): Promise<{ readonly settings: string } | { readonly missing: string }> {
  const { cluster } = fixture;
  const host = `${NAME}.${cluster.namespace}.svc`;
  const programs = new Map<string, Uint8Array>();
  for (const name of PROGRAMS) {
    const content = await programFile(name);
    if (content === undefined) return { missing: `${name} is not installed here` };
    programs.set(name, content);
  }
  // As one file, because the pod gets no other.
  const entries = { services: 'test/kubernetes/services-main.ts' };
  await bundle(root, fixture.owner.path('services'), entries, false);
  programs.set('services.js', await readFile(fixture.owner.path('services/services.js')));
  await cluster.apply(JSON.stringify(await objects(cluster, host)));
  await cluster.started(NAME);
  for (const [name, content] of programs) await send(fixture, name, content);
  await send(fixture, 'complete', new Uint8Array());
  const settings = await until('the settings of the services', WAIT_MS, async () => {
    const text = await cluster.runIn(NAME, readScript('settings.json'));
    return text === '' ? undefined : text;
  });
  return { settings: fixture.owner.write('settings.json', settings) };
}

/** Lets replicas write to the etcd, as the manual says. */
export async function trustReplicas(fixture: KubernetesFixture): Promise<void> {
  const authority = await fixture.owner.ask(['floor', 'identity']);
  await send(fixture, 'clients.pem', Buffer.from(authority));
  await until('the etcd to take the replicas', WAIT_MS, async () => {
    const text = await fixture.cluster.runIn(NAME, readScript('trusted.pem'));
    return text === '' ? undefined : text;
  });
}

function readScript(name: string): string {
  return `try { process.stdout.write(require('node:fs').readFileSync('${name}')); } catch {}`;
}

async function objects(cluster: Kubernetes, host: string): Promise<object> {
  const image = await cluster.coordinatorImage();
  const labels = { app: NAME };
  const metadata = { name: NAME, labels };
  const ports = [TRANSIT_PORT, ETCD_PORT].map((port) => ({ name: `port-${port}`, port }));
  const container = {
    name: NAME,
    image,
    imagePullPolicy: 'IfNotPresent',
    command: ['/usr/local/bin/node', '-e', WAIT, DIRECTORY, host],
    workingDir: DIRECTORY,
    env: [
      { name: 'TMPDIR', value: DIRECTORY },
      { name: 'PATH', value: DIRECTORY },
    ],
    volumeMounts: [{ name: 'work', mountPath: DIRECTORY }],
  };
  const spec = { containers: [container], volumes: [{ name: 'work', emptyDir: {} }] };
  return {
    apiVersion: 'v1',
    kind: 'List',
    items: [
      { apiVersion: 'v1', kind: 'Service', metadata, spec: { selector: labels, ports } },
      { apiVersion: 'v1', kind: 'Pod', metadata, spec },
    ],
  };
}
