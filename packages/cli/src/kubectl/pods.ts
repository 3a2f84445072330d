/**
 * Connects to Coordinators from outside Kubernetes. `--endpoint kubernetes:NAMESPACE/NAME` expands
 * to all pods of an installation, ready or not, each with its own port-forward.
 *
 * The rest of the program sees a pod under its in-cluster name. Pins therefore stay valid when a
 * port changes or a pod is replaced, and leader redirects work.
 */
import { connect } from 'node:net';
import type { ClientError } from '@witan/client';
import { GRPC_PORT, SIMULATED_RUNTIME, type Placement } from '@witan/kubernetes/settings';
import { TransportError } from '@witan/transport';
import { CliError } from '../errors.ts';
import { Forward, type PodName } from './forward.ts';
import { Forwarder, type ForwarderPlan } from './forwarder.ts';
import { currentNamespace } from './kubeconfig.ts';
import { kubectl, type Environment, type KubectlOptions } from './kubectl.ts';

/** Whether an endpoint is resolved through kubectl. */
export function isKubernetesEndpoint(endpoint: string): boolean {
  return ENDPOINT.test(endpoint);
}

/** An installation that an endpoint names. */
interface Installed {
  readonly namespace: string;
  readonly name: string;
}

/** `kubernetes:7070` is a host and a port, as for every other name. */
const ENDPOINT = /^kubernetes(?::(?!\d+$)([a-z0-9-]+)(?:\/([a-z0-9-]+))?)?$/;

/** A Coordinator pod. */
interface Found extends PodName {
  /** Name of its installation. */
  readonly name: string;
  /** Whether it has started, with a runtime that may not support port forwarding. */
  readonly mayNeedForwarder: boolean;
  readonly image: string;
  readonly placement: Placement;
}

const PLACEMENT_FIELDS = ['nodeSelector', 'tolerations', 'imagePullSecrets'] as const;
/** Fields queried for each pod, one line per pod. kubectl prints maps and lists as JSON. */
const POD_FIELDS = [
  '{.metadata.name}',
  '{.spec.runtimeClassName}',
  // Not `started`: a replica that waits for endorsements has not passed its startup probe.
  `{.status.containerStatuses[?(@.name=="coordinator")].state.running.startedAt}`,
  `{.spec.containers[?(@.name=="coordinator")].image}`,
  ...PLACEMENT_FIELDS.map((field) => `{.spec.${field}}`),
].join('|');
/** A broken port-forward closes each connection immediately; a Coordinator waits for data. */
const REFUSED_MS = 700;

/** Finds the pods of installations, and keeps one port-forward for each pod that is called. */
export class KubernetesPods {
  /** The kubeconfig context to use. Default: the current one. */
  kubeContext: string | undefined;
  readonly #env: Environment;
  readonly #signal: AbortSignal;
  readonly #note: (text: string) => void;
  readonly #pods = new Map<string, Found>();
  readonly #forwards = new Map<string, Forward>();
  readonly #forwarders = new Map<string, Promise<Forwarder>>();
  /** Installations whose runtime has a port-forward. */
  readonly #direct = new Set<string>();
  readonly #resolved = new Map<string, string>();
  readonly #told = new Set<string>();
  #installations: Promise<readonly string[]> | undefined;
  #isClosed = false;

  constructor(env: Environment, signal: AbortSignal, note: (text: string) => void) {
    this.#env = env;
    this.#signal = signal;
    this.#note = note;
  }

  /**
   * Expands a `kubernetes…` endpoint to its pods; any other endpoint is returned unchanged.
   * @throws CliError CLI_NO_PODS, CLI_KUBECTL_MISSING, CLI_KUBECTL_FAILED
   */
  async endpointsBehind(given: string): Promise<readonly string[]> {
    const match = ENDPOINT.exec(given);
    if (match === null) return [given];
    const [, namespace, name = 'witan'] = match;
    // `witan install` uses the namespace `default` regardless of kubectl's context.
    const namespaces =
      namespace === undefined
        ? [...new Set([await currentNamespace(this.#env, this.#options()), 'default'])]
        : [namespace];
    const selector = `app.kubernetes.io/name=witan,app.kubernetes.io/instance=${name}`;
    for (const one of namespaces) {
      const pods = await this.#listPods(['--namespace', one], selector, POD_FIELDS);
      if (pods.length > 0) {
        if (namespace === undefined) this.#resolved.set(given, `kubernetes:${one}/${name}`);
        return pods.map((line) => this.#endpointOf(line, { namespace: one, name }));
      }
    }
    const { kubeContext } = this;
    const fields = { namespace: namespaces.join(', '), name, ...(kubeContext && { kubeContext }) };
    throw new CliError('CLI_NO_PODS', { fields });
  }

  /** The full form of an endpoint that has been expanded; any other is returned unchanged. */
  resolved(given: string): string {
    return this.#resolved.get(given) ?? given;
  }

  /** Where a forwarder can run; undefined unless a `kubernetes…` endpoint has been expanded. */
  forwarderSite(): Omit<ForwarderPlan, 'targets'> | undefined {
    const [pod] = this.#pods.values();
    return pod;
  }

  /** Resolves when the tunnels that are starting have started or failed; undefined without any. */
  tunnelsOpened(): Promise<unknown> | undefined {
    const addresses = [...this.#forwards.values()].map(({ address }) => address);
    const all = [...addresses, ...this.#forwarders.values()];
    return all.length === 0 ? undefined : Promise.allSettled(all);
  }

  #options(): KubectlOptions {
    return { signal: this.#signal, kubeContext: this.kubeContext, note: this.#note };
  }

  /** @returns one line for each pod */
  async #listPods(
    scope: readonly string[],
    selector: string,
    fields: string,
  ): Promise<readonly string[]> {
    const output = `jsonpath={range .items[*]}${fields}{"\\n"}{end}`;
    const argv = ['get', 'pods', ...scope, '--selector', selector, '--output', output];
    const lines = (await kubectl(this.#env, argv, this.#options())).split('\n');
    return lines.filter((line) => line !== '');
  }

  /**
   * Every installation that kubectl finds, as `kubernetes:NAMESPACE/NAME`. The result is cached. If
   * there is exactly one, the user is told.
   * @throws CliError CLI_KUBECTL_MISSING, CLI_KUBECTL_FAILED
   */
  async installations(): Promise<readonly string[]> {
    this.#installations ??= this.#findInstallations();
    return await this.#installations;
  }

  /** The current address for an endpoint. @throws TransportError, CliError */
  async locate(endpoint: string): Promise<string> {
    const pod = this.#pods.get(podIn(endpoint));
    if (pod === undefined) return endpoint;
    const key = pod.pod;
    const kept = this.#forwards.get(key);
    if (kept !== undefined && !kept.isOver) return await kept.address;
    const forwarder = this.#forwarders.get(installationOf(pod));
    if (forwarder !== undefined) return await this.#through(forwarder, pod);
    this.#requireOpen();
    const forward = new Forward(this.#env, pod);
    this.#forwards.set(key, forward);
    const address = await forward.address;
    if (!pod.mayNeedForwarder || this.#direct.has(installationOf(pod))) return address;
    if (!(await refuses(address))) {
      this.#direct.add(installationOf(pod));
      return address;
    }
    forward.close();
    return await this.#through(this.#forwarderFor(pod), pod);
  }

  /** A background request may outlive its command; a kubectl started then would block the exit. */
  #requireOpen(): void {
    if (this.#isClosed) throw new TransportError('CONNECT_ABORTED', 'the command has finished');
  }

  /** One forwarder pod serves all Coordinators of an installation. */
  #forwarderFor(pod: Found): Promise<Forwarder> {
    this.#requireOpen();
    const key = installationOf(pod);
    const { namespace, name, image, kubeContext, placement } = pod;
    const ofInstallation = [...this.#pods.values()].filter((one) => installationOf(one) === key);
    const targets = new Map(ofInstallation.map((one) => [one.pod, endpointOf(one)]));
    const plan = { namespace, name, image, kubeContext, placement, targets };
    const forwarder =
      this.#forwarders.get(key) ?? Forwarder.start(this.#env, plan, this.#signal, this.#note);
    this.#forwarders.set(key, forwarder);
    return forwarder;
  }

  async #through(started: Promise<Forwarder>, pod: Found): Promise<string> {
    const forwarder = await started;
    const { port, ...entrance } = forwarder.entrance(pod.pod);
    const kept = this.#forwards.get(pod.pod);
    if (kept !== undefined && !kept.isOver) return await kept.address;
    this.#requireOpen();
    const forward = new Forward(this.#env, entrance, port);
    this.#forwards.set(pod.pod, forward);
    try {
      return await forward.address;
    } catch (error) {
      // The pod may have reached its deadline, so the next attempt starts a new one.
      this.#forwarders.delete(installationOf(pod));
      forwarder.close();
      throw error;
    }
  }

  /** No answer: the pod may have been replaced, and a port-forward stays with the old one. */
  failed(endpoint: string, { code }: ClientError): void {
    if (code !== 'CLIENT_UNREACHABLE') return;
    const pod = podIn(endpoint);
    const forward = this.#forwards.get(pod);
    if (forward === undefined) return;
    this.#forwards.delete(pod);
    forward.close();
    const { lastError } = forward;
    if (lastError === '' || this.#told.has(pod)) return;
    this.#told.add(pod);
    this.#note(`kubectl port-forward to ${pod}: ${explain(lastError)}\n`);
  }

  /** Stops all port-forwards and forwarder pods. */
  close(): void {
    this.#isClosed = true;
    for (const forward of this.#forwards.values()) forward.close();
    this.#forwards.clear();
    for (const forwarder of this.#forwarders.values()) {
      forwarder.then(
        (one) => {
          one.close();
        },
        () => undefined,
      );
    }
    this.#forwarders.clear();
  }

  async #findInstallations(): Promise<readonly string[]> {
    const path = '{.metadata.namespace}/{.metadata.labels.app\\.kubernetes\\.io/instance}';
    const list = (scope: readonly string[]): Promise<readonly string[]> =>
      this.#listPods(scope, 'app.kubernetes.io/name=witan', path);
    const lines = await list(['--all-namespaces']).catch((error: unknown) => {
      const isForbidden =
        error instanceof CliError && String(error.fields['found']).includes('(Forbidden)');
      // The user may have access only to the namespace of kubectl's context.
      if (isForbidden) return list([]);
      throw error;
    });
    const found = lines.map((line) => `kubernetes:${line}`);
    const all = [...new Set(found)].toSorted();
    if (all.length === 1) {
      this.#note(`Using ${all.join('')}, the only installation that kubectl found.\n`);
    }
    return all;
  }

  #endpointOf(line: string, { namespace, name }: Installed): string {
    const [pod = '', runtime = '', started = '', image = '', ...rest] = line.split('|');
    const mayNeedForwarder = started !== '' && !['', SIMULATED_RUNTIME].includes(runtime);
    const { kubeContext } = this;
    const placement = placementIn(rest);
    const found = { namespace, name, pod, kubeContext, mayNeedForwarder, image, placement };
    this.#pods.set(pod, found);
    return endpointOf(found);
  }
}

function endpointOf({ pod, name, namespace }: Found): string {
  return `${pod}.${name}-peers.${namespace}.svc:${GRPC_PORT}`;
}

function installationOf({ namespace, name }: Found): string {
  return `${namespace}/${name}`;
}

/** Whether the peer closes a connection immediately, before any data is sent. */
async function refuses(address: string): Promise<boolean> {
  const [host = '', port] = address.split(':');
  const socket = connect(Number(port), host);
  const { promise, resolve } = Promise.withResolvers<boolean>();
  socket
    .on('error', () => undefined)
    .once('close', () => {
      resolve(true);
    });
  socket.setTimeout(REFUSED_MS, () => {
    resolve(false);
  });
  socket.resume();
  try {
    return await promise;
  } finally {
    socket.destroy();
  }
}

/** kubectl before 1.19 prints Go syntax instead of JSON; such a field is left out. */
function placementIn(values: readonly string[]): Placement {
  const entries = PLACEMENT_FIELDS.flatMap((field, at) => {
    const value = values[at] ?? '';
    return /^(?:\{"|\[\{")/.test(value) ? [[field, JSON.parse(value) as unknown] as const] : [];
  });
  return Object.fromEntries(entries);
}

/** Shortens kubectl's error, which is long and mentions the node's namespaces. */
function explain(message: string): string {
  if (!/refused|portforward|lost connection to pod/.test(message)) return message;
  return 'nothing is listening on its port. The pod may be starting; check kubectl logs';
}

/** Replicas call each other `witan-0.witan-peers:7070`, without the namespace. */
function podIn(endpoint: string): string {
  return endpoint.split(/[.:]/, 1)[0] ?? '';
}
