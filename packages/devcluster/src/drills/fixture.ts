/**
 * A drill's environment: a dedicated development cluster with the example deployment, continuous
 * certificate issuance, and two connected workloads. The drill acts as the host; the fixture
 * reports the outcome.
 */
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import type { ReplicaStatus } from '@witan/client';
import { CodedError, describeError } from '@witan/core';
import type { GuestExit, ProgramSpec } from '@witan/tee-sim';
import { refuseInterrupted, type DevCluster, type ReplicaLaunch } from '../cluster.ts';
import { copyInUse } from '../copy-in-use.ts';
import { startDeployment, type Deployment, type DeploymentSettings } from '../deployment.ts';
import { DevClusterError } from '../errors.ts';
import {
  clientOf,
  runInitializer,
  startLoad,
  statusesOf,
  waitUntilServing,
  type InitializerRun,
  type Load,
} from '../harness.ts';
import { sleepMs } from '../processes.ts';
import { Steps, type Facts } from '../quickstart/steps.ts';
import { MeshPair } from './mesh.ts';
import { needlesOf, type Needle } from './search.ts';
import { LogWatch } from './watch.ts';

/** Options of a drill. */
export interface DrillOptions {
  /** Working directory; should be empty. */
  readonly directory: string;
  /** Prints human-readable output. */
  readonly write: (text: string) => void;
  readonly signal: AbortSignal;
  /** The program that runs in the slots. Default: the Coordinator. */
  readonly coordinator?: ProgramSpec;
  /** Timeout for the cluster to become healthy again or make progress. Default 60 s. */
  readonly wholeMs?: number;
  /** Skip repetitions. Default false. */
  readonly short?: boolean;
  /** False leaves out the floor keeper where the drill has one. */
  readonly floorKeeper?: boolean;
}

const LOAD_MS = 30 * 60_000;
/** Enough to always have a request in flight without starving the replicas of CPU. */
const LOAD_CONCURRENCY = 3;
const LOAD_PAUSE_MS = 15;
const WHOLE_MS = 60_000;

export class DrillFixture {
  readonly options: DrillOptions;
  readonly deployment: Deployment;
  readonly load: Load;
  readonly mesh: MeshPair;
  readonly needles: readonly Needle[];
  readonly watch: LogWatch = new LogWatch();
  readonly failures: string[] = [];
  /** Whether two histories were seen. */
  secondHistory = false;
  /** The manifest that the owner set last. */
  manifestFile: string;
  readonly #steps: Steps;
  #manifests = 0;

  private constructor(
    options: DrillOptions,
    steps: Steps,
    parts: Pick<DrillFixture, 'deployment' | 'load' | 'mesh' | 'needles'>,
  ) {
    this.options = options;
    this.#steps = steps;
    this.deployment = parts.deployment;
    this.load = parts.load;
    this.mesh = parts.mesh;
    this.needles = parts.needles;
    this.manifestFile = parts.deployment.manifestFile;
  }

  /** Starts the fixture, and cleans up if that fails. */
  static async open(
    options: DrillOptions,
    settings: DeploymentSettings = {},
  ): Promise<DrillFixture> {
    const steps = new Steps(options.write, describe);
    const { directory, signal, coordinator } = options;
    let fixture: DrillFixture | undefined;
    const title = 'Start a cluster, set a manifest, and run two workloads and a load generator';
    await steps.run('start', title, async () => {
      const deployment = await startDeployment(directory, {
        ...settings,
        relays: true,
        signal,
        ...(coordinator === undefined ? {} : { coordinator }),
      });
      try {
        const pods = ['storefront', 'orders'].map((name) => join(directory, 'pods', name));
        for (const output of pods) await initialize(deployment, output);
        const [storefront = '', orders = ''] = pods;
        fixture = new DrillFixture(options, steps, {
          deployment,
          mesh: await MeshPair.open(orders, storefront, 'orders'),
          needles: [...(await needlesOf(storefront)), ...(await needlesOf(orders))],
          load: await startLoad(deployment.cluster, await deployment.initdata('orders'), {
            workload: 'orders',
            channel: 'kept',
            concurrency: LOAD_CONCURRENCY,
            pauseMs: LOAD_PAUSE_MS,
            durationMs: LOAD_MS,
          }),
        });
        await fixture.load.reach(20);
        for (const { slot } of deployment.cluster.slots) {
          await fixture.watch.add(deployment.cluster.layout.log(slot));
        }
        return {
          slots: deployment.cluster.slots.length,
          acknowledged: await fixture.acknowledged(),
        };
      } catch (error) {
        await deployment.cluster.shutdown().catch(() => undefined);
        throw error;
      }
    });
    if (fixture === undefined) throw new Error('the fixture was opened');
    return fixture;
  }

  get cluster(): DevCluster {
    return this.deployment.cluster;
  }

  get steps(): Steps['reports'] {
    return this.#steps.reports;
  }

  step(name: string, title: string, body: () => Promise<Facts>): Promise<void> {
    refuseInterrupted(this.options.signal);
    return this.#steps.run(name, title, body);
  }

  /** Records a check if it failed; the drill continues. */
  claim(text: string, holds: boolean): boolean {
    if (!holds) this.failures.push(text);
    return holds;
  }

  async acknowledged(): Promise<number> {
    return (await this.load.acknowledged()).length;
  }

  /** Waits for `count` more acknowledgements. */
  async more(count: number): Promise<void> {
    const { wholeMs = WHOLE_MS } = this.options;
    await this.load.reach((await this.acknowledged()) + count, wholeMs);
  }

  /** Waits until the latest process of every slot is a voter. */
  async whole(): Promise<readonly ReplicaStatus[]> {
    const { wholeMs = WHOLE_MS, signal } = this.options;
    return await waitUntilServing(this.cluster, wholeMs, signal);
  }

  /** The leader first, then the other slots by name. */
  async byRole(): Promise<readonly [string, ...string[]]> {
    const all = await this.whole();
    const leader = all.find(({ role }) => role === 'leader')?.slot ?? all[0]?.slot ?? '';
    return [leader, ...all.map(({ slot }) => slot).filter((slot) => slot !== leader)];
  }

  /** Checks that no replica reports more than one voting incarnation per slot (I2). */
  async claimOneEach(): Promise<void> {
    for (const { members, slot } of await statusesOf(this.cluster)) {
      const voters = members.filter(({ voter }) => voter).map((member) => member.slot);
      const claim = `${slot} sees one voter in each slot, found ${voters.join(', ')}`;
      this.claim(claim, new Set(voters).size === voters.length);
    }
  }

  /** Copies a data directory as it is now, without the lock, whether or not its process runs. */
  async image(slot: string): Promise<string> {
    const to = join(this.options.directory, 'copies', slot);
    await rm(to, { recursive: true, force: true });
    await mkdir(dirname(to), { recursive: true, mode: 0o700 });
    await copyInUse(this.cluster.layout.data(slot), to);
    return to;
  }

  /** Kills a slot's process and rolls its data directory back to an old copy. */
  async turnBack(slot: string, image: string): Promise<void> {
    await this.cluster.killSlot(slot);
    await this.cluster.replaceDisk(slot, image);
  }

  /** Starts a Coordinator that is not in the cluster file, and watches its log. */
  async launch(
    name: string,
    env: Pick<ReplicaLaunch, 'slot' | 'listen' | 'data' | 'peers'>,
  ): Promise<string> {
    const log = join(this.options.directory, 'extra', `${name}.log`);
    await mkdir(dirname(log), { recursive: true, mode: 0o700 });
    await this.watch.add(log);
    const guest = await this.cluster.launchReplica({ ...env, chip: `chip-${name}`, log });
    return guest.guestId;
  }

  /** A process's exit status; undefined if it is still running after `withinMs`. */
  async ended(guestId: string, withinMs: number): Promise<GuestExit | undefined> {
    return await Promise.race([
      this.cluster.tee.wait(guestId),
      sleepMs(withinMs).then(() => undefined),
    ]);
  }

  /** Sets a manifest with a different certificate lifetime, which adds a generation. */
  async update(): Promise<string> {
    this.#manifests += 1;
    const manifest = JSON.parse(await readFile(this.manifestFile, 'utf8')) as {
      readonly workloads: Readonly<Record<string, { certificateLifetimeSeconds: number }>>;
    };
    for (const workload of Object.values(manifest.workloads)) {
      workload.certificateLifetimeSeconds = 43_200 - this.#manifests;
    }
    const file = join(this.options.directory, `manifest-${this.#manifests}.json`);
    await writeFile(file, JSON.stringify(manifest));
    await this.set(file);
    return file;
  }

  /** The owner sets this manifest. */
  async set(file: string): Promise<void> {
    await this.deployment.set(file);
    this.manifestFile = file;
  }

  /**
   * Asks for the deployment at these endpoints as a client that keeps no floor.
   *
   * @returns the answer's commit index; undefined where there is no answer
   */
  async read(endpoints: readonly string[], timeoutMs: number): Promise<number | undefined> {
    const client = await clientOf(this.cluster, endpoints, timeoutMs);
    try {
      const deployment = await client.getDeployment();
      return deployment.kind === 'settled' ? deployment.mark.commitIndex : 0;
    } catch (error) {
      if (error instanceof CodedError) return undefined;
      throw error;
    } finally {
      client.close();
    }
  }

  /** Stops everything that this fixture has started. */
  async close(): Promise<void> {
    this.mesh.close();
    await this.cluster.shutdown().catch(() => undefined);
  }
}

/** Fetches a workload's credentials unless they exist already. */
export async function initialize(
  deployment: Deployment,
  output: string,
  change: { readonly workload?: string; readonly endpoints?: readonly string[] } = {},
): Promise<InitializerRun> {
  const name = output.split('/').at(-1) ?? '';
  const run = await runInitializer(deployment.cluster, {
    name,
    initdata: await deployment.initdata(change.workload ?? name),
    endpoints: change.endpoints ?? deployment.cluster.endpoints,
    output,
  });
  if (run.exit.exitCode === 0) return run;
  const fields = { expected: `credentials of ${name}`, found: run.log.slice(-1_000) };
  throw new DevClusterError('DEVCLUSTER_STEP_FAILED', 'an initializer failed', { fields });
}

/** An error for people. */
export function describe(error: unknown): string {
  if (error instanceof CodedError) return describeError(error);
  return error instanceof Error ? (error.stack ?? error.message) : String(error);
}
