/** Runs one drill from its fixture to its report. */
import { join } from 'node:path';
import { run as runCli } from '@witan/cli';
import type { DeploymentSettings } from '../deployment.ts';
import { clientOf } from '../harness.ts';
import { clone } from './clone.ts';
import { doubleGenesis } from './double-genesis.ts';
import { pause } from './pause.ts';
import type { DrillName, DrillReport } from './report.ts';
import { rollback } from './rollback.ts';
import { describe, DrillFixture, initialize, type DrillOptions } from './fixture.ts';
import { COMMON_NEEDLES, filesBelow, foundIn } from './search.ts';
import { startKeeper } from './keeper.ts';
import { splitRecovery } from './split-recovery.ts';
import { totalLoss } from './total-loss.ts';
import { zombie } from './zombie.ts';

const DRILLS: Readonly<Record<DrillName, (fixture: DrillFixture) => Promise<void>>> = {
  rollback,
  clone,
  zombie,
  pause,
  'total-loss': totalLoss,
  'double-genesis': doubleGenesis,
  'split-recovery': splitRecovery,
};

/** @throws DevClusterError if the setup fails; later failures are in the report */
export async function runDrill(drill: DrillName, options: DrillOptions): Promise<DrillReport> {
  const needsKeeper = drill === 'split-recovery' && options.floorKeeper !== false;
  const keeper = needsKeeper ? await startKeeper() : undefined;
  try {
    return await playDrill(drill, options, keeper?.deployment);
  } finally {
    await keeper?.etcd.stop();
  }
}

async function playDrill(
  drill: DrillName,
  options: DrillOptions,
  deployment: DeploymentSettings | undefined,
): Promise<DrillReport> {
  const startMs = performance.now();
  const fixture = await DrillFixture.open(options, deployment);
  try {
    await attack(fixture, drill);
    const lost = await countLost(fixture);
    await verify(fixture);
    const certificatesAccepted = await claimCertificates(fixture);
    const { mesh, watch, failures, secondHistory } = fixture;
    fixture.claim('the connection between the workloads survives', mesh.survived);
    const searched = [
      ...(await filesBelow(join(fixture.cluster.layout.directory, 'slots'))),
      ...(await filesBelow(join(options.directory, 'copies'))),
      ...(await filesBelow(join(options.directory, 'extra'))),
    ];
    const leaks = await foundIn(searched, [...COMMON_NEEDLES, ...fixture.needles]);
    fixture.claim('no disk and no log holds plaintext', leaks.length === 0 && searched.length > 0);
    fixture.claim('there is one history', !secondHistory);
    return {
      drill,
      ok: failures.length === 0,
      simulated: true,
      durationMs: Math.round(performance.now() - startMs),
      steps: fixture.steps,
      acknowledged: await fixture.acknowledged(),
      lost,
      leaks,
      secondHistory,
      workloads: {
        connectionSurvived: mesh.survived,
        messages: mesh.messages,
        certificatesAccepted,
      },
      detected: await watch.detected(),
      failures,
    };
  } finally {
    await fixture.close();
  }
}

/** A step that throws is recorded as a failed check; the remaining checks still run. */
async function attack(fixture: DrillFixture, drill: DrillName): Promise<void> {
  try {
    await DRILLS[drill](fixture);
  } catch (error) {
    if (fixture.options.signal.aborted) throw error;
    fixture.claim(`every step completes: ${describe(error)}`, false);
  }
}

async function countLost(fixture: DrillFixture): Promise<number | null> {
  let lost: number | null = null;
  await fixture.step('count', 'Look up every acknowledged certificate', async () => {
    const acknowledged = await fixture.load.stop();
    const client = await clientOf(fixture.cluster);
    try {
      const serials = acknowledged.map(({ serial }) => serial);
      const known = new Set((await client.getIdentities(serials)).map(({ serial }) => serial));
      lost = serials.filter((serial) => !known.has(serial)).length;
    } catch (error) {
      fixture.claim(`the cluster lists its certificates: ${describe(error)}`, false);
    } finally {
      client.close();
    }
    return { acknowledged: acknowledged.length, lost: lost ?? 'unknown' };
  });
  if (lost !== null)
    fixture.claim(`nothing acknowledged is lost, found ${String(lost)}`, lost === 0);
  return lost;
}

/** The owner's own command, with the floor from before the attack (I6). */
async function verify(fixture: DrillFixture): Promise<void> {
  await fixture.step('verify', 'Verify as the owner, against the earlier floor', async () => {
    const argv = ['verify', '--manifest', fixture.manifestFile, ...fixture.deployment.options];
    let stdout = '';
    const code = await runCli({
      argv: [...argv, '--json'],
      env: process.env,
      stdout: (text) => {
        stdout += text;
      },
      stderr: () => undefined,
    });
    const report = JSON.parse(stdout) as {
      readonly checks?: readonly { readonly name: string; readonly kind: string }[];
    };
    const checks = report.checks ?? [];
    const failed = checks.filter(({ kind }) => kind === 'failed').map(({ name }) => name);
    fixture.claim(`the owner verifies the deployment, exit code ${code}`, code === 0);
    if (failed.some((name) => ['history', 'floor', 'agreement'].includes(name))) {
      fixture.secondHistory = true;
    }
    return { 'exit code': code, failed: failed.join(', ') || 'no check' };
  });
}

/** Checks that old credentials work with each other and with new ones (I8). */
async function claimCertificates(fixture: DrillFixture): Promise<boolean> {
  const pods = join(fixture.options.directory, 'pods');
  let accepted = false;
  await fixture.step('certificates', 'Test old and new certificates', async () => {
    const before = await fixture.mesh.accepts(join(pods, 'storefront'));
    const output = join(pods, 'storefront-afterwards');
    const issued = await initialize(fixture.deployment, output, { workload: 'storefront' }).then(
      () => true,
      () => false,
    );
    const after = issued && (await fixture.mesh.accepts(output));
    fixture.claim('certificates from before the attack are accepted', before);
    fixture.claim('an old workload accepts a certificate issued after the attack', after);
    accepted = before && after;
    return { 'from before': before, 'from now': after };
  });
  return accepted;
}
