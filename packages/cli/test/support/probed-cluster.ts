/** Answers the kubectl commands of `witan check` for two nodes. Tests change its fields. */
import { encodeEvidence } from '@witan/attestation';
import { toBase64, utf8 } from '@witan/core';
import { standaloneReportData } from '@witan/transport';
import type { KubectlResult } from '../../src/kubectl/kubectl.ts';
import { initdataOf, type KubeObject } from '../../src/kubernetes/objects.ts';
import { probeHardware, type ProbeLaunch } from '../../testing/probe-hardware.ts';

/** What differs from a healthy cluster. */
export interface Faults {
  /** Replaces fields of the second node's status. */
  readonly node?: object;
  readonly taints?: readonly object[];
  /** Replaces lists by their resource. */
  readonly lists?: Readonly<Record<string, readonly object[]>>;
  /** The container's state and its log, by the pod's role. */
  readonly states?: Readonly<Record<string, object>>;
  readonly logs?: Readonly<Record<string, string>>;
  /** The reason of a repeated event of the kernel probe. */
  readonly event?: string;
  readonly machine?: object;
  /** On the second node. */
  readonly launch?: Partial<ProbeLaunch>;
  readonly nonce?: string;
  readonly missing?: readonly string[];
  readonly execErrors?: readonly string[];
}

export const STORAGE_CLASS = {
  metadata: {
    name: 'disks',
    annotations: { 'storageclass.kubernetes.io/is-default-class': 'true' },
  },
  provisioner: 'csi',
};
const NODE = {
  conditions: [{ type: 'Ready', status: 'True' }],
  allocatable: { cpu: '8', memory: '16Gi' },
  nodeInfo: { containerRuntimeVersion: 'containerd://2.1.9' },
  runtimeHandlers: [{ name: 'kata' }],
};

const roleOf = ({ metadata }: KubeObject): string =>
  metadata.labels?.['app.kubernetes.io/component'] ?? '';

export class ProbedCluster {
  readonly created: KubeObject[] = [];
  readonly commands: string[] = [];
  readonly #keys: string;
  readonly #guest: ProbeLaunch['guest'];
  readonly #faults: Faults;

  constructor(keys: string, guest: ProbeLaunch['guest'], faults: Faults) {
    this.#keys = keys;
    this.#guest = guest;
    this.#faults = faults;
  }

  async kubectl(argv: readonly string[], input = ''): Promise<KubectlResult> {
    const [verb, what = ''] = argv;
    this.commands.push(argv.join(' '));
    if (verb === 'create' && what !== '--dry-run=server')
      this.created.push(...(JSON.parse(input) as { items: KubeObject[] }).items);
    const errors =
      verb === 'exec'
        ? (this.#faults.execErrors ?? ['ExecProcessRequest is blocked by policy'])
        : [];
    const pod = verb === 'logs' && this.created.find(({ metadata }) => metadata.name === what);
    const stdout = pod
      ? await this.#log(pod)
      : JSON.stringify({ items: this.#lists()[what] ?? [] });
    return { ok: errors.length === 0, stdout, errors, warnings: [] };
  }

  #lists(): NonNullable<Faults['lists']> {
    const { node, taints, lists, event } = this.#faults;
    const pods = this.created.filter(({ kind }) => kind === 'Pod');
    return {
      runtimeclasses: ['snp', 'tdx'].map((tee) => ({
        metadata: { name: `kata-qemu-${tee}` },
        handler: 'kata',
        overhead: { podFixed: { memory: '2Gi' } },
      })),
      nodes: [
        { metadata: { name: '../a' }, status: NODE },
        { metadata: { name: 'b' }, spec: { taints }, status: { ...NODE, ...node } },
      ],
      storageclasses: [STORAGE_CLASS],
      pods: pods.map((pod) => ({
        kind: 'Pod',
        metadata: { ...pod.metadata, annotations: {}, uid: roleOf(pod) },
        status: this.#status(roleOf(pod)),
      })),
      events: [
        {
          metadata: {},
          involvedObject: { kind: 'Pod', uid: 'bare' },
          lastTimestamp: '2026-01-01T00:00:00Z',
          reason: 'FailedCreatePodSandBox',
          message: 'unexpected eval_query result',
        },
        { metadata: {}, involvedObject: { kind: 'Pod', uid: 'kernel' }, reason: event, count: 2 },
      ],
      ...lists,
    };
  }

  #status(role: string): object {
    const usual = role === 'bare' ? { waiting: { reason: 'ContainerCreating' } } : { running: {} };
    const state = this.#faults.states?.[role] ?? (/^\d|bare/.test(role) && usual);
    return state ? { containerStatuses: [{ name: 'probe', state }] } : { phase: 'Succeeded' };
  }

  async #log(pod: KubeObject): Promise<string> {
    const { logs, machine, launch, nonce, missing = [] } = this.#faults;
    const given = logs?.[roleOf(pod)];
    if (given !== undefined) return given;
    const [vcpus = 0, memoryMiB = 0] = roleOf(pod).split('x').map(Number);
    const guest = this.#guest;
    const hardware = probeHardware(this.#keys, {
      guest,
      vcpus,
      hostData: initdataOf(pod)?.digest ?? '',
      ...(pod.metadata.name.endsWith('-1') && launch),
    });
    const [own = ''] = /(?<="guest",")\w+/.exec(JSON.stringify(pod.spec)) ?? [];
    const evidence = await hardware.collect(
      standaloneReportData('witan/v1/probe', utf8(nonce ?? own)),
    );
    const sizes = { vcpus, memoryBytes: memoryMiB * 1e6, freeBytes: 1e9 };
    return Object.entries({
      machine: {
        commandLine: guest.commandLine,
        kernel: '6.18',
        timeMs: Date.now(),
        ...sizes,
        ...machine,
      },
      evidence: { evidence: toBase64(encodeEvidence(evidence)), missing },
    })
      .map(([name, value]) => `witan-probe ${name} ${JSON.stringify(value)}\n`)
      .join('');
  }
}
