/** The steps of the test, in their order. */
import { join } from 'node:path';
import { prepareCoordinators, runTemplate, type NodePower } from '@witan/suite';
import { checkApplications } from './checks/applications.ts';
import { checkBackup, checkRestoreAfterScale } from './backup.ts';
import { buildOf, nextBuild, type Build } from './builds.ts';
import { checkDeploy } from './checks/deploy-checks.ts';
import { updateFirmware } from './checks/firmware.ts';
import { askThroughForwarder } from './checks/forwarder.ts';
import { checkHeldSecrets } from './checks/held-secrets.ts';
import { checkChart, checkReapply } from './checks/install-checks.ts';
import { deleteLeaders, deleteTwo, drainNode, loseEverything, loseNodes } from './checks/life.ts';
import { checkPostRenderer } from './checks/post-render.ts';
import { checkMesh } from './checks/mesh-checks.ts';
import { checkDoctor } from './doctor/step.ts';
import { startServices, trustReplicas } from './services.ts';
import type { KubernetesFixture } from './fixture.ts';
import { checkTokens } from './checks/tokens.ts';
import { openUnattended } from './checks/unattended.ts';
import { replaceCoordinators, upgradeFromRelease } from './checks/upgrade.ts';
import { deploy } from './workloads.ts';

/** What the user wants of a run. */
export interface Settings {
  readonly leaders: number;
  readonly only: readonly string[];
  /** Of the step `doctor`. */
  readonly faults: readonly string[];
  /** Puts the images of the file `{}` on all nodes. */
  readonly loadImages?: string;
  /** The `dist` directory of an earlier release, with its images. */
  readonly release?: string;
  readonly power?: NodePower;
}

/** One step. Gives the reason when it cannot be made here. */
export interface Step {
  /** Whether all others stand on it. */
  readonly isNeeded?: true;
  /** Whether it installs its own Coordinators, and needs no other step. */
  readonly isAlone?: true;
  readonly run: (fixture: KubernetesFixture, settings: Settings) => Promise<string | undefined>;
}

const root = join(import.meta.dirname, '../..');
/** What is installed first. */
export const first: Build = buildOf(join(root, 'dist'));

async function load({ loadImages }: Settings, file: string): Promise<void> {
  if (loadImages === undefined) return;
  await runTemplate(loadImages, file);
}

/** A step that always can be made. */
function plain(body: (fixture: KubernetesFixture, settings: Settings) => Promise<void>): Step {
  return {
    run: async (fixture, settings) => {
      await body(fixture, settings);
      return undefined;
    },
  };
}

async function install(fixture: KubernetesFixture, settings: Settings): Promise<void> {
  await load(settings, first.archive);
  const yaml = await prepareCoordinators(fixture.owner, 3, 'load');
  await fixture.during('apply to verified deployment', async () => {
    await fixture.cluster.apply(yaml);
    await deploy(fixture);
  });
  await talk(fixture);
}

/** Both ends have proved themselves with what the Coordinators gave them. */
async function talk(fixture: KubernetesFixture): Promise<void> {
  const { peer = '', self = '' } = await fixture.told('client');
  if (!peer.includes('/server') || !self.includes('/client')) {
    throw new Error(`the workloads do not know each other: ${JSON.stringify({ peer, self })}`);
  }
}

/** By their names on the command line. */
export const STEPS: Readonly<Record<string, Step>> = {
  // These run before the load starts, because `doctor` powers off a node that could have it.
  applications: {
    isAlone: true,
    run: async (fixture, settings) => {
      await load(settings, first.archive);
      return await checkApplications(fixture);
    },
  },
  doctor: {
    ...plain(async (fixture, settings) => {
      await load(settings, first.archive);
      await checkDoctor(fixture, settings.faults, settings.power);
    }),
    isAlone: true,
  },
  install: { ...plain(install), isNeeded: true },
  forwarder: plain(async (fixture) => {
    await fixture.during('asked through a forwarder', () => askThroughForwarder(fixture));
  }),
  reapply: plain(checkReapply),
  chart: { run: checkChart },
  'post-render': { run: checkPostRenderer },
  deploy: plain(checkDeploy),
  secrets: plain(checkHeldSecrets),
  mesh: plain(checkMesh),
  backup: plain(checkBackup),
  'restore-scaled': plain(checkRestoreAfterScale),
  tokens: plain(checkTokens),
  leaders: plain(async (fixture, { leaders }) => {
    await deleteLeaders(fixture, leaders);
  }),
  two: plain(deleteTwo),
  drain: plain(drainNode),
  node: {
    run: async (fixture, { power, leaders }) => {
      if (power === undefined) return 'nothing says how to switch a node off (--stop-node)';
      await loseNodes(fixture, power, leaders);
      return undefined;
    },
  },
  upgrade: plain(async (fixture, settings) => {
    const build = await nextBuild(fixture.owner.path('next'));
    await load(settings, build.archive);
    fixture.owner.dist = build.dist;
    const command = { args: ['upgrade'], replicas: 3, killAt: /1 of 3 replicas/ };
    await replaceCoordinators(fixture, 'rolled to the next build', command);
    // It can miss a count while it asks the cluster for its leader.
    const forget = { args: ['upgrade', '--forget-peers'], replicas: 3, killAt: /\d of 3 replicas/ };
    await replaceCoordinators(fixture, 'forgot the replaced build', forget);
  }),
  scale: plain(async (fixture) => {
    const up = { args: ['scale', '5'], replicas: 5, killAt: /Step 2 of/ };
    await replaceCoordinators(fixture, 'scaled from 3 to 5', up);
    // Killed after the members have left, and before their pods are deleted.
    const down = { args: ['scale', '3'], replicas: 3, killAt: /Step 3 of/ };
    await replaceCoordinators(fixture, 'scaled from 5 to 3', down);
  }),
  release: {
    run: async (fixture, settings) => {
      if (settings.release === undefined) return 'no earlier release was given (--release)';
      await load(settings, buildOf(settings.release).archive);
      await upgradeFromRelease(fixture, settings.release);
      return undefined;
    },
  },
  everything: plain(loseEverything),
  unattended: {
    run: async (fixture) => {
      const services = await startServices(fixture);
      if ('missing' in services) return services.missing;
      const args = ['upgrade', '--settings', services.settings];
      const command = { args, replicas: 3, trustReplicas: () => trustReplicas(fixture) };
      await replaceCoordinators(fixture, 'given services', command);
      await openUnattended(fixture);
      return undefined;
    },
  },
  // Last, because it raises the minimum above the firmware of any slot that is added later.
  firmware: plain(updateFirmware),
};
