/** Plays one plan on a cluster of its own, and checks after every step. */
import { appendFile, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describeError } from '@witan/core';
import { layoutOf, upCluster } from '@witan/devcluster';
import { SimRandom } from '@witan/simulator';
import { placeCommonVendor } from '@witan/tee-sim/testing';
import type { FaultSpan } from '../report/run-report.ts';
import * as changes from './changes.ts';
import * as losses from './losses.ts';
import type { Action, Plan } from './plan.ts';
import {
  advanceRollout,
  beginRollout,
  raiseMinimum,
  repair,
  restart,
  updateFirmware,
} from './rollouts.ts';
import type { Fixture, Turn } from './fixture.ts';
import { setUp } from './setup.ts';
import { Site } from './site.ts';
import { strangerSends, strangerStepsDown } from './stranger.ts';
import { Violation } from './violation.ts';

/** What became of a plan. */
export interface Played {
  /** The steps that began, in order. */
  readonly steps: readonly FaultSpan[];
  /** Each names its step. Empty if the sequence passed. */
  readonly failures: readonly string[];
}

/** Old disks are at most so many steps old. */
const COPIES_MAX = 2;

async function roll(turn: Turn, isScaling: boolean, steps?: number): Promise<void> {
  await beginRollout(turn, isScaling);
  await advanceRollout(turn, steps);
}

const ACTIONS: Readonly<Record<Action, (turn: Turn) => Promise<void>>> = {
  'set-secret': (turn) => changes.setSecret(turn),
  'delete-secret': changes.deleteSecret,
  'change-volume': changes.changeVolume,
  'rotate-secret': (turn) => changes.rotate(turn, 'secret'),
  'rotate-sealing': (turn) => changes.rotate(turn, 'sealing'),
  'rotate-mesh-ca': (turn) => changes.rotateInSteps(turn, 'mesh-ca'),
  'rotate-root': (turn) => changes.rotateInSteps(turn, 'root'),
  'rotate-seed': (turn) => changes.rotateInSteps(turn, 'seed'),
  'hand-over': changes.handOver,
  deploy: (turn) => changes.deploy(turn),
  'deploy-stale-values': (turn) => changes.deploy(turn, 'values'),
  'deploy-stale-manifest': (turn) => changes.deploy(turn, 'manifest'),
  'set-old-manifest': changes.setOldManifest,
  'two-operators': changes.twoOperators,
  backup: losses.backup,
  restore: (turn) => losses.restore(turn, false),
  'restore-with-manifest': (turn) => losses.restore(turn, true),
  recover: (turn) => losses.recover(turn),
  'recover-old-disks': losses.recoverOldDisks,
  'host-rolls-back': losses.hostRollsBack,
  restart,
  'update-firmware': updateFirmware,
  'raise-minimum': raiseMinimum,
  upgrade: (turn) => roll(turn, false),
  'upgrade-interrupted': (turn) => roll(turn, false, turn.random.between(1, 4)),
  'scale-interrupted': (turn) => roll(turn, true, turn.random.between(1, 6)),
  'stranger-sends': strangerSends,
  'stranger-steps-down': strangerStepsDown,
};

/**
 * A failure is part of the result. Rejects only for an interruption.
 *
 * @param directory empty; gets the logs, the disks and the operators' files
 */
export async function playSequence(
  plan: Plan,
  directory: string,
  signal: AbortSignal,
): Promise<Played> {
  const beganMs = performance.now();
  const now = (): number => Math.round(performance.now() - beganMs);
  const steps: FaultSpan[] = [];
  const failures: string[] = [];
  placeCommonVendor(layoutOf(join(directory, 'cluster')).tee);
  const cluster = await upCluster({
    directory: join(directory, 'cluster'),
    slotCount: plan.replicas,
    allowOverrides: true,
    exitWithParent: true,
    signal,
  });
  try {
    const site = new Site(cluster, (await cluster.tee.info()).tcb);
    const fixture = await setUp(site, plan, directory, signal);
    // So that every restore has a backup.
    const actions: readonly Action[] = ['backup', ...plan.actions];
    for (const [number, action] of actions.entries()) {
      const random = new SimRandom(plan.seed, number + 1);
      const turn = { fixture, random, operator: random.pick(fixture.operators) };
      const startedMs = now();
      await appendFile(join(directory, 'commands.log'), `=== step ${number}: ${action}\n`);
      const ending = await playStep(turn, action).then(
        () => [],
        (error: unknown) => [error],
      );
      signal.throwIfAborted();
      const note = [turn.operator.name, ...new Set(fixture.notes.splice(0))].join(', ');
      steps.push({ fault: action, slots: [], note, startedMs, endedMs: now(), wholeAfterMs: null });
      const found = [...fixture.violations.splice(0), ...ending];
      failures.push(...found.map((error) => `step ${number}, ${action}: ${textOf(error)}`));
      if (ending.length > 0) break;
    }
  } catch (error) {
    signal.throwIfAborted();
    failures.push(`setup: ${textOf(error)}`);
  } finally {
    // An interruption has already stopped it.
    await cluster.shutdown().catch(() => undefined);
  }
  return { steps, failures };
}

async function playStep(turn: Turn, action: Action): Promise<void> {
  const { fixture, operator } = turn;
  await keepManifest(fixture);
  if (action !== 'recover-old-disks') await fixture.catchUp(operator);
  const { decided, installation, site } = fixture;
  const processes = (): string => site.cluster.slots.map(({ pid }) => pid).join();
  const [before, path] = [processes(), await site.copyDisks()];
  await ACTIONS[action](turn);
  if (action === 'host-rolls-back') return;
  await fixture.check();
  await repair(turn);
  const copies = [...fixture.disks, { path, decided, installation }].slice(-COPIES_MAX);
  fixture.disks = processes() === before ? copies : [];
}

/** Saves each manifest, to be used later when it is stale. */
async function keepManifest(fixture: Fixture): Promise<void> {
  const { installation, decided } = fixture;
  const last = installation.manifestFiles.at(-1);
  if (last !== undefined && (await readFile(last, 'utf8')) === decided.manifest) return;
  const file = await fixture.write('manifest.json', decided.manifest);
  fixture.installation = { ...installation, manifestFiles: [...installation.manifestFiles, file] };
}

function textOf(error: unknown): string {
  if (error instanceof Violation) return error.message;
  return error instanceof Error && !('code' in error) ? (error.stack ?? '') : describeError(error);
}
