/** Released pods know nothing of deploy keys, and start from the anchor. */
import assert from 'node:assert/strict';
import { globSync, rmSync } from 'node:fs';
import { clientOf, runInitializer, waitForStatuses } from '@witan/devcluster';
import type { ProgramSpec } from '@witan/tee-sim';
import { skipUnless } from '@witan/testkit/needs';
import { expect, it, vi } from 'vitest';
import { useDeployment } from '../../support/deployment.ts';
import { recoverySteps } from '../../support/recovery.ts';
import { hasCommit, releasedProgram } from '../../support/release.ts';
import { Teams } from '../../support/teams.ts';

const RELEASES = ['ebf716f9', '0da65d28'] as const;
const canRun = process.env['WITAN_LONG_TESTS'] === '1' && (await hasCommit(RELEASES[0]));
const needed = {
  ...skipUnless(canRun, 'needs WITAN_LONG_TESTS=1 and the release commits'),
  timeout: 900_000,
};
const test = useDeployment({ slotCount: 1, recoveryOwners: { bob: 'p256' } });
const { path, key, witan } = recoverySteps(test);

async function must(...argv: readonly string[]): Promise<void> {
  const { code, stdout, stderr } = await witan('config', ...argv);
  assert.equal(code, 0, stdout + stderr);
}

it(
  'starts pods of 0.2.0 and 0.3.0 after 70 releases, a recovery and a restore',
  needed,
  async () => {
    const { cluster, ownerKeyFile } = test.current;
    const teams = new Teams(test.current);
    const programs: ProgramSpec[] = [];
    for (const commit of RELEASES) {
      const program = await releasedProgram(commit, path(commit), 'initializer');
      const measurement = await cluster.tee.measure(program);
      teams.first.workloads['orders']?.referenceValues[0]?.measurement.push(measurement);
      programs.push(program);
    }
    await teams.install(['shop']);
    const releaseAndStart = async (count: number, generation: number): Promise<void> => {
      const client = await clientOf(cluster);
      for (let done = 0; done < count; done += 1)
        await client.setManifest(await teams.request(client, 'shop'));
      client.close();
      for (const [at, program] of programs.entries()) {
        const [name, initdata] = [`pod-${count}-${at}`, await test.current.initdata('orders')];
        const pod = { name, program, initdata, endpoints: cluster.endpoints, output: path(name) };
        const { exit, log } = await runInitializer(cluster, pod);
        expect(exit.exitCode, log).toBe(0);
        expect(log).toContain(`generation ${generation}`);
      }
      await must('verify');
    };
    const phase = (name: string) => waitForStatuses(cluster, name, ([one]) => one?.phase === name);
    await releaseAndStart(70, 72);

    // After a seed rotation, a recovery verifies the approvals in the history again.
    const rotate = (...argv: string[]) =>
      must('rotate', 'seed', ...argv, '--owner-key', ownerKeyFile);
    await rotate('prepare');
    await vi.waitFor(() => rotate('activate', '--strand-old-pods'), {
      timeout: 60_000,
      interval: 1000,
    });
    await must('verify');
    const holders = [...key('alice'), ...key('bob')];
    await cluster.killSlot('witan-0');
    await cluster.startSlot('witan-0');
    await phase('sealed');
    for (const name of ['alice', 'bob']) {
      const [share = ''] = globSync(path('config', 'shares', '*', `${name}.share.jwe`));
      await witan('config', 'recover', '--share', share, ...key(name));
    }
    await phase('serving');
    await releaseAndStart(1, 73);

    await must('backup', 'save', path('cluster.backup'));
    await cluster.killSlot('witan-0');
    rmSync(cluster.layout.data('witan-0'), { recursive: true });
    await cluster.startSlot('witan-0');
    await phase('founded');
    await must('backup', 'restore', path('cluster.backup'), ...holders, '--accept-loss');
    await phase('serving');
    await releaseAndStart(0, 73);
  },
);
