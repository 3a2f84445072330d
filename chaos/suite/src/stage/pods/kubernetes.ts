/** The Kubernetes that KUBECONFIG names, through kubectl, and one namespace in it. */
import { SuiteError } from '../../errors.ts';
import { until } from '../../until.ts';
import { attempt, run } from './commands.ts';

/** What is read of a pod. */
export interface Pod {
  readonly metadata: {
    readonly name: string;
    readonly uid: string;
    readonly deletionTimestamp?: string;
  };
  readonly spec: { readonly nodeName?: string };
  readonly status: {
    readonly phase?: string;
    readonly containerStatuses?: readonly {
      readonly state: { readonly running?: { readonly startedAt: string } };
    }[];
    readonly conditions?: readonly { readonly type: string; readonly status: string }[];
  };
}

const READY_MS = 120_000;

/** Selects the pods of Coordinators. */
export const COORDINATORS = 'app.kubernetes.io/name=witan';

/** A namespace of a cluster. */
export class Kubernetes {
  readonly namespace: string;

  constructor(namespace: string) {
    this.namespace = namespace;
  }

  /** Why there is no cluster to test on, in one line; undefined where there is one. */
  static async missing(): Promise<string | undefined> {
    const { code, stderr } = await attempt('kubectl', ['get', 'nodes', '-o', 'name'], {
      timeoutMs: 15_000,
    });
    if (code === 0) return undefined;
    const why =
      code === 127 ? 'kubectl is not installed' : (stderr.trim().split('\n').at(-1) ?? '');
    return (
      `no Kubernetes cluster answers (${why.slice(0, 200)}); ` +
      'start one, for example with `kind create cluster`, or set KUBECONFIG, then try again'
    );
  }

  /** Version of the API server, such as 1.30. */
  static async version(): Promise<string> {
    const text = await run('kubectl', ['version', '-o', 'json']);
    const { serverVersion } = JSON.parse(text) as {
      readonly serverVersion: { readonly major: string; readonly minor: string };
    };
    return `${serverVersion.major}.${serverVersion.minor.replace(/\D/g, '')}`;
  }

  async kubectl(...args: readonly string[]): Promise<string> {
    return await run('kubectl', ['--namespace', this.namespace, ...args]);
  }

  async apply(yaml: string): Promise<string> {
    return await run('kubectl', ['--namespace', this.namespace, 'apply', '-f', '-'], {
      input: yaml,
    });
  }

  async json<Value>(...args: readonly string[]): Promise<Value> {
    return JSON.parse(await this.kubectl(...args, '-o', 'json')) as Value;
  }

  async pods(selector: string): Promise<readonly Pod[]> {
    const list = await this.json<{ readonly items: readonly Pod[] }>('get', 'pods', '-l', selector);
    return list.items;
  }

  /** Waits until so many pods are ready, and none is on its way out. */
  async ready(selector: string, count: number, timeoutMs: number = READY_MS): Promise<void> {
    await until(`${count} ready pods with ${selector}`, timeoutMs, async () => {
      const pods = await this.pods(selector);
      const good = pods.filter(
        (pod) => pod.metadata.deletionTimestamp === undefined && isReady(pod),
      );
      return good.length === count && pods.length === count ? true : undefined;
    });
  }

  /**
   * Waits until a pod that is not restarted is ready.
   *
   * @throws SuiteError SUITE_POD_ENDED with its last words, when it has ended instead
   */
  async started(name: string): Promise<void> {
    await until(`pod ${name}`, READY_MS, async () => {
      const pod = await this.json<Pod>('get', 'pod', name);
      if (pod.status.phase === 'Failed') {
        const said = (await this.kubectl('logs', name, '--tail=12')).trim();
        throw new SuiteError('SUITE_POD_ENDED', {
          fields: { pod: name, said: said.replaceAll('\n', ' | ').slice(-2_000) },
        });
      }
      return isReady(pod) ? true : undefined;
    });
  }

  /** Where a pod is; empty for one that has no node yet. */
  async nodeOf(pod: string): Promise<string> {
    return (await this.json<Pod>('get', 'pod', pod)).spec.nodeName ?? '';
  }

  /** Runs a script of Node in a pod of one of our images. @returns what it printed */
  async runIn(
    pod: string,
    script: string,
    { args = [], input = '' }: { readonly args?: readonly string[]; readonly input?: string } = {},
  ): Promise<string> {
    const node = ['--', '/usr/local/bin/node', '-e', script, ...args];
    return await run('kubectl', ['--namespace', this.namespace, 'exec', '-i', pod, ...node], {
      input,
    });
  }

  /** The Coordinators' image, which has Node and is on every node. */
  async coordinatorImage(): Promise<string> {
    const path = 'jsonpath={.spec.template.spec.containers[0].image}';
    return await this.kubectl('get', 'statefulset', 'witan', '-o', path);
  }

  async create(): Promise<void> {
    await run('kubectl', ['create', 'namespace', this.namespace]);
  }

  /** @param waits whether to return when everything in it is gone; else its processes are */
  async remove(waits = true): Promise<void> {
    // Coordinators that are told to stop wait for each other's successors, for minutes.
    const here = ['--namespace', this.namespace, '--ignore-not-found'];
    await run('kubectl', ['delete', 'statefulset', 'witan', '--cascade=orphan', ...here]);
    const atOnce = ['--all', '--grace-period=1', '--wait=false'];
    await run('kubectl', ['delete', 'pods', ...atOnce, ...here]);
    const args = ['delete', 'namespace', this.namespace, '--ignore-not-found', `--wait=${waits}`];
    await run('kubectl', args, { timeoutMs: 200_000 });
  }
}

/** Whether a container runs in a pod that nobody has deleted. */
export function isRunning({ metadata, status }: Pod): boolean {
  const hasProcess = status.containerStatuses?.some(({ state }) => state.running !== undefined);
  return metadata.deletionTimestamp === undefined && hasProcess === true;
}

export function isReady(pod: Pod): boolean {
  const condition = pod.status.conditions?.find(({ type }) => type === 'Ready');
  return condition?.status === 'True';
}
