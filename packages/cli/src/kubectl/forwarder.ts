/**
 * A forwarder pod for Coordinators whose runtime does not support port-forward, such as Kata. It
 * only relays bytes: the traffic is TLS between this process and an attested pod.
 */
import { spawn, type ChildProcess } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { GRPC_PORT, type Placement } from '@witan/kubernetes/settings';
import { CliError } from '../errors.ts';
import type { PodName } from './forward.ts';
import { contextFlag, kubectl, type Environment } from './kubectl.ts';

/** The targets of a forwarder. */
export interface ForwarderPlan {
  readonly namespace: string;
  /** Name of the installation. */
  readonly name: string;
  /** The kubeconfig context. Default: the current one. */
  readonly kubeContext?: string | undefined;
  /** The Coordinators' placement, so that the pod can be scheduled and can pull their image. */
  readonly placement?: Placement;
  /** An image with Node in /usr/local/bin. */
  readonly image: string;
  /** A sentence for the user, if the targets are not Coordinators. */
  readonly reason?: string;
  /** `host:port` by pod name. */
  readonly targets: ReadonlyMap<string, string>;
}

/** The pod terminates after this long, even if nobody deletes it. */
export const DEADLINE_SECONDS = 3600;
const READY_SECONDS = 60;
const USER = 65_532;
/** Port for the readiness probe. Probes of the other ports would be forwarded to a Coordinator. */
const READY_PORT = GRPC_PORT - 1;
/**
 * Each target has a port of its own, from `GRPC_PORT` on. No reset is passed to kubectl, which
 * would exit and end all other connections.
 */
const SCRIPT = `const { connect, createServer } = require('node:net');
process.argv.slice(1).forEach((target, index) => {
  const at = target.lastIndexOf(':');
  const options = { allowHalfOpen: true, noDelay: true };
  const [host, port] = [target.slice(0, at), Number(target.slice(at + 1))];
  createServer(options, (socket) => {
    const pod = connect({ ...options, host, port });
    socket.on('error', () => pod.destroy());
    pod.on('error', () => socket.end().resume());
    socket.pipe(pod).pipe(socket);
  }).listen(${GRPC_PORT} + index);
});
createServer((socket) => socket.end()).listen(${READY_PORT});`;

/**
 * Deletes the pod when standard input closes, which happens even if this process is killed. It runs
 * in its own session, so a terminal interrupt does not reach it.
 */
const AT_END = `read -r _
exec kubectl "$@"`;

/** A forwarder's pod, from its start until `close`. */
export class Forwarder {
  readonly #plan: ForwarderPlan;
  readonly #pod: string;
  readonly #remove: () => void;

  private constructor(env: Environment, plan: ForwarderPlan) {
    this.#plan = plan;
    this.#pod = `${plan.name}-forwarder-${randomBytes(4).toString('hex')}`;
    const where = ['--namespace', plan.namespace, ...contextFlag(plan.kubeContext)];
    this.#remove = removal(env, ['delete', 'pod', this.#pod, ...where]);
  }

  /** @throws CliError CLI_FORWARDER_FAILED */
  static async start(
    env: Environment,
    plan: ForwarderPlan,
    signal: AbortSignal,
    note: (text: string) => void,
  ): Promise<Forwarder> {
    const forwarder = new Forwarder(env, plan);
    const { namespace } = plan;
    const pod = `${namespace}/${forwarder.#pod}`;
    const { reason = "The Coordinators' runtime does not support port forwarding." } = plan;
    note(`${reason} Starting the pod ${pod} as a temporary forwarder.\n`);
    const where = ['--namespace', namespace, ...contextFlag(plan.kubeContext)];
    const input = JSON.stringify(forwarderPod(forwarder.#pod, plan));
    const ready = ['--for=condition=Ready', `--timeout=${READY_SECONDS}s`];
    const timeoutMs = (READY_SECONDS + 5) * 1000;
    try {
      await kubectl(env, ['create', ...where, '--filename', '-'], { signal, input });
      const argv = ['wait', ...where, ...ready, `pod/${forwarder.#pod}`];
      await kubectl(env, argv, { signal, timeoutMs });
      return forwarder;
    } catch (cause) {
      forwarder.close();
      const found = cause instanceof CliError ? String(cause.fields['found'] ?? cause.code) : '';
      throw new CliError('CLI_FORWARDER_FAILED', { fields: { pod, found }, cause });
    }
  }

  /** The forwarder pod and its port for a Coordinator pod. */
  entrance(pod: string): PodName & { readonly port: number } {
    const index = [...this.#plan.targets.keys()].indexOf(pod);
    const { namespace, kubeContext } = this.#plan;
    return { namespace, kubeContext, pod: this.#pod, port: GRPC_PORT + index };
  }

  /** Deletes the pod. */
  close(): void {
    this.#remove();
  }
}

/**
 * Arranges the pod's deletion before the pod is created.
 * @returns a function that deletes it; on Windows, which has no such shell, this is the only
 *   cleanup
 */
export function removal(env: Environment, pod: readonly string[]): () => void {
  const argv = [...pod, '--ignore-not-found', '--wait=false'];
  const start = (program: string, given: readonly string[]): ChildProcess => {
    const stdio = ['pipe', 'ignore', 'ignore'] as const;
    const child = spawn(program, given, { env, detached: true, stdio: [...stdio] });
    child.on('error', () => undefined).unref();
    return child;
  };
  if (process.platform === 'win32') return () => start('kubectl', argv);
  const guard = start('/bin/sh', ['-c', AT_END, 'sh', ...argv]);
  return () => guard.stdin?.end();
}

/** Meets the Pod Security Standard `restricted`. */
function forwarderPod(pod: string, { name, image, targets, placement }: ForwarderPlan): object {
  return {
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: {
      name: pod,
      // Use a different name than the Coordinators, so that no Service selects this pod.
      labels: {
        'app.kubernetes.io/name': 'witan-forwarder',
        'app.kubernetes.io/instance': name,
      },
    },
    spec: {
      ...placement,
      activeDeadlineSeconds: DEADLINE_SECONDS,
      restartPolicy: 'Never',
      terminationGracePeriodSeconds: 0,
      automountServiceAccountToken: false,
      enableServiceLinks: false,
      securityContext: {
        runAsNonRoot: true,
        runAsUser: USER,
        runAsGroup: USER,
        seccompProfile: { type: 'RuntimeDefault' },
      },
      containers: [
        {
          name: 'forwarder',
          image,
          imagePullPolicy: 'IfNotPresent',
          command: ['/usr/local/bin/node', '-e', SCRIPT, ...targets.values()],
          readinessProbe: { tcpSocket: { port: READY_PORT }, periodSeconds: 1 },
          resources: {
            requests: { cpu: '10m', memory: '64Mi' },
            limits: { cpu: '500m', memory: '128Mi' },
          },
          securityContext: {
            allowPrivilegeEscalation: false,
            readOnlyRootFilesystem: true,
            capabilities: { drop: ['ALL'] },
          },
        },
      ],
    },
  };
}
