/** From no namespace to a stage of pods with clients. */
import { randomBytes } from 'node:crypto';
import type { GuestSettings } from '../../work/program.ts';
import { deployWorkloads, installedValues, prepareCoordinators } from './install.ts';
import { COORDINATORS, Kubernetes } from './kubernetes.ts';
import type { NodePower } from './nodes.ts';
import { Owner } from './owner.ts';
import { PodStage } from './stage.ts';
import { PodWork } from './work.ts';

/** How a stage of pods is made. */
export interface PodStageOptions {
  /** For the owner's files and the logs. */
  readonly directory: string;
  /** What `npm run images` wrote; every node has its images. */
  readonly dist: string;
  /** Must not exist. Default: one that chance names. */
  readonly namespace?: string;
  /** Default 3. */
  readonly slotCount?: number;
  readonly power?: NodePower;
}

/** A stage, and the clients that can be put to work on it. */
export interface StartedPods {
  readonly stage: PodStage;
  readonly startWork: () => Promise<PodWork>;
}

/** The program of `work/`, by its name in the bundle. */
const PROGRAM = 'work';
/** As on the stage of processes. */
const OWNER = 'alice';
const PORT = 7070;
const CLIENTS = 2;
const ISSUE_PAUSE_MS = 60;

/**
 * Installs Coordinators on simulated hardware, and a workload whose clients ask them.
 *
 * @throws SuiteError SUITE_COMMAND_FAILED, SUITE_STEP_LATE; the namespace is gone again
 */
export async function startPodStage(options: PodStageOptions): Promise<StartedPods> {
  const { directory, dist, slotCount = 3, power } = options;
  const namespace = options.namespace ?? `witan-chaos-${randomBytes(4).toString('hex')}`;
  const slots = Array.from({ length: slotCount }, (_, index) => `witan-${index}`);
  const cluster = new Kubernetes(namespace);
  const owner = new Owner(cluster, directory, dist, OWNER);
  await cluster.create();
  let work: PodWork | undefined;
  try {
    const coordinators = await install(owner, slots);
    const stage = await PodStage.open({
      owner,
      coordinators,
      slots,
      image: await cluster.coordinatorImage(),
      leaveNode: async (node) => {
        await work?.leaveNode(node);
      },
      ...(power === undefined ? {} : { power }),
    });
    return {
      stage,
      startWork: async () => {
        work = new PodWork(stage, owner, PROGRAM);
        await work.begin();
        return work;
      },
    };
  } catch (error) {
    await cluster.remove(false);
    throw error;
  }
}

/** @returns what the Coordinators were installed with */
async function install(owner: Owner, slots: readonly string[]): Promise<string> {
  const { cluster } = owner;
  const yaml = await prepareCoordinators(owner, slots.length, PROGRAM);
  await cluster.apply(yaml);
  const settings: GuestSettings = {
    places: slots.map((slot) => ({
      slot,
      address: `${slot}.witan-peers.${cluster.namespace}.svc:${PORT}`,
    })),
    coordinators: installedValues(owner).coordinators,
    workload: PROGRAM,
    clients: CLIENTS,
    pauseMs: ISSUE_PAUSE_MS,
  };
  const deploy = (): Promise<void> => deployWorkloads(owner, [], PROGRAM, settings);
  // On a busy machine a replica may not answer yet when the deployment is verified. The same
  // command again goes on from there.
  await deploy().catch(deploy);
  await cluster.ready(COORDINATORS, slots.length);
  return yaml;
}
