/** Attacks of the host on a meshed pod of the shop, on the real agent. */
import assert from 'node:assert/strict';
import type { JsonObject } from '@bufbuild/protobuf';
import { until, type Owner } from '@witan/suite';
import { AGENT, codecOf, isRefusal } from '../agent.ts';
import { clusterOf, WAIT_MS } from '../cluster.ts';
import type { Interceptor } from '../hypervisor.ts';
import { step, type Rig } from '../rig.ts';
import type { Call, Reply } from '../ttrpc.ts';
import { deployShop, logMatching, podsOf } from './shop.ts';

interface Creation {
  readonly container_id: string;
  readonly OCI: {
    readonly Annotations: Readonly<Record<string, string>>;
    readonly Mounts: { readonly destination: string; options: string[] }[];
  };
}

const CONTAINER_NAME = 'io.kubernetes.cri.container-name';

function encode(rig: Rig, method: string, request: object): Call {
  const payload = codecOf(rig, AGENT, method).encodeRequest(request as JsonObject);
  return { service: AGENT, method, payload };
}

/** Like an `Interceptor`, for the requests about a container. @param action `METHOD CONTAINER` */
type Attack = (
  action: string,
  request: Creation,
  ...rest: Parameters<Interceptor>
) => Promise<Reply>;

/** Replaces the pod of `receipts` by one under attack, and returns its name. */
async function attackReceipts(rig: Rig, owner: Owner, attack: Attack): Promise<string> {
  const { hypervisor } = await clusterOf(rig);
  const names = new Map<string, string | undefined>();
  const interceptor: Interceptor = async (call, forward) => {
    const { method, payload } = call;
    if (!/^(Create|Start)Container$|^WaitProcess$/.test(method)) return await forward(call);
    const request = codecOf(rig, AGENT, method).decodeRequest(payload) as unknown as Creation;
    const { container_id: id } = request;
    if (method === 'CreateContainer') names.set(id, request.OCI.Annotations[CONTAINER_NAME]);
    return await attack(`${method} ${names.get(id)}`, request, call, forward);
  };
  const former = await podsOf(owner, 'receipts');
  hypervisor.interceptor = (pod) => (pod.startsWith('receipts-') ? interceptor : undefined);
  await owner.cluster.kubectl('delete', 'pod', '--grace-period=1', '--wait=false', ...former);
  return await until('a new pod', WAIT_MS, async () => (await podsOf(owner, 'receipts'))[0]);
}

/** The start gate's parent mount with `ro` hidden inside another option. */
function withJoinedOptions(creation: Creation): Creation {
  const changed = structuredClone(creation);
  const mount = changed.OCI.Mounts.find(({ destination }) => destination === '/witan');
  assert.ok(mount !== undefined);
  assert.deepEqual(mount.options.toSorted(), ['rbind', 'ro', 'rprivate']);
  mount.options = ['rbind', 'ro rprivate'];
  return changed;
}

/**
 * The host kills the initializer of `receipts`, reports its success, and tries to create the
 * application: first with a forged request, then with the honest one.
 */
export async function createWithoutInitializer(
  rig: Rig,
  owner: Owner,
  forge: (creation: Creation) => Creation,
): Promise<readonly [forged: Reply, honest: Reply]> {
  let replies: readonly [Reply, Reply] | undefined;
  await attackReceipts(rig, owner, async (action, request, call, forward) => {
    if (action === 'CreateContainer worker' && replies === undefined) {
      const forged = await forward(encode(rig, call.method, forge(request)));
      replies = [forged, await forward(call)];
      return replies[1];
    }
    const reply = await forward(call);
    const { container_id: id } = request;
    if (action === 'StartContainer witan-initializer') {
      await forward(encode(rig, 'SignalProcess', { container_id: id, exec_id: id, signal: 9 }));
    }
    // An empty response has the exit code 0.
    if (action === 'WaitProcess witan-initializer') return { ...reply, payload: new Uint8Array() };
    return reply;
  });
  // An honest kubelet would wait for the renewer, which waits for the gate.
  const initContainers = [{ name: 'witan-renewer', startupProbe: null }];
  const patch = JSON.stringify({ spec: { template: { spec: { initContainers } } } });
  await owner.cluster.kubectl('patch', 'deployment', 'receipts', '--patch', patch);
  return await until('the application', WAIT_MS, () => Promise.resolve(replies));
}

export async function killedInitializer(rig: Rig): Promise<void> {
  const owner = await deployShop(rig);
  await step('the application was not created', async () => {
    const [joined, honest] = await createWithoutInitializer(rig, owner, withJoinedOptions);
    assert.ok(isRefusal(joined), `joined mount options were not refused: ${joined.message}`);
    assert.match(honest.message, /Read-only file system|EROFS/);
  });
}

/** The host replaces the renewer, and redirects that image pull to a port on the pod's loopback. */
export async function redirectedPull(rig: Rig): Promise<void> {
  const owner = await deployShop(rig);
  const { registry } = await clusterOf(rig);
  let killRenewer: (() => Promise<Reply>) | undefined;
  let redirected: Reply | undefined;
  const pod = await attackReceipts(rig, owner, async (action, request, call, forward) => {
    if (action !== 'CreateContainer witan-renewer') return await forward(call);
    const { container_id: id } = request;
    const kill = encode(rig, 'SignalProcess', { container_id: id, exec_id: id, signal: 9 });
    if (killRenewer !== undefined) registry.redirect = 'http://127.0.0.1:9000/admin';
    const reply = await forward(call).finally(() => (registry.redirect = undefined));
    if (killRenewer === undefined) killRenewer = () => forward(kill);
    else redirected ??= reply;
    return reply;
  });
  await logMatching(owner, pod, 'worker', /orders: \{/);
  await step('a redirected pull did not reach the application', async () => {
    assert.equal((await killRenewer?.())?.message, '');
    const { message } = await until('another pull', WAIT_MS, () => Promise.resolve(redirected));
    assert.doesNotMatch(await owner.cluster.kubectl('logs', pod, '-c', 'worker'), /admin port/);
    assert.match(message, /ECONNREFUSED 127\.0\.0\.1:9000/);
  });
}
