/** The steps of the test, in their order. */
import { join } from 'node:path';
import { runTemplate, type NodePower } from '@witan/suite';
import { checkBackup } from './backup.ts';
import { buildOf, nextBuild } from './builds.ts';
import { checkDeploy } from './deploy-checks.ts';
import { askThroughForwarder } from './forwarder.ts';
import { checkHeldSecrets } from './held-secrets.ts';
import { checkChart, checkReapply } from './install-checks.ts';
import { change, deleteLeaders, deleteTwo, drainNode, loseEverything, loseNode } from './life.ts';
import { checkPostRenderer } from './post-render.ts';
import { checkMesh } from './mesh-checks.ts';
import { startServices, trustReplicas } from './services.ts';
import type { Stage } from './stage.ts';
import { checkTokens } from './tokens.ts';
import { openUnattended } from './unattended.ts';
import { deploy, prepare, type BuiltPlan } from './workloads.ts';

/** What the user wants of a run. */
export interface Settings {
  readonly leaders: number;
  readonly only: readonly string[];
  /** Puts the images of the file `{}` on all nodes. */
  readonly loadImages?: string;
  readonly power?: NodePower;
}

/** One step. Gives the reason when it cannot be made here. */
export interface Step {
  /** Whether all others stand on it. */
  readonly isNeeded?: true;
  readonly run: (stage: Stage, settings: Settings) => Promise<string | undefined>;
}

const root = join(import.meta.dirname, '../..');
/** What is installed first. */
export const first: BuiltPlan = {
  build: buildOf(join(root, 'dist')),
  replicas: 3,
  isUpgrade: false,
};

async function load({ loadImages }: Settings, file: string): Promise<void> {
  if (loadImages === undefined) return;
  await runTemplate(loadImages, file);
}

/** A step that always can be made. */
function plain(body: (stage: Stage, settings: Settings) => Promise<void>): Step {
  return {
    run: async (stage, settings) => {
      await body(stage, settings);
      return undefined;
    },
  };
}

async function install(stage: Stage, settings: Settings): Promise<void> {
  await load(settings, first.build.archive);
  const yaml = await prepare(stage, first);
  await stage.during('apply to verified deployment', async () => {
    await stage.cluster.apply(yaml);
    await deploy(stage);
  });
  await talk(stage);
}

/** Both ends have proved themselves with what the Coordinators gave them. */
async function talk(stage: Stage): Promise<void> {
  const { peer = '', self = '' } = await stage.told('client');
  if (!peer.includes('/server') || !self.includes('/client')) {
    throw new Error(`the workloads do not know each other: ${JSON.stringify({ peer, self })}`);
  }
}

/** By their names on the command line. */
export const STEPS: Readonly<Record<string, Step>> = {
  install: { ...plain(install), isNeeded: true },
  forwarder: plain(async (stage) => {
    await stage.during('asked through a forwarder', () => askThroughForwarder(stage));
  }),
  reapply: plain(checkReapply),
  chart: { run: checkChart },
  'post-render': { run: checkPostRenderer },
  deploy: plain(checkDeploy),
  secrets: plain(checkHeldSecrets),
  mesh: plain(checkMesh),
  backup: plain(checkBackup),
  tokens: plain(checkTokens),
  leaders: plain(async (stage, { leaders }) => {
    await deleteLeaders(stage, leaders);
  }),
  two: plain(deleteTwo),
  drain: plain(drainNode),
  node: {
    run: async (stage, { power }) => {
      if (power === undefined) return 'nothing says how to switch a node off (--stop-node)';
      await loseNode(stage, power);
      return undefined;
    },
  },
  upgrade: plain(async (stage, settings) => {
    const build = await nextBuild(stage.owner.path('next'));
    await load(settings, build.archive);
    await change(stage, 'rolled to the next build', { ...first, build, isUpgrade: true });
  }),
  scale: plain(async (stage) => {
    await change(stage, 'scaled from 3 to 5', { ...first, replicas: 5, isUpgrade: true });
    await change(stage, 'scaled from 5 to 3', { ...first, isUpgrade: true });
  }),
  everything: plain(loseEverything),
  unattended: {
    run: async (stage) => {
      const services = await startServices(stage);
      if ('missing' in services) return services.missing;
      const { settings } = services;
      await change(stage, 'given services', { ...first, isUpgrade: true, settings });
      await trustReplicas(stage);
      await openUnattended(stage);
      return undefined;
    },
  },
};
