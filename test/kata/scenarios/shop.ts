/** The example shop in the mesh, with a held Secret, survives the loss of the leader. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { describeError } from '@witan/core';
import { COORDINATORS, until, type Owner } from '@witan/suite';
import { clusterOf, NATIVE_CLASS, WAIT_MS } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import type { PodGuest } from '../hypervisor.ts';
import { recordPod } from '../record-pod.ts';
import type { Registry } from '../registry.ts';
import { REPOSITORY, step, type Rig } from '../rig.ts';

const filesOf = ({ cluster }: Owner): readonly string[] => [
  '--file=shop.yaml',
  '--config=witan.json',
  `--namespace=${cluster.namespace}`,
];
const CALLER = { 'witan.dev/calls': 'orders:8443', 'witan.dev/logs': '*' };
const CONFIGURATION = {
  options: { mesh: true, 'image-configurations': 'images.json' },
  secrets: [{ name: 'payments' }],
  workloads: [
    { match: { name: 'storefront' }, annotations: { ...CALLER, 'witan.dev/ingress': '8443/open' } },
    { match: { name: 'receipts' }, annotations: CALLER },
  ],
};
const [FIRST_KEY, SECOND_KEY] = ['first-payment-key', 'second-payment-key'];

const sha256 = (value: string): string => createHash('sha256').update(value).digest('hex');

/** The example with real images, a Secret for `orders`, and its emptyDir in memory. */
async function shopYaml(registry: Registry): Promise<string> {
  const program = readFileSync(join(import.meta.dirname, 'shop-main.ts'));
  const files = [
    { path: 'shop.mts', mode: 0o644, content: program },
    {
      path: 'orders',
      mode: 0o755,
      content: Buffer.from("#!/usr/local/bin/node\nimport('/shop.mts');"),
    },
  ];
  let yaml = readFileSync(join(REPOSITORY, 'deploy/examples/shop.yaml'), 'utf8');
  for (const name of ['storefront', 'orders', 'receipts', 'catalogue']) {
    const repository = `registry.example.com/shop/${name}`;
    const content = { entrypoint: ['/orders'], layers: registry.nodeLayers() };
    const image = await registry.add(repository, files, content);
    yaml = yaml.replaceAll(new RegExp(`${repository}\\S+`, 'g'), image);
  }
  const volumes = `            - { name: payments, mountPath: /payments }
      volumes:
        - { name: payments, secret: { secretName: payments } }
        - { name: data, emptyDir: { medium: Memory } }
`;
  return `${yaml.replace(/^ {6}volumes:\n.*\n.*emptyDir: \{\}\n/m, volumes)}---
apiVersion: v1
kind: Secret
metadata: { name: payments, namespace: shop }
stringData: { key: ${FIRST_KEY} }
`;
}

/** Deploys the shop in the namespace of an owner's Coordinators. */
export async function deployShopFor(rig: Rig, owner: Owner, runtimeClass: string): Promise<Owner> {
  const { registry } = await clusterOf(rig);
  const yaml = (await shopYaml(registry))
    .replaceAll(NATIVE_CLASS, runtimeClass)
    .replaceAll(/(?<=name(?:space)?: )shop(?=\s)|shop(?=\.svc)/g, owner.cluster.namespace);
  owner.write('shop.yaml', yaml);
  owner.write('images.json', JSON.stringify(registry.configurations));
  owner.write('witan.json', JSON.stringify(CONFIGURATION));
  await step('deployed the shop', async () => {
    const deploy = ['deploy', ...filesOf(owner), '--timeout=420'];
    assert.match((await owner.tryWitan(deploy)).stderr, /CLI_SECRETS_MISSING/);
    await owner.ask(['secret', 'set', ...filesOf(owner), '--owner-key', owner.keyFile]);
    assert.match(await owner.witan(deploy), /^Verified/m);
  });
  return owner;
}

/** The owner of the last shop that `deployShop` has deployed. */
let shopOwner: Owner | undefined;

/** Deploys the shop and its Coordinators, unless they still run. */
export async function deployShop(rig: Rig): Promise<Owner> {
  if (shopOwner === undefined || (await shopOwner.cluster.pods(COORDINATORS)).length === 0)
    shopOwner = await deployShopFor(rig, await installCoordinators(rig, 'shop', 3), NATIVE_CLASS);
  return shopOwner;
}

/** Waits until a container's log matches, and returns the log. */
export async function logMatching(
  { cluster }: Owner,
  pod: string,
  container: string,
  pattern: RegExp,
): Promise<string> {
  const read = async (): Promise<string | undefined> => {
    const log = await cluster.kubectl('logs', pod, '-c', container).catch(() => '');
    return pattern.test(log) ? log : undefined;
  };
  return await until(`${pattern} from ${container} in ${pod}`, WAIT_MS, read, 1_000);
}

/** The names of the pods of one of the shop's workloads. */
export async function podsOf({ cluster }: Owner, app: string): Promise<readonly string[]> {
  const pods = await cluster.pods(`app=${app}`);
  return pods.filter((pod) => !pod.metadata.deletionTimestamp).map((pod) => pod.metadata.name);
}

/** The request to a Service of a customer who trusts only the cluster's root CA. */
async function visit(owner: Owner, service: string, port: number, name: string): Promise<string> {
  const host = await owner.cluster.kubectl('get', 'svc', service, '-o=jsonpath={.spec.clusterIP}');
  const trust = { ca: owner.read('root.pem'), servername: name };
  const request = get({ host, port, ...trust, agent: false, signal: AbortSignal.timeout(30_000) });
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  return await text(response);
}

/** Waits for an order that was paid with this key. The owner needs `root.pem`. */
export async function order(owner: Owner, key: string = FIRST_KEY): Promise<string> {
  const attempt = async (): Promise<string | undefined> => {
    const body = await visit(owner, 'storefront', 443, 'shop.example.com').catch(String);
    owner.write('last-order.txt', body);
    return body.includes(`"schema":"migrated","payments":"${sha256(key)}"`) ? body : undefined;
  };
  return await until('an order through the storefront', WAIT_MS, attempt, 1_000);
}

export async function leaderOf(
  owner: Owner,
): Promise<{ readonly slot: string; readonly epoch: number }> {
  const { epoch, members } = JSON.parse(await owner.ask(['cluster', 'members', '--json'])) as {
    readonly epoch: number;
    readonly members: readonly { readonly slot: string; readonly role: string }[];
  };
  return { epoch, slot: members.find(({ role }) => role === 'leader')?.slot ?? '' };
}

/** @param guests those of the shop and its Coordinators */
export async function checkProtection(owner: Owner, guests: readonly PodGuest[]): Promise<void> {
  const { cluster } = owner;
  const [receipts = ''] = await podsOf(owner, 'receipts');
  const log = await logMatching(owner, receipts, 'worker', /orders: \{.*\nstorefront: .*\n/);
  assert.doesNotMatch(log, /storefront: (?!denied)/);
  assert.match(log, /^nameserver 127\.0\.0\.1$/m);
  await assert.rejects(visit(owner, 'orders', 8443, 'orders'), /ECONNRESET|disconnected/);
  const objects = await cluster.kubectl('get', 'secrets,pods,statefulsets', '-o=json');
  assert.doesNotMatch(objects, new RegExp(`${FIRST_KEY}|${btoa(FIRST_KEY.slice(0, 15))}`));
  // The termination message of a container with hidden output is hidden too.
  const refusals = guests
    .flatMap(({ recording }) => recording.refusals)
    .filter((refusal) => !refusal.startsWith('GetDiagnosticDataRequest'));
  assert.deepEqual(refusals, [], 'the policies allow every request of an honest host');
  await assert.rejects(cluster.kubectl('exec', 'orders-0', '-c', 'api', '--', '/orders'), (error) =>
    describeError(error).includes('ExecProcessRequest is blocked by policy'),
  );
}

export async function shopScenario(rig: Rig): Promise<void> {
  const { hypervisor } = await clusterOf(rig);
  const earlier = hypervisor.guests.length;
  const owner = await deployShop(rig);
  const { cluster } = owner;
  owner.write('root.pem', await owner.ask(['root-ca']));
  const first = await step('an order crossed the mesh', () => order(owner, FIRST_KEY));
  await step('unlisted calls and exec were refused', () =>
    checkProtection(owner, hypervisor.guests.slice(earlier)),
  );
  await recordPod(rig, owner, 'orders-0', 'go/meshed-orders');
  const before = await leaderOf(owner);
  const lost = hypervisor.guestOf(before.slot);
  await step(`powered off the leader, ${before.slot}`, async () => {
    await lost.guest.stop();
    const after = await until('another leader', WAIT_MS, async () => {
      const leader = await leaderOf(owner).catch(() => before);
      return ['', before.slot].includes(leader.slot) ? undefined : leader;
    });
    assert.equal(after.epoch, before.epoch);
    assert.equal(await order(owner, FIRST_KEY), first);
  });
  await step('a new value of the held Secret reached the running pod', async () => {
    owner.write('shop.yaml', owner.read('shop.yaml').replace(FIRST_KEY, SECOND_KEY));
    await owner.ask(['secret', 'set', ...filesOf(owner), '--owner-key', owner.keyFile]);
    const second = await order(owner, SECOND_KEY);
    assert.equal(second, first.replace(sha256(FIRST_KEY), sha256(SECOND_KEY)));
  });
  await step('the replica rejoined, and the deployment verified', async () => {
    await until(`a new guest for ${before.slot}`, WAIT_MS, () =>
      Promise.resolve(hypervisor.guestOf(before.slot) !== lost || undefined),
    );
    await logMatching(owner, before.slot, 'coordinator', /"phase":"serving"/);
    await cluster.ready(COORDINATORS, 3, WAIT_MS);
    const report = await owner.ask(['verify', '--manifest=witan-deployment/made/manifest.json']);
    owner.write('verify.txt', report);
    assert.match(report, /3 of 3 endpoints.*^Verified/ms);
  });
}
