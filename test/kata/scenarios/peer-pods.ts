/** Three Coordinators and a meshed application run as peer pods, next to a pod on bare metal. */
import assert from 'node:assert/strict';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, chmodSync, readdirSync } from 'node:fs';
import { join } from 'node:path';
import type { Owner } from '@witan/suite';
import { isRefusal } from '../agent.ts';
import { clusterOf, NATIVE_CLASS, PEER_POD_CLASS } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import { forwarderOf } from '../peer-pod.ts';
import { recordPod } from '../record-pod.ts';
import { step, type Rig } from '../rig.ts';
import { createWithoutInitializer } from './hostile-host.ts';
import { logMatching, podsOf } from './shop.ts';

const NAMESPACE = 'peers';
const FILES = ['--file=peers.yaml', '--config=witan.json', `--namespace=${NAMESPACE}`];
const CONFIGURATION = {
  options: { mesh: true, 'image-configurations': 'images.json' },
  secrets: [{ name: 'payments' }],
};
const KEY = 'key-of-the-peer-pods';
const GATE = '/run/kata-containers/sandbox/ephemeral/witan/.started';

/** Serves the digest of its Secret, and logs the answers of the other workload. */
const PROGRAM = `const key = require('fs').readFileSync('/payments/key');
const digest = require('crypto').hash('sha256', key);
require('http').createServer((_, response) => response.end(digest)).listen(8080);
const call = async () => (await fetch('http://' + process.argv[2] + ':8080')).text();
setInterval(() => call().then(console.log, (error) => console.log(String(error.cause))), 3000);
process.on('SIGTERM', () => process.exit(0));`;

/** Serves the evidence port and a control port, and logs which of them it can reach. */
const SCANNER = `const net = require('net');
const reach = (port) => new Promise((done) => net.createServer().listen(port, () =>
  net.connect(port, '127.0.0.1', () => done('open')).on('error', ({ code }) => done(code))));
Promise.all([8006, 8007].map(reach)).then((results) => console.log('ports: ' + results));
process.on('SIGTERM', () => process.exit(0));`;

const scanner = (image: string): string => `---
apiVersion: apps/v1
kind: Deployment
metadata: { name: scanner }
spec:
  selector: { matchLabels: { app: scanner } }
  template:
    metadata:
      labels: { app: scanner }
      annotations: { witan.dev/mesh: 'false', witan.dev/logs: '*' }
    spec:
      runtimeClassName: ${PEER_POD_CLASS}
      containers: [{ name: worker, image: '${image}', command: [/usr/local/bin/node, /scan.cjs] }]
`;

const workload = (name: string, runtimeClass: string, other: string, image: string): string => `---
apiVersion: apps/v1
kind: Deployment
metadata: { name: ${name} }
spec:
  selector: { matchLabels: { app: ${name} } }
  template:
    metadata:
      labels: { app: ${name} }
      annotations: { witan.dev/calls: '${other}:8080', witan.dev/logs: '*' }
    spec:
      runtimeClassName: ${runtimeClass}
      containers:
        - name: worker
          image: ${image}
          args: [${other}]
          volumeMounts:
            - { name: payments, mountPath: /payments }
            - { name: scratch, mountPath: /scratch }
      volumes:
        - { name: payments, secret: { secretName: payments } }
        - { name: scratch, emptyDir: {} }
---
apiVersion: v1
kind: Service
metadata: { name: ${name} }
spec: { selector: { app: ${name} }, ports: [{ port: 8080 }] }
`;

async function deploy(rig: Rig, owner: Owner): Promise<void> {
  const { registry } = await clusterOf(rig);
  const image = await registry.add(
    'registry.example.com/peers/worker',
    [
      { path: 'main.cjs', mode: 0o644, content: Buffer.from(PROGRAM) },
      { path: 'scan.cjs', mode: 0o644, content: Buffer.from(SCANNER) },
    ],
    { entrypoint: ['/usr/local/bin/node', '/main.cjs'], layers: registry.nodeLayers() },
  );
  const objects = [
    `apiVersion: v1\nkind: Secret\nmetadata: { name: payments }\nstringData: { key: ${KEY} }\n`,
    workload('receipts', PEER_POD_CLASS, 'ledger', image),
    workload('ledger', NATIVE_CLASS, 'receipts', image),
    scanner(image),
  ];
  owner.write('peers.yaml', objects.join(''));
  owner.write('images.json', JSON.stringify(registry.configurations));
  owner.write('witan.json', JSON.stringify(CONFIGURATION));
  const command = ['deploy', ...FILES, '--timeout=420'];
  assert.match((await owner.tryWitan(command)).stderr, /CLI_SECRETS_MISSING/);
  await owner.ask(['secret', 'set', ...FILES, '--owner-key', owner.keyFile]);
  assert.match(await owner.witan(command), /^Verified/m);
}

/** Runs the installation's CronJob once, on a directory of the node. */
async function backUp(rig: Rig, owner: Owner): Promise<void> {
  const path = join(rig.directory, 'backups');
  mkdirSync(path);
  chmodSync(path, 0o777);
  await owner.cluster.apply(`apiVersion: v1
kind: PersistentVolume
metadata: { name: witan-backups }
spec:
  capacity: { storage: 2Gi }
  accessModes: [ReadWriteOnce]
  claimRef: { namespace: ${NAMESPACE}, name: witan-backups }
  hostPath: { path: ${path} }
`);
  await owner.cluster.kubectl('create', 'job', 'now', '--from=cronjob/witan-backups');
  await logMatching(owner, 'job/now', 'backup', /^Saved /m);
  const file = join(path, readdirSync(path).find((name) => name.endsWith('.backup')) ?? '');
  const report = await owner.witan(['backup', 'verify', file, '--key', owner.keyFile]);
  assert.match(report, /Shares decrypted: 1/);
  // This fails unless it reproduces the Coordinators' initdata.
  await owner.witan(['backup', 'extract', file, '--out=extracted']);
}

export async function peerPodsScenario(rig: Rig): Promise<string | undefined> {
  if (!existsSync(forwarderOf(rig))) return `${forwarderOf(rig)} is missing`;
  const { hypervisor } = await clusterOf(rig);
  const earlier = hypervisor.guests.length;
  const owner = await installCoordinators(rig, NAMESPACE, 3, 'az-snp');
  await step('deployed two peer pods and a pod on bare metal', () => deploy(rig, owner));
  await step('two have the held Secret, and call each other in the mesh', async () => {
    const answer = new RegExp(createHash('sha256').update(KEY).digest('hex'));
    for (const name of ['receipts', 'ledger'])
      await logMatching(owner, `deployment/${name}`, 'worker', answer);
    const objects = await owner.cluster.kubectl('get', 'secrets,pods', '-o=json');
    assert.doesNotMatch(objects, new RegExp(`${KEY}|${btoa(KEY.slice(0, 18))}`));
    const refusals = hypervisor.guests
      .slice(earlier)
      .flatMap(({ recording }) => recording.refusals);
    assert.deepEqual(
      refusals.filter((one) => !one.startsWith('GetDiagnosticDataRequest')),
      [],
    );
  });
  await step('the peer pod outside the mesh cannot reach the evidence port', () =>
    logMatching(owner, 'deployment/scanner', 'worker', /ports: ECONNREFUSED,open/),
  );
  await recordPod(rig, owner, (await podsOf(owner, 'receipts'))[0] ?? '', 'go/peer-pod');
  await step('the scheduled backup verified', () => backUp(rig, owner));
  await step("the forwarder's directory did not open the start gate", async () => {
    const [forged, honest] = await createWithoutInitializer(rig, owner, (creation) => {
      const mount = { destination: '/gate', source: GATE, type: 'bind', options: [] };
      return { ...creation, OCI: { ...creation.OCI, Mounts: [mount] } };
    });
    assert.ok(isRefusal(forged), forged.message);
    assert.match(honest.message, /Is a directory|EISDIR/);
  });
  return undefined;
}
