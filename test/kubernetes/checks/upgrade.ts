/** `witan upgrade` and `witan scale`, with the checks that application pods notice nothing. */
import assert from 'node:assert/strict';
import { COORDINATORS, until, type Owner } from '@witan/suite';
import { demandEpoch, members, settle } from './life.ts';
import { install } from '../other-namespace.ts';
import type { KubernetesFixture } from '../fixture.ts';
import { installChart, upgradeChart, whileChartServes } from '../public-chart.ts';
import { TALK } from '../workloads.ts';

const WAITING = 6;
const NOT_KEPT = 7;
const RENEWAL_MS = 180_000;

/** One line for each application pod, which changes if a container restarts. */
async function applicationPods({ cluster }: Owner): Promise<string> {
  const counts = '.status.initContainerStatuses[*].restartCount';
  const columns = `UID:.metadata.uid,INIT:${counts},MAIN:${counts.replace('initC', 'c')}`;
  const selector = COORDINATORS.replace('=', '!=');
  return await cluster.kubectl('get', 'pods', '-l', selector, '-o', `custom-columns=${columns}`);
}

/** Runs `witan`, and expects an exit code. @returns its standard error */
async function expectCode(owner: Owner, code: number, args: readonly string[]): Promise<string> {
  const result = await owner.tryWitan(args);
  assert.equal(result.code, code, result.stderr.slice(-2_000));
  return result.stderr;
}

/** The manifest lists only the new Coordinators, and a running pod has renewed under it. */
async function expectFinished(owner: Owner): Promise<void> {
  const active = JSON.parse(await owner.ask(['manifest', '--json'])) as {
    readonly manifest: string;
    readonly generation: number;
  };
  assert.equal((JSON.parse(active.manifest) as { coordinators: unknown[] }).coordinators.length, 1);
  await until(`a certificate of generation ${active.generation}`, RENEWAL_MS, async () => {
    const log = await owner.cluster.kubectl('logs', 'deployment/server', '-c', 'witan-renewer');
    return log.includes(`certificate of generation ${active.generation} `) || undefined;
  });
}

/** A command that replaces the Coordinators. */
export interface Replacement {
  readonly args: readonly string[];
  readonly replicas: number;
  /** The first run is killed when it prints this. */
  readonly killAt?: RegExp;
  /** Adds the cluster's CA to a new floor keeper. Until then, the command must not succeed. */
  readonly trustReplicas?: () => Promise<void>;
}

/** Runs the command under load. No request may fail, and no application pod may restart. */
export async function replaceCoordinators(
  fixture: KubernetesFixture,
  name: string,
  { args, replicas, killAt, trustReplicas }: Replacement,
): Promise<void> {
  const { owner } = fixture;
  const [pods, { epoch }] = [await applicationPods(owner), await members(fixture)];
  await fixture.during(name, async () => {
    if (killAt !== undefined) {
      const killed = await owner.tryWitan(args, killAt);
      assert.match(killed.stderr, killAt);
      assert.notEqual(killed.code, 0);
    }
    if (trustReplicas !== undefined) {
      assert.match(await expectCode(owner, NOT_KEPT, args), /CLI_NOT_KEPT.*witan floor identity/);
      await trustReplicas();
    }
    await expectCode(owner, 0, args);
    await settle(fixture, replicas);
  });
  await demandEpoch(fixture, epoch);
  await expectFinished(owner);
  assert.equal(await applicationPods(owner), pods);
  const again = await owner.witan([...args, '--dry-run', '--json']);
  assert.deepEqual((JSON.parse(again) as { steps: unknown }).steps, []);
}

/**
 * Installs and deploys with the package of an earlier release, and upgrades to this build.
 *
 * @param hasChart whether a public chart serves meanwhile, if the release is 0.4.0 or later
 */
export async function upgradeFromRelease(
  fixture: KubernetesFixture,
  dist: string,
  hasChart: boolean,
): Promise<void> {
  const { owner, cluster } = fixture;
  const deploy = ['deploy', '-f', TALK, '--namespace', cluster.namespace];
  const current = owner.dist;
  owner.dist = dist;
  await cluster.apply((await install(owner, '--storage', '3Gi')).stdout);
  await expectCode(owner, 0, deploy);
  const { root, secret } = await fixture.told('server');
  const version = await owner.witan(['--version']);
  const usesChart = hasChart && !/\b0\.[123]\.0\b/.test(version);
  if (usesChart) await installChart(owner);

  owner.dist = current;
  if (/\b0\.1\.0\b/.test(version)) {
    assert.match(await expectCode(owner, WAITING, ['upgrade']), /accept only the builds/);
    await expectCode(owner, 0, deploy);
    await cluster.ready(COORDINATORS.replace('=', '!='), 2);
    await expectCode(owner, 0, [...deploy, '--upgrade-done']);
  }
  const upgrade = async (): Promise<void> => {
    const pods = await applicationPods(owner);
    assert.match(await expectCode(owner, 0, ['upgrade']), /3 of 3 replicas are updated/);
    await demandEpoch(fixture, 1);
    await expectFinished(owner);
    assert.equal(await applicationPods(owner), pods);
  };
  await (usesChart ? whileChartServes(owner, upgrade) : upgrade());
  const after = await fixture.told('server');
  assert.deepEqual([after.root, after.secret], [root, secret]);
  if (usesChart) await upgradeChart(owner);
}

async function readPartition({ cluster }: Owner): Promise<string> {
  return await cluster.kubectl(
    'get',
    'statefulset/witan',
    '-o=jsonpath={..rollingUpdate.partition}',
  );
}

/** Scales an installation that Helm manages. @param helmUpgrade applies the chart */
export async function scaleChart(
  owner: Owner,
  chart: string,
  helmUpgrade: () => Promise<unknown>,
): Promise<void> {
  assert.match(await expectCode(owner, 2, ['scale', '5']), /--helm/);
  const scale = ['scale', '5', '--helm', chart];
  assert.match(await expectCode(owner, WAITING, scale), /Next: run helm upgrade/);
  await helmUpgrade();
  assert.equal(await readPartition(owner), '3', 'Helm keeps the partition');
  await expectCode(owner, 0, scale);
  assert.equal(await readPartition(owner), '0');
  await expectFinished(owner);
}
