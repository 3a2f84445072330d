/** Two replicas serve a company CA's certificate. A deploy key releases them and renews it. */
import assert from 'node:assert/strict';
import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Owner, until } from '@witan/suite';
import { nodeScope } from '../../charts/release.ts';
import { scan } from '../../charts/scan.ts';
import { CompanyCa } from '../../support/company-ca.ts';
import { ask, renewUnderLoad, serialIn, type Site } from '../../support/https-load.ts';
import { clusterOf, NATIVE_CLASS } from '../cluster.ts';
import { installCoordinators, VALUES } from '../coordinators.ts';
import { step, type Rig } from '../rig.ts';
import { EMPTY_DIR_DISKS } from './connect.ts';

type Tool = 'deploy' | 'helm';

const [NAME, PORT] = ['shop.example.com', 8080];
const PROGRAM = `require('http').createServer((_, out) => out.end(process.argv[2])).listen(${PORT});
process.on('SIGTERM', () => process.exit());`;
/** Also the control of the scan, because Kubernetes stores it. */
const [FIRST, SECOND] = ['first-release-of-the-site', 'second-release-of-the-site'];
const WAIT_SECONDS = 180;

function deployment(image: string, version: string, certificate: string): string {
  const labels = { app: 'site' };
  const annotations = {
    'witan.dev/ingress': `${PORT}/tls`,
    'witan.dev/ingress-certificate': certificate,
  };
  const spec = {
    runtimeClassName: NATIVE_CLASS,
    terminationGracePeriodSeconds: 2,
    containers: [{ name: 'app', image, args: [version] }],
  };
  return JSON.stringify({
    apiVersion: 'apps/v1',
    kind: 'Deployment',
    metadata: { name: 'site', annotations },
    spec: {
      replicas: 2,
      strategy: { rollingUpdate: { maxSurge: 2 } },
      selector: { matchLabels: labels },
      template: { metadata: { labels }, spec },
    },
  });
}

async function releaser(
  rig: Rig,
  tool: Tool,
): Promise<(by: Owner, version: string, certificate?: string) => Promise<string>> {
  const { registry } = await clusterOf(rig);
  const image = await registry.add(
    'registry.example.com/site',
    [{ path: 'app.cjs', mode: 0o644, content: Buffer.from(PROGRAM) }],
    { entrypoint: ['/usr/local/bin/node', '/app.cjs'], layers: registry.nodeLayers() },
  );
  return (by, version, certificate = 'tls') => {
    mkdirSync(by.path('chart/templates'), { recursive: true });
    by.write('chart/Chart.yaml', 'apiVersion: v2\nname: site\nversion: 1.0.0\n');
    const file = by.write('chart/templates/site.yaml', deployment(image, version, certificate));
    const command = {
      deploy: ['deploy', '--application=site', `--file=${file}`],
      helm: ['helm', 'upgrade', '--install', 'site', './chart'],
    }[tool];
    const images = by.write('images.json', JSON.stringify(registry.configurations));
    return signed(
      by,
      ...command,
      `--namespace=${by.cluster.namespace}`,
      `--image-configurations=${images}`,
      `--timeout=${WAIT_SECONDS}s`,
    );
  };
}

function signed(by: Owner, ...argv: readonly string[]): Promise<string> {
  return by.ask([...argv, `--owner-key=${by.keyFile}`]);
}

/** Waits until both replicas answer, and checks their version and certificate. */
async function served(
  { cluster }: Owner,
  ca: CompanyCa,
  body: string,
  chain: string,
): Promise<Site> {
  await cluster.ready('app=site', 2, WAIT_SECONDS * 1000);
  const list = await cluster.kubectl('get', 'pods', '-l=app=site', '-o=jsonpath={..status.podIP}');
  const hosts = list.trim().split(' ');
  assert.equal(hosts.length, 2);
  const site = { hosts, port: PORT, servername: NAME, ca: readFileSync(ca.rootFile) };
  for (const host of hosts) {
    let last = '';
    const answer = await until(
      () => `HTTPS at ${host}: ${last}`,
      75_000,
      () => ask(site, host).catch((error: unknown) => void (last = String(error))),
    );
    assert.deepEqual(answer, { body, serial: serialIn(chain) });
  }
  return site;
}

/** The pipeline has only its key and public files. */
async function grant(owner: Owner): Promise<Owner> {
  const ci = new Owner(owner.cluster, `${owner.directory}-ci`, owner.dist, 'ci');
  await ci.witan(['owner', 'create', '--name=ci', '--out=witan-deployment/keys']);
  const [key, file] = [ci.keyFile.replace('.key.', '.pub.'), ci.path('witan-cluster.json')];
  await signed(owner, 'application', 'grant', 'site', `--key=${key}`, `--out=${file}`);
  // The published values still have the Coordinators' block device, which this test removes.
  ci.write(VALUES, owner.read(VALUES));
  await ci.ask(['context', 'import', file]);
  return ci;
}

export async function httpsScenario(rig: Rig, tool: Tool): Promise<void> {
  const [sinceMs, namespace] = [Date.now(), `https-${tool}`];
  const owner = await installCoordinators(rig, namespace, 1);
  const [release, ca] = [await releaser(rig, tool), new CompanyCa(join(owner.directory, 'ca'))];
  const [name, request] = [`${namespace}/tls`, owner.path('site.csr')];
  await step('the owner installed two replicas', () => release(owner, FIRST, ''));
  const chain = await step('and gave them a certificate', async () => {
    await signed(owner, 'certificate', 'request', name, `--name=${NAME}`, `--out=${request}`);
    const issued = ca.issue(request);
    await signed(owner, 'certificate', 'set', name, `--chain=${issued}`);
    await release(owner, FIRST);
    await served(owner, ca, FIRST, issued);
    return issued;
  });
  const ci = await step('granted a deploy key', () => grant(owner));
  const site = await step('it released another version', async () => {
    await release(ci, SECOND);
    return await served(owner, ca, SECOND, chain);
  });
  const renewed = ca.issue(request);
  await step('it renewed the chain without a failed request, and cannot read the key', async () => {
    await renewUnderLoad(site, renewed, () =>
      signed(ci, 'certificate', 'set', name, `--chain=${renewed}`),
    );
    const read = ['secret', 'get', `${name}/tls.key`, `--owner-key=${ci.keyFile}`];
    const { stderr } = await ci.tryWitan([...read, `--endpoint=${ci.endpoint}`]);
    assert.match(stderr, /CLI_KEY_NOT_AN_OWNER|CLI_OWNERS_NEEDED/);
  });
  await step('a purge and a rollback kept the renewed pair', async () => {
    await signed(owner, 'purge', '*', '--delete-data');
    if (tool === 'deploy') await release(ci, FIRST);
    else await signed(ci, 'helm', 'rollback', 'site', `--namespace=${namespace}`);
    await served(owner, ca, FIRST, renewed);
  });
  await step("the node's files have the control, but not the key", async () => {
    const pem = await signed(owner, 'secret', 'get', `${name}/tls.key`);
    // This part of the PEM text encodes only the private scalar.
    const key = pem.split('\n')[2]?.slice(0, 24) ?? '';
    const found = scan(
      nodeScope(rig, [EMPTY_DIR_DISKS], sinceMs),
      new Map(Object.entries({ key, control: SECOND })),
    );
    assert.deepEqual(
      new Set(found.map(({ secret }) => secret)),
      new Set(['control']),
      JSON.stringify(found),
    );
  });
}
