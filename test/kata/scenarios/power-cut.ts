/** With `--auto-unseal`, every guest loses power, and the cluster serves again without an owner. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { JsonObject } from '@bufbuild/protobuf';
import { until, type Owner } from '@witan/suite';
import { AGENT, codecOf, isRefusal } from '../agent.ts';
import { clusterOf, NATIVE_CLASS, WAIT_MS } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import { compile } from '../guest-root.ts';
import type { Guest } from '../guest.ts';
import type { Hypervisor, Interceptor } from '../hypervisor.ts';
import { step, type Rig } from '../rig.ts';
import type { Call, Reply } from '../ttrpc.ts';
import { logMatching } from './shop.ts';

const DEVICE = '/dev/sev-guest';
const [COORDINATOR, APP] = ['witan-0', 'app'];

/** The key depends on the guest's host data and on the request. */
const START_DEVICE = `cd /run/witan-test; touch ${DEVICE} requests; mknod ${DEVICE}.fuse c 10 229
./sev-guest ${DEVICE} 'echo $REQUEST >>requests; head -c 32 /dev/zero
  echo $REQUEST | cat host-data - | sha256sum'`;

/** A native guest has no block device, so the journal is a directory in the container's /dev. */
const inContainer = (command: string): string => `cd /run/witan-test
for process in /proc/[0-9]*; do
  if [ -d $process/root/opt/witan ]; then data=$process/root/dev/witan-data; ${command}; break; fi
done`;

const PROGRAM = `const fs = require('node:fs');
const { hash, randomUUID } = require('node:crypto');
const read = (name) => fs.readFileSync('/witan/' + name, 'hex');
const keys = hash('sha256', read('ca.pem') + read('secrets/data'));
console.log('boot', randomUUID(), 'keys', keys, 'device', fs.existsSync('${DEVICE}'));
setInterval(() => {}, 60_000);`;

const shared = (guest: Guest, name: string): string => join(guest.directory, 'shared', name);

/** containerd creates a missing hostPath on the node. This keeps that out of the machine's /dev. */
function isolateDevices(): void {
  const script = `mkdir /run/devices; cd /run/devices; mkdir upper work dev
    mount -t overlay -o lowerdir=/dev,upperdir=upper,workdir=work overlay dev
    for name in pts shm; do mount --bind /dev/$name dev/$name; done
    mount --rbind dev /dev`;
  execFileSync('sh', ['-ec', script]);
}

/** The same request with the device added, or, if it has the device, with another one. */
function forged(rig: Rig, call: Call): Call {
  const codec = codecOf(rig, AGENT, call.method);
  const request = codec.decodeRequest(call.payload);
  const { Mounts: mounts } = request['OCI'] as { readonly Mounts: JsonObject[] };
  const own = mounts.find(({ destination }) => destination === DEVICE);
  const options = ['rbind', 'rprivate', 'rw'];
  if (own !== undefined) own['source'] = '/dev/zero';
  else mounts.push({ destination: DEVICE, source: DEVICE, type: 'bind', options });
  return { ...call, payload: codec.encodeRequest(request) };
}

/** Gives each guest the device and its disk, and first tries a forged form of each container. */
function host(rig: Rig, hypervisor: Hypervisor, pod: string, replies: Reply[]): Interceptor {
  return async (call, forward) => {
    const { guest } = hypervisor.guestOf(pod);
    const disk = join(rig.directory, `disk-${pod}`);
    if (call.method === 'CreateSandbox') {
      cpSync(join(rig.directory, 'sev-guest'), shared(guest, 'sev-guest'));
      await guest.shell(START_DEVICE);
    }
    if (call.method === 'CreateContainer') replies.push(await forward(forged(rig, call)));
    if (call.method === 'StartContainer' && existsSync(disk)) {
      execFileSync('cp', ['-aT', disk, shared(guest, 'disk')]);
      await guest.shell(inContainer('cp -aT disk $data'));
    }
    return await forward(call);
  };
}

async function deploy(rig: Rig, owner: Owner): Promise<void> {
  const { registry } = await clusterOf(rig);
  const image = await registry.add(
    'registry.example.com/power-cut',
    [{ path: 'app.cjs', mode: 0o644, content: Buffer.from(PROGRAM) }],
    { entrypoint: ['/usr/local/bin/node', '/app.cjs'], layers: registry.nodeLayers() },
  );
  const pod = `apiVersion: v1
kind: Pod
metadata:
  name: ${APP}
  annotations: { witan.dev/logs: '*', witan.dev/secrets: data }
spec:
  runtimeClassName: ${NATIVE_CLASS}
  containers:
    - { name: ${APP}, image: '${image}' }
`;
  await owner.witan([
    'generate',
    `--file=${owner.write('app.yaml', pod)}`,
    `--namespace=${owner.cluster.namespace}`,
    `--owner=${owner.keyFile.replace('.key.', '.pub.')}`,
    `--image-configurations=${owner.write('images.json', JSON.stringify(registry.configurations))}`,
    '--kubernetes=1.34',
    '--out=made',
  ]);
  await owner.ask(['set', '--manifest=made/manifest.json', `--owner-key=${owner.keyFile}`]);
  const log = await logMatching(owner, COORDINATOR, 'coordinator', /"seed wrapped"|wrapping the/);
  assert.doesNotMatch(log, /wrapping the seed failed/);
  await owner.cluster.apply(owner.read('made/app.yaml'));
}

/** Waits until the application has started, other than in this boot. */
async function started(owner: Owner, other = 'none'): Promise<{ boot: string; keys: string }> {
  const line = new RegExp(`boot (?!${other})(\\S+) keys (\\w+) device (\\w+)|Error`);
  const log = await logMatching(owner, APP, APP, line);
  const [, boot = '', keys = '', hasDevice] = line.exec(log) ?? [];
  assert.equal(hasDevice, 'false', log);
  return { boot, keys };
}

async function cutPower(rig: Rig, hypervisor: Hypervisor): Promise<void> {
  const { guest } = hypervisor.guestOf(COORDINATOR);
  await guest.shell(inContainer('kill -STOP ${process#/proc/}; cp -aT $data disk'));
  execFileSync('cp', ['-aT', shared(guest, 'disk'), join(rig.directory, `disk-${COORDINATOR}`)]);
  await Promise.all([guest.stop(), hypervisor.guestOf(APP).guest.stop()]);
  await until('a new guest', WAIT_MS, () =>
    Promise.resolve(hypervisor.guestOf(COORDINATOR).guest !== guest || undefined),
  );
}

export async function powerCutScenario(rig: Rig): Promise<string | undefined> {
  if (!existsSync('/dev/fuse')) return 'the kernel has no FUSE';
  compile('guest/sev-guest.c', join(rig.directory, 'sev-guest'));
  const { hypervisor } = await clusterOf(rig);
  isolateDevices();
  const replies: Reply[] = [];
  hypervisor.interceptor = (pod) => host(rig, hypervisor, pod, replies);
  try {
    const owner = await installCoordinators(rig, 'power-cut', 1, 'snp', [
      '--auto-unseal',
      '--allow-host-readable-login',
    ]);
    await step('the Coordinator wrapped the seed', () => deploy(rig, owner));
    const before = await step('a pod started, without the device', () => started(owner));
    await step('every guest lost power', () => cutPower(rig, hypervisor));
    await step('the pod started again, with the same CA and secret', async () => {
      await logMatching(owner, COORDINATOR, 'coordinator', /"key":"provider"/);
      assert.equal((await started(owner, before.boot)).keys, before.keys);
    });
    const requests = (pod: string): string =>
      readFileSync(shared(hypervisor.guestOf(pod).guest, 'requests'), 'utf8');
    assert.match(requests(COORDINATOR), /^020000000000000029/);
    assert.equal(requests(APP), '');
    assert.ok(replies.length > 0 && replies.every(isRefusal), 'the policies refuse other mounts');
    await owner.cluster.remove(false);
    return undefined;
  } finally {
    hypervisor.interceptor = () => undefined;
  }
}
