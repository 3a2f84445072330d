/** A held Secret: the API server has no value, and a pod reads it at the usual paths. */
import assert from 'node:assert/strict';
import { until, type Owner } from '@witan/suite';
import { podSpec } from './deploy-checks.ts';
import { inOtherNamespace, install } from '../other-namespace.ts';
import type { KubernetesFixture } from '../fixture.ts';

const FILES = ['/login/db/password', '/etc/password'];
/** Prints the mode and content of each file, once a second. */
const SCRIPT =
  "process.on('SIGTERM', () => process.exit()); setInterval(() => console.log(" +
  `${JSON.stringify(FILES)}.map((file) => (fs.statSync(file).mode & 511).toString(8) + ':' + ` +
  "fs.readFileSync(file)).join(' ')), 1000)";

function write(owner: Owner, password: string): string {
  const spec = podSpec(SCRIPT) as { readonly containers: readonly object[] };
  const volumeMounts = [
    { name: 'login', mountPath: '/login' },
    { name: 'single', mountPath: '/etc/password', subPath: 'password' },
  ];
  const items = [{ key: 'password', path: 'db/password', mode: 0o444 }];
  const volumes = [
    { name: 'login', projected: { sources: [{ secret: { name: 'db', items } }] } },
    { name: 'single', secret: { secretName: 'db' } },
  ];
  const containers = spec.containers.map((one) => ({ ...one, volumeMounts }));
  const pod = {
    kind: 'Pod',
    metadata: { name: 'reader', annotations: { 'witan.dev/logs': '*' } },
    spec: { ...spec, containers, volumes },
  };
  const metadata = { name: 'db', annotations: { 'witan.dev/held': 'true' } };
  const secret = { kind: 'Secret', metadata, stringData: { password } };
  const objects = [pod, secret].map((one) => ({ apiVersion: 'v1', ...one }));
  return owner.write(
    'app.json',
    JSON.stringify({ apiVersion: 'v1', kind: 'List', items: objects }),
  );
}

/** @throws Error if the pod misses a value, or Kubernetes has one */
export async function checkHeldSecrets(fixture: KubernetesFixture): Promise<void> {
  await inOtherNamespace(fixture, 'secrets', async (owner) => {
    const { cluster } = owner;
    const files = (password: string): readonly string[] => {
      return ['-f', write(owner, password), '--namespace', cluster.namespace];
    };
    const importing = (password: string): Promise<string> =>
      owner.ask(['secret', 'set', ...files(password), '--owner-key', owner.keyFile]);
    const reads = (line: string): Promise<true> =>
      until(`the output ${line}`, 60_000, async () => {
        const log = await cluster.kubectl('logs', 'reader', '--container', 'app');
        return log.includes(line) ? true : undefined;
      });
    await cluster.apply((await install(owner)).stdout);
    const early = await owner.tryWitan(['deploy', ...files('first-password')]);
    assert.match(early.stderr, /CLI_SECRETS_MISSING.*db\/password/s);
    await importing('first-password');
    assert.match(await owner.witan(['deploy', ...files('first-password')]), /^Verified/m);
    await reads('444:first-password 644:first-password');
    const objects = await cluster.kubectl('get', 'secret/db', 'pod/reader', '--output=json');
    assert.doesNotMatch(objects, new RegExp(`first-password|${btoa('first-passwo')}`));
    // As in Kubernetes, a file that is mounted with subPath does not follow changes.
    await importing('second-password');
    await reads('444:second-password 644:first-password');
  });
}
