/** Power cuts of real processes that wrap the seed with their simulated processors' keys. */
import { readdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import {
  copyInUse,
  prepareUpgrade,
  statusesOf,
  waitForStatuses,
  waitUntilServing,
  type Upgrade,
} from '@witan/devcluster';
import type { DevCluster } from '@witan/devcluster';
import { until } from '@witan/suite/until';
import { programNamed, REPOSITORY_ROOT, type SnpOverrides } from '@witan/tee-sim';
import { skipUnless } from '@witan/testkit/needs';
import { afterAll, assert, beforeAll, describe, expect, it } from 'vitest';
import { startKeeper } from '../../../packages/devcluster/src/drills/keeper.ts';
import {
  listCoordinators,
  useDeployment,
  type DeploymentUnderTest,
} from '../../support/deployment.ts';
import { recoverySteps, waitForJournal } from '../../support/recovery.ts';

type Launch = Parameters<DevCluster['startSlot']>[1];

const LONG = {
  ...skipUnless(process.env['WITAN_LONG_TESTS'] === '1', 'set WITAN_LONG_TESTS=1'),
  timeout: 240_000,
};
const SLOTS = ['witan-0', 'witan-1', 'witan-2'];
const sealing = { provider: 'snp-derived-key' };
const on = (overrides: SnpOverrides): Launch => ({ hardware: { overrides } });
const all = (launch: Launch): readonly Launch[] => SLOTS.map(() => launch);
const chip = (number: number): Launch => on({ chipId: new Uint8Array(64).fill(number) });
const NEWER = on({ tcb: { bootloader: 10, tee: 0, snp: 24, microcode: 90 } });

/** Waits until a slot's current process has wrapped so many seeds. */
async function waitUntilWrapped(cluster: DevCluster, slot: string, seeds: number): Promise<void> {
  await waitForJournal(cluster, slot, seeds);
  // An earlier journal has the seed under the key of the earlier processor or firmware.
  await until(`a single journal of ${slot}`, 60_000, async () => {
    const data = cluster.layout.data(slot);
    const files = await readdir(data, { recursive: true }).catch(() => []);
    const stored = files.filter((file) => /\.(wal|snap)$/.test(file));
    return new Set(stored.map((file) => dirname(file))).size === 1;
  });
}

function stepsOf(test: DeploymentUnderTest) {
  const { path, key, witan, pod } = recoverySteps(test);
  const cluster = (): DevCluster => test.current.cluster;
  const owner = async (...argv: readonly string[]): Promise<void> => {
    const { ownerKeyFile, options } = test.current;
    await test.current.witan([...argv, '--owner-key', ownerKeyFile, ...options]);
  };
  const expectServing = async (seeds = 1): Promise<void> => {
    for (const slot of SLOTS) await waitUntilWrapped(cluster(), slot, seeds);
    await waitUntilServing(cluster());
  };
  const expectStuck = (code: string) =>
    waitForStatuses(
      cluster(),
      code,
      (found) =>
        found.filter(({ phase }) => phase === 'sealed').length === SLOTS.length &&
        (found.every((one) => one.sealing?.failure === `COORDINATOR_SEALING_${code}`) ||
          found.some((one) => one.recovery?.obstacle?.code === code)),
    );
  const save = async (name: string): Promise<void> => {
    for (const slot of SLOTS) await copyInUse(cluster().layout.data(slot), path(name, slot));
  };
  const cutPower = async (launches: readonly Launch[] = [], disks?: string): Promise<void> => {
    await Promise.all(SLOTS.map((slot) => cluster().killSlot(slot)));
    for (const [at, slot] of SLOTS.entries()) {
      if (disks !== undefined) await cluster().replaceDisk(slot, path(disks, slot));
      await cluster().startSlot(slot, launches[at]);
    }
    await waitForStatuses(cluster(), 'all answer', (found) => found.length === SLOTS.length);
  };
  /** Lists a second build, and replaces the last replica with it. */
  const beginUpgrade = async (): Promise<Upgrade> => {
    const program = programNamed('coordinator');
    assert(program !== undefined);
    const version = await prepareUpgrade(cluster(), path(), { ...program, root: REPOSITORY_ROOT });
    await listCoordinators(test.current, [...version.before, ...version.after]);
    await cluster().killSlot('witan-2');
    await cluster().startSlot('witan-2', { version });
    await waitUntilServing(cluster());
    await expectServing();
    return version;
  };
  const say = (...argv: readonly string[]) => witan('config', ...argv);
  const activate = async (): Promise<void> => {
    await until('the next seed', 60_000, async () =>
      (await say('rotate', 'status')).stdout.includes('Ready to activate'),
    );
    await owner('rotate', 'seed', 'activate');
  };
  const fetchShare = (): Promise<unknown> => say('share', 'get', '--all', '--out', path());
  const recover = async (): Promise<void> => {
    const { code, stderr } = await say(
      'recover',
      '--share',
      path('alice.share.jwe'),
      ...key('alice'),
    );
    expect(code, stderr).toBe(0);
  };
  const steps = { owner, expectServing, expectStuck, save, cutPower, beginUpgrade, activate };
  return { ...steps, fetchShare, recover, say, pod };
}

describe('without a floor keeper', () => {
  const test = useDeployment({ sealing });
  const { owner, expectServing, expectStuck, save, cutPower, beginUpgrade, activate, say, pod } =
    stepsOf(test);
  const { fetchShare, recover } = stepsOf(test);
  const isRotationDue = async (): Promise<boolean> =>
    (await say('doctor')).stdout.includes('may still decrypt the seed');
  let version: Upgrade;

  it('serves again by itself, if one replica is back on its processor (I7, I8)', async () => {
    await expectServing();
    const before = await pod('before');
    await save('first');
    await cutPower([{}, chip(1), chip(2)]);
    await expectServing();
    expect(await pod('after')).toEqual({ ...before, code: 0 });
    const { stdout } = await say('verify', '--manifest', test.current.manifestFile);
    expect(stdout).toMatch(/provider[^]*witan cluster confirm/);
  });

  it('wraps the seed again where a replica has moved', LONG, async () => {
    await cutPower([chip(3), chip(1), chip(4)]);
    await expectServing();
  });

  it('keeps disks on other processors sealed, until owners bring shares', LONG, async () => {
    await fetchShare();
    await cutPower();
    await expectStuck('OTHER_GUEST');
    await recover();
    await expectServing();
  });

  it('unseals on newer firmware, and then no longer on older', LONG, async () => {
    await cutPower(all(NEWER));
    await expectServing();
    await cutPower();
    await expectStuck('NO_PROCESSOR_KEY');
    await recover();
    await expectServing();
  });

  it('waits for owners after a power cut between two builds (I12)', LONG, async () => {
    version = await beginUpgrade();
    await cutPower([{}, {}, { version }]);
    await expectStuck('MANIFEST_UNCONFIRMED');
    await cutPower(all({ version }));
    await expectServing();
  });

  it('asks for a rotation after a build is retired, and survives cuts in it', LONG, async () => {
    expect(await isRotationDue()).toBe(false);
    await listCoordinators(test.current, version.after);
    await owner('rotate', 'seed', 'prepare');
    await cutPower(all({ version }));
    await expectServing();
    expect(await isRotationDue()).toBe(true);
    await activate();
    await expectServing(2);
    expect(await isRotationDue()).toBe(false);
    await cutPower(all({ version }));
    await expectServing();
  });

  it('lets the retired build open only its old disks, and owners refuse it', LONG, async () => {
    await cutPower();
    await expectStuck('OTHER_GUEST');
    await cutPower([], 'first');
    await expectServing();
    const statuses = await statusesOf(test.current.cluster);
    expect(statuses.map(({ generation }) => generation)).toEqual([1, 1, 1]);
    expect((await say('history', '--timeout', '5')).stderr).toMatch(/CLIENT_COORDINATOR_REFUSED/);
  });
});

describe('with a floor keeper', LONG, () => {
  const settings = { sealing };
  let keeper: Awaited<ReturnType<typeof startKeeper>>;
  beforeAll(async () => {
    keeper = await startKeeper();
    Object.assign(settings, keeper.deployment);
  });
  afterAll(() => keeper.etcd.stop());
  const test = useDeployment(settings);
  const {
    owner,
    expectServing,
    expectStuck,
    save,
    cutPower,
    beginUpgrade,
    activate,
    fetchShare,
    recover,
  } = stepsOf(test);
  let version: Upgrade;

  it('keeps old disks sealed, and unseals between two builds and firmware levels', async () => {
    await expectServing();
    await save('old');
    version = await beginUpgrade();
    for (const slot of SLOTS) await test.current.cluster.signalSlot(slot, 'SIGSTOP');
    await save('new');
    await cutPower([], 'old');
    await expectStuck('BELOW_KEPT_MARK');
    await cutPower([{}, NEWER, { version }], 'new');
    await expectServing();
  });

  it('takes shares after a cut between activating a seed and wrapping it', async () => {
    const { cluster } = test.current;
    await owner('rotate', 'seed', 'prepare');
    for (const slot of SLOTS) {
      await cluster.killSlot(slot);
      await cluster.startSlot(slot, { version, ...on({ keyStatus: 0x27 }) });
      await waitUntilServing(cluster);
    }
    await listCoordinators(test.current, version.after);
    await activate();
    await fetchShare();
    await cutPower(all({ version }));
    await recover();
    await expectServing();
    // The retired build held this seed, because it was prepared too early.
    const statuses = await statusesOf(cluster);
    expect(statuses.map((one) => one.rotationDue)).toEqual([true, true, true]);
  });
});
