/** With `--auto-unseal`, every guest loses power, and the shop works again without an owner. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { JsonObject } from '@bufbuild/protobuf';
import { COORDINATORS, until, type Owner } from '@witan/suite';
import { AGENT, codecOf, isRefusal } from '../agent.ts';
import { clusterOf, NATIVE_CLASS, WAIT_MS } from '../cluster.ts';
import { installCoordinators } from '../coordinators.ts';
import { compile } from '../guest-root.ts';
import type { Guest } from '../guest.ts';
import type { Hypervisor, Interceptor } from '../hypervisor.ts';
import { step, type Rig } from '../rig.ts';
import type { Call, Reply } from '../ttrpc.ts';
import { deployShopFor, leaderOf, logMatching, order } from './shop.ts';

const DEVICE = '/dev/sev-guest';
const REPLICAS = ['witan-0', 'witan-1', 'witan-2'];

/** The key depends on the guest's host data and on the request. */
const START_DEVICE = `cd /run/witan-test; touch ${DEVICE} requests; mknod ${DEVICE}.fuse c 10 229
./sev-guest ${DEVICE} 'echo $REQUEST >>requests; head -c 32 /dev/zero
  echo $REQUEST | cat host-data - | sha256sum'`;

/** A native guest has no block device, so the journal is a directory in the container's /dev. */
const inContainer = (command: string): string => `cd /run/witan-test
for process in /proc/[0-9]*; do
  if [ -d $process/root/opt/witan ]; then data=$process/root/dev/witan-data; ${command}; break; fi
done`;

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

/** @returns the names of the pods, each of which has a new guest */
async function cutPower(rig: Rig, hypervisor: Hypervisor, owner: Owner): Promise<string[]> {
  // The shop's catalogue is not confidential.
  const pods = (await owner.cluster.pods('app!=catalogue')).map(({ metadata }) => metadata.name);
  const lost = pods.map((pod) => hypervisor.guestOf(pod));
  await Promise.all(
    REPLICAS.map(async (pod) => {
      const { guest } = hypervisor.guestOf(pod);
      await guest.shell(inContainer('kill -STOP ${process#/proc/}; cp -aT $data disk'));
      execFileSync('cp', ['-aT', shared(guest, 'disk'), join(rig.directory, `disk-${pod}`)]);
    }),
  );
  await Promise.all(lost.map(({ guest }) => guest.stop()));
  await until('a new guest for every pod', WAIT_MS, () =>
    Promise.resolve(lost.every((one) => hypervisor.guestOf(one.pod) !== one) || undefined),
  );
  return pods;
}

export async function powerCutScenario(rig: Rig): Promise<string | undefined> {
  if (!existsSync('/dev/fuse')) return 'the kernel has no FUSE';
  compile('guest/sev-guest.c', join(rig.directory, 'sev-guest'));
  const { hypervisor } = await clusterOf(rig);
  isolateDevices();
  const replies: Reply[] = [];
  hypervisor.interceptor = (pod) => host(rig, hypervisor, pod, replies);
  const owner = await installCoordinators(rig, 'power-cut', REPLICAS.length, 'snp', [
    '--auto-unseal',
    '--allow-host-readable-login',
  ]);
  await deployShopFor(rig, owner, NATIVE_CLASS);
  owner.write('root.pem', await owner.ask(['root-ca']));
  const before = await step('an order crossed the mesh', () => order(owner));
  for (const pod of REPLICAS) await logMatching(owner, pod, 'coordinator', /"seed wrapped"/);
  const { epoch } = await leaderOf(owner);
  const pods = await step('every guest lost power', () => cutPower(rig, hypervisor, owner));
  await step('the shop took an order again, with the same CA and secrets', async () => {
    assert.equal(await order(owner), before);
  });
  await owner.cluster.ready(COORDINATORS, REPLICAS.length, WAIT_MS);
  assert.ok((await leaderOf(owner)).epoch > epoch, 'the cluster has recovered from its disks');
  for (const pod of pods) {
    const requests = readFileSync(shared(hypervisor.guestOf(pod).guest, 'requests'), 'utf8');
    assert.match(requests, REPLICAS.includes(pod) ? /^020000000000000029/ : /^$/, pod);
  }
  assert.ok(replies.length > 0 && replies.every(isRefusal), 'the policies refuse other mounts');
  return undefined;
}
