/** The steps of the test. Each one installs the Coordinators that it needs. */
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
import { buildChartImage, missingForChart } from './public-chart.ts';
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
  readonly run: (fixture: KubernetesFixture, settings: Settings) => Promise<string | undefined>;
}

const root = join(import.meta.dirname, '../..');
/** What is installed first. */
export const first: Build = buildOf(join(root, 'dist'));

let lastLoaded: string | undefined;

/** Loads an archive again after another one, which may have taken its tags. */
export async function loadImages(settings: Settings, file: string): Promise<void> {
  if (settings.loadImages === undefined || file === lastLoaded) return;
  lastLoaded = undefined;
  await runTemplate(settings.loadImages, file);
  lastLoaded = file;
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

/** A step on a new cluster whose load has received a certificate. */
function underLoad(body: Parameters<typeof plain>[0]): Step {
  return plain(async (fixture, settings) => {
    await install(fixture);
    await body(fixture, settings);
  });
}

async function install(fixture: KubernetesFixture): Promise<void> {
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

/** Without the public chart, the upgrade is still tested, but the step counts as skipped. */
async function checkRelease(
  fixture: KubernetesFixture,
  settings: Settings,
): Promise<string | undefined> {
  if (settings.release === undefined) return 'no earlier release was given (--release)';
  await loadImages(settings, buildOf(settings.release).archive);
  const missing =
    settings.loadImages === undefined
      ? "the public chart's image needs --load-images"
      : await missingForChart();
  if (missing === undefined)
    await loadImages(settings, await buildChartImage(fixture.owner.path('valkey')));
  await upgradeFromRelease(fixture, settings.release, missing === undefined);
  return missing;
}

/** By their names on the command line. */
export const STEPS: Readonly<Record<string, Step>> = {
  applications: { run: checkApplications },
  doctor: plain((fixture, { faults, power }) => checkDoctor(fixture, faults, power)),
  install: plain(install),
  forwarder: underLoad(async (fixture) => {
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
  leaders: underLoad(async (fixture, { leaders }) => {
    await deleteLeaders(fixture, leaders);
  }),
  two: underLoad(deleteTwo),
  drain: underLoad(drainNode),
  node: {
    run: async (fixture, { power, leaders }) => {
      if (power === undefined) return 'nothing says how to switch a node off (--stop-node)';
      await install(fixture);
      await loseNodes(fixture, power, leaders);
      return undefined;
    },
  },
  upgrade: underLoad(async (fixture, settings) => {
    const build = await nextBuild(fixture.owner.path('next'));
    await loadImages(settings, build.archive);
    fixture.owner.dist = build.dist;
    const command = { args: ['upgrade'], replicas: 3, killAt: /1 of 3 replicas/ };
    await replaceCoordinators(fixture, 'rolled to the next build', command);
    // It can miss a count while it asks the cluster for its leader.
    const forget = { args: ['upgrade', '--forget-peers'], replicas: 3, killAt: /\d of 3 replicas/ };
    await replaceCoordinators(fixture, 'forgot the replaced build', forget);
  }),
  scale: underLoad(async (fixture) => {
    const up = { args: ['scale', '5'], replicas: 5, killAt: /Step 2 of/ };
    await replaceCoordinators(fixture, 'scaled from 3 to 5', up);
    // Killed after the members have left, and before their pods are deleted.
    const down = { args: ['scale', '3'], replicas: 3, killAt: /Step 3 of/ };
    await replaceCoordinators(fixture, 'scaled from 5 to 3', down);
  }),
  release: { run: checkRelease },
  everything: underLoad(loseEverything),
  unattended: {
    run: async (fixture) => {
      await install(fixture);
      const services = await startServices(fixture);
      if ('missing' in services) return services.missing;
      const args = ['upgrade', '--settings', services.settings];
      const command = { args, replicas: 3, trustReplicas: () => trustReplicas(fixture) };
      await replaceCoordinators(fixture, 'given services', command);
      await openUnattended(fixture);
      return undefined;
    },
  },
  firmware: underLoad(updateFirmware),
};
