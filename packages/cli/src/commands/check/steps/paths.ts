/** The step `paths`: the connections that Coordinators, pods and the CLI will make. */
import { once } from 'node:events';
import { connect } from 'node:net';
import { KEY_BROKER_PORT } from '@witan/kubernetes';
import { GRPC_PORT } from '@witan/kubernetes/settings';
import { Forward } from '../../../kubectl/forward.ts';
import { Forwarder } from '../../../kubectl/forwarder.ts';
import type { ProbePod, Probes } from '../probes.ts';
import { Failure } from '../report.ts';
import { crashOf, requireStartable } from './start.ts';

/** DNS servers cache a missing name for up to 30 s. */
const RETRY_MS = 45_000;
const ECHO_MS = 15_000;

/** Expects an echo from each `LABEL=HOST:PORT`. Full packets reveal a wrong MTU. */
const SCRIPT = `const [retryMs, ...targets] = process.argv.slice(1);
const deadline = Date.now() + Number(retryMs);
function dial(target) {
  const [label, host, port] = target.split(/[=:]/);
  let [left, reason] = [65536, 'ETIMEDOUT'];
  const socket = require('node:net').connect({ host, port, timeout: 10000 });
  socket.write(Buffer.alloc(left));
  socket.on('connect', () => (reason = 'no echo')).on('error', (error) => (reason = error.code));
  socket.on('data', (data) => (left -= data.length) > 0 || socket.destroy());
  socket.on('timeout', () => socket.destroy()).on('close', () => {
    if (left <= 0) return;
    if (Date.now() < deadline) return setTimeout(dial, 1000, target);
    console.log('a guest cannot reach port ' + port + ' of ' + label + ': ' + reason);
    process.exit(1);
  });
}
targets.forEach(dial);`;

/** The first match applies. */
const FIXES: readonly (readonly [RegExp, string])[] = [
  [/ENOTFOUND|EAI_/, 'check that Kata’s pods reach the cluster’s DNS'],
  [/no echo/, 'check the MTU of the pod network'],
  [
    /a Service/,
    'check network policies and kube-proxy; socket-level load balancing does not work for guests',
  ],
];

export async function checkPaths(probes: Probes, guests: readonly ProbePod[]): Promise<void> {
  const { name, plan, report, steps } = probes;
  const selector = probes.labels(plan.sizes[0].name);
  await probes.create([
    probes.object('Service', name, { selector, clusterIP: 'None' }),
    probes.object('Service', `${name}-broker`, { selector, ports: [{ port: KEY_BROKER_PORT }] }),
  ]);
  const targets = [
    ...guests.map((pod) => `the guest on ${pod.node.name}=${addressOf(probes, pod)}`),
    `a Service like the key broker=${name}-broker.${probes.namespace}.svc:${KEY_BROKER_PORT}`,
  ];
  const args = ['-e', SCRIPT, String(Math.min(RETRY_MS, steps.timeoutMs / 6)), ...targets];
  const pods = guests.map(({ node }) =>
    probes.pod('paths', node, probes.confidential(node, { kind: 'script', args })),
  );
  await probes.start(pods);
  await probes.wait('connections', pods, async (pod, seen) => {
    await requireStartable(probes, pod, seen, plan.images.coordinator);
    const { text } = (await crashOf(probes, pod, seen)) ?? {};
    if (text !== undefined) {
      const fix = FIXES.find(([pattern]) => pattern.test(text))?.[1];
      throw new Failure(
        pod.node.name,
        text,
        fix ?? 'open this port in network policies, and the pod network between the nodes',
      );
    }
    if (seen.live.status?.phase !== 'Succeeded') return false;
    report.pass(
      pod.node.name,
      'a guest with the Coordinator’s image reaches every probe and a Service',
    );
    return true;
  });
  await checkForwarder(probes, guests);
}

function addressOf({ name }: Probes, pod: ProbePod): string {
  return `${pod.name}.${name}:${GRPC_PORT}`;
}

async function checkForwarder(probes: Probes, guests: readonly ProbePod[]): Promise<void> {
  const { name, namespace, plan, report } = probes;
  const { env, signal, kubernetes } = probes.steps.context;
  const targets = new Map(guests.map((pod) => [pod.name, addressOf(probes, pod)]));
  const where = { name, namespace, kubeContext: kubernetes.kubeContext, placement: plan.placement };
  const forwarder = await Forwarder.start(
    env,
    { ...where, image: plan.images.coordinator, targets },
    signal,
    () => undefined,
  );
  try {
    for (const pod of guests) {
      const entrance = forwarder.entrance(pod.name);
      const forward = new Forward(env, entrance, entrance.port);
      const isReached = await forward.address.then(
        (address) => echoes(address, signal),
        () => false,
      );
      forward.close();
      if (!isReached) {
        const text = `the forwarder does not reach the guest: ${forward.lastError || 'no echo'}`;
        throw new Failure(
          pod.node.name,
          text,
          `get access to pods/portforward, and let ordinary pods reach port ${GRPC_PORT}`,
        );
      }
    }
  } finally {
    forwarder.close();
  }
  report.pass(undefined, 'this machine reaches every probe through a forwarder');
}

async function echoes(address: string, interrupt: AbortSignal): Promise<boolean> {
  const [host = '', port] = address.split(':');
  const socket = connect({ host, port: Number(port), signal: interrupt, timeout: ECHO_MS });
  const close = (): void => void socket.destroy();
  socket.on('data', close).on('timeout', close).write('ping');
  await once(socket, 'close').catch(() => undefined);
  return socket.bytesRead > 0;
}
