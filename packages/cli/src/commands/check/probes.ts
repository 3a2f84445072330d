/** Creates the objects of one run of `witan check`, watches its pods, and deletes everything. */
import { setTimeout as sleep } from 'node:timers/promises';
import { probePod, type Probe } from '@witan/kubernetes';
import type { ContainerRuntime } from '@witan/kubernetes/settings';
import { removal } from '../../kubectl/forwarder.ts';
import { contextFlag, kubectlFailed, tryKubectl } from '../../kubectl/kubectl.ts';
import { blockerOf } from '../../kubernetes/blockers.ts';
import type { KubeObject } from '../../kubernetes/objects.ts';
import { explains, newestFirst, WARNINGS, type Event } from '../../kubernetes/pod-status.ts';
import type { Steps } from '../../kubernetes/steps.ts';
import { hasSmallRun } from '../../reference-values/guests.ts';
import type { Plan, Size } from './plan.ts';
import { Failure, type Report } from './report.ts';

/** A node under test. */
export interface Node {
  readonly name: string;
  readonly index: number;
  readonly containerRuntime: ContainerRuntime;
}

/** A pod as it was sent to the cluster. */
export interface ProbePod {
  readonly name: string;
  readonly node: Node;
  readonly object: KubeObject;
  readonly createdMs: number;
}

/** The state of a pod. */
export interface Seen {
  readonly live: KubeObject;
  /** Its warnings, newest first. */
  readonly events: readonly Event[];
}

type PodParts = ReturnType<typeof probePod>;

/** How Kata's agent refuses a request under the default policy of a closed guest. */
export const NO_POLICY: RegExp = /unexpected eval_query result/;

const RUN_LABEL = 'witan.dev/check';
const POLL_MS = 2000;
const PROGRESS_MS = 20_000;
/** Pods end after this long, even if nobody deletes them. */
const DEADLINE_SECONDS = 4 * 3600;
const LOG_BYTES_MAX = 1024 * 1024;
const DELETE_MS = 120_000;
const ACCOUNT_ATTEMPTS = 30;

/** The objects of one run, from `open` until `close`. */
export class Probes {
  readonly steps: Steps;
  readonly plan: Plan;
  readonly report: Report;
  /** The prefix of all names. */
  readonly name: string;
  readonly namespace: string;
  #deleteLater: (() => void) | undefined;

  constructor(steps: Steps, plan: Plan, report: Report) {
    this.steps = steps;
    this.plan = plan;
    this.report = report;
    this.name = `witan-check-${plan.nonce.slice(0, 8)}`;
    this.namespace = plan.options.namespace ?? this.name;
  }

  /** Arranges the deletion first, so that it also happens if this process is killed. */
  async open(): Promise<void> {
    this.#deleteLater = removal(this.steps.context.env, this.#deletion());
    if (this.namespace !== this.name) return;
    const labels = { [RUN_LABEL]: this.name, 'pod-security.kubernetes.io/enforce': 'privileged' };
    await this.create([
      { apiVersion: 'v1', kind: 'Namespace', metadata: { name: this.name, labels } },
    ]);
  }

  async close(): Promise<void> {
    if (this.#deleteLater === undefined) return;
    const { env, signal, printer } = this.steps.context;
    printer.note('Deleting the probes\n');
    const argv = [...this.#deletion(), '--ignore-not-found', `--wait=${!signal.aborted}`];
    const { ok, errors } = await tryKubectl(env, argv, { timeoutMs: DELETE_MS }).finally(
      this.#deleteLater,
    );
    if (!ok) printer.note(`Warning: ${errors.join('; ')}. Run: kubectl ${argv.join(' ')}\n`);
  }

  /** The labels of this run's objects with a role. */
  labels(role: string): Readonly<Record<string, string>> {
    return { [RUN_LABEL]: this.name, 'app.kubernetes.io/component': role };
  }

  /** An object that `close` deletes. */
  object(
    kind: 'Pod' | 'Service' | 'PersistentVolumeClaim',
    name: string,
    spec: object,
  ): KubeObject {
    const metadata = { name, namespace: this.namespace, labels: { [RUN_LABEL]: this.name } };
    return { apiVersion: 'v1', kind, metadata, spec };
  }

  /** Like a Coordinator, the first size keeps its images in /run. */
  confidential(node: Node, probe: Probe, size: Size = this.plan.sizes[0]): PodParts {
    const { options, images, lineOf, network, sizes } = this.plan;
    const { runtimeClass, allowOldTdxKernel = false } = options;
    const commandLine = lineOf(size.vcpus);
    const movesImages = size !== sizes[0] && hasSmallRun(runtimeClass, { commandLine });
    const machine = {
      image: probe.kind === 'script' ? images.coordinator : images.initializer,
      containerRuntime: node.containerRuntime,
      limits: size.limits,
      network: { ...network, movesImages },
    };
    return probePod({ ...machine, runtimeClass, commandLine, allowOldTdxKernel }, probe);
  }

  /** Unlike `nodeName`, an affinity lets the scheduler check for room and bind claims. */
  pod(role: string, node: Node, { annotations, spec }: PodParts): ProbePod {
    const name = `${this.name}-${role}-${node.index}`;
    const matchFields = [{ key: 'metadata.name', operator: 'In', values: [node.name] }];
    const required = { nodeSelectorTerms: [{ matchFields }] };
    const pod = this.object('Pod', name, {
      ...spec,
      ...this.plan.placement,
      affinity: { nodeAffinity: { requiredDuringSchedulingIgnoredDuringExecution: required } },
      hostname: name,
      subdomain: this.name,
      activeDeadlineSeconds: DEADLINE_SECONDS,
      terminationGracePeriodSeconds: 1,
    });
    const metadata = { ...pod.metadata, annotations, labels: this.labels(role) };
    return { name, node, object: { ...pod, metadata }, createdMs: Date.now() };
  }

  async create(objects: readonly object[], ...flags: readonly string[]): Promise<void> {
    for (let attempt = 1; ; attempt += 1) {
      const { ok, errors } = await this.steps.query(['create', ...flags, '--filename=-'], objects);
      if (ok) return;
      const [text = 'kubectl create failed'] = errors;
      // A new namespace gets its service account a moment later.
      if (attempt === ACCOUNT_ATTEMPTS || !/serviceaccount "default" not found/.test(text)) {
        const fix = /PodSecurity/.test(text)
          ? `Witan’s pods mount the guest’s configfs as a hostPath volume: kubectl label ` +
            `--overwrite namespace ${this.namespace} pod-security.kubernetes.io/enforce=privileged`
          : 'pass a --namespace in which RBAC, quotas and admission policies allow this object';
        throw new Failure(undefined, text, fix);
      }
      await this.#pause();
    }
  }

  async start(pods: readonly ProbePod[]): Promise<void> {
    await this.create(pods.map(({ object }) => object));
  }

  /** Frees their room on the nodes. */
  async delete(pods: readonly ProbePod[]): Promise<void> {
    const argv = ['delete', 'pod', ...pods.map(({ name }) => name), '--namespace', this.namespace];
    const { ok, errors } = await this.steps.query(argv);
    if (!ok) throw kubectlFailed(argv, errors);
  }

  async log({ name }: ProbePod, container = 'probe'): Promise<string> {
    const argv = ['logs', name, '--namespace', this.namespace, '--container', container];
    const { ok, stdout, errors } = await this.steps.query([
      ...argv,
      `--limit-bytes=${LOG_BYTES_MAX}`,
    ]);
    if (ok) return stdout;
    throw kubectlFailed(argv, errors);
  }

  /**
   * Polls until `isDone` has returned true for each pod.
   *
   * @param what completes "waiting for"
   * @throws Failure if a pod cannot start, or after the timeout
   */
  async wait<Pod extends ProbePod>(
    what: string,
    pods: readonly Pod[],
    isDone: (pod: Pod, seen: Seen) => boolean | Promise<boolean>,
  ): Promise<void> {
    const { steps, namespace } = this;
    const waiting = new Set(pods);
    const deadline = Date.now() + steps.timeoutMs;
    for (let notedMs = Date.now(); ; await this.#pause()) {
      const isLate = Date.now() > deadline;
      const all = await steps.get(namespace, ['pods', `--selector=${RUN_LABEL}=${this.name}`]);
      const warnings = newestFirst(await steps.get<Event>(namespace, WARNINGS));
      for (const pod of waiting) {
        const live = all.find(({ metadata }) => metadata.name === pod.name);
        if (live === undefined)
          throw new Failure(
            pod.node.name,
            `the pod ${pod.name} was deleted`,
            'run the check again',
          );
        const seen = { live, events: warnings.filter((event) => explains(event, live)) };
        if (await isDone(pod, seen)) waiting.delete(pod);
        else if (isStuck(seen)) throw blocked(pod, seen);
        else if (isLate) throw blocked(pod, seen, `timed out waiting for ${what}: `);
      }
      if (waiting.size === 0) return;
      if (Date.now() - notedMs < PROGRESS_MS) continue;
      notedMs = Date.now();
      const nodes = [...waiting].map(({ node }) => node.name).join(', ');
      steps.context.printer.note(`  waiting for ${what} on ${nodes}\n`);
    }
  }

  async #pause(): Promise<void> {
    // After an interrupt, the next call of kubectl fails.
    await sleep(POLL_MS, undefined, { signal: this.steps.context.signal }).catch(() => undefined);
  }

  #deletion(): readonly string[] {
    const own = ['pods,services,persistentvolumeclaims', `--selector=${RUN_LABEL}=${this.name}`];
    const what =
      this.namespace === this.name
        ? ['namespace', this.name]
        : [...own, '--namespace', this.namespace];
    return ['delete', ...what, ...contextFlag(this.steps.context.kubernetes.kubeContext)];
  }
}

/** One failed attempt can be transient, and so can a claim without a volume. */
function isStuck({ live, events }: Seen): boolean {
  const failures = events
    .filter(({ reason }) => reason === 'FailedCreatePodSandBox' || reason === 'ProvisioningFailed')
    .reduce((sum, { series, count }) => sum + (series?.count ?? count ?? 1), 0);
  const { text = '', isFailure = false } = blockerOf(live, { events }) ?? {};
  const hasNoRoom = isFailure && /Unschedulable(?!.*PersistentVolumeClaim)/i.test(text);
  return failures > 1 || hasNoRoom || live.status?.phase === 'Failed';
}

/** The diagnosis of `doctor`, without the advice that does not apply to a probe. */
export function blocked({ node }: ProbePod, { live, events }: Seen, prefix = ''): Failure {
  const { text = 'the probe runs', next = '', stage } = blockerOf(live, { events }) ?? {};
  if (stage === 'refused' || /blocked by policy/.test(text)) {
    const fix =
      'exclude the namespace from admission webhooks that change pods, and use a supported ' +
      'version of Kata (docs/concepts/guest-policies.md#which-kata)';
    return new Failure(node.name, text, fix);
  }
  const journal = 'run journalctl -t kata on the node';
  let fix = /^(?:kubectl |$)/.test(next) ? `${journal}, or raise --timeout if it is slow` : next;
  if (/FailedCreatePodSandBox/.test(text)) fix = `${next}; ${journal}`;
  if (/ProvisioningFailed|volume.*node affinity|volume zone/i.test(text))
    fix =
      'pass a --storage-class that provides volumeMode: Block and has the volumeBindingMode ' +
      'WaitForFirstConsumer, or --no-volume';
  if (NO_POLICY.test(text))
    fix =
      'the guest got no initdata: add cc_init_data to enable_annotations in Kata’s ' +
      'configuration, and io.katacontainers.* to pod_annotations in containerd’s';
  return new Failure(node.name, prefix + text, fix);
}
