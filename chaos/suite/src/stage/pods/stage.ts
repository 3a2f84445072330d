/** The stage of pods: Coordinators and workloads in a namespace of the cluster of KUBECONFIG. */
import { readFile } from 'node:fs/promises';
import { parseReferenceValues, type ReferenceValues } from '@witan/attestation';
import { createClient, type ReplicaStatus } from '@witan/client';
import type { CommandResult } from '@witan/devcluster';
import type { ReplicaAddress } from '../../work/program.ts';
import { refuse, type Ability, type DiskFault, type Link, type Stage } from '../stage.ts';
import { Door } from './door.ts';
import { installedValues, MANIFEST } from './install.ts';
import { isRunning } from './kubernetes.ts';
import { drain, runTemplate, uncordon, type NodePower } from './nodes.ts';
import type { Owner } from './owner.ts';
import { Slots } from './slots.ts';
import { NO_FILES, readVolume, writeVolume } from './volumes.ts';

/** What a stage of pods is made of. */
export interface PodStageParts {
  readonly owner: Owner;
  /** What `kubectl apply` was given for the Coordinators. */
  readonly coordinators: string;
  readonly slots: readonly string[];
  /** Has Node, and is on every node. */
  readonly image: string;
  readonly power?: NodePower;
  /** Told before a node is switched off. */
  readonly leaveNode: (node: string) => Promise<void>;
}

const STATUS_MS = 2_000;
const NO_HAND = 'nothing outside of a pod reaches its process';
const NO_NETWORK = 'not every cluster obeys network policies, and none can lose or delay packets';

/** See the head of this file. */
export class PodStage implements Stage {
  readonly kind = 'kubernetes';
  readonly lacking: ReadonlyMap<Ability, string>;
  readonly slots: readonly string[];
  readonly manifestFile: string;
  readonly ownerKeyFile: string;
  readonly referenceValues: readonly ReferenceValues[];
  readonly #parts: PodStageParts;
  readonly #pods: Slots;
  readonly #doors: ReadonlyMap<string, Door>;
  /** Nodes that were closed or switched off, by the slot for which that was done. */
  readonly #nodes = new Map<string, string>();
  #copies = 0;

  private constructor(parts: PodStageParts, doors: ReadonlyMap<string, Door>) {
    const { owner, slots, power } = parts;
    this.#parts = parts;
    this.#doors = doors;
    this.#pods = new Slots(owner.cluster, parts.coordinators, owner.path('logs'));
    this.slots = slots;
    this.manifestFile = owner.path(MANIFEST);
    this.ownerKeyFile = owner.keyFile;
    this.referenceValues = installedValues(owner).coordinators.map((value, index) =>
      parseReferenceValues(value, `coordinators[${index}]`),
    );
    const noPower = 'nothing says how to switch a node off; see --stop-node and --start-node';
    this.lacking = new Map<Ability, string>([
      ['pause', NO_HAND],
      ['cpu', NO_HAND],
      ['clock', NO_HAND],
      ['disk', 'the disks belong to the cluster'],
      ['power', 'what a volume has kept after a loss of power is up to the cluster'],
      ['cut', NO_NETWORK],
      ['disturb', NO_NETWORK],
      ['delay', NO_NETWORK],
      ['vendor', NO_NETWORK],
      ...(power === undefined ? [['node', noPower] as const] : []),
    ]);
  }

  /** The pods are there already. */
  static async open(parts: PodStageParts): Promise<PodStage> {
    const { namespace } = parts.owner.cluster;
    const doors = new Map<string, Door>();
    for (const pod of parts.slots) doors.set(pod, await Door.open({ namespace, pod }));
    return new PodStage(parts, doors);
  }

  /** Where this process reaches each slot, whichever pod has it. */
  get places(): readonly ReplicaAddress[] {
    return [...this.#doors].map(([slot, { address }]) => ({ slot, address }));
  }

  async witan(
    argv: readonly string[],
    slots: readonly string[] = this.slots,
  ): Promise<CommandResult> {
    const places = this.places.filter(({ slot }) => slots.includes(slot));
    const endpoint = places.map(({ address }) => address).join(',');
    return await this.#parts.owner.tryWitan([...argv, '--endpoint', endpoint, '--json']);
  }

  async statuses(): Promise<readonly ReplicaStatus[]> {
    const client = createClient({
      endpoints: this.places.map(({ address }) => address),
      coordinators: this.referenceValues,
      timeoutMs: STATUS_MS,
    });
    try {
      const answers = await client.getStatus();
      return answers.flatMap((answer) => (answer.kind === 'ok' ? [answer.status] : []));
    } finally {
      client.close();
    }
  }

  async kill(slot: string): Promise<void> {
    await this.#replace(slot, () => this.#pods.kill(slot));
  }

  async terminate(slot: string): Promise<void> {
    await this.#replace(slot, () => this.#pods.terminate(slot));
  }

  async evict(slot: string): Promise<void> {
    await this.#replace(slot, () => this.#pods.evict(slot));
  }

  async start(slot: string): Promise<void> {
    await this.#pods.start(slot);
  }

  async isRunning(slot: string): Promise<boolean> {
    const pod = await this.#pods.find(slot);
    return pod !== undefined && isRunning(pod);
  }

  async copyDisk(slot: string): Promise<string> {
    const { owner, image } = this.#parts;
    this.#copies += 1;
    const node = (await this.#pods.find(slot))?.spec.nodeName;
    const volume = { slot, image, ...(node === undefined ? {} : { node }) };
    return owner.write(`${slot}-${this.#copies}.disk`, await readVolume(owner.cluster, volume));
  }

  async putDisk(slot: string, copy: string): Promise<void> {
    await this.#write(slot, await readFile(copy, 'utf8'));
  }

  async wipeDisk(slot: string): Promise<void> {
    await this.#write(slot, NO_FILES);
  }

  async drain(slot: string): Promise<void> {
    const node = await this.#nodeOf(slot);
    await this.#replace(slot, () => this.#pods.leave(slot, () => drain(node)));
  }

  async uncordon(slot: string): Promise<void> {
    await uncordon(this.#nodes.get(slot) ?? '');
  }

  async stopNode(slot: string): Promise<void> {
    const { power, leaveNode } = this.#parts;
    if (power === undefined) return refuse(this, 'node');
    const node = await this.#nodeOf(slot);
    await leaveNode(node);
    await runTemplate(power.stop, node);
  }

  async startNode(slot: string): Promise<void> {
    const { power } = this.#parts;
    if (power === undefined) return refuse(this, 'node');
    await runTemplate(power.start, this.#nodes.get(slot) ?? '');
  }

  async logs(): Promise<ReadonlyMap<string, string>> {
    const files = new Map<string, string>();
    for (const slot of this.slots) files.set(slot, await this.#pods.log(slot));
    return files;
  }

  async close(): Promise<void> {
    for (const door of this.#doors.values()) door.close();
    await this.#parts.owner.cluster.remove(false);
  }

  pause(_slot: string): Promise<void> {
    return refuse(this, 'pause');
  }

  resume(_slot: string): Promise<void> {
    return refuse(this, 'pause');
  }

  setLinks(_links: readonly Link[]): Promise<void> {
    return refuse(this, 'cut');
  }

  setDisk(_slot: string, _fault: DiskFault): Promise<void> {
    return refuse(this, 'disk');
  }

  losePower(_slots: readonly string[]): Promise<void> {
    return refuse(this, 'power');
  }

  setClock(_slot: string, _offsetMs: number): Promise<void> {
    return refuse(this, 'clock');
  }

  setCpu(_slot: string, _share: number): Promise<void> {
    return refuse(this, 'cpu');
  }

  async #replace(slot: string, remove: () => Promise<void>): Promise<void> {
    await remove();
    this.#doors.get(slot)?.renew();
  }

  /** The slot stays without a process until `start`. */
  async #write(slot: string, files: string): Promise<void> {
    await this.#replace(slot, () => this.#pods.hold(slot));
    const { owner, image } = this.#parts;
    await writeVolume(owner.cluster, { slot, image }, files);
  }

  async #nodeOf(slot: string): Promise<string> {
    const node = await this.#parts.owner.cluster.nodeOf(slot);
    this.#nodes.set(slot, node);
    return node;
  }
}
