/** One `kubectl port-forward` from a loopback port to a pod. */
import type { ChildProcess } from 'node:child_process';
import { CodedError } from '@witan/core';
import { GRPC_PORT } from '@witan/kubernetes/settings';
import { TransportError } from '@witan/transport';
import {
  contextFlag,
  kubectlMissing,
  lastLine,
  startKubectl,
  type Environment,
} from './kubectl.ts';

/** Identifies a pod. */
export interface PodName {
  readonly namespace: string;
  readonly pod: string;
  /** The kubeconfig context. Default: the current one. */
  readonly kubeContext?: string | undefined;
}

const READY = /^Forwarding from (127\.0\.0\.1:\d+) ->/m;
const START_MS = 15_000;
const STDERR_MAX = 4096;

/** A running port-forward, from its start until `close`. */
export class Forward {
  /** `host:port` on this machine. */
  readonly address: Promise<string>;
  readonly #child: ChildProcess;
  #stderr = '';
  #isOver = false;

  constructor(env: Environment, name: PodName, port: number = GRPC_PORT) {
    const { namespace, pod, kubeContext } = name;
    const target = [
      ...contextFlag(kubeContext),
      '--namespace',
      namespace,
      `pod/${pod}`,
      `:${port}`,
    ];
    this.#child = startKubectl(env, ['port-forward', '--address', '127.0.0.1', ...target]);
    this.#child.stderr?.setEncoding('utf8').on('data', (text: string) => {
      this.#stderr = (this.#stderr + text).slice(-STDERR_MAX);
    });
    this.address = this.#start(pod);
    // A caller that awaits the address gets the failure; without one it is no unhandled rejection.
    this.address.catch(() => undefined);
  }

  /** When the pod is gone, kubectl either exits or keeps running without a target. */
  get isOver(): boolean {
    return this.#isOver;
  }

  /** The last error message, or empty. */
  get lastError(): string {
    return lastLine(this.#stderr);
  }

  close(): void {
    this.#isOver = true;
    this.#child.stdin?.end();
  }

  async #start(pod: string): Promise<string> {
    const { promise, resolve, reject } = Promise.withResolvers<string>();
    const fail = (reason: string): void => {
      const fields = { pod, reason: reason === '' ? 'kubectl exited' : reason };
      reject(
        new TransportError('CONNECT_FAILED', 'the pod cannot be reached through kubectl', fields),
      );
    };
    let stdout = '';
    this.#child.stdout?.setEncoding('utf8').on('data', (text: string) => {
      // After startup, kubectl prints one line per connection.
      if (stdout.length < STDERR_MAX) stdout += text;
      const address = READY.exec(stdout)?.[1];
      if (address !== undefined) resolve(address);
    });
    this.#child.once('error', (cause) => {
      this.#isOver = true;
      reject(kubectlMissing(cause));
    });
    this.#child.once('close', () => {
      this.#isOver = true;
      fail(this.lastError);
    });
    const timer = setTimeout(() => {
      fail(`timed out after ${START_MS / 1000} s`);
    }, START_MS);
    try {
      return await promise;
    } catch (error) {
      this.close();
      throw error instanceof CodedError ? error : kubectlMissing(error);
    } finally {
      clearTimeout(timer);
    }
  }
}
