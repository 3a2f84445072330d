/** A development cluster on the host's bridge, and the manifests and pods of one scenario. */
import { createHash } from 'node:crypto';
import { chmodSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { startDeployment, waitUntilServing, type Deployment } from '@witan/devcluster';
import {
  certificateSecrets,
  readInitdata,
  SETTINGS_ENTRY,
  writeInitdata,
  type MeshIngress,
} from '@witan/manifest';
import { Host, HOST_IPV4 } from './host.ts';
import { Pod } from './pod.ts';

const NAMESPACE = 'shop';
const SERVING_MS = 90_000;
const DOMAIN = `${NAMESPACE}.svc.cluster.local`;

/** A workload's entry in the manifest's `mesh` section, and its measured settings. */
export interface WorkloadPlan {
  /** A scenario must remove its applications, because later plans leave them in the manifest. */
  readonly application?: string;
  /** `SERVICE:PORT` of other applications. */
  readonly externalCalls?: readonly string[];
  /** `SERVICE:PORT`. */
  readonly calls?: readonly string[];
  readonly callsPods?: readonly string[];
  /** Gives it the rule for its whole application. */
  readonly callsAny?: boolean;
  readonly ingress?: readonly MeshIngress[];
  readonly certificates?: readonly string[];
  readonly egress?: readonly string[];
  readonly udpNames?: readonly string[];
  /** In both the manifest and the measured settings. */
  readonly firewall?: object;
  /** Only in the measured settings. */
  readonly settings?: object;
  /** The builds that the manifest accepts. Default: `v1`. */
  readonly builds?: readonly string[];
  readonly isMeshed?: false;
}

/** A Service. */
export interface ServicePlan {
  readonly application?: string;
  readonly callers?: readonly string[];
  /** The target of each port, as `WORKLOAD:PORT`. */
  readonly ports: Readonly<Record<number, string>>;
  /** Makes it the headless Service of a StatefulSet with this many members. */
  readonly members?: number;
  readonly publishNotReady?: boolean;
  /** Makes callers use this address instead of a headless twin; see `Host.forward`. */
  readonly clusterIp?: string;
  /** The only member that it selects. */
  readonly ordinal?: number;
}

/** The workloads and Services of a manifest. */
export interface Plan {
  readonly workloads: Readonly<Record<string, WorkloadPlan>>;
  readonly services?: Readonly<Record<string, ServicePlan>>;
}

/** Options of `MeshFixture.pod`. */
export interface PodPlan {
  readonly families?: readonly (4 | 6)[];
  readonly build?: string;
}

export class MeshFixture {
  readonly host: Host;
  readonly deployment: Deployment;
  readonly directory: string;
  /** Of the pods that are created from now on; see `PodOptions`. */
  runner: readonly string[] = [];
  readonly #example: Readonly<Record<string, unknown>>;
  readonly #addresses = new Map<string, number>();
  readonly #pods = new Map<Pod, string>();
  #plan: Plan = { workloads: {} };
  #podCount = 0;
  #frozen: string | undefined;

  private constructor(host: Host, deployment: Deployment, directory: string, initdata: Uint8Array) {
    this.host = host;
    this.deployment = deployment;
    this.directory = directory;
    const settings = readInitdata(initdata).get(SETTINGS_ENTRY) ?? '';
    this.#example = JSON.parse(settings) as Record<string, unknown>;
  }

  /** Runs `body` on a new fixture, and removes the fixture afterwards. */
  static async use<Value>(
    slotCount: number,
    body: (fixture: MeshFixture) => Promise<Value>,
  ): Promise<Value> {
    const directory = mkdtempSync(join(tmpdir(), 'witan-mesh-'));
    chmodSync(directory, 0o755);
    const fixture = await MeshFixture.#start(directory, slotCount);
    try {
      return await body(fixture);
    } finally {
      await fixture.clear();
      await fixture.deployment.cluster.shutdown();
      rmSync(directory, { recursive: true, force: true });
    }
  }

  static async #start(directory: string, slotCount: number): Promise<MeshFixture> {
    const host = await Host.start();
    const places = Array.from({ length: slotCount }, (_, at) => ({
      address: `${HOST_IPV4}:${7070 + at}`,
      listen: `[::]:${7070 + at}`,
    }));
    const deployment = await startDeployment(directory, {
      slotCount,
      places,
      allowOverrides: true,
    });
    return new MeshFixture(host, deployment, directory, await deployment.initdata('orders'));
  }

  get pods(): readonly Pod[] {
    return [...this.#pods.keys()];
  }

  /** Waits until every replica serves, and returns the leader's slot. */
  async leader(): Promise<string> {
    const all = await waitUntilServing(this.deployment.cluster, SERVING_MS);
    return all[0]?.leader ?? '';
  }

  /** Runs a CLI command as the owner. */
  witan(...argv: readonly string[]): Promise<Readonly<Record<string, unknown>>> {
    const { ownerKeyFile, optionsAt, witan, cluster } = this.deployment;
    const live = cluster.slots.filter(({ slot }) => slot !== this.#frozen);
    const own = optionsAt(...live.map(({ address }) => address));
    return witan([...argv, '--owner-key', ownerKeyFile, ...own]);
  }

  /** The owner avoids the frozen replica, so that only pods have to cope with it. */
  async whileFrozen(slot: string, body: () => Promise<void>): Promise<void> {
    const { cluster } = this.deployment;
    await cluster.signalSlot(slot, 'SIGSTOP');
    this.#frozen = slot;
    try {
      await body();
    } finally {
      this.#frozen = undefined;
      await cluster.signalSlot(slot, 'SIGCONT');
    }
  }

  /** Sets a manifest with exactly these workloads and Services. */
  async set(plan: Plan): Promise<void> {
    this.#plan = plan;
    const manifest = JSON.parse(readFileSync(this.deployment.manifestFile, 'utf8')) as {
      workloads: Record<string, { referenceValues: object[] }>;
    };
    const values = manifest.workloads['orders']?.referenceValues ?? [];
    const workloads = mapValues(plan.workloads, ({ application, builds = ['v1'] }, name) => ({
      application,
      referenceValues: builds.flatMap((build) => {
        const hostData = createHash('sha256').update(this.#initdata(name, build)).digest('hex');
        return values.map((one) => ({ ...one, hostData }));
      }),
      dnsNames: [name],
      importedSecrets: plan.workloads[name]?.certificates?.flatMap(certificateSecrets),
      ordinals:
        this.#memberCount(name) === undefined ? undefined : { count: this.#memberCount(name) },
    }));
    const file = join(this.directory, 'manifest.json');
    const all = { ...manifest.workloads, ...workloads };
    writeFileSync(file, JSON.stringify({ ...manifest, workloads: all, mesh: this.#mesh(plan) }));
    await this.witan('set', '--manifest', file);
  }

  /** Creates a pod without containers. Its workload is its name without a final `-NUMBER`. */
  createPod(name: string, { families = [4], build = 'v1' }: PodPlan = {}): Pod {
    const workload = name.replace(/-\d+$/, '');
    this.#podCount += 1;
    const pod = new Pod({
      name,
      number: 10 + (this.#podCount % 240),
      families,
      isMeshed: this.#plan.workloads[workload]?.isMeshed ?? true,
      initdata: this.#initdata(workload, build),
      directory: join(this.directory, `pod-${this.#podCount}`),
      cluster: this.deployment.cluster,
      runner: this.runner,
    });
    this.#pods.set(pod, workload);
    return pod;
  }

  /** Creates a pod, runs its initializer and sidecar, and adds it to the host's DNS. */
  async pod(name: string, plan?: PodPlan): Promise<Pod> {
    const pod = this.createPod(name, plan);
    await pod.initialize();
    await pod.startSidecar();
    this.publish();
    return pod;
  }

  async deletePod(pod: Pod): Promise<void> {
    this.#pods.delete(pod);
    this.publish();
    await pod.delete();
  }

  /** Resets the host's DNS to the truth. */
  publish(): void {
    for (const [name, { ports, clusterIp }] of Object.entries(this.#plan.services ?? {})) {
      const workloads = Object.values(ports).map((target) => target.split(':')[0]);
      const pods = this.pods.filter((pod) => workloads.includes(this.#pods.get(pod)));
      this.point(name, ...(clusterIp ? [clusterIp] : pods.flatMap(({ addresses }) => addresses)));
      for (const pod of pods) this.point(`${pod.name}.${name}`, ...pod.addresses);
    }
  }

  /** Makes the host's DNS answer a Service's or member's name with these addresses. */
  point(name: string, ...addresses: readonly string[]): void {
    for (const full of [`${name}.${DOMAIN}`, `${name}-pods.${DOMAIN}`]) {
      this.host.records.set(full, addresses);
    }
  }

  /** Deletes the pods and records of a scenario. */
  async clear(): Promise<void> {
    for (const pod of this.pods) await this.deletePod(pod);
    this.host.clear();
  }

  #initdata(workload: string, build: string): Uint8Array {
    const { firewall, settings, isMeshed = true } = this.#plan.workloads[workload] ?? {};
    const ordinals = this.#memberCount(workload) !== undefined;
    const mesh = isMeshed ? { ...firewall, ...settings } : undefined;
    const json = JSON.stringify({ ...this.#example, contents: {}, workload, mesh, ordinals });
    return writeInitdata({ [SETTINGS_ENTRY]: json, 'policy.json': JSON.stringify({ build }) });
  }

  /** Undefined unless the workload is a StatefulSet. */
  #memberCount(workload: string): number | undefined {
    const services = Object.values(this.#plan.services ?? {});
    return services.find(({ ports }) => workloadOf(ports) === workload)?.members;
  }

  #mesh({ workloads, services = {} }: Plan): object | undefined {
    const meshed = Object.entries(workloads).filter(([, { isMeshed = true }]) => isMeshed);
    if (meshed.length === 0) return undefined;
    return {
      workloads: mapValues(Object.fromEntries(meshed), (plan, name) => ({
        namespace: NAMESPACE,
        address: this.#address(name),
        calls: plan.calls?.map((call) => call.replace(':', `.${NAMESPACE}:`)),
        externalCalls: plan.externalCalls?.map((call) => call.replace(':', `.${NAMESPACE}:`)),
        callsPods: plan.callsPods,
        applicationCalls: plan.callsAny === true ? 'any' : undefined,
        ingress: plan.ingress,
        certificates: plan.certificates,
        egress: plan.egress,
        udpNames: plan.udpNames,
        ...plan.firewall,
      })),
      services: Object.fromEntries(
        Object.entries(services).map(([name, plan]) => [
          `${name}.${NAMESPACE}`,
          this.#service(name, plan),
        ]),
      ),
    };
  }

  #service(name: string, plan: ServicePlan): object {
    const { ports, members, publishNotReady, clusterIp, ordinal } = plan;
    const twin = clusterIp === undefined ? `${name}-pods` : undefined;
    const workload = workloadOf(ports);
    return {
      application: plan.application,
      callers: plan.callers,
      address: this.#address(`service ${name}`),
      headless: members === undefined ? twin : name,
      ordinal,
      publishNotReady,
      ports: Object.entries(ports).map(([port, target]) => ({
        name: `p${port}`,
        port: Number(port),
        targets: [target],
      })),
      members: Array.from({ length: members ?? 0 }, (_, at) => ({
        name: `${workload}-${at}`,
        workload,
        address: this.#address(`member ${at} of ${name}`),
      })),
    };
  }

  #address(key: string): number {
    const address = this.#addresses.get(key) ?? this.#addresses.size + 1;
    this.#addresses.set(key, address);
    return address;
  }
}

/** A test of the mesh. It throws if the mesh fails. */
export interface Scenario {
  readonly summary: string;
  readonly programs?: readonly string[];
  readonly pythonModules?: readonly string[];
  /** Whether the capture must contain the marker instead of lacking it. */
  readonly isControl?: boolean;
  /** May return figures to print. */
  readonly run: (fixture: MeshFixture) => Promise<string | void>;
}

function workloadOf(ports: ServicePlan['ports']): string {
  return Object.values(ports)[0]?.split(':')[0] ?? '';
}

function mapValues<From, To>(
  record: Readonly<Record<string, From>>,
  map: (value: From, key: string) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(record).map(([key, value]) => [key, map(value, key)]));
}
